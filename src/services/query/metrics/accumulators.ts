/** Defines the state that each range aggregation keeps for the samples of one series in one interval. */
import { topicLabel, type RecordView } from '../common/records.js';
import type { RangeAggregation } from '../common/syntax.js';
import { exactOf, exactProduct, plus, rounded, RunningSum, type Exact } from './exact.js';
import { slidingQuantile } from './quantiles.js';
import { slidingMerge, type Slider } from './sliding.js';
import { ValueList } from './value-list.js';

/** The fields of a record by which its sample is ordered. */
export type SamplePlace = Pick<RecordView, 'seq' | 'labels' | 'timeNanos'>;

/** A state as two lists of doubles, which are not both empty. */
export type PackedState = readonly [ArrayLike<number>, ArrayLike<number>];

/** The order and the grouping of merges never change the value of a window. */
export interface Accumulator<State = unknown> {
  /** Returns the number of bytes that a state counts against query.resultBytes. */
  bytes(state: State): number;
  of(value: number, record: SamplePlace, shard: number): State;
  /**
   * Returns the same state as calling `of` on each value and merging the results. Only accumulators that need no record
   * have this method.
   *
   * @param values `[from, to)` has at least one value; the caller may reuse the array
   * @param earlier is merged with the values, and may be modified
   */
  ofAll?(values: Float64Array, from: number, to: number, earlier?: State): State;
  /** If this is set, only the earliest (-1) or the latest (1) sample affects a state. */
  readonly edge?: 1 | -1;
  /** Whether a state has the exact sum of its values. */
  readonly isSum?: boolean;
  /** An implementation may modify `a` and return it. */
  merge(a: State, b: State): State;
  /** Converts a state to a value that JSON can hold. `load` converts it back. */
  save(state: State): unknown;
  load(saved: never): State;
  /** Converts a state to doubles, which is faster than `save`, or returns undefined if it cannot. */
  pack?(state: State): PackedState | undefined;
  /** Converts back the lists `values[from, middle)` and `values[middle, to)`. */
  unpack?(values: Float64Array, from: number, middle: number, to: number): State;
  /** Returns the value of a window that has only this state. */
  alone?(state: State): number;
  /** @param states the states of one series, ascending by time */
  slider(states: readonly State[]): WindowSlider;
}

/** A `Slider` that also receives the time at which the window ends. */
export type WindowSlider = (from: number, to: number, endNanos: bigint) => number;

/** JSON has no infinities and no NaN. */
type SavedNumber = number | string;
const saveNumber = (value: number): SavedNumber => (Number.isFinite(value) ? value : String(value));

/**
 * Makes an accumulator whose windows are computed by merging states.
 *
 * @param copy is needed if `parts.merge` modifies its first argument
 */
function merging<State>(
  parts: Omit<Accumulator<State>, 'slider'> & Required<Pick<Accumulator<State>, 'alone'>>,
  copy = (state: State): State => state,
): Accumulator {
  const merge = (a: State, b: State): State => parts.merge(copy(a), b);
  const slider = (states: readonly State[]): Slider => {
    const window = slidingMerge(states, merge);
    return (from, to) => parts.alone(window(from, to));
  };
  return { ...parts, slider };
}

function numbers(merge: (a: number, b: number) => number, divisor = 1): Accumulator {
  return merging<number>({
    bytes: () => 16,
    of: (value) => value,
    ofAll(values, from, to, earlier) {
      let state = earlier === undefined ? (values[from] as number) : merge(earlier, values[from] as number);
      for (let at = from + 1; at < to; at++) state = merge(state, values[at] as number);
      return state;
    },
    merge,
    save: saveNumber,
    load: Number,
    alone: (value) => value / divisor,
  });
}

/** Returns NaN only if both numbers are NaN. */
export const lesser = (a: number, b: number): number => (b < a || Number.isNaN(a) ? b : a);
export const greater = (a: number, b: number): number => (b > a || Number.isNaN(a) ? b : a);

interface Moments {
  count: number;
  readonly sum: RunningSum;
  /** The sum of the squares, if the query needs a variance. */
  readonly squares: RunningSum | undefined;
}

