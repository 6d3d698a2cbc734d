/**
 * Returns the first index below `count` for which `holds` is true, or else `count`. The search is binary, so `holds`
 * must be true for all later indexes.
 */
export function firstIndexWhere(count: number, holds: (index: number) => boolean): number {
  let low = 0;
  let high = count;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
