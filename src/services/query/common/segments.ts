/** What the main thread knows of segments. */
import type { StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from './records.js';

/** Records, with the least and the greatest of their event times. */
export interface Span extends SeqRange {
  readonly minNanos: bigint;
  readonly maxNanos: bigint;
}

/** The records of whole batches in one file. Plain data: workers read the file. */
export interface Segment extends Span {
  readonly path: string;
  readonly blockCount: number;
  /** The sum of `weightOf` its batches. */
  readonly weight: number;
  /** A segment of compressed or encrypted values has only their columns, because a second copy would be as large as the first. */
  readonly hasText: boolean;
  /** Only these of its records are searched in it, because sealed segments have the others. */
  readonly used?: SeqRange;
  /** Its file still has records that are erased, so only its times are of use, and its batches are scanned. */
  readonly isMarked?: boolean;
  /** Only a sealed one has it. It counts them, and does not change when older ones are retired. */
  readonly ordinal?: number;
}

export const usedRangeOf = (segment: Segment): SeqRange => segment.used ?? segment;

/** The weight of a whole segment is that of 32 blocks. Large blocks do not raise it further, because a build holds all of it in memory. */
export const segmentWeightOf = (blockBytes: number): number => 32 * Math.min(blockBytes, 2 ** 20);

export interface SegmentIndex {
  /**
   * Sealed and derived ones, ascending and without overlap of their used ranges.
   * They need not cover the stream, and may begin below its `firstSeq` or end above its `nextSeq`.
   * The file of one may be gone or damaged by the time that it is read: its batches are scanned then.
   */
  segmentsOf(stream: StreamView): Promise<readonly Segment[]>;
  /** The segment could not be read, and is to be built again or, if it is sealed, repaired. */
  discard(segment: Segment): void;
}
