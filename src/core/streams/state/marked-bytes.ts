/**
 * Finds where the logical state still has the bytes of marked records: in a stream's tail, or in segments that are
 * older than the mark.
 */
import { markedFrom, markOverlaps, type ErasureMark } from '../common/erasures.js';
import type { SealedSegment, StreamView } from '../common/types.js';
import type { SegmentList } from './segment-list.js';
import type { PublishedSegments } from './segment-table.js';

/** Returns the first segment that must be rewritten for the mark. */
export function markedSegment(mark: ErasureMark, segments: SegmentList): SealedSegment | undefined {
  const [first] = segments.where(
    (span) => span.idMin < mark.lsn && span.lostCount < span.count && markOverlaps(mark, span.fromSeq, span.toSeq),
    { fromSeq: mark.ranges[0] ?? 0, toSeq: mark.ranges.at(-1) ?? 0 },
  );
  return first;
}

export function hasBytes(
  mark: ErasureMark,
  { firstSeq }: { readonly firstSeq: number },
  segments: SegmentList,
): boolean {
  const tailSeq = segments.runs.at(-1)?.toSeq ?? firstSeq;
  return markedFrom(mark, tailSeq) < Infinity || markedSegment(mark, segments) !== undefined;
}

/**
 * Returns whether the partition's logical state has no bytes left of the records that were marked at or below `lsn`.
 * The caller must wait until that LSN is applied.
 */
export function isRewritten(
  machine: { streams(): Iterable<StreamView>; readonly segments: PublishedSegments },
  lsn: number,
): boolean {
  // A segment that was begun earlier may still be sealed with records that retention has deleted since.
  for (const id of machine.segments.begun) if (id < lsn) return false;
  for (const stream of machine.streams()) {
    const isLeft = (mark: ErasureMark): boolean =>
      mark.lsn <= lsn && hasBytes(mark, stream, machine.segments.of(stream.id));
    if (stream.erasures.marks.some(isLeft)) return false;
  }
  return true;
}
