/**
 * A DuckDB in memory for one statement at a time, without access to anything outside.
 *
 * Nothing of its connection is left to the garbage collector. A finalizer takes the connection's lock on this thread, while a
 * running query holds that lock and waits for this thread to scan.
 */
import { DuckDBInstance } from '@duckdb/node-api';
import type {
  DuckDBConnection,
  DuckDBPreparedStatement,
  DuckDBScalarFunction,
  DuckDBTableFunction,
  DuckDBValue,
} from '@duckdb/node-api';
import { LogboomError } from '../../../lib/base/errors.js';
import { catalogSchema } from '../catalog/relations.js';
import { invalidStatement, sqlNotAllowed, outOfMemory } from '../common/errors.js';
import type { ChildOptions } from '../common/messages.js';
import { databaseName } from '../common/sql.js';
import { weightMacros } from '../reduction/aggregates.js';
import { serialized, type SqlNode } from '../syntax/tree.js';

/** The memory that Node.js, the library and the buffers of a scan use in addition to DuckDB's own. */
const overheadBytes = 192 * 2 ** 20;
/** An error may quote a whole record, and travels in a header. */
const messageLengthMax = 1500;

interface Parsed {
  readonly statements?: readonly { readonly node: SqlNode }[];
  readonly error_type?: string;
  readonly error_message?: string;
  readonly position?: string;
}

/** An error as DuckDB formats it with `errors_as_json`. */
interface DuckDbError {
  readonly exception_type: string;
  readonly exception_message: string;
  readonly position?: string | undefined;
}

export class Database {
  readonly #connection: DuckDBConnection;
  readonly #instance: DuckDBInstance;
  readonly #prepared: DuckDBPreparedStatement[] = [];
  /** Preparing these calls takes longer than running them, so they are kept, by their text. */
  readonly #calls = new Map<string, DuckDBPreparedStatement>();
  readonly #threads: number;
  #hasOneThread = false;
  #protectsTry = false;

  private constructor(instance: DuckDBInstance, connection: DuckDBConnection, threads: number) {
    this.#threads = threads;
    this.#instance = instance;
    this.#connection = connection;
  }

  static async open({ memoryBytes, threads }: ChildOptions): Promise<Database> {
    const instance = await DuckDBInstance.create(':memory:', {
      // Nothing spills to disk. This option must come first, because DuckDB refuses it once external access is off.
      temp_directory: '',
      enable_external_access: 'false',
      autoinstall_known_extensions: 'false',
      autoload_known_extensions: 'false',
      allow_community_extensions: 'false',
      allow_persistent_secrets: 'false',
      memory_limit: `${Math.floor(0.9 * (memoryBytes - overheadBytes))}B`,
      threads: String(threads),
    });
    const database = new Database(instance, await instance.connect(), threads);
    await database.rows(`
      ATTACH ':memory:' AS ${databaseName};
      CREATE SCHEMA ${databaseName}.public;
      CREATE SCHEMA ${databaseName}.archive;
      USE ${databaseName}.public;
      ${weightMacros};
      SET TimeZone = 'UTC';
      SET errors_as_json = true;
      SET disabled_filesystems = 'LocalFileSystem';
      SET allowed_configs = ['threads', 'disabled_optimizers'];
      SET lock_configuration = true`);
    return database;
  }

  async rows(text: string, values?: DuckDBValue[]): Promise<DuckDBValue[][]> {
    const result = await this.#connection.run(text, values);
    try {
      return await result.getRows();
    } finally {
      result.closeSync();
    }
  }

  /** The statement lives until the caller destroys it, or until `clear` or `close`. */
  async prepare(text: string): Promise<DuckDBPreparedStatement> {
    const prepared = await this.#connection.prepare(text);
    this.#prepared.push(prepared);
    return prepared;
  }

  register(tableFunction: DuckDBTableFunction, scalarFunctions: readonly DuckDBScalarFunction[]): void {
    for (const each of scalarFunctions) this.#connection.registerScalarFunction(each);
    this.#connection.registerTableFunction(tableFunction);
  }

  /** @throws LogboomError SQL_INVALID, SQL_NOT_ALLOWED */
  async parse(text: string): Promise<SqlNode> {
    const json = await this.#call('SELECT json_serialize_sql($1::VARCHAR)', text);
    const { statements, error_type: type, error_message: message = '', position } = JSON.parse(json) as Parsed;
    // Only a SELECT has a tree.
    if (type === 'not implemented') throw sqlNotAllowed('This kind of statement is not allowed.');
    if (statements === undefined)
      throw errorOf({ exception_type: 'Parser', exception_message: message, position }, text);
    const [first, second] = statements;
    if (first === undefined) throw invalidStatement('The statement is empty.', 'Parser');
    if (second !== undefined) throw invalidStatement('There are several statements. Send one at a time.', 'Parser');
    return first.node;
  }

  textOf(root: SqlNode, replace?: (node: SqlNode) => SqlNode): Promise<string> {
    return this.#call('SELECT json_deserialize_sql($1::JSON)', serialized(root, replace));
  }

