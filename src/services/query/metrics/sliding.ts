/** Windows that move forwards over a list, at a cost that does not grow with their width. */

/** Returns the value of the items in `[from, to)`, which must not be empty. Neither bound may decrease between calls. */
export type Slider<Value = number> = (from: number, to: number) => Value;

/** Implements the window as a queue of two stacks: each item is merged at most twice, and nothing is subtracted. */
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
