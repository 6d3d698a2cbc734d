/**
 * Puts a stream's sealed and derived segments in one list. Where both have a record, it is searched in the sealed one,
 * if that is intact.
 */
import { indexAbove } from '../../../core/streams/index.js';
import { usedRangeOf, type SearchSegment } from '../common/segments.js';
import { gapsOf, recordsIn } from '../common/spans.js';
import type { SealedView } from './sealed-view.js';

/**
 * Returns the segment once for each of its parts outside the ranges, so that sealing part of a derived segment needs no
 * rebuild.
 */
function usesOf(segment: SearchSegment, { ranges }: Pick<SealedView, 'ranges'>): SearchSegment[] {
  return gapsOf(segment, ranges).map((used) =>
    recordsIn(used) === recordsIn(segment) ? segment : { ...segment, used },
  );
}

export function combined(sealed: SealedView, derived: readonly SearchSegment[]): readonly SearchSegment[] {
  if (sealed.ranges.length + sealed.unsound.length === 0) return derived;
  // A range without a segment may have any time, so one lost file would otherwise fail every search of its stream.
  const lastResorts = sealed.unsound.flatMap((segment) => usesOf(segment, { ranges: derived }));
  const uses = [...derived.flatMap((segment) => usesOf(segment, sealed)), ...lastResorts].sort(bySeq);
  if (uses[0] === undefined) return sealed.segments;
  const at = indexAbove(sealed.segments, usedRangeOf(uses[0]).fromSeq);
  if (at === sealed.segments.length) return sealed.segments.concat(uses);
  const mixed = sealed.segments.slice(at).concat(uses);
  return sealed.segments.slice(0, at).concat(mixed.sort(bySeq));
}

const bySeq = (a: SearchSegment, b: SearchSegment): number => usedRangeOf(a).fromSeq - usedRangeOf(b).fromSeq;
