/** Chooses the records that get a segment next, and the segments to merge. */
import type { SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import { overlaps } from '../common/spans.js';

/** A segment that reaches this fraction of the full weight is final, and is never merged. */
export const finalShare = 1 / 2;
/** A search opens each small segment, and a merge builds all of their records again. */
const smallSegmentsMax = 12;

/** Returns the parts of the range that nothing covers, ascending. */
export function gapsOf(range: SeqRange, covered: readonly SeqRange[]): SeqRange[] {
  const gaps: SeqRange[] = [];
  let { fromSeq } = range;
  for (const part of covered.toSorted((a, b) => a.fromSeq - b.fromSeq)) {
    const toSeq = Math.min(part.fromSeq, range.toSeq);
    if (toSeq > fromSeq) gaps.push({ fromSeq, toSeq });
    fromSeq = Math.max(fromSeq, part.toSeq);
  }
  return fromSeq < range.toSeq ? [...gaps, { fromSeq, toSeq: range.toSeq }] : gaps;
}

/** Returns consecutive small segments outside the `taken` ranges, or none if no merge is worth its cost. */
export function toBeMerged(
  segments: readonly SearchSegment[],
  taken: readonly SeqRange[],
  weightMax: number,
  mayBeFinal: boolean,
): SearchSegment[] {
  const runs: SearchSegment[][] = [];
  for (const segment of segments.filter(({ weight }) => weight < finalShare * weightMax)) {
    if (taken.some((range) => overlaps(range, segment))) continue;
    const run = runs.at(-1);
    if (run?.at(-1)?.toSeq === segment.fromSeq) run.push(segment);
    else runs.push([segment]);
  }
  return (
    runs
      .map((run) => chooseOf(mayBeFinal ? run : smallEndOf(run, weightMax), weightMax))
      .findLast((chosen) => chosen.length > 0) ?? []
  );
}

/** Returns the newest segments of the run that together weigh less than a final segment. */
function smallEndOf(run: readonly SearchSegment[], weightMax: number): SearchSegment[] {
  let weight = 0;
  return run.slice(run.findLastIndex((segment) => (weight += segment.weight) >= finalShare * weightMax) + 1);
}

function chooseOf(run: readonly SearchSegment[], weightMax: number): SearchSegment[] {
  let weight = 0;
  const whole = run.findIndex((segment) => (weight += segment.weight) >= (7 / 8) * weightMax);
  if (whole >= 0) return run.slice(0, whole + 1);
  if (run.length <= smallSegmentsMax) return [];
  // A segment is built again only with twice its weight of newer ones, so each record is built a few times at most.
  const first = run.findIndex((segment) => 2 * segment.weight <= (weight -= segment.weight));
  return run.slice(first < 0 ? -2 : first);
}