type SavedExact = [string, number, SavedNumber];
const saveExact = (value: Exact): SavedExact => [String(value.mantissa), value.exponent, saveNumber(value.nonFinite)];
const loadExact = ([mantissa, exponent, nonFinite]: SavedExact): Exact => ({
  mantissa: BigInt(mantissa),
  exponent,
  nonFinite: Number(nonFinite),
});
const noDoubles: readonly number[] = [];

function moments(alone: (state: Moments) => number, hasSquares = false): Accumulator {
  const empty = (count: number): Moments => ({
    count,
    sum: new RunningSum(),
    squares: hasSquares ? new RunningSum() : undefined,
  });
  const add = (state: Moments, value: number): Moments => {
    state.count += 1;
    state.sum.add(value);
    state.squares?.addSquare(value);
    return state;
  };
  const merge = (a: Moments, b: Moments): Moments => {
    a.count += b.count;
    a.sum.addSum(b.sum);
    if (b.squares !== undefined) a.squares?.addSum(b.squares);
    return a;
  };
  return merging<Moments>(
    {
      isSum: true,
      bytes: () => (hasSquares ? 96 : 64),
      of: (value) => add(empty(0), value),
      ofAll(values, from, to, state = empty(0)) {
        state.count += to - from;
        state.sum.addAll(values, from, to);
        if (state.squares !== undefined)
          for (let at = from; at < to; at++) state.squares.addSquare(values[at] as number);
        return state;
      },
      merge,
      save: ({ count, sum, squares }) => [count, saveExact(sum.total), ...(squares ? [saveExact(squares.total)] : [])],
      load([count, sum, squares]: [number, SavedExact, SavedExact?]) {
        const state = empty(count);
        state.sum.addExact(loadExact(sum));
        if (squares !== undefined) state.squares?.addExact(loadExact(squares));
        return state;
      },
      pack: ({ count, sum, squares }) =>
        (sum.rest ?? squares?.rest) ? undefined : [[count, ...sum.levels], squares?.levels ?? noDoubles],
      unpack(values, from, middle, to) {
        const state = empty(values[from] as number);
        for (let at = from + 1; at < to; at++) (at < middle ? state.sum : state.squares)?.addTerm(values[at] as number);
        return state;
      },
      alone,
    },
    (state) => merge(empty(0), state),
  );
}

/** Computes (n Σx² - (Σx)²) / n² exactly. With doubles the subtraction would cancel the significant digits. */
function variance({ count, sum: { total }, squares }: Moments): number {
  return rounded(
    plus(
      exactProduct(exactOf(count), (squares as RunningSum).total),
      exactProduct(exactOf(-1), exactProduct(total, total)),
    ),
    BigInt(count) ** 2n,
  );
}

/** A sample with the fields by which hits are ordered. */
interface Point {
  readonly nanos: bigint;
  readonly topic: string;
  readonly shard: number;
  readonly seq: number;
  readonly value: number;
}

const pointBytes = 64;

function pointOf(value: number, record: SamplePlace, shard: number): Point {
  return { nanos: record.timeNanos(), topic: record.labels.get(topicLabel) ?? '', shard, seq: record.seq, value };
}

function comparePoints(a: Point, b: Point): number {
  if (a.nanos !== b.nanos) return a.nanos < b.nanos ? -1 : 1;
  if (a.topic !== b.topic) return Buffer.compare(Buffer.from(a.topic), Buffer.from(b.topic));
  return a.shard - b.shard || a.seq - b.seq;
}

type SavedPoint = [string, string, number, number, SavedNumber];
const savePoint = ({ nanos, topic, shard, seq, value }: Point): SavedPoint => [
  String(nanos),
  topic,
  shard,
  seq,
  saveNumber(value),
];
const loadPoint = ([nanos, topic, shard, seq, value]: SavedPoint): Point => ({
  nanos: BigInt(nanos),
  topic,
  shard,
  seq,
  value: Number(value),
});

function edge(sign: 1 | -1): Accumulator {
  return merging<Point>({
    bytes: () => pointBytes,
    of: pointOf,
    edge: sign,
    merge: (a, b) => (sign * comparePoints(a, b) >= 0 ? a : b),
    save: savePoint,
    load: loadPoint,
    alone: (point) => point.value,
  });
}

function append<Item>(a: Item[], b: readonly Item[]): Item[] {
  for (const item of b) a.push(item);
  return a;
}

