/**
 * What a node and its child process say to each other. The node sends a job. From then on the child asks, one question at a time,
 * until it reports the outcome. A message is a 32-bit length and a value in V8's serialization.
 */
import { serialize } from 'node:v8';
import type { ErrorFacts, Reason } from '../../../lib/base/errors.js';
import type { WatchOptions } from '../../../lib/platform/watched-child.js';
import type { SqlColumn } from '../../../lib/proto/generated/logboom/v1/sql.js';
import type { SeqRange, TimeRange } from '../../query/common/records.js';
import type { RowColumns, WantedColumns } from '../../query/scan/row-columns.js';
import type { Description, Execution, Statement, TableName } from './sql.js';

/** Not standard output, to which a native library may print. */
export const channelDescriptor = 3;
export const lengthBytes = 4;

/** The child's only argument, as JSON. */
export interface ChildOptions extends WatchOptions {
  readonly threads: number;
}

export type Job = ({ readonly type: 'describe' } & Statement) | ({ readonly type: 'execute' } & Execution);

/** Every record that the statement needs of a table meets all of it. */
export interface Filter {
  /** A LogQL log query. */
  readonly query: string;
  readonly time: TimeRange;
  readonly seqs: SeqRange;
  readonly shards: { readonly first: number; readonly last: number };
}

/** Stored batches of one shard, of which the records in the range count. */
export interface BatchesPage extends SeqRange {
  readonly shard: number;
  /** Of `encodeBatches`. */
  readonly batches: Uint8Array;
  readonly uncompressedBytes: number;
}

/** The rows of a range of one shard that may meet the filter, from a segment. */
export interface ColumnsPage extends SeqRange {
  readonly shard: number;
  readonly rows: readonly RowColumns[];
}

export type Page = BatchesPage | ColumnsPage;

export interface ScanRequest {
  readonly table: number;
  readonly filter: Filter;
  /** Without it, segments are not read. */
  readonly wanted: WantedColumns | undefined;
  /** The statement may need only the first rows. */
  readonly mayEndEarly: boolean;
}

export interface Questions {
  /** The number of the table that each name stands for. */
  resolve(names: readonly TableName[]): number[];
  list(nothing: undefined): TableName[];
  /** Answers the number of the scan. */
  open(scan: ScanRequest): number;
  /** Undefined at the end. */
  next(scan: number): Page | undefined;
  columns(columns: readonly SqlColumn[]): void;
  rows(bytes: Uint8Array): void;
}

export type Question = {
  [Type in keyof Questions]: { readonly type: Type; readonly value: Parameters<Questions[Type]>[0] };
}[keyof Questions];

/** The node keeps the cause of a refusal, and reports it when the child has given up. */
export type Answer = { readonly value: unknown } | { readonly isRefused: true };

export type Outcome = { readonly isReusable: boolean } & (
  | { readonly type: 'described'; readonly description: Description }
  | { readonly type: 'executed'; readonly rows: number }
  | { readonly type: 'failed'; readonly reason: Reason; readonly message: string; readonly facts: ErrorFacts }
);

export function frameOf(message: Job | Question | Answer | Outcome): [length: Buffer, body: Buffer] {
  const body = serialize(message);
  const length = Buffer.allocUnsafe(lengthBytes);
  length.writeUInt32LE(body.length);
  return [length, body];
}
