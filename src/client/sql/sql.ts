import { SqlFormat, SqlStats as StatsMessage } from '../../lib/proto/generated/logboom/v1/sql.js';
import type * as wire from '../../lib/proto/generated/logboom/v1/sql.js';
import { methods } from '../../lib/proto/methods.js';
import { ClientError } from '../common/errors.js';
import type { CallOptions, Connection } from '../routing/connection.js';
import { collectResponses } from '../search/calls.js';
import { reportGaps, type GapOptions } from '../search/results.js';
import { parameterMessage, valueOf, type SqlParameter, type SqlValue } from './values.js';
import type { StaleOptions } from '../wire/staleness.js';

export type SqlColumn = wire.SqlColumn;
export type SqlProgress = wire.SqlProgress;
export type SqlStats = wire.SqlStats;

/** A row, keyed by column name. If several columns have one name, the later ones get `:1`, `:2` ... appended. */
export type SqlRow = Readonly<Record<string, SqlValue>>;

/** There is no deadline unless `deadlineMs` sets one: the server ends a statement at `sql.timeoutMs`. */
export interface SqlOptions extends CallOptions, GapOptions, StaleOptions {
  /** The values for `$1`, `$2` ... or for each `?`. */
  readonly parameters?: readonly SqlParameter[] | undefined;
  /** Leaves JSON, lists, structs and maps as JSON text. Parsing rounds the integers in them that are beyond 2^53. */
  readonly keepJson?: boolean | undefined;
  /** Reads every record, without asking the search index. The result is the same. */
  readonly noPushdown?: boolean | undefined;
  /** Is called a few times a second while a statement runs. Servers up to 0.4.0 report no progress. */
  readonly onProgress?: ((progress: SqlProgress) => void) | undefined;
  /** Receives, before the rows, what a reader must know to understand them, such as the filter of an archive. */
  readonly onNotice?: ((notice: string) => void) | undefined;
  /** Receives the statistics at the end. */
  readonly onStats?: ((stats: SqlStats) => void) | undefined;
}

export interface SqlTextOptions extends Omit<SqlOptions, 'keepJson'> {
  /**
   * `json` writes an object on each line. `csv` has a header, and is safe to open in a spreadsheet, which `raw-csv` is
   * not.
   */
  readonly format: 'json' | 'csv' | 'raw-csv';
}

export interface SqlPage {
  readonly columns: readonly SqlColumn[];
  /** Each row has its values in the order of the columns. */
  readonly rows: readonly (readonly SqlValue[])[];
}

export interface SqlResult {
  readonly columns: readonly SqlColumn[];
  readonly rows: readonly SqlRow[];
  readonly stats: SqlStats;
}

const textFormats = {
  json: SqlFormat.SQL_FORMAT_JSON,
  csv: SqlFormat.SQL_FORMAT_CSV,
  'raw-csv': SqlFormat.SQL_FORMAT_RAW_CSV,
} as const;

/**
 * Statements in DuckDB's SQL; `client.sql`. A statement is sent to another node if its own fails before the first row, and never
 * later. Leaving a loop cancels it.
 */
export class Sql {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  /** Returns the whole result, in memory. */
  async query(statement: string, options: SqlOptions = {}): Promise<SqlResult> {
    let stats = StatsMessage.create();
    const onStats = (reported: SqlStats): void => {
      stats = reported;
      options.onStats?.(reported);
    };
    let columns: readonly SqlColumn[] = [];
    const rows: SqlRow[] = [];
    for await (const page of this.pages(statement, { ...options, onStats })) {
      ({ columns } = page);
      for (const row of rowsOf(page)) rows.push(row);
    }
    return { columns, rows, stats };
  }

  /** Yields the rows as they arrive. */
  async *rows(statement: string, options: SqlOptions = {}): AsyncIterableIterator<SqlRow> {
    for await (const page of this.pages(statement, options)) yield* rowsOf(page);
  }

  /**
   * Yields the rows in the pages in which they arrive. The first has no rows, so that an empty result has its columns
   * too.
   */
  async *pages(statement: string, options: SqlOptions = {}): AsyncIterableIterator<SqlPage> {
    const { keepJson = false } = options;
    let columns: readonly SqlColumn[] | undefined;
    for await (const message of this.#messages(statement, SqlFormat.SQL_FORMAT_ROWS, options)) {
      columns ??= message.columns;
      yield { columns, rows: message.rows.map(({ values }) => values.map((value) => valueOf(value, keepJson))) };
    }
  }

  /** Yields whole lines of CSV or JSON in UTF-8, as the server wrote them. This is the fast way to write a file. */
  async *text(statement: string, options: SqlTextOptions): AsyncIterableIterator<Uint8Array> {
    if (!Object.hasOwn(textFormats, options.format))
      throw new RangeError(`the format is json, csv or raw-csv, not ${options.format}`);
    for await (const { data } of this.#messages(statement, textFormats[options.format], options))
      if (data.length > 0) yield data;
  }

  /** Yields all messages but the last, whose gaps and statistics go to the caller's options. */
  async *#messages(statement: string, format: SqlFormat, options: SqlOptions): AsyncGenerator<wire.ExecuteSqlResponse> {
    const { noPushdown, onProgress } = options;
    const parameters = options.parameters?.map(parameterMessage);
    const request = {
      statement,
      parameters,
      format,
      noPushdown,
      allowPartial: options.onGap !== undefined,
      progress: onProgress !== undefined,
    };
    const { ahead, rest } = await collectResponses(
      this.#connection,
      methods.ExecuteSql,
      request,
      options,
      async (answers) => {
        // An attempt covers the columns, and then the first rows or the end.
        return { ahead: [await nextOf(answers, onProgress), await nextOf(answers, onProgress)], rest: answers };
      },
    );
    try {
      for (;;) {
        const message = ahead.shift() ?? (await nextOf(rest, onProgress));
        for (const notice of message.notices) options.onNotice?.(notice);
        if (!message.done) {
          yield message;
          continue;
        }
        options.onStats?.(message.stats ?? StatsMessage.create());
        return reportGaps(message.gaps, options);
      }
    } finally {
      await rest.return(undefined);
    }
  }
}

/** Returns the next message that is not progress. */
async function nextOf(
  answers: AsyncIterator<wire.ExecuteSqlResponse>,
  onProgress: SqlOptions['onProgress'],
): Promise<wire.ExecuteSqlResponse> {
  for (;;) {
    const next = await answers.next();
    if (next.done === true) throw new ClientError('CONNECTION_LOST', 'the server ended the result before its last row');
    if (next.value.progress === undefined) return next.value;
    onProgress?.(next.value.progress);
  }
}

function rowsOf({ columns, rows }: SqlPage): SqlRow[] {
  const names = new Set<string>();
  for (const { name } of columns) {
    let unique = name;
    for (let count = 1; names.has(unique); count += 1) unique = `${name}:${count}`;
    names.add(unique);
  }
  const keys = [...names];
  return rows.map((row) => Object.fromEntries(keys.map((key, index) => [key, row[index] ?? null])));
}
