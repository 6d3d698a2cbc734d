/** What simulated clients ask of a node, and what they are told. */
import type { AppendConditions, Direction, ReadStart } from '../../src/core/streams/index.js';
import type { LocalLimits, StreamPlan } from '../plan.js';
import { encodeBatch, type ReadRecord } from './records.js';

/** Records that are stored together; each has content of its own. */
export interface Batch {
  readonly values: readonly string[];
  readonly isCompressed: boolean;
  /** Each record has the `labelsOf` its value. */
  readonly isLabelled: boolean;
  /** An encoded RecordBatch message. */
  readonly bytes: Uint8Array;
}

export const batchOf = (values: readonly string[], isCompressed: boolean, isLabelled = false): Batch => ({
  values,
  isCompressed,
  isLabelled,
  bytes: encodeBatch(values, isCompressed, isLabelled),
});

export interface Appended {
  readonly streamEpoch: number;
  readonly firstSeq: number;
  readonly appendTimeMs: number;
  readonly repeated: boolean;
}

export interface StreamBounds {
  readonly epoch: number;
  readonly firstSeq: number;
  readonly nextSeq: number;
}

export interface SeenStream extends StreamBounds {
  readonly fencingToken: string;
}

/** Zeros for a producer that the stream does not know. */
export interface SeenProducer {
  readonly epoch: number;
  readonly nextRecordNumber: number;
}

export interface PageRequest {
  readonly start: ReadStart;
  readonly direction: Direction;
  readonly limit?: number;
  readonly maxBytes?: number;
  readonly acceptCodecs: readonly number[];
}

export interface SeenPage {
  readonly stream: StreamBounds;
  readonly end: 'limit' | 'stream';
  readonly nextPageToken: string;
  /** In the order of the page's batches, ascending within each. */
  readonly records: readonly ReadRecord[];
  /** Of its last batch: the LSN, and one past the last seq. */
  readonly last: { readonly lsn: number; readonly endSeq: number } | undefined;
  readonly appliedLsn: number;
}

/** @throws LogboomError as the node answered */
export interface NodeCalls {
  append(stream: StreamPlan, batch: Batch, conditions: AppendConditions): Promise<Appended>;
  /** Answers the one that is there, if there is one. */
  createStream(stream: StreamPlan): Promise<StreamBounds>;
  deleteStream(stream: StreamPlan): Promise<void>;
  /** The stream as it is; undefined when there is none. Shows everything acknowledged before the call. */
  getStream(stream: StreamPlan): Promise<SeenStream | undefined>;
  getProducer(stream: StreamPlan, producerId: string): Promise<SeenProducer>;
  replaceFencingToken(stream: StreamPlan, expected: string, token: string): Promise<void>;
  setLocalLimits(stream: StreamPlan, limits: LocalLimits): Promise<void>;
  resetTime(stream: StreamPlan): Promise<{ readonly nextSeq: number; readonly lastAppendMs: number | undefined }>;
  /** A page that shows everything acknowledged before the call. */
  readPage(stream: StreamPlan, request: PageRequest): Promise<SeenPage>;
  /** A page of the node's own replica, which may be behind, once it has applied an LSN; 0 is at once. */
  readPageAtLeast(stream: StreamPlan, request: PageRequest, minLsn: number): Promise<SeenPage>;
}
