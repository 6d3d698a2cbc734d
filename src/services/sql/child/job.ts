/** Describes or executes one statement. */
import { DuckDBTypeId, quotedIdentifier, quotedString } from '@duckdb/node-api';
import type { DuckDBPreparedStatement, DuckDBResult, DuckDBType } from '@duckdb/node-api';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Reduction } from '../../query/for-tasks.js';
import { oidType } from '../catalog/columns.js';
import { tokenizeSql } from '../catalog/tokens.js';
import { invalidStatement } from '../common/errors.js';
import type { ChildOptions, Job, JobOutcome } from '../common/messages.js';
import { tableColumns } from '../common/sql.js';
import type { StatementDescription, Execution, Parameter, SessionFacts, Statement, TableName } from '../common/sql.js';
import { respelled } from '../dialect/spelling.js';
import {
  catalogDefinitionsOf,
  isOfCatalog,
  needsTranslation,
  translated,
  warningsOfDuckdb,
} from '../dialect/translate.js';
import { encoderOf } from '../encoding/encoders.js';
import { clausesOf } from '../reduction/reads.js';
import { reservedPrefix, rewritten, scanFunctionName } from '../reduction/rewrite.js';
import { attributeNamesOf } from '../syntax/attributes.js';
import { either, filterOf, unbounded } from '../syntax/bounds.js';
import { constantsOf, selectionOf, type Constant } from '../syntax/constants.js';
import { isShowTables, requireReadOnly } from '../syntax/guard.js';
import { withParameterTypes, withPlainSpaces } from '../syntax/parameters.js';
import { boundsOfTables, hasPlainLimit } from '../syntax/pushdown.js';
import { tablesOf, type TableUse } from '../syntax/tables.js';
import { folded, nodesOf, type SqlNode } from '../syntax/tree.js';
import { ask } from './channel.js';
import { evaluated } from './constants.js';
import { Database, explained } from './database.js';
import { isFraction, withExactFractions } from './fractions.js';
import { logqlFunctions } from './logql-functions.js';
import { scanFunction, type ScanSource } from './scan.js';

/** A client's gRPC takes 4 MiB unless it is told otherwise, and ours takes more. The node holds a piece in memory. */
const pieceBytesMax = 32 * 2 ** 20;

/** Runs one job after another. Opening a database takes longer than a small statement, so one serves many. */
export class Jobs {
  readonly #options: ChildOptions;
  #database: Database | undefined;
  #run: Run | undefined;

  constructor(options: ChildOptions) {
    this.#options = options;
  }

