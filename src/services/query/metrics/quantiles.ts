/** Quantiles of windows. They interpolate between the two nearest ranks, and NaN counts as the least value, as in Prometheus. */
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Slider } from './sliding.js';
import type { ValueList } from './value-list.js';

/** Sorting the values and passing them through the tree of ranks costs about as much as this many selections among them. */
const selectionsMax = 16;

/** Selects in each window by itself, until the windows have overlapped so much that a tree of ranks is cheaper. */
export function slidingQuantile(items: readonly ValueList[], quantile: number): Slider {
  if (!(quantile >= 0 && quantile <= 1)) return () => quantile * Infinity;
  let budget = selectionsMax * countOf(items);
  let ranks: Ranks | undefined;
  let start = 0;
  let end = 0;
  return (from, to) => {
    if (budget > 0) {
      const window = joined(items.slice(from, to));
      budget -= window.values.length;
      start = end = from;
      const value = interpolate(quantile, window.values.length, selector(window));
      if (window.values.byteLength > Buffer.poolSize) freeBytes(window.values);
      return value;
    }
    const tree = (ranks ??= new Ranks(sorted(joined(items))));
    for (; end < to; end++) items[end]?.forEach((value, count) => tree.change(value, count));
    for (; start < from; start++) items[start]?.forEach((value, count) => tree.change(value, -count));
    return interpolate(quantile, tree.size, (rank) => tree.at(rank));
  };
}

const countOf = (items: readonly ValueList[]): number => items.reduce((count, item) => count + item.length, 0);

interface Joined {
  readonly values: Float64Array;
  /** The number of NaNs, all of which are at the front of `values`. */
  readonly nans: number;
}

function joined(items: readonly ValueList[]): Joined {
  const values = new Float64Array(countOf(items));
  let end = 0;
  for (const item of items) end = item.copyTo(values, end);
  let nans = 0;
  if (values.includes(NaN)) {
    for (const [at, value] of values.entries()) {
      if (!Number.isNaN(value)) continue;
      values[at] = values[nans] as number;
      values[nans++] = NaN;
    }
  }
  return { values, nans };
}

function sorted({ values, nans }: Joined): Float64Array {
  values.subarray(nans).sort();
  return values;
}

/** The returned function must be called with ranks that never decrease. */
function selector({ values, nans }: Joined): (rank: number) => number {
  let settled = nans;
  return (rank) => {
    if (rank >= settled) select(values, settled, rank);
    settled = Math.max(settled, rank + 1);
    return values[rank] ?? NaN;
  };
}

/**
 * Runs Hoare's quickselect on the values from `first` on. Its pivots are random, so that no order of values makes it
 * slow.
 */
function select(values: Float64Array, first: number, rank: number): void {
  for (let low = first, high = values.length - 1; low < high;) {
    const pivot = values[low + Math.floor(Math.random() * (high - low + 1))] as number;
    let left = low;
    let right = high;
    while (left <= right) {
      while ((values[left] as number) < pivot) left++;
      while ((values[right] as number) > pivot) right--;
      if (left > right) break;
      const value = values[left] as number;
      values[left++] = values[right] as number;
      values[right--] = value;
    }
    if (rank <= right) high = right;
    else if (rank >= left) low = left;
    else return;
  }
}

function interpolate(quantile: number, count: number, valueAt: (rank: number) => number): number {
  const rank = quantile * (count - 1);
  const weight = rank % 1;
  const below = valueAt(Math.floor(rank));
  const above = valueAt(Math.ceil(rank));
  return below === above ? below : below * (1 - weight) + above * weight;
}

/** A multiset of some of the sorted values, as a Fenwick tree of counts. */
class Ranks {
  size = 0;
  readonly #sorted: Float64Array;
  readonly #tree: Int32Array;

  constructor(sorted: Float64Array) {
    this.#sorted = sorted;
    this.#tree = new Int32Array(sorted.length + 1);
  }

  change(value: number, by: number): void {
    let low = 0;
    let high = Number.isNaN(value) ? 0 : this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#sorted[middle] ?? NaN) >= value) high = middle;
      else low = middle + 1;
    }
    const tree = this.#tree;
    for (let node = low + 1; node < tree.length; node += node & -node) tree[node] = (tree[node] ?? 0) + by;
    this.size += by;
  }

  /** @param rank 0 for the least value */
  at(rank: number): number {
    let position = 0;
    let left = rank;
    for (let stride = 2 ** (31 - Math.clz32(this.#sorted.length)); stride > 0; stride >>>= 1) {
      const count = this.#tree[position + stride] ?? Infinity;
      if (count > left) continue;
      position += stride;
      left -= count;
    }
    return this.#sorted[position] ?? NaN;
  }
}
