/** Cuts a range of a shard into the parts that are searched: segments, and batches where there is none. */
import { firstIndexWhere } from '../../../core/streams/index.js';
import { allTime, type SeqRange } from '../common/records.js';
import { usedRangeOf, type ListedSegment, type RecordSpan } from '../common/segments.js';
import { overlap } from '../common/spans.js';
import type { SegmentWork } from '../scan/segment-search.js';

interface Counted extends RecordSpan {
  /** The blocks and records that the search's statistics do not account for yet. */
  readonly blockCount: number;
  readonly records: number;
}

export interface SegmentPart extends Counted, SegmentWork {
  readonly type: 'segment';
}

export interface BatchesPart extends Counted {
  readonly type: 'batches';
}

/**
 * A bundle is many consecutive segments. A search examines them individually only if their common bounds do not rule
 * them out.
 */
interface BundlePart extends Counted {
  readonly type: 'bundle';
  open(): ShardPart[];
}

export type ShardPart = SegmentPart | BatchesPart | BundlePart;

const anyTime = { minNanos: allTime.startNanos, maxNanos: allTime.endNanos - 1n };

/** The second argument holds the bounds that are known from a segment, if any. */
export function batchesPart(
  { fromSeq, toSeq }: SeqRange,
  { minNanos, maxNanos, blockCount }: Omit<Counted, keyof SeqRange | 'records'> = { ...anyTime, blockCount: 0 },
): BatchesPart {
  return { type: 'batches', fromSeq, toSeq, minNanos, maxNanos, blockCount, records: toSeq - fromSeq };
}

/** Yields parts that cover the range exactly, in seq order. */
export function* shardPartsOf(range: SeqRange, segments: readonly ListedSegment[]): Generator<ShardPart, void, void> {
  const usedAt = (at: number): SeqRange => usedRangeOf(segments[at] as ListedSegment);
  let seq = range.fromSeq;
  let at = firstIndexWhere(segments.length, (index) => usedAt(index).toSeq > seq);
  for (; at < segments.length && seq < range.toSeq && usedAt(at).fromSeq < range.toSeq; at += 1) {
    const part = partOf(segments[at] as ListedSegment, range);
    if (seq < part.fromSeq) yield batchesPart({ fromSeq: seq, toSeq: part.fromSeq });
    yield part;
    seq = part.toSeq;
  }
  if (seq < range.toSeq) yield batchesPart({ fromSeq: seq, toSeq: range.toSeq });
}

function partOf(segment: ListedSegment, range: SeqRange): ShardPart {
  const { fromSeq, toSeq } = overlap(usedRangeOf(segment), range);
  const { minNanos, maxNanos, blockCount } = segment;
  const records = toSeq - fromSeq;
  if ('open' in segment) {
    const open = (): ShardPart[] => [...shardPartsOf({ fromSeq, toSeq }, segment.open())];
    return { type: 'bundle', open, fromSeq, toSeq, minNanos, maxNanos, blockCount, records };
  }
  if (segment.isMarked === true) return batchesPart({ fromSeq, toSeq }, segment);
  return { type: 'segment', segment, fromSeq, toSeq, minNanos, maxNanos, blockCount, records };
}
