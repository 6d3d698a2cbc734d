/** Cuts a range of a shard into the parts that are searched: segments, and batches where there is none. */
import { firstIndexWhere } from '../../../core/streams/index.js';
import { allTime, type SeqRange } from '../common/records.js';
import { usedRangeOf, type SearchSegment, type RecordSpan } from '../common/segments.js';
import { bothSpans, overlap, recordsIn } from '../common/spans.js';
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
  open(): (SegmentPart | BatchesPart)[];
}

export type ShardPart = SegmentPart | BatchesPart | BundlePart;

const anyTime = { minNanos: allTime.startNanos, maxNanos: allTime.endNanos - 1n };
const bundleSegments = 64;
/**
 * Bundles are cached by their first segment. The bounds are those of the records, so they stay true when a file in the
 * middle is replaced.
 */
const bundles = new WeakMap<SearchSegment, Counted>();

/** The second argument holds the bounds that are known from a segment, if any. */
export function batchesPart(
  { fromSeq, toSeq }: SeqRange,
  { minNanos, maxNanos, blockCount }: Omit<Counted, keyof SeqRange | 'records'> = { ...anyTime, blockCount: 0 },
): BatchesPart {
  return { type: 'batches', fromSeq, toSeq, minNanos, maxNanos, blockCount, records: toSeq - fromSeq };
}

/** Yields parts that cover the range exactly, in seq order. */
export function* shardPartsOf(range: SeqRange, segments: readonly SearchSegment[]): Generator<ShardPart, void, void> {
  const usedAt = (at: number): SeqRange => usedRangeOf(segments[at] as SearchSegment);
  let seq = range.fromSeq;
  let at = firstIndexWhere(segments.length, (index) => usedAt(index).toSeq > seq);
  while (at < segments.length && seq < range.toSeq && usedAt(at).fromSeq < range.toSeq) {
    const segment = segments[at] as SearchSegment;
    const bundle = (segment.ordinal ?? at) % bundleSegments === 0 ? bundleAt(segments, at, range) : undefined;
    const part = bundle ?? segmentPart(segment, range);
    if (seq < part.fromSeq) yield batchesPart({ fromSeq: seq, toSeq: part.fromSeq });
    yield part;
    seq = part.toSeq;
    at += bundle === undefined ? 1 : bundleSegments;
  }
  if (seq < range.toSeq) yield batchesPart({ fromSeq: seq, toSeq: range.toSeq });
}

function segmentPart(segment: SearchSegment, range: SeqRange): SegmentPart | BatchesPart {
  const { fromSeq, toSeq } = overlap(usedRangeOf(segment), range);
  const { minNanos, maxNanos, blockCount } = segment;
  if (segment.isMarked === true) return batchesPart({ fromSeq, toSeq }, segment);
  return { type: 'segment', segment, fromSeq, toSeq, minNanos, maxNanos, blockCount, records: toSeq - fromSeq };
}

function bundleAt(segments: readonly SearchSegment[], at: number, range: SeqRange): BundlePart | undefined {
  const [first, last] = [segments[at] as SearchSegment, segments[at + bundleSegments - 1]];
  if (last === undefined) return undefined;
  const whole = { fromSeq: usedRangeOf(first).fromSeq, toSeq: usedRangeOf(last).toSeq };
  if (whole.fromSeq < range.fromSeq || whole.toSeq > range.toSeq) return undefined;
  const open = (): (SegmentPart | BatchesPart)[] =>
    segments.slice(at, at + bundleSegments).flatMap((segment, index) => {
      const part = segmentPart(segment, whole);
      const fromSeq = index === 0 ? part.fromSeq : usedRangeOf(segments[at + index - 1] as SearchSegment).toSeq;
      return fromSeq < part.fromSeq ? [batchesPart({ fromSeq, toSeq: part.fromSeq }), part] : [part];
    });
  let bounds = bundles.get(first);
  if (bounds?.toSeq !== whole.toSeq) {
    const parts = open();
    // A gap may have records of any time, and is soon filled.
    if (parts.length > bundleSegments) return undefined;
    const blockCount = parts.reduce((sum, part) => sum + part.blockCount, 0);
    bounds = { ...parts.reduce<RecordSpan>(bothSpans, parts[0] as RecordSpan), blockCount, records: recordsIn(whole) };
    bundles.set(first, bounds);
  }
  return { ...bounds, type: 'bundle', open };
}
