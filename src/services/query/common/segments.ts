/** The metadata of segments that the main thread holds. */
import type { StreamView } from '../../../core/streams/index.js';
import type { SeqRange, TimeRange } from './records.js';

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
  /** Only this range is searched in the file, because other segments cover the rest. */
  readonly used?: SeqRange;
  /** Whether the file still contains erased records, or is lost. Then only its time bounds are used, and its batches are scanned. */
  readonly isMarked?: boolean;
  readonly isSealed?: boolean;
  /**
   * A derived file is shared by many shards, and numbers its `records` from 0. Adding `shift` to a seq of this segment gives
   * that number. The times, the weight and the blocks are those of the whole file.
   */
  readonly shared?: {
    readonly shift: number;
    readonly records: number;
    /** Whether the file may have records of shards outside the search. */
    readonly hasOthers?: boolean;
  };
}

/** Consecutive sealed segments whose descriptors are not read yet. The time bounds may be wider than those of the records. */
export interface SegmentBundle extends RecordSpan {
  readonly blockCount: number;
  /** Returns the segments that the range has by then. @throws LogboomError while the replica cannot be read */
  open(): readonly SearchSegment[];
}

export type ListedSegment = SearchSegment | SegmentBundle;

/** The part of a stream that a search wants. An undefined time range rules nothing out. */
export interface SearchScope {
  readonly range: SeqRange;
  readonly time: TimeRange | undefined;
}

/**
 * The records that a search wants of a file, as ascending ranges. Each has three numbers: its first seq in the file, its
 * end there, and its first joint seq.
 */
export type WantedRanges = Float64Array;

export function jointRangesOf(wanted: WantedRanges): SeqRange[] {
  const ranges: SeqRange[] = [];
  for (let at = 0; at < wanted.length; at += 3) {
    const fromSeq = wanted[at + 2] as number;
    ranges.push({ fromSeq, toSeq: fromSeq + (wanted[at + 1] as number) - (wanted[at] as number) });
  }
  return ranges;
}

/** A range of a stream that is searched together with others. Adding `start` to its seqs gives joint seqs. */
export interface JointRange {
  readonly stream: StreamView;
  readonly partition: number;
  readonly range: SeqRange;
  readonly start: number;
}

export interface JointSegments {
  /** Each stream's sealed segments, and the ranges that derived files have where those have none. */
  readonly streams: readonly { readonly sealed: readonly ListedSegment[]; readonly derived: readonly SeqRange[] }[];
  /** The derived files that have some of those ranges, and may have records of the time. */
  readonly files: readonly { readonly segment: SearchSegment; readonly wanted: WantedRanges }[];
}

export const usedRangeOf = (segment: SeqRange & Pick<SearchSegment, 'used'>): SeqRange => segment.used ?? segment;

/** The weight of a whole segment is that of 32 blocks. Large blocks do not raise it further, because a build holds all of it in memory. */
export const segmentWeightOf = (blockBytes: number): number => 32 * Math.min(blockBytes, 2 ** 20);

export interface SearchIndex {
  /**
   * Returns the sealed and derived segments in seq order. Their used ranges do not overlap, need not cover the stream,
   * and may begin below its `firstSeq` or end above its `nextSeq`. If a file is gone or damaged by the time it is read,
   * its batches are scanned. Sealed segments outside the scope's range are left out, and those outside its time are bundled.
   */
  segmentsOf(stream: StreamView, scope: SearchScope): Promise<readonly ListedSegment[]>;
  /** Returns the same for sorted shards together, with each derived file once. */
  jointSegmentsOf(ranges: readonly JointRange[], time: TimeRange | undefined): Promise<JointSegments>;
  /** Reports an unreadable segment, so that it is rebuilt or, if it is sealed, repaired. */
  discard(segment: SearchSegment): void;
}
