/** Sets of seqs, as lists of ranges. */

export interface SeqRange {
  readonly fromSeq: number;
  /** The seq after the last. */
  readonly toSeq: number;
}

const ascending = (ranges: readonly SeqRange[]): SeqRange[] => ranges.toSorted((a, b) => a.fromSeq - b.fromSeq);

export const countOf = (ranges: readonly SeqRange[]): number =>
  ranges.reduce((sum, { fromSeq, toSeq }) => sum + toSeq - fromSeq, 0);

/** Returns the parts of `range` that none of the others covers, ascending. */
export function difference(range: SeqRange, others: readonly SeqRange[]): SeqRange[] {
  const parts: SeqRange[] = [];
  let { fromSeq } = range;
  for (const other of ascending(others)) {
    parts.push({ fromSeq, toSeq: Math.min(other.fromSeq, range.toSeq) });
    fromSeq = Math.max(fromSeq, other.toSeq);
  }
  parts.push({ fromSeq, toSeq: range.toSeq });
  return parts.filter((part) => part.fromSeq < part.toSeq);
}

/** Returns the part of `range` that lies within `bounds`, which may be empty. */
export function within(range: SeqRange, bounds: SeqRange): SeqRange {
  const fromSeq = Math.max(range.fromSeq, bounds.fromSeq);
  return { fromSeq, toSeq: Math.max(fromSeq, Math.min(range.toSeq, bounds.toSeq)) };
}

/** Joins the ranges that touch or overlap. */
export function union(ranges: readonly SeqRange[]): SeqRange[] {
  const all = { fromSeq: 0, toSeq: Infinity };
  return difference(all, difference(all, ranges));
}

export const covers = (ranges: readonly SeqRange[], others: readonly SeqRange[]): boolean =>
  others.every((other) => difference(other, ranges).length === 0);

export const overlaps = (ranges: readonly SeqRange[], others: readonly SeqRange[]): boolean =>
  others.some((other) => countOf(difference(other, ranges)) < countOf([other]));
