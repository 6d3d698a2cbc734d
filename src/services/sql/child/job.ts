/** Describes or executes one statement. */
import { DuckDBTypeId, quotedIdentifier, quotedString } from '@duckdb/node-api';
import type { DuckDBPreparedStatement, DuckDBType } from '@duckdb/node-api';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { oidType } from '../catalog/columns.js';
import { tokenizeSql } from '../catalog/tokens.js';
import { invalidStatement } from '../common/errors.js';
import type { ChildOptions, Job, JobOutcome } from '../common/messages.js';
import { tableColumns } from '../common/sql.js';
import type { StatementDescription, Execution, Parameter, SessionFacts, Statement, TableName } from '../common/sql.js';
import { respelled } from '../dialect/spelling.js';
import { catalogDefinitionsOf, isOfCatalog, needsTranslation, translated } from '../dialect/translate.js';
import { encoderOf } from '../encoding/encoders.js';
import { attributeNamesOf } from '../syntax/attributes.js';
import { either, filterOf, unbounded } from '../syntax/bounds.js';
import { constantsOf, selectionOf, type Constant } from '../syntax/constants.js';
import { isShowTables, requireReadOnly } from '../syntax/guard.js';
import { withParameterTypes, withPlainSpaces } from '../syntax/parameters.js';
import { boundsOfTables, hasPlainLimit } from '../syntax/pushdown.js';
import { tablesOf, type TableUse } from '../syntax/tables.js';
import { nodesOf, type SqlNode } from '../syntax/tree.js';
import { ask } from './channel.js';
import { explained, type Database } from './database.js';
import { isFraction, withExactFractions } from './fractions.js';
import { logqlFunctions } from './logql-functions.js';
import { scanFunction, scanFunctionName, type Pushdown } from './scan.js';

/** A client's gRPC takes 4 MiB unless it is told otherwise, and ours takes more. The node holds a piece in memory. */
const pieceBytesMax = 32 * 2 ** 20;

/** Closes the database, unless the process is not to be used again. */
export async function runJob(database: Database, job: Job, { memoryBytes }: ChildOptions): Promise<JobOutcome> {
  const run = new Run(database, job);
  const finish = (): { isReusable: boolean } => {
    // While rows are outstanding, DuckDB's threads may wait for this one. Memory that the allocators keep counts
    // against the next statement.
    if (run.isStreaming) return { isReusable: false };
    database.close();
    return { isReusable: process.memoryUsage.rss() < Math.min(256 * 2 ** 20 + memoryBytes / 8, 0.75 * memoryBytes) };
  };
  try {
    await run.plan();
    if (job.type === 'describe') return { type: 'described', description: await run.describe(), ...finish() };
    return { type: 'executed', rows: await run.execute(job), ...finish() };
  } catch (thrown) {
    const cause = run.scanFailure ?? thrown;
    const known = isLogboomError(cause)
      ? cause
      : explained(cause, run.isTranslated ? undefined : run.text, memoryBytes);
    const { reason, message, facts } =
      known ?? new LogboomError('SQL_FAILED', `The statement failed: ${String(cause)}`);
    const isClean = known !== undefined && run.scanFailure === undefined;
    return { type: 'failed', reason, message, facts, ...(isClean ? finish() : { isReusable: false }) };
  }
}

class Run {
  text: string;
  isTranslated = false;
  isStreaming = false;
  scanFailure: unknown;
  readonly #database: Database;
  readonly #parameters: readonly Parameter[];
  readonly #session: SessionFacts | undefined;
  /** The types of parameters by their numbers, for those that DuckDB leaves open, as in `seq / $1`. */
  readonly #wanted = new Map<number, string>();
  #root: SqlNode = {};
  #isOnCatalog = false;
  #uses: readonly TableUse[] = [];
  /** For each of `#uses`, the node's number of the table. */
  readonly #tables: number[] = [];
  #pushdowns: readonly Pushdown[] = [];

  constructor(database: Database, { text, parameters, session }: Statement) {
    this.#database = database;
    this.text = text;
    this.#parameters = parameters;
    this.#session = session;
  }

