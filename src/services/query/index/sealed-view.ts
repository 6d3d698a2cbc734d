/** The sealed segments of one stream that this replica can search by their columns. */
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import { indexAbove, type SealedSegment, type StreamView } from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';
import type { Segment } from '../common/segments.js';
import { derivedVersion } from '../segment/directory.js';

export interface SealedView {
  /** Ascending. */
  readonly segments: readonly Segment[];
  /** What they cover, in as few ranges as can be. */
  readonly ranges: readonly SeqRange[];
  readonly blockCount: number;
  /** Those that could be searched if the replica had a sound file. */
  readonly absent: readonly SealedSegment[];
  /** The same ones as a search takes them. Their times are still true, and most of a damaged file can be read. */
  readonly unsound: readonly Segment[];
  /** What the view was made from. */
  readonly sealed: readonly SealedSegment[];
  readonly timeResets: StreamView['timeResets'];
}

export const noSealedView: SealedView = {
  segments: [],
  ranges: [],
  blockCount: 0,
  absent: [],
  unsound: [],
  sealed: [],
  timeResets: [],
};

type Replica = Pick<StreamsReplica, 'machine' | 'segments'>;

/** Answers `known` while that is true. A seal or a retirement looks only at the segments that it adds or removes. */
export function sealedViewOf(replica: Replica, stream: StreamView, known = noSealedView): SealedView {
  const sealed = replica.machine.segments.of(stream.id);
  if (sealed.length === 0) return noSealedView;
  const last = known.sealed.at(-1);
  const knownCount = last === undefined ? 0 : indexAbove(sealed, last.toSeq);
  const isKept =
    sealed[knownCount - 1] === last && known.timeResets === stream.timeResets && hasSameFiles(replica, stream, known);
  if (isKept && sealed === known.sealed) return known;
  const kept = isKept ? withoutRetired(known, (sealed[0] as SealedSegment).fromSeq) : noSealedView;
  return { ...extended(kept, sealed.slice(isKept ? knownCount : 0), replica, stream), sealed };
}

function hasSameFiles({ machine, segments: { files } }: Replica, stream: StreamView, { absent }: SealedView): boolean {
  if (absent.some((segment) => files.has(segment))) return false;
  return files.damaged.every(({ segment: { id } }) => {
    const sealed = machine.segments.byId(id);
    return sealed?.streamId !== stream.id || !isSearchable(sealed, stream) || absent.includes(sealed);
  });
}

/** A sealed file has the append times as they were stored, and a record without a time of its own is searched by that one. */
function isSearchable({ search, fromSeq, appendTimeMsMax }: SealedSegment, { timeResets }: StreamView): boolean {
  const isReset = timeResets.some(({ belowSeq, timeMs }) => belowSeq > fromSeq && timeMs < appendTimeMsMax);
  return search?.version === derivedVersion && !isReset;
}

function withoutRetired(view: SealedView, fromSeq: number): SealedView {
  const count = indexAbove(view.segments, fromSeq);
  const isLeft = ({ toSeq }: SeqRange): boolean => toSeq > fromSeq;
  return {
    ...view,
    segments: count === 0 ? view.segments : view.segments.slice(count),
    ranges: view.ranges.filter(isLeft).map((range) => ({ ...range, fromSeq: Math.max(range.fromSeq, fromSeq) })),
    blockCount: view.segments.slice(0, count).reduce((left, { blockCount }) => left - blockCount, view.blockCount),
    absent: view.absent.filter(isLeft),
    unsound: view.unsound.filter(isLeft),
  };
}

function extended(
  view: SealedView,
  added: readonly SealedSegment[],
  { segments: { files } }: Replica,
  stream: StreamView,
): Omit<SealedView, 'sealed'> {
  const [segments, ranges, absent, unsound] = [[] as Segment[], [...view.ranges], [...view.absent], [...view.unsound]];
  for (const sealed of added) {
    const { search, fromSeq, toSeq } = sealed;
    if (search === undefined || !isSearchable(sealed, stream)) continue;
    const { minNanos, maxNanos, blockCount, weight } = search;
    const segment = {
      path: files.pathOf(sealed),
      fromSeq,
      toSeq,
      minNanos,
      maxNanos,
      blockCount,
      weight,
      hasText: true,
    };
    if (files.has(sealed)) {
      segments.push(segment);
      const before = ranges.at(-1)?.toSeq === fromSeq ? ranges.pop() : undefined;
      ranges.push({ fromSeq: before?.fromSeq ?? fromSeq, toSeq });
    } else {
      absent.push(sealed);
      unsound.push(segment);
    }
  }
  return {
    segments: view.segments.concat(segments),
    ranges,
    blockCount: segments.reduce((sum, { blockCount }) => sum + blockCount, view.blockCount),
    absent,
    unsound,
    timeResets: stream.timeResets,
  };
}
