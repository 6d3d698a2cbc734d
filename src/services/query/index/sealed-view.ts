/** The sealed segments of one stream that this replica can search by their columns, on its disk or in the repository. */
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import {
  firstIndexWhere,
  indexAbove,
  isMarkedForErasure,
  isTiered,
  type SealedSegment,
  type StreamView,
} from '../../../core/streams/index.js';
import type { SearchFacts } from '../../../lib/base/ports/segment-codec.js';
import { allTime, type SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import { overlap, overlaps, recordsIn } from '../common/spans.js';
import { isKnownDerivedVersion } from '../segment/directory.js';

export interface SealedView {
  /** The searchable segments, in seq order. */
  readonly segments: readonly SearchSegment[];
  /** The ranges that `segments` cover, with adjacent ones joined. */
  readonly covered: readonly SeqRange[];
  /** The records below this seq are only in the repository. */
  readonly localSeq: number;
  /** The ranges that need no derived segment: `covered`, and everything below `localSeq`. */
  readonly ranges: readonly SeqRange[];
  readonly blockCount: number;
  /** The segments that could be searched if the replica or the repository had an intact file. */
  readonly absent: readonly SealedSegment[];
  /**
   * The `absent` segments in the form that a search uses. Their time bounds remain valid, and most of a damaged file
   * can be read.
   */
  readonly unsound: readonly SearchSegment[];
  /** The descriptors from which the view was built. */
  readonly sealed: readonly SealedSegment[];
  /** The ordinal of the first descriptor in `sealed`. */
  readonly ordinal: number;
  readonly timeResets: StreamView['timeResets'];
  /** The LSN of the stream's last erasure. */
  readonly erasedLsn: number;
}

export const noSealedView: SealedView = {
  segments: [],
  covered: [],
  localSeq: 0,
  ranges: [],
  blockCount: 0,
  absent: [],
  unsound: [],
  sealed: [],
  ordinal: 0,
  timeResets: [],
  erasedLsn: 0,
};

type Replica = Pick<StreamsReplica, 'machine' | 'segments'>;

/**
 * Returns `known` if it is still current. Otherwise only retired segments, and those from the first change on, are
 * examined.
 */
export function sealedViewOf(replica: Replica, stream: StreamView, known = noSealedView): SealedView {
  const sealed = replica.machine.segments.of(stream.id);
  if (sealed[0] === undefined) return noSealedView;
  const last = known.sealed.at(-1);
  const hasSameRecords = known.timeResets === stream.timeResets && known.erasedLsn === stream.erasures.lastLsn;
  const isKept = last !== undefined && sealed[indexAbove(sealed, last.toSeq) - 1] === last && hasSameRecords;
  const changedSeq = isKept
    ? Math.min(last.toSeq, firstChangedSeq(replica, stream, known), firstReplacedSeq(sealed, known))
    : 0;
  const localSeq = localSeqOf(replica, stream, sealed);
  const isSame = sealed === known.sealed && changedSeq === last?.toSeq;
  if (isSame && localSeq === known.localSeq) return known;
  const kept = isKept ? within(known, { fromSeq: sealed[0].fromSeq, toSeq: changedSeq }) : noSealedView;
  const view = isSame ? known : extended({ ...kept, sealed }, indexAbove(sealed, changedSeq), replica, stream);
  const left = localSeq === 0 ? [] : [{ fromSeq: 0, toSeq: localSeq }];
  return { ...view, localSeq, ranges: [...left, ...cut(view.covered, { fromSeq: localSeq, toSeq: Infinity })] };
}

const isReadable = ({ segments }: Replica, sealed: SealedSegment): boolean =>
  sealed.isLost === true || segments.cold.holds(sealed) || segments.files.has(sealed);

function firstChangedSeq(replica: Replica, stream: StreamView, { absent }: SealedView): number {
  let seq = absent.find((sealed) => isReadable(replica, sealed))?.fromSeq ?? Infinity;
  for (const { segment } of replica.segments.files.damaged) {
    const sealed = replica.machine.segments.byId(segment.id);
    if (sealed?.streamId !== stream.id || !isSearchable(sealed, stream) || isReadable(replica, sealed)) continue;
    if (absent[indexAbove(absent, sealed.fromSeq)] !== sealed) seq = Math.min(seq, sealed.fromSeq);
  }
  return seq;
}

/** @param sealed ends with the last one of the view, or goes beyond it */
function firstReplacedSeq(sealed: readonly SealedSegment[], view: SealedView): number {
  if (sealed === view.sealed) return Infinity;
  const retired = indexAbove(view.sealed, sealed[0]?.fromSeq ?? 0);
  return sealed.find((segment, at) => segment !== view.sealed[retired + at])?.fromSeq ?? Infinity;
}

/** Returns the ranges of the sealed segments that an erasure is about to replace. */
export const markedRanges = (sealed: readonly SealedSegment[], stream: StreamView): SeqRange[] =>
  stream.erasures.marks.length === 0
    ? []
    : sealed.filter(({ id, fromSeq, toSeq }) => isMarkedForErasure(stream, fromSeq, toSeq, id));

/** The oldest files leave the disk first, and come back last. */
function localSeqOf(
  { segments: { files, cold } }: Replica,
  { config }: StreamView,
  sealed: readonly SealedSegment[],
): number {
  const stays = (index: number): boolean => {
    const segment = sealed[index] as SealedSegment;
    return files.has(segment) || files.problemOf(segment) !== undefined || !cold.holds(segment);
  };
  if (!isTiered(config) && stays(0)) return 0;
  return sealed[firstIndexWhere(sealed.length, stays) - 1]?.toSeq ?? 0;
}

/** A sealed file has the append times as they were stored, and a record without a time of its own is searched by that one. */
function isSearchable({ search, fromSeq, appendTimeMsMax }: SealedSegment, { timeResets }: StreamView): boolean {
  const isReset = timeResets.some(({ belowSeq, timeMs }) => belowSeq > fromSeq && timeMs < appendTimeMsMax);
  return search !== undefined && isKnownDerivedVersion(search.version) && !isReset;
}

/** The times of a lost segment decide which queries report it. Without columns, only the time of its last append is known. */
function lostFactsOf({ search, appendTimeMsMax }: SealedSegment): Omit<SearchFacts, 'version' | 'blockBytes'> {
  const { minNanos = allTime.startNanos, maxNanos = BigInt(appendTimeMsMax) * 1_000_000n } = search ?? {};
  return { minNanos, maxNanos, blockCount: 0, weight: 0 };
}

const cut = (ranges: readonly SeqRange[], to: SeqRange): SeqRange[] =>
  ranges.map((range) => overlap(range, to)).filter((range) => recordsIn(range) > 0);

/** @param range begins and ends where segments do */
function within(view: SealedView, range: SeqRange): SealedView {
  const { segments } = view;
  const from = indexAbove(segments, range.fromSeq);
  const to = Math.max(from, indexAbove(segments, range.toSeq));
  const dropped = [...segments.slice(0, from), ...segments.slice(to)];
  const isLeft = (each: SeqRange): boolean => overlaps(each, range);
  return {
    ...view,
    segments: dropped.length === 0 ? segments : segments.slice(from, to),
    covered: cut(view.covered, range),
    blockCount: dropped.reduce((left, { blockCount }) => left - blockCount, view.blockCount),
    absent: view.absent.filter(isLeft),
    unsound: view.unsound.filter(isLeft),
    ordinal: view.ordinal + indexAbove(view.sealed, range.fromSeq),
  };
}

/** Returns the view extended by the descriptors of `view.sealed` from index `from` on. */
function extended(view: SealedView, from: number, replica: Replica, stream: StreamView): SealedView {
  const [segments, covered, absent, unsound] = [
    [] as SearchSegment[],
    [...view.covered],
    [...view.absent],
    [...view.unsound],
  ];
  for (let at = from; at < view.sealed.length; at += 1) {
    const sealed = view.sealed[at] as SealedSegment;
    const { fromSeq, toSeq, isLost } = sealed;
    const search = isLost ? lostFactsOf(sealed) : isSearchable(sealed, stream) ? sealed.search : undefined;
    if (search === undefined) continue;
    const { minNanos, maxNanos, blockCount, weight } = search;
    const [path, ordinal] = [replica.segments.files.pathOf(sealed), view.ordinal + at];
    const file = { path, ordinal, fromSeq, toSeq, minNanos, maxNanos, blockCount, weight, hasText: true };
    const segment =
      isLost || isMarkedForErasure(stream, fromSeq, toSeq, sealed.id) ? { ...file, isMarked: true } : file;
    if (isReadable(replica, sealed)) {
      segments.push(segment);
      const before = covered.at(-1)?.toSeq === fromSeq ? covered.pop() : undefined;
      covered.push({ fromSeq: before?.fromSeq ?? fromSeq, toSeq });
    } else {
      absent.push(sealed);
      unsound.push(segment);
    }
  }
  return {
    ...view,
    segments: view.segments.concat(segments),
    covered,
    blockCount: segments.reduce((sum, { blockCount }) => sum + blockCount, view.blockCount),
    absent,
    unsound,
    timeResets: stream.timeResets,
    erasedLsn: stream.erasures.lastLsn,
  };
}
