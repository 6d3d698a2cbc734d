/**
 * The protocol between a node and its child process. The node sends a job. The child then makes requests, one at a
 * time, until it reports the outcome. A message is a 32-bit length and a value in V8's serialization.
 */
import { serialize } from 'node:v8';
import type { ErrorFacts, Reason } from '../../../lib/base/errors.js';
import type { WatchOptions } from '../../../lib/platform/watched-child.js';
import type { SqlColumn } from '../../../lib/proto/generated/logboom/v1/sql.js';
import type { SeqRange, TimeRange } from '../../query/common/records.js';
import type { RowColumns, WantedColumns } from '../../query/for-tasks.js';
import type { StatementDescription, Execution, Statement, TableName } from './sql.js';

/** The channel avoids standard output, to which a native library may print. */
export const channelDescriptor = 3;
export const lengthBytes = 4;

/** The limits of a `Reduction`. */
export const inputsMax = 32;
export const cutsMax = 64;

/** The child's only argument, as JSON. */
export interface ChildOptions extends WatchOptions {
  readonly threads: number;
}

export type Job = ({ readonly type: 'describe' } & Statement) | ({ readonly type: 'execute' } & Execution);

/** Every record that the statement needs from a table meets all of these conditions. */
export interface ScanFilter {
  /** A LogQL log query. */
  readonly query: string;
  readonly time: TimeRange;
  readonly seqs: SeqRange;
  readonly shards: { readonly first: number; readonly last: number };
}

/** Stored batches of one shard. Only their records within the range belong to the page. */
export interface BatchesPage extends SeqRange {
  readonly shard: number;
  /** The output of `encodeBatches`. */
  readonly batches: Uint8Array;
  readonly uncompressedBytes: number;
}

/** The rows of a range of one shard that may meet the filter, from a segment. */
export interface ColumnsPage extends SeqRange {
  readonly shard: number;
  readonly rows: readonly RowColumns[];
}

export type ScanPage = BatchesPage | ColumnsPage;

export interface TableScanRequest {
  readonly table: number;
  readonly filter: ScanFilter;
  /** If this is undefined, the node sends batches and does not read the columns of segments. */
  readonly wanted: WantedColumns | undefined;
  /** The statement may need only the first rows. */
  readonly mayEndEarly: boolean;
}

export interface ChildRequests {
  /** Returns the number of the table that each name stands for. */
  resolve(names: readonly TableName[]): number[];
  /** Returns the topics of the tables that were resolved, each once. */
  topics(nothing: undefined): string[];
  list(nothing: undefined): TableName[];
  /** Returns the number of the scan. */
  open(scan: TableScanRequest): number;
  /** Returns undefined at the end of the scan. */
  next(scan: number): ScanPage | undefined;
  columns(head: { readonly columns: readonly SqlColumn[]; readonly warnings: readonly string[] }): void;
  rows(bytes: Uint8Array): void;
}

export type ChildRequest = {
  [Type in keyof ChildRequests]: { readonly type: Type; readonly value: Parameters<ChildRequests[Type]>[0] };
}[keyof ChildRequests];

/** The node keeps the cause of a refusal, and reports it when the child has given up. */
export type NodeResponse = { readonly value: unknown } | { readonly isRefused: true };

export type JobOutcome = { readonly isReusable: boolean } & (
  | { readonly type: 'described'; readonly description: StatementDescription }
  | { readonly type: 'executed'; readonly rows: number }
  | { readonly type: 'failed'; readonly reason: Reason; readonly message: string; readonly facts: ErrorFacts }
);

export function frameOf(message: Job | ChildRequest | NodeResponse | JobOutcome): [length: Buffer, body: Buffer] {
  const body = serialize(message);
  const length = Buffer.allocUnsafe(lengthBytes);
  length.writeUInt32LE(body.length);
  return [length, body];
}