  /** Checks the statement, and makes a view for each table that it names. */
  async plan(): Promise<void> {
    const database = this.#database;
    const parameters = this.#parameters;
    const session = this.#session;
    const tokens = session === undefined ? [] : tokenizeSql(this.text);
    const isOfPostgres = session !== undefined && needsTranslation(tokens, session.settings.get('dialect'));
    if (isOfPostgres) this.text = respelled(tokens);
    this.#root = await database.parse(this.text);
    const isList = isShowTables(this.#root);
    await this.#replace(
      isList ? tableList() : withParameterTypes({ text: this.text, parameters }, await this.#placed()),
    );
    if (isOfPostgres && !isList) {
      this.isTranslated = true;
      const root = translated(this.#root, tokens, parameters);
      for (const { identifier, wanted } of nodesOf(root)) if (wanted) this.#wanted.set(Number(identifier), wanted);
      await this.#replace(await database.textOf(root));
    }
    requireReadOnly(this.#root);
    const isProvided = (table: SqlNode): boolean => isOfPostgres && isOfCatalog(table);
    this.#uses = tablesOf(this.#root, isProvided);
    this.#isOnCatalog = isOfPostgres && nodesOf(this.#root).some(isOfCatalog);
    const definitions = isOfPostgres ? catalogDefinitionsOf(this.#root, session, () => ask('list', undefined)) : [];
    const onFailure = (error: unknown): unknown => (this.scanFailure ??= error);
    const scan = scanFunction((table) => this.#pushdowns[table], onFailure);
    database.register(scan, logqlFunctions(this.#root, onFailure));
    const views = this.#uses.map(({ names }) => this.#viewOf(names));
    await database.rows([...definitions, ...views, 'BEGIN TRANSACTION READ ONLY'].join(';'));
    if (parameters.some(isFraction)) {
      await this.#replace(await withExactFractions(database, { text: this.text, parameters }, await this.#placed()));
      this.#uses = tablesOf(this.#root, isProvided);
      // An attempt that failed has ended the transaction.
      await database.rows('ROLLBACK; BEGIN TRANSACTION READ ONLY');
    }
  }

  async #replace(text: string): Promise<void> {
    if (text !== this.text) this.#root = await this.#database.parse(text);
    this.text = text;
  }

  /** Returns a tree in which the parameters' byte offsets are correct. */
  async #placed(): Promise<SqlNode> {
    const plain = this.#parameters.length === 0 ? this.text : withPlainSpaces(this.text);
    return plain === this.text ? this.#root : this.#database.parse(plain);
  }

  async describe(): Promise<StatementDescription> {
    const prepared = await this.#database.prepare(this.text);
    const isKnown = (id: DuckDBTypeId): boolean => id !== DuckDBTypeId.INVALID && id !== DuckDBTypeId.ANY;
    const parameterTypes = Array.from({ length: prepared.parameterCount }, (_, index) =>
      isKnown(prepared.parameterTypeId(index + 1))
        ? nameOf(prepared.parameterType(index + 1))
        : this.#wanted.get(index + 1),
    );
    const indexes = Array.from({ length: prepared.columnCount }, (_, index) => index);
    if (indexes.every((index) => isKnown(prepared.columnTypeId(index)))) {
      const columns = indexes.map((index) => ({
        name: prepared.columnName(index),
        type: this.#resultType(nameOf(prepared.columnType(index))),
      }));
      return { parameterTypes, columns };
    }
    // The column types depend on an untyped parameter. Any text value gives the same types as the real one will.
    const rows = await this.#database.rows(
      `DESCRIBE ${this.text}`,
      parameterTypes.map(() => '1'),
    );
    return {
      parameterTypes,
      columns: rows.map(([name, type]) => ({ name: String(name), type: this.#resultType(String(type)) })),
    };
  }

  /** Returns the number of rows. */
  async execute({ encoding, noPushdown = false }: Execution): Promise<number> {
    if (!noPushdown && this.#uses.length > 0) await this.#pushDown();
    const prepared = await this.#database.prepare(this.text);
    this.#bind(prepared);
    const result = await prepared.stream();
    this.isStreaming = true;
    const columns = result
      .columnTypes()
      .map((type, index) => ({ name: result.columnName(index), type, typeName: this.#resultType(nameOf(type)) }));
    const encoder = encoderOf(encoding, columns);
    ask(
      'columns',
      columns.map(({ name, typeName }) => ({ name, type: typeName })),
    );
    if (encoder.header !== undefined) ask('rows', encoder.header);
    let rows = 0;
    for (
      let chunk = await result.fetchChunk();
      chunk !== null && chunk.rowCount > 0;
      chunk = await result.fetchChunk()
    ) {
      for (const piece of encoder.encode(chunk)) {
        if (piece.length > pieceBytesMax) throw rowTooLarge(piece.length);
        ask('rows', piece);
      }
      rows += chunk.rowCount;
      // Without a reset, the chunk's memory would wait for the garbage collector, which does not know its size.
      chunk.reset();
    }
    if (this.scanFailure !== undefined) throw new Error('a scan has failed');
    this.isStreaming = false;
    result.closeSync();
    return rows;
  }

  #resultType(name: string): string {
    return this.#isOnCatalog && name.replace('[]', '') === oidType ? name.replace(oidType, 'OID') : name;
  }

  #viewOf(names: readonly TableName[]): string {
    const [table = 0, ...others] = ask('resolve', names);
    const { schema, name } = names[0] as TableName;
    if (others.some((other) => other !== table)) {
      const list = names.map((each) => JSON.stringify(each.name)).join(' and ');
      throw invalidStatement(`One statement cannot use ${list}, whose names differ only in case.`, 'Catalog');
    }
    this.#tables.push(table);
    const columns = tableColumns.map((column) => quotedIdentifier(column.name)).join(', ');
    return `CREATE VIEW ${schema}.${quotedIdentifier(name)} AS SELECT ${columns} FROM ${scanFunctionName}(${table})`;
  }

  /** A table that is named several times gets one filter, which passes the rows that any of its uses needs. */
  async #pushDown(): Promise<void> {
    const bounds = boundsOfTables(this.#root, await this.#evaluate(constantsOf(this.#root, this.#parameters)));
    const attributeNames = attributeNamesOf(this.#root);
    const mayEndEarly = hasPlainLimit(this.#root);
    const pushdowns: Pushdown[] = [];
    this.#uses.forEach(({ references }, index) => {
      const filter = filterOf(references.map((node) => bounds.get(node) ?? unbounded).reduce(either));
      pushdowns[this.#tables[index] ?? 0] = { filter, attributeNames, mayEndEarly };
    });
    this.#pushdowns = pushdowns;
  }

  /** Evaluates constants in the statement's transaction, so that `now()` has the same value in both. */
  async #evaluate(nodes: readonly SqlNode[]): Promise<Map<SqlNode, Constant>> {
    const constants = new Map<SqlNode, Constant>();
    if (nodes.length === 0) return constants;
    const database = this.#database;
    const names = nodes.map((_, index) => `c${index}`);
    const facts = names.map(
      (name) => `typeof(${name}), ${name}::VARCHAR, epoch_us(TRY_CAST(${name}::VARCHAR AS TIMESTAMPTZ))`,
    );
    try {
      const [selection] = await database.rows('SELECT json_deserialize_sql($1::JSON)', [
        selectionOf(nodes, this.#parameters),
      ]);
      const [row = []] = await database.rows(
        `SELECT ${facts.join(', ')} FROM (${String(selection?.[0])}) t(${names.join(', ')})`,
      );
      nodes.forEach((node, index) => {
        const [type, text, micros] = row.slice(3 * index);
        const unixMicros = typeof micros === 'bigint' ? micros : undefined;
        if (typeof text === 'string') constants.set(node, { type: String(type), text, unixMicros });
      });
    } catch {
      // The statement itself reports the error, if it ever computes that expression.
      await database.rows('ROLLBACK; BEGIN TRANSACTION READ ONLY');
    }
    return constants;
  }

  #bind(prepared: DuckDBPreparedStatement): void {
    const needed = prepared.parameterCount;
    const given = this.#parameters.length;
    if (needed !== given) throw invalidStatement(`The statement has ${needed} parameters, and ${given} were given.`);
    this.#parameters.forEach(({ value }, index) => {
      if (value === null) prepared.bindNull(index + 1);
      else if (typeof value === 'string') prepared.bindVarchar(index + 1, value);
      else prepared.bindBlob(index + 1, value);
    });
  }
}

const nameOf = (type: DuckDBType): string => type.alias ?? type.toString();

function tableList(): string {
  const rows = ask('list', undefined).map(({ schema, name }) => `{s: '${schema}', n: ${quotedString(name)}}`);
  return `SELECT t.s AS "schema", t.n AS name FROM unnest([${rows.join(',')}]::STRUCT(s VARCHAR, n VARCHAR)[]) u(t)`;
}

function rowTooLarge(bytes: number): LogboomError {
  const message = `A row of the result has about ${bytes} bytes, and at most ${pieceBytesMax} are allowed. Select less in one row.`;
  return new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'row', max: pieceBytesMax } });
}