  async emptyDatabase(): Promise<Database> {
    await this.#database?.clear();
    if (this.#database !== undefined) return this.#database;
    const onFailure = (error: unknown): unknown => ((this.#run as Run).scanFailure ??= error);
    const scan = scanFunction((number) => this.#run?.sources[number] as ScanSource, onFailure);
    this.#database = await Database.open(this.#options);
    const topics = (): readonly string[] => (this.#run as Run).topics;
    this.#database.register(scan, logqlFunctions(topics, onFailure));
    return this.#database;
  }

  async run(database: Database, job: Job): Promise<JobOutcome> {
    const { memoryBytes } = this.#options;
    const run = (this.#run = new Run(database, job));
    // Memory that the allocators keep counts against the next statement.
    const isSmall = (): boolean =>
      process.memoryUsage.rss() < Math.min(256 * 2 ** 20 + memoryBytes / 8, 0.75 * memoryBytes);
    const finish = ({ hasFailed = false } = {}): { isReusable: boolean } => {
      // While rows are outstanding, DuckDB's threads may wait for this one.
      if (run.isStreaming) return { isReusable: false };
      if (hasFailed || run.setsSeed || !isSmall()) {
        database.close();
        this.#database = undefined;
      }
      return { isReusable: isSmall() };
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
      return {
        type: 'failed',
        reason,
        message,
        facts,
        ...(isClean ? finish({ hasFailed: true }) : { isReusable: false }),
      };
    }
  }
}

class Run {
  text: string;
  isTranslated = false;
  isStreaming = false;
  scanFailure: unknown;
  /** The topics of the statement's tables, which only `logql_matches` needs. */
  topics: readonly string[] = [];
  /** The argument of the table function is an index here. The first are those of the views, in the order of `#uses`. */
  readonly sources: ScanSource[] = [];
  readonly #database: Database;
  readonly #parameters: readonly Parameter[];
  readonly #session: SessionFacts | undefined;
  /** The types of parameters by their numbers, for those that DuckDB leaves open, as in `seq / $1`. */
  readonly #wanted = new Map<number, string>();
  #warnings: readonly string[] = [];
  #root: SqlNode = {};
  #isOnCatalog = false;
  #uses: readonly TableUse[] = [];
  /** A result that has failed is kept from the garbage collector, for the reason that database.ts gives. */
  readonly #results: DuckDBResult[] = [];
  #hasSentColumns = false;
  #sentRows = 0;

  constructor(database: Database, { text, parameters, session }: Statement) {
    this.#database = database;
    this.text = text;
    this.#parameters = parameters;
    this.#session = session;
  }

  /** The seed of `random` would outlast the statement. */
  get setsSeed(): boolean {
    return this.#calls('setseed');
  }

  #calls(name: string): boolean {
    return nodesOf(this.#root).some((node) => folded(node.function_name ?? '') === name);
  }

  /** Checks the statement, and makes a view for each table that it names. */
  async plan(): Promise<void> {
    const database = this.#database;
    const parameters = this.#parameters;
    const session = this.#session;
    const tokens = session === undefined ? [] : tokenizeSql(this.text);
    const isOfPostgres = session !== undefined && needsTranslation(tokens, session.settings.get('dialect'));
    if (isOfPostgres) this.text = respelled(tokens);
    else this.#warnings = warningsOfDuckdb(tokens, session?.settings.get('dialect'));
    this.#root = await database.parse(this.text);
    const isList = isShowTables(this.#root);
    await this.#replace(
      isList ? tableList() : withParameterTypes({ text: this.text, parameters }, await this.#placed()),
    );
    if (isOfPostgres && !isList) {
      this.isTranslated = true;
      const root = translated(this.#root, tokens, parameters);
      for (const { identifier, wanted } of nodesOf(root)) if (wanted) this.#wanted.set(Number(identifier), wanted);
      this.#warnings = nodesOf(root).flatMap(({ warning }) => warning ?? []);
      await this.#replace(await database.textOf(root));
    }
    requireReadOnly(this.#root);
    const isProvided = (table: SqlNode): boolean => isOfPostgres && isOfCatalog(table);
    this.#uses = tablesOf(this.#root, isProvided);
    this.#isOnCatalog = isOfPostgres && nodesOf(this.#root).some(isOfCatalog);
    // Tools send such statements themselves, and their users could do nothing about a warning.
    if (this.#isOnCatalog) this.#warnings = [];
    const definitions = isOfPostgres ? catalogDefinitionsOf(this.#root, session, () => ask('list', undefined)) : [];
    const views = this.#uses.map(({ names }) => this.#viewOf(names));
    if (this.#calls('logql_matches')) this.topics = ask('topics', undefined);
    await database.rows([...definitions, ...views, 'BEGIN TRANSACTION READ ONLY'].join(';'));
    if (parameters.some(isFraction)) {
      await this.#replace(await withExactFractions(database, { text: this.text, parameters }, await this.#placed()));
      this.#uses = tablesOf(this.#root, isProvided);
      await database.restartTransaction();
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
    const database = this.#database;
    const reduced = noPushdown || this.#uses.length === 0 ? undefined : await this.#pushDown();
    await database.useOneThread(reduced !== undefined);
    await database.protectTry(nodesOf(this.#root).some(({ type }) => type === 'OPERATOR_TRY'));
    const original = await database.prepare(this.text);
    if (reduced === undefined) return this.#stream(original, encoding);
    try {
      const prepared = await database.prepare(await database.textOf(reduced));
      if (signatureOf(prepared) === signatureOf(original)) return await this.#stream(prepared, encoding);
    } catch (error) {
      if (isLogboomError(error) || this.scanFailure !== undefined) throw error;
      if (this.#sentRows > 0) {
        this.isTranslated = true;
        throw error;
      }
      // The statement as it was written has the last word on errors, and gives their place in its own text.
      await database.restartTransaction();
      await this.#pushDown();
    }
    return this.#stream(await database.prepare(this.text), encoding);
  }

  async #stream(prepared: DuckDBPreparedStatement, encoding: Execution['encoding']): Promise<number> {
    this.#bind(prepared);
    const result = await prepared.stream();
    this.isStreaming = true;
    this.#results.push(result);
    const columns = result
      .columnTypes()
      .map((type, index) => ({ name: result.columnName(index), type, typeName: this.#resultType(nameOf(type)) }));
    const encoder = encoderOf(encoding, columns);
    if (!this.#hasSentColumns) {
      const described = columns.map(({ name, typeName }) => ({ name, type: typeName }));
      ask('columns', { columns: described, warnings: this.#warnings });
      if (encoder.header !== undefined) ask('rows', encoder.header);
    }
    this.#hasSentColumns = true;
    for (
      let chunk = await result.fetchChunk();
      chunk !== null && chunk.rowCount > 0;
      chunk = await result.fetchChunk()
    ) {
      for (const piece of encoder.encode(chunk)) {
        if (piece.length > pieceBytesMax) throw rowTooLarge(piece.length);
        ask('rows', piece);
      }
      this.#sentRows += chunk.rowCount;
      // Without a reset, the chunk's memory would wait for the garbage collector, which does not know its size.
      chunk.reset();
    }
    if (this.scanFailure !== undefined) throw new Error('a scan has failed');
    this.isStreaming = false;
    for (const each of this.#results) each.closeSync();
    return this.#sentRows;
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
    const source = this.sources.push({ table }) - 1;
    const columns = tableColumns.map((column) => quotedIdentifier(column.name)).join(', ');
    return `CREATE VIEW ${schema}.${quotedIdentifier(name)} AS SELECT ${columns} FROM ${scanFunctionName}(${source})`;
  }

  /** Tells the scans what they may leave out. Returns the statement for reduced rows, if it has such a form. */
  async #pushDown(): Promise<SqlNode | undefined> {
    const root = this.#root;
    const { sources } = this;
    const selects = nodesOf(root).filter(({ type }) => type === 'SELECT_NODE');
    const conditions = selects.flatMap(({ where_clause: where }) => where ?? []);
    const others = selects.flatMap(clausesOf).filter((clause) => !conditions.includes(clause));
    const evaluate = (clauses: readonly SqlNode[]): ReturnType<typeof evaluated> =>
      evaluated(this.#database, constantsOf(root, clauses, this.#parameters), this.#parameters);
    // A constant that fails elsewhere must not cost the conditions their bounds.
    const constants =
      (await evaluate([...conditions, ...others])) ?? (await evaluate(conditions)) ?? new Map<SqlNode, Constant>();
    const bounds = boundsOfTables(root, constants);
    const common = { attributeNames: attributeNamesOf(root), mayEndEarly: hasPlainLimit(root) };
    // A view has one filter, which passes the rows that any of its uses needs.
    const sourceOf = (table: number, references: readonly SqlNode[], reduction?: Reduction): ScanSource => {
      const filter = filterOf(references.map((node) => bounds.get(node) ?? unbounded).reduce(either));
      return { table, pushdown: { ...common, filter, reduction } };
    };
    const tables = new Map<SqlNode, number>();
    this.#uses.forEach(({ references }, index) => {
      const { table } = sources[index] as ScanSource;
      sources[index] = sourceOf(table, references);
      for (const node of references) tables.set(node, table);
    });
    if (folded(this.text).includes(reservedPrefix)) return undefined;
    return rewritten(root, {
      references: new Set(tables.keys()),
      constants,
      bounds,
      addScan: (node, reduction) => sources.push(sourceOf(tables.get(node) as number, [node], reduction)) - 1,
      nameOf: async (expression) => (await this.#database.textOf(selectionOf([expression]))).slice('SELECT '.length),
    });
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
const isKnown = (id: DuckDBTypeId): boolean => id !== DuckDBTypeId.INVALID && id !== DuckDBTypeId.ANY;

/** Returns the names of the columns, and their types as far as those do not depend on parameters. */
const signatureOf = (prepared: DuckDBPreparedStatement): string =>
  JSON.stringify(
    Array.from({ length: prepared.columnCount }, (_, index) => [
      prepared.columnName(index),
      isKnown(prepared.columnTypeId(index)) && nameOf(prepared.columnType(index)),
    ]),
  );

function tableList(): string {
  const rows = ask('list', undefined).map(({ schema, name }) => `{s: '${schema}', n: ${quotedString(name)}}`);
  return `SELECT t.s AS "schema", t.n AS name FROM unnest([${rows.join(',')}]::STRUCT(s VARCHAR, n VARCHAR)[]) u(t)`;
}

function rowTooLarge(bytes: number): LogboomError {
  const message = `A row of the result has about ${bytes} bytes, and at most ${pieceBytesMax} are allowed. Select less in one row.`;
  return new LogboomError('QUERY_LIMIT_EXCEEDED', message, { facts: { limit: 'row', max: pieceBytesMax } });
}
