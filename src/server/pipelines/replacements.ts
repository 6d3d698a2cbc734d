/** Masks replace ranges of a text with these functions. */

/** `start` and `end` are byte offsets. */
export interface Replacement {
  readonly start: number;
  readonly end: number;
  readonly text: string;
}

export function shifted(ranges: readonly Replacement[], bytes: number): Replacement[] {
  return ranges.map(({ start, end, text }) => ({ start: start + bytes, end: end + bytes, text }));
}

export function within(ranges: readonly Replacement[], from: number, to: number): Replacement[] {
  return ranges
    .map(({ start, end, text }) => ({ start: Math.max(start, from), end: Math.min(end, to), text }))
    .filter(({ start, end }) => start < end);
}

/** Returns the ranges from their first byte on that `covers` does not have. */
export function uncovered(ranges: readonly Replacement[], covers: readonly Replacement[]): Replacement[] {
  const sorted = covers.toSorted((left, right) => left.start - right.start);
  return ranges.flatMap((range) => {
    let { start } = range;
    for (const cover of sorted) if (cover.start <= start) start = Math.max(start, cover.end);
    return start < range.end ? [{ ...range, start }] : [];
  });
}

/** Sorts the ranges. Those that overlap become one, with the text of the first. */
export function merged(ranges: readonly Replacement[], joinsNeighbours = false): Replacement[] {
  const all: Replacement[] = [];
  for (const range of ranges.toSorted((left, right) => left.start - right.start)) {
    const last = all.at(-1);
    if (last === undefined || range.start > last.end || (range.start === last.end && !joinsNeighbours)) all.push(range);
    else if (range.end > last.end) all[all.length - 1] = { ...last, end: range.end };
  }
  return all;
}

/** Returns `bytes[from, to)` with the ranges replaced, which must be merged. */
export function replaced(bytes: Buffer, ranges: readonly Replacement[], from = 0, to = bytes.length): Buffer {
  const parts: Buffer[] = [];
  let at = from;
  for (const { start, end, text } of ranges) {
    parts.push(bytes.subarray(at, start), Buffer.from(text));
    at = end;
  }
  parts.push(bytes.subarray(at, Math.max(at, to)));
  return Buffer.concat(parts);
}
