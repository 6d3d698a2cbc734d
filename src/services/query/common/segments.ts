/** The metadata of segments that the main thread holds. */
import type { StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from './records.js';

/** A range of records, with the least and the greatest of their event times. */
export interface RecordSpan extends SeqRange {
  readonly minNanos: bigint;
  readonly maxNanos: bigint;
}

/** Describes a file of whole batches. This is plain data, because only workers read the file. */
export interface SearchSegment extends RecordSpan {
  readonly path: string;
  readonly blockCount: number;
  /** The sum of `weightOf` its batches. */
  readonly weight: number;
  /** A segment of compressed or encrypted values has only their columns, because a second copy would be as large as the first. */
  readonly hasText: boolean;
  /** Only this range is searched in the file, because sealed segments cover the rest. */
  readonly used?: SeqRange;
  /** Whether the file still contains erased records, or is lost. Then only its time bounds are used, and its batches are scanned. */
  readonly isMarked?: boolean;
  /**
   * The position of a sealed segment in its stream, which stays the same when older ones are retired. Derived segments
   * have none.
   */
  readonly ordinal?: number;
}

export const usedRangeOf = (segment: SearchSegment): SeqRange => segment.used ?? segment;

/** The weight of a whole segment is that of 32 blocks. Large blocks do not raise it further, because a build holds all of it in memory. */
export const segmentWeightOf = (blockBytes: number): number => 32 * Math.min(blockBytes, 2 ** 20);

export interface SearchIndex {
  /**
   * Returns the sealed and derived segments in seq order. Their used ranges do not overlap, need not cover the stream,
   * and may begin below its `firstSeq` or end above its `nextSeq`. If a file is gone or damaged by the time it is read,
   * its batches are scanned.
   */
  segmentsOf(stream: StreamView): Promise<readonly SearchSegment[]>;
  /** Reports an unreadable segment, so that it is rebuilt or, if it is sealed, repaired. */
  discard(segment: SearchSegment): void;
}
