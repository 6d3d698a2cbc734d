/** What a search needs of the block index. */
import type { StreamView } from '../../../core/streams/index.js';
import type { Requirements, SeqRange, SourceCount } from './records.js';

/** Records of whole batches, with the least and the greatest of their event times. */
export interface Span extends SeqRange {
  readonly minNanos: bigint;
  readonly maxNanos: bigint;
}

/** Consecutive blocks in one file. Plain data: worker threads read the file. */
export interface Segment extends Span {
  readonly path: string;
  readonly blockCount: number;
}

/** In a worker thread. */
export interface Block extends Span {
  readonly storedBytes: number;
  /** After decompression. */
  readonly contentBytes: number;
  /** Its filter has the keys of decoded values and of the text of fields, which those of release 0.2.0 lack. */
  readonly hasWideKeys: boolean;
  /** Of all its records; undefined when it has too many label sets to list. */
  sources(): readonly SourceCount[] | undefined;
  mayHaveAttribute(name: string): boolean;
  /** False only if no record of the block meets them. */
  mayMeet(requirements: Requirements): boolean;
}

/** On the main thread. */
export interface BlockIndex {
  /**
   * Ascending and without overlap. They need not cover the stream, and may begin below its `firstSeq` or end above its `nextSeq`.
   * The file of one may be gone or damaged by the time that it is read: its records are scanned then.
   */
  segmentsOf(stream: StreamView): Promise<readonly Segment[]>;
  /** The segment could not be read, and is to be built again. */
  discard(segment: Segment): void;
}
