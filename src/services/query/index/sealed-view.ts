/** The ranges of one stream that this replica can search by the columns of sealed segments, on its disk or in the repository. */
import type { StreamsReplica } from '../../../server/cluster/index.js';
import {
  isMarkedForErasure,
  isTiered,
  someId,
  summaryOf,
  type SealedSegment,
  type SegmentList,
  type SegmentSummary,
  type StreamView,
} from '../../../core/streams/index.js';
import type { SeqRange } from '../common/records.js';
import { gapsOf, joinSeqRanges, overlap, recordsIn } from '../common/spans.js';
import { isKnownDerivedVersion } from '../segment/directory.js';

export interface SealedView {
  /** The ranges of the searchable segments, with adjacent ones joined. */
  readonly covered: readonly SeqRange[];
  /** The records below this seq are only in the repository. */
  readonly localSeq: number;
  /** The segments on both sides of `localSeq`. It is searched for again only when one of their files has moved. */
  readonly edge: { readonly below?: SegmentSummary | undefined; readonly above?: SegmentSummary | undefined };
  /** The ranges that need no derived segment: `covered`, and everything below `localSeq`. */
  readonly ranges: readonly SeqRange[];
  readonly blockCount: number;
  /** The segments that could be searched if the replica or the repository had an intact file. */
  readonly absent: readonly SealedSegment[];
  /** The runs from which the view was built, and their greatest seal LSN. */
  readonly runs: SegmentList['runs'];
  readonly sealLsn: number;
}

export const noSealedView: SealedView = {
  covered: [],
  localSeq: 0,
  edge: {},
  ranges: [],
  blockCount: 0,
  absent: [],
  runs: [],
  sealLsn: 0,
};

export type ViewedReplica = Pick<StreamsReplica, 'machine' | 'segments'>;

/** Returns `known` if it is still current. @param known was built with the same time resets */
export function sealedViewOf(replica: ViewedReplica, stream: StreamView, known = noSealedView): SealedView {
  const list = replica.machine.segments.of(stream.id);
  const { runs, total } = list;
  if (total === undefined) return noSealedView;
  const absent = absentOf(replica, stream, known);
  const edge = runs === known.runs && isEdge(replica, known.edge) ? known.edge : edgeOf(replica, stream, list);
  const localSeq = edge.below?.toSeq ?? 0;
  const hasSameFiles =
    absent.length === known.absent.length && absent.every(({ id }, at) => id === known.absent[at]?.id);
  if (runs === known.runs && hasSameFiles && localSeq === known.localSeq) return known;
  const holes = absent.map(summaryOf);
  for (const span of list.spans((run) => run.plainCount === run.count || isSearchable(run, stream)))
    if (!isSearchable(span, stream)) holes.push(span);
  const covered = gapsOf(total, holes);
  const local = covered.map((range) => overlap(range, { fromSeq: localSeq, toSeq: Infinity }));
  const ranges = [{ fromSeq: 0, toSeq: localSeq }, ...local].filter((range) => recordsIn(range) > 0);
  const blockCount = holes.reduce((left, hole) => left - hole.blockCount, total.blockCount);
  return { covered, localSeq, edge, ranges, blockCount, absent, runs, sealLsn: total.sealLsnMax };
}

/** A file can be absent only if it was before, is damaged, or belongs to a segment that is newer than the view. */
function absentOf(
  { machine, segments }: ViewedReplica,
  stream: StreamView,
  known: SealedView,
): readonly SealedSegment[] {
  const { files, cold } = segments;
  const list = machine.segments.of(stream.id);
  const { damaged } = files;
  if (list.runs === known.runs && known.absent.length + damaged.length === 0) return known.absent;
  const isReadable = (segment: SealedSegment): boolean => cold.holds(segment) || files.has(segment);
  const kept = known.absent.filter((segment) => machine.segments.isLive(segment) && !isReadable(segment));
  const suspects = new Set(damaged.map(({ segment }) => segment.id));
  for (const { id } of kept) suspects.delete(id);
  const maybeAbsent = (span: SegmentSummary): boolean =>
    !cold.holds({ sealLsn: span.sealLsnMax }) &&
    ((span.sealLsnMax > known.sealLsn && someId(span, (id) => !files.hasId(id))) ||
      (suspects.size > 0 && someId(span, (id) => suspects.has(id))));
  const added = [...list.where(maybeAbsent)].filter(
    (segment) => !segment.isLost && !isReadable(segment) && isSearchable(summaryOf(segment), stream),
  );
  return [...kept, ...added].sort((one, other) => one.fromSeq - other.fromSeq);
}

/** Returns the ranges of the sealed segments that an erasure is about to replace. */
export function markedRanges({ machine }: ViewedReplica, stream: StreamView): SeqRange[] {
  if (stream.erasures.marks.length === 0) return [];
  const isMarked = (span: SegmentSummary): boolean => isMarkedForErasure(stream, span.fromSeq, span.toSeq, span.idMin);
  return joinSeqRanges([...machine.segments.of(stream.id).summaries(isMarked)]);
}

/** The answer is exact for one segment. A run of several counts as remote if any of them has no local file. */
const isRemote = ({ segments: { files, cold } }: ViewedReplica, span: SegmentSummary): boolean =>
  (span.count > 1 || (span.lostCount === 0 && cold.holds({ sealLsn: span.sealLsnMax }))) &&
  someId(span, (id) => !files.hasId(id));

const isEdge = (replica: ViewedReplica, { below, above }: SealedView['edge']): boolean =>
  (below === undefined || isRemote(replica, below)) && (above === undefined || !isRemote(replica, above));

/**
 * The oldest files leave the disk first, and come back last. But a merged one lies among them until a snapshot has it, so
 * the search goes from the newest down.
 */
function edgeOf(replica: ViewedReplica, { config }: StreamView, list: SegmentList): SealedView['edge'] {
  const hasFiles = ({ lostCount, count }: SegmentSummary): boolean => lostCount < count;
  const [first] = list.summaries(hasFiles);
  if (!isTiered(config) && isEdge(replica, { above: first })) return { above: first };
  const [below] = list.summaries((span) => isRemote(replica, span), { isReverse: true });
  const [above] = list.summaries(hasFiles, { fromSeq: below?.toSeq ?? 0 });
  return { below, above };
}

/**
 * Returns whether all the segments are sure to be searchable. A lost one counts, because a search reports it. A sealed file has
 * the append times as they were stored, and a record without a time of its own is searched by that one.
 */
export function isSearchable(span: SegmentSummary, { timeResets }: StreamView): boolean {
  if (span.lostCount === span.count) return true;
  const isReset = timeResets.some(({ belowSeq, timeMs }) => belowSeq > span.fromSeq && timeMs < span.appendTimeMsMax);
  return span.plainCount === 0 && isKnownDerivedVersion(span.searchVersionMax) && !isReset;
}
