/** Puts a stream's sealed and derived segments in one list. Where both have a record, it is searched in the sealed one. */
import { indexAbove } from '../../../core/streams/index.js';
import { usedRangeOf, type Segment } from '../common/segments.js';
import { recordsIn } from '../common/spans.js';
import { gapsOf } from './build-choice.js';
import type { SealedView } from './sealed-view.js';

/** The derived segment once for each of its ranges that no sealed one has. So a seal in its middle does not cost a build. */
export function usesOf(segment: Segment, { ranges }: Pick<SealedView, 'ranges'>): Segment[] {
  return gapsOf(segment, ranges).map((used) =>
    recordsIn(used) === recordsIn(segment) ? segment : { ...segment, used },
  );
}

export function combined(sealed: SealedView, derived: readonly Segment[]): readonly Segment[] {
  if (sealed.segments.length === 0) return derived;
  const uses = derived.flatMap((segment) => usesOf(segment, sealed));
  const at = indexAbove(sealed.segments, uses[0] === undefined ? Infinity : usedRangeOf(uses[0]).fromSeq);
  if (at === sealed.segments.length) return sealed.segments.concat(uses);
  const mixed = sealed.segments.slice(at).concat(uses);
  return sealed.segments.slice(0, at).concat(mixed.sort((a, b) => usedRangeOf(a).fromSeq - usedRangeOf(b).fromSeq));
}
