/** Defines the state that each range aggregation keeps for the samples of one series in one interval. */
import type { RecordView } from '../common/records.js';
import { topicLabel } from '../common/records.js';
import type { RangeAggregation } from '../common/syntax.js';
import { exactOf, exactSum, exactSumOfSquares, plus, rounded, exactProduct } from './exact.js';
import type { Exact } from './exact.js';
import { slidingQuantile } from './quantiles.js';
import { slidingMerge } from './sliding.js';
import type { Slider } from './sliding.js';
import { ValueList } from './value-list.js';

/** The order and the grouping of merges never change the value of a window. */
export interface Accumulator<State = unknown> {
  /** Returns the number of bytes that a state counts against query.resultBytes. */
  bytes(state: State): number;
  of(value: number, record: RecordView, shard: number): State;
  /**
   * Returns the same state as calling `of` on each value and merging the results. Only accumulators that need no record
   * have this method.
   *
   * @param values at least one value; the caller may reuse the array
   */
  ofAll?(values: Float64Array): State;
  /** An implementation may modify `a` and return it. */
  merge(a: State, b: State): State;
  /** Converts a state to a value that JSON can hold. `load` converts it back. */
  save(state: State): unknown;
  load(saved: never): State;
  /** @param states the states of one series, ascending by time */
  slider(states: readonly State[]): WindowSlider;
}

/** A `Slider` that also receives the time at which the window ends. */
export type WindowSlider = (from: number, to: number, endNanos: bigint) => number;

/** JSON has no infinities and no NaN. */
type SavedNumber = number | string;
const saveNumber = (value: number): SavedNumber => (Number.isFinite(value) ? value : String(value));

/** Makes an accumulator whose windows are computed by merging states. `parts.merge` must not modify its arguments. */
function merging<State>(parts: Omit<Accumulator<State>, 'slider'>, valueOf: (state: State) => number): Accumulator {
  const merge = (a: State, b: State): State => parts.merge(a, b);
  const constant =
    (value: number): Slider =>
    () =>
      value;
  const slider = (states: readonly State[]): Slider => {
    // When a query has very many series, most of them have a single state.
    if (states.length === 1) return constant(valueOf(states[0] as State));
    const window = slidingMerge(states, merge);
    return (from, to) => valueOf(window(from, to));
  };
  return { ...parts, slider };
}

function numbers(merge: (a: number, b: number) => number, divisor = 1): Accumulator {
  const ofAll = (values: Float64Array): number => {
    let state = values[0] ?? NaN;
    for (let at = 1; at < values.length; at++) state = merge(state, values[at] ?? NaN);
    return state;
  };
  return merging<number>(
    { bytes: () => 16, of: (value) => value, ofAll, merge, save: saveNumber, load: Number },
    (value) => value / divisor,
  );
}

/** Returns NaN only if both numbers are NaN. */
export const lesser = (a: number, b: number): number => (b < a || Number.isNaN(a) ? b : a);
export const greater = (a: number, b: number): number => (b > a || Number.isNaN(a) ? b : a);

interface Moments {
  readonly count: number;
  readonly sum: Exact;
  /** The sum of the squares, or zero if the query needs no variance. */
  readonly squares: Exact;
}

type SavedExact = [string, number, SavedNumber];
const saveExact = (value: Exact): SavedExact => [String(value.mantissa), value.exponent, saveNumber(value.nonFinite)];
const loadExact = ([mantissa, exponent, nonFinite]: SavedExact): Exact => ({
  mantissa: BigInt(mantissa),
  exponent,
  nonFinite: Number(nonFinite),
});
const zero = exactOf(0);

function moments(valueOf: (state: Moments) => number, hasSquares = false): Accumulator {
  return merging<Moments>(
    {
      bytes: () => (hasSquares ? 96 : 64),
      of(value) {
        const sum = exactOf(value);
        return { count: 1, sum, squares: hasSquares ? exactProduct(sum, sum) : zero };
      },
      ofAll: (values) => ({
        count: values.length,
        sum: exactSum(values),
        squares: hasSquares ? exactSumOfSquares(values) : zero,
      }),
      merge: (a, b) => ({
        count: a.count + b.count,
        sum: plus(a.sum, b.sum),
        squares: hasSquares ? plus(a.squares, b.squares) : zero,
      }),
      save: ({ count, sum, squares }) => [count, saveExact(sum), ...(hasSquares ? [saveExact(squares)] : [])],
      load: ([count, sum, squares]: [number, SavedExact, SavedExact?]) => ({
        count,
        sum: loadExact(sum),
        squares: squares === undefined ? zero : loadExact(squares),
      }),
    },
    valueOf,
  );
}

/** Computes (n Σx² - (Σx)²) / n² exactly. With doubles the subtraction would cancel the significant digits. */
function variance({ count, sum, squares }: Moments): number {
  return rounded(
    plus(exactProduct(exactOf(count), squares), exactProduct(exactOf(-1), exactProduct(sum, sum))),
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

function pointOf(value: number, record: RecordView, shard: number): Point {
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
  return merging<Point>(
    {
      bytes: () => pointBytes,
      of: pointOf,
      merge: (a, b) => (sign * comparePoints(a, b) >= 0 ? a : b),
      save: savePoint,
      load: loadPoint,
    },
    (point) => point.value,
  );
}

function append<Item>(a: Item[], b: readonly Item[]): Item[] {
  for (const item of b) a.push(item);
  return a;
}

function quantile(parameter: number): Accumulator<ValueList> {
  return {
    bytes: (list) => 32 + 8 * list.length,
    of(value) {
      const values = new Float64Array(1);
      values[0] = value;
      return new ValueList(values);
    },
    ofAll: (values) => new ValueList(values.slice()),
    merge: (a, b) => a.append(b),
    save(list) {
      const values = new Float64Array(list.length);
      list.copyTo(values, 0);
      return Array.from(values, saveNumber);
    },
    load: (saved: SavedNumber[]) => new ValueList(Float64Array.from(saved, Number)),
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
      return leaf.unwrap === undefined ? numbers(add, seconds) : moments(({ sum }) => rounded(sum) / seconds);
    case 'sum_over_time':
      return moments(({ sum }) => rounded(sum));
    case 'avg_over_time':
      return moments(({ sum, count }) => rounded(sum, BigInt(count)));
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
