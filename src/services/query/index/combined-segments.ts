/**
 * Lists a stream's sealed and derived segments for one search. Where both have a record, it is searched in the sealed one,
 * if that is intact. Only descriptors of the search's time range are read.
 */
import {
  eventMsOf,
  isMarkedForErasure,
  joinSummaries,
  type SealedSegment,
  type SegmentSummary,
  type StreamView,
} from '../../../core/streams/index.js';
import type { SearchFacts } from '../../../lib/base/ports/segment-codec.js';
import { allTime, type SeqRange } from '../common/records.js';
import {
  usedRangeOf,
  type ListedSegment,
  type SearchScope,
  type SearchSegment,
  type SegmentBundle,
} from '../common/segments.js';
import { gapsOf, overlap, recordsIn } from '../common/spans.js';
import { isSearchable, type SealedView, type ViewedReplica } from './sealed-view.js';

interface ViewedStream {
  readonly replica: ViewedReplica;
  readonly view: StreamView;
  readonly sealed: SealedView;
}

/**
 * Segments of the time range are bundled too, because a page mostly needs few of them. A bundle limits the size of a task,
 * so small ones are made only where many streams would otherwise have a search read over `listedMax` descriptors at once.
 */
const bundleSegments = { min: 4, full: 64, listedMax: 1024 };

/** @param streamCount the number of streams in the search */
export function combined(
  stream: ViewedStream,
  { range, time }: SearchScope,
  derived: readonly SearchSegment[],
  streamCount = 1,
): readonly ListedSegment[] {
  const { ranges, covered, absent } = stream.sealed;
  if (ranges.length + absent.length === 0) return derived;
  const { min, full, listedMax } = bundleSegments;
  const bundleMin = Math.max(min, Math.min(full, listedMax / streamCount));
  return [
    ...covered.flatMap((each) => sealedIn(stream, { range: overlap(each, range), time }, bundleMin)),
    ...derived.flatMap((segment) => usesOf(segment, ranges)),
    // A range without a segment may have any time, so one lost file would otherwise fail every search of its stream.
    // Its time bounds remain valid, and most of a damaged file can be read.
    ...absent.flatMap((sealed) => usesOf(searchSegmentOf(stream.replica, stream.view, sealed), derived)),
  ].sort((a, b) => usedRangeOf(a).fromSeq - usedRangeOf(b).fromSeq);
}

const usedIn = (segment: SearchSegment, used: SeqRange): SearchSegment =>
  recordsIn(used) === recordsIn(segment) ? segment : { ...segment, used };

/**
 * Returns the segment once for each of its parts outside the ranges, so that sealing part of a derived segment needs no
 * rebuild.
 */
const usesOf = (segment: SearchSegment, ranges: readonly SeqRange[]): SearchSegment[] =>
  gapsOf(segment, ranges).map((used) => usedIn(segment, used));

/** Joins the neighbours that lie on the same side of the time range into one bundle, which the search then skips. */
function sealedIn({ replica, view }: ViewedStream, { range, time }: SearchScope, bundleMin: number): ListedSegment[] {
  const [firstMs, lastMs] = time ? [eventMsOf(time.startNanos), eventMsOf(time.endNanos - 1n)] : [-Infinity, Infinity];
  const sideOf = (span: SegmentSummary): 'before' | 'within' | 'after' =>
    span.eventMsMax < firstMs ? 'before' : span.eventMsMin > lastMs ? 'after' : 'within';
  const isAlike = (run: SegmentSummary): boolean =>
    run.fromSeq >= range.fromSeq &&
    run.toSeq <= range.toSeq &&
    (sideOf(run) !== 'within' || (run.eventMsMin >= firstMs && run.eventMsMax <= lastMs));
  const groups: SegmentSummary[] = [];
  for (const span of replica.machine.segments.of(view.id).spans(isAlike, range)) {
    const last = groups.at(-1);
    const side = sideOf(span);
    const joins =
      last !== undefined && sideOf(last) === side && (side !== 'within' || last.count < bundleSegments.full);
    if (joins) groups[groups.length - 1] = joinSummaries(last, span);
    else groups.push(span);
  }
  return groups.flatMap<ListedSegment>((group) =>
    sideOf(group) === 'within' && group.count < bundleMin ? segmentsIn(replica, group) : bundleOf(replica, group),
  );
}

/** This time lies beyond that of any record. */
const farNanos = 2n ** 128n;
const nanosOf = (ms: number): bigint =>
  Number.isFinite(ms) ? BigInt(ms) * 1_000_000n : BigInt(Math.sign(ms)) * farNanos;

function bundleOf(replica: ViewedReplica, span: SegmentSummary): SegmentBundle {
  const { fromSeq, toSeq, blockCount } = span;
  const minNanos = nanosOf(span.eventMsMin);
  const maxNanos = nanosOf(span.eventMsMax) + 999_999n;
  return { fromSeq, toSeq, minNanos, maxNanos, blockCount, open: () => segmentsIn(replica, span) };
}

/** A segment that was merged since the search began may reach beyond the span. Other parts of the search have those records. */
function segmentsIn(replica: ViewedReplica, span: SegmentSummary): SearchSegment[] {
  const stream = replica.machine.streamById(span.streamId);
  if (stream === undefined) return [];
  const found = replica.machine.segments
    .of(stream.id)
    .where((each) => each.count > 1 || isSearchable(each, stream), span);
  return Array.from(found, (sealed) => usedIn(searchSegmentOf(replica, stream, sealed), overlap(sealed, span)));
}

/** @param sealed is searchable */
function searchSegmentOf({ segments }: ViewedReplica, stream: StreamView, sealed: SealedSegment): SearchSegment {
  const { id, fromSeq, toSeq, isLost } = sealed;
  const { minNanos, maxNanos, blockCount, weight } = isLost ? lostFactsOf(sealed) : (sealed.search as SearchFacts);
  const path = segments.files.pathOf(sealed);
  const file = { path, isSealed: true, fromSeq, toSeq, minNanos, maxNanos, blockCount, weight, hasText: true } as const;
  return isLost || isMarkedForErasure(stream, fromSeq, toSeq, id) ? { ...file, isMarked: true } : file;
}

/** The times of a lost segment decide which queries report it. Without columns, only the time of its last append is known. */
function lostFactsOf({ search, appendTimeMsMax }: SealedSegment): Omit<SearchFacts, 'version' | 'blockBytes'> {
  const { minNanos = allTime.startNanos, maxNanos = BigInt(appendTimeMsMax) * 1_000_000n } = search ?? {};
  return { minNanos, maxNanos, blockCount: 0, weight: 0 };
}