function quantile(parameter: number): Accumulator<ValueList> {
  return {
    bytes: (list) => 32 + 8 * list.length,
    of: (value) => new ValueList().push(value),
    ofAll: (values, from, to, list = new ValueList()) => list.pushAll(values, from, to),
    pack: (list) => list.pack(),
    unpack: (values, from, middle, to) => ValueList.unpack(values, from, middle, to),
    merge: (a, b) => a.append(b),
    save(list) {
      const values = new Float64Array(list.length);
      list.copyTo(values, 0);
      return Array.from(values, saveNumber);
    },
    load: (saved: SavedNumber[]) => new ValueList(Float64Array.from(saved, Number)),
    alone: (list) => slidingQuantile([list], parameter)(0, 1),
    slider: (states) => slidingQuantile(states, parameter),
  };
}

/** Consecutive samples of a counter. */
interface Run {
  readonly first: Point;
  readonly last: Point;
  readonly count: number;
  /** The sum of the values that the counter had just before each reset. */
  readonly lost: number;
}

function joinRuns(a: Run, b: Run): Run {
  const lost = a.lost + (b.first.value < a.last.value ? a.last.value : 0) + b.lost;
  return { first: a.first, last: b.last, count: a.count + b.count, lost };
}

/**
 * The samples span less than their window, so their slope is extrapolated to each edge. If another sample would have
 * been due before the edge, the series is taken to begin or end there, and only half an interval is added. A counter is
 * never extrapolated below zero.
 */
function increaseOver({ first, last, count, lost }: Run, startNanos: bigint, endNanos: bigint): number {
  const increase = last.value - first.value + lost;
  const span = Number(last.nanos - first.nanos);
  if (span === 0) return increase;
  const interval = span / (count - 1);
  const reach = (gap: bigint): number => (Number(gap) < 1.1 * interval ? Number(gap) : interval / 2);
  const sinceZero = increase > 0 && first.value >= 0 ? (span * first.value) / increase : Infinity;
  return (
    (increase * (Math.min(reach(first.nanos - startNanos), sinceZero) + span + reach(endNanos - last.nanos))) / span
  );
}

/** Keeps every sample: a reset shows only between neighbours, and those may come from different partial results. */
function counter(rangeNanos: bigint): Accumulator<Point[]> {
  const runOf = (points: readonly Point[]): Run =>
    points
      .toSorted(comparePoints)
      .map((point) => ({ first: point, last: point, count: 1, lost: 0 }))
      .reduce(joinRuns);
  return {
    bytes: (points) => pointBytes * points.length,
    of: (value, record, shard) => [pointOf(value, record, shard)],
    merge: append,
    save: (points) => points.map(savePoint),
    load: (saved: SavedPoint[]) => saved.map(loadPoint),
    slider(states) {
      const window = slidingMerge(states.map(runOf), joinRuns);
      const seconds = Number(rangeNanos) / 1e9;
      return (from, to, endNanos) => increaseOver(window(from, to), endNanos - rangeNanos, endNanos) / seconds;
    },
  };
}

/** Without `unwrap`, a state is a plain count of records or bytes. */
export function accumulatorOf(leaf: RangeAggregation): Accumulator {
  const seconds = Number(leaf.rangeNanos) / 1e9;
  const add = (a: number, b: number): number => a + b;
  switch (leaf.operation) {
    case 'count_over_time':
    case 'bytes_over_time':
    case 'absent_over_time':
      return numbers(add);
    case 'bytes_rate':
      return numbers(add, seconds);
    case 'rate':
      return leaf.unwrap === undefined ? numbers(add, seconds) : moments(({ sum }) => sum.over(1) / seconds);
    case 'sum_over_time':
      return moments(({ sum }) => sum.over(1));
    case 'avg_over_time':
      return moments(({ sum, count }) => sum.over(count));
    case 'stdvar_over_time':
      return moments(variance, true);
    case 'stddev_over_time':
      return moments((state) => Math.sqrt(variance(state)), true);
    case 'min_over_time':
      return numbers(lesser);
    case 'max_over_time':
      return numbers(greater);
    case 'first_over_time':
      return edge(-1);
    case 'last_over_time':
      return edge(1);
    case 'quantile_over_time':
      return quantile(leaf.parameter ?? NaN);
    case 'rate_counter':
      return counter(leaf.rangeNanos);
  }
}
