/** The SQL interface for code inside a node. sql.proto describes the tables and permissions. */
import type { RequestContext } from '../../../server/api/index.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { SqlColumn, SqlProgress, SqlStats } from '../../../lib/proto/generated/logboom/v1/sql.js';

/** The columns of every table, with DuckDB's names of their types. */
export const tableColumns = [
  { name: 'time', type: 'TIMESTAMP WITH TIME ZONE' },
  { name: 'append_time', type: 'TIMESTAMP WITH TIME ZONE' },
  { name: 'shard', type: 'INTEGER' },
  { name: 'seq', type: 'BIGINT' },
  { name: 'line', type: 'VARCHAR' },
  { name: 'attributes', type: 'JSON' },
] as const satisfies readonly SqlColumn[];

export const databaseName = 'logboom';

/** Topics are in `public`, the default schema, and the files of exports in `archive`. */
export interface TableName {
  readonly schema: 'public' | 'archive';
  readonly name: string;
}

export interface Parameter {
  /** Bytes are a BLOB. */
  readonly value: string | Uint8Array | null;
  /** DuckDB's name of a type that the value is cast to. Text without one becomes whatever the statement needs, as a literal does. */
  readonly type?: string | undefined;
}

/** The properties of a PostgreSQL session that SQL functions can report. */
export interface SessionFacts {
  readonly id: number;
  readonly user: string;
  readonly version: string;
  /** The keys are the settings' names in lower case. */
  readonly settings: ReadonlyMap<string, string>;
}

export interface Statement {
  /** The text must hold exactly one statement. */
  readonly text: string;
  /** The values of `$1`, `$2` and so on. */
  readonly parameters: readonly Parameter[];
  /**
   * With a session, the statement has PostgreSQL's catalog and, unless the setting `dialect` says otherwise, its
   * dialect.
   */
  readonly session?: SessionFacts;
}

/** The options of PostgreSQL's COPY. */
export interface CopyOptions {
  readonly format: 'text' | 'csv' | 'binary';
  readonly hasHeader: boolean;
  readonly delimiter: string;
  readonly nullText: string;
}

/** How the child process encodes rows: see encoding/encoders.ts. */
export type RowEncoding =
  | { readonly kind: 'rows' | 'json' }
  | { readonly kind: 'csv'; readonly isSpreadsheetSafe: boolean }
  /** `binary` has no entry (all are text), one for all columns, or one for each. */
  | { readonly kind: 'postgres'; readonly binary: readonly boolean[] }
  | { readonly kind: 'copy'; readonly options: CopyOptions };

export interface Execution extends Statement {
  readonly encoding: RowEncoding;
  readonly noPushdown?: boolean;
  /** These two fields have the same meaning as in ExecuteSqlRequest. */
  readonly allowPartial?: boolean;
  readonly progress?: boolean;
}

export interface StatementDescription {
  /** An entry is undefined if the statement does not determine that type. */
  readonly parameterTypes: readonly (string | undefined)[];
  readonly columns: readonly SqlColumn[];
}

/** Apart from `progress`, `columns` comes first. `done` comes last. */
export type SqlEvent =
  | { readonly type: 'progress'; readonly progress: SqlProgress }
  | {
      readonly type: 'columns';
      readonly columns: readonly SqlColumn[];
      readonly notices?: readonly string[];
      /** The warnings say where the result may differ from PostgreSQL's. Only statements of PostgreSQL clients get them. */
      readonly warnings?: readonly string[];
    }
  /** `bytes` always holds whole rows. */
  | { readonly type: 'rows'; readonly bytes: Buffer }
  | { readonly type: 'done'; readonly stats: SqlStats; readonly gaps: readonly Gap[] };

/**
 * Calls are authenticated and limited as those of `Api` are. Besides its errors they fail with SQL_INVALID, SQL_FAILED (both have
 * DuckDB's class of error, such as `Parser`, `Binder`, `Catalog` or `Conversion`, as the fact `class`), SQL_NOT_ALLOWED,
 * SQL_UNAVAILABLE, STREAM_NOT_FOUND for an unknown table, QUERY_LIMIT_EXCEEDED (the fact `limit` names the setting) and QUEUE_FULL.
 */
export interface SqlEngine {
  /**
   * Describes a statement without reading records. Only the types of the parameters are used, and some parameters may
   * be missing.
   */
  describe(statement: Statement, context: RequestContext): Promise<StatementDescription>;
  /**
   * The statement starts at the first `next`, and produces rows as they are consumed. Leaving the loop ends it. Until
   * then it holds a slot of `sql.concurrent`, and `sql.timeoutMs` runs.
   */
  execute(execution: Execution, context: RequestContext): AsyncGenerator<SqlEvent, void, void>;
}