  /**
   * While one of DuckDB's threads waits for a scan, another spins, and takes a core from the workers that it waits for. So a
   * statement that leaves its work to the scans gets one thread.
   */
  async useOneThread(isWanted: boolean): Promise<void> {
    if (isWanted !== this.#hasOneThread) await this.rows(`SET threads = ${isWanted ? 1 : this.#threads}`);
    this.#hasOneThread = isWanted;
  }

  /**
   * DuckDB 2.0 computes a repeated subexpression once, and outside the `try` that should catch its errors. So a statement
   * with `try` does without that optimizer.
   */
  async protectTry(isWanted: boolean): Promise<void> {
    if (isWanted !== this.#protectsTry)
      await this.rows(`SET disabled_optimizers = '${isWanted ? 'common_subexpressions' : ''}'`);
    this.#protectsTry = isWanted;
  }

  /** An error may end the transaction. The new one has another `now()`. */
  async restartTransaction(): Promise<void> {
    await this.rows('ROLLBACK; BEGIN TRANSACTION READ ONLY');
  }

  /** Ends the transaction of a statement that has succeeded, and drops what was defined for it. */
  async clear(): Promise<void> {
    for (const prepared of this.#prepared.splice(0)) prepared.destroySync();
    const emptied = ['public', 'archive'].map(
      (name) => `DROP SCHEMA ${databaseName}.${name} CASCADE; CREATE SCHEMA ${databaseName}.${name}`,
    );
    await this.rows(
      `ROLLBACK; DROP SCHEMA IF EXISTS ${catalogSchema} CASCADE; ${emptied.join(';')}; USE ${databaseName}.public`,
    );
  }

  /** No query may be running, because closing blocks the thread that its scan would need. */
  close(): void {
    for (const prepared of [...this.#prepared, ...this.#calls.values()]) prepared.destroySync();
    this.#connection.closeSync();
    this.#instance.closeSync();
  }

  async #call(text: string, argument: string): Promise<string> {
    const prepared = this.#calls.get(text) ?? (await this.#connection.prepare(text));
    this.#calls.set(text, prepared);
    prepared.bindVarchar(1, argument);
    const result = await prepared.run();
    try {
      return String(result.getChunk(0).getRows()[0]?.[0]);
    } finally {
      result.closeSync();
    }
  }
}

/**
 * Converts an error of DuckDB. Returns undefined for any other error.
 *
 * @param text the statement, or undefined if it was rewritten, so that a position in it would not help its author
 */
export function explained(error: unknown, text: string | undefined, memoryBytes: number): LogboomError | undefined {
  // DuckDB takes a message that begins with a brace for JSON already, as it does with `error(line)` of a JSON line.
  const raw = /^Error: Invalid Input Error: (\{.*)/s.exec(String(error))?.[1];
  if (raw !== undefined) return errorOf({ exception_type: 'Invalid Input', exception_message: raw }, text);
  const json = /\{"exception_type".*\}/s.exec(String(error))?.[0];
  if (json === undefined) return undefined;
  const parsed = JSON.parse(json) as DuckDbError;
  if (parsed.exception_type === 'Out of Memory') return outOfMemory(memoryBytes);
  if (parsed.exception_type === 'Permission') return sqlNotAllowed('Files and extensions are not allowed.');
  return errorOf(parsed, text);
}

/** DuckDB does not know that a record's fields are in its line and its attributes. */
function fieldAdvice(message: string): string {
  if (message.startsWith('Malformed JSON'))
    return "\nIf not all lines are JSON, write try(line->>'NAME') or logql_field(line, attributes, 'NAME').";
  // DuckDB lists the nearest columns, which show whether the table is a topic.
  if (/^Referenced column .* not found.*"(?:attributes|append_time)"/s.test(message))
    return "\nFields of records are not columns: write logql_field(line, attributes, 'NAME').";
  return '';
}

function errorOf(
  { exception_type: type, exception_message: whole, position }: DuckDbError,
  text: string | undefined,
): LogboomError {
  const reason = ['Parser', 'Binder', 'Catalog', 'Syntax'].includes(type) ? 'SQL_INVALID' : 'SQL_FAILED';
  const shortened = whole.length > messageLengthMax ? `${whole.slice(0, messageLengthMax)}...` : whole;
  const message = shortened + fieldAdvice(whole);
  if (position === undefined || text === undefined)
    return new LogboomError(reason, message, { facts: { class: type } });
  const lines = Buffer.from(text).toString('utf8', 0, Number(position)).split('\n');
  const line = lines.length;
  const column = [...(lines.at(-1) ?? '')].length + 1;
  const isInName =
    type === 'Parser' &&
    /near "[-/]"$/.test(message) &&
    /\b(?:from|join)\s+[\w.]+$/i.test(lines.at(-1)?.slice(-300) ?? '');
  const advice = isInName ? '. A name with - or / needs double quotes: FROM "app-logs".' : '';
  return new LogboomError(reason, `Line ${line}, column ${column} of the statement: ${message}${advice}`, {
    facts: { class: type, line, column },
  });
}
