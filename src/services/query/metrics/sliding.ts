/** Windows that move forwards over a list, at a cost that does not grow with their width. */

/** The value of the items from `from` up to, but without, `to`: one at least. Neither bound goes back between calls. */
export type Slider<Value = number> = (from: number, to: number) => Value;

/** The queue of two stacks: each item is merged twice at most, and nothing is subtracted. */
export function slidingMerge<State>(items: readonly State[], merge: (a: State, b: State) => State): Slider<State> {
  /** `front[n]` is the merge of the `n + 1` items before `middle`; `back` that of the items from `middle` to `end`. */
  const front: State[] = [];
  let back: State | undefined;
  let middle = 0;
  let end = 0;
  return (from, to) => {
    if (from >= middle) {
      front.length = 0;
      for (let index = to - 1; index >= from; index--) {
        const item = items[index] as State;
        front.push(index === to - 1 ? item : merge(item, front[front.length - 1] as State));
      }
      back = undefined;
      middle = end = to;
    }
    for (; end < to; end++) back = back === undefined ? items[end] : merge(back, items[end] as State);
    const older = front[middle - 1 - from] as State;
    return back === undefined ? older : merge(older, back);
  };
}

/** Interpolates between the two nearest ranks. NaN counts as the least value, as in Prometheus. */
export function slidingQuantile(items: readonly (readonly number[])[], quantile: number): Slider {
  if (!(quantile >= 0 && quantile <= 1)) return () => quantile * Infinity;
  const sorted = sortedValues(items);
  let window: Ranks | undefined;
  let start = 0;
  let end = 0;
  return (from, to) => {
    // All that an instant query needs.
    if (from === 0 && to === items.length) return interpolate(quantile, sorted.length, (rank) => sorted[rank] ?? NaN);
    const ranks = (window ??= new Ranks(sorted));
    for (; end < to; end++) for (const value of items[end] ?? []) ranks.change(value, 1);
    for (; start < from; start++) for (const value of items[start] ?? []) ranks.change(value, -1);
    return interpolate(quantile, ranks.size, (rank) => ranks.at(rank));
  };
}

function sortedValues(items: readonly (readonly number[])[]): Float64Array {
  const values = new Float64Array(items.reduce((count, item) => count + item.length, 0));
  let front = 0;
  let back = values.length;
  for (const item of items) for (const value of item) values[Number.isNaN(value) ? front++ : --back] = value;
  values.subarray(front).sort();
  return values;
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

  /** @param rank from 0 */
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
