/** The values of a range aggregation at each step, from its partial result. */
import type { EvaluationSteps } from '../common/shard-search.js';
import type { RangeAggregation } from '../common/syntax.js';
import type { WindowSlider } from './accumulators.js';
import { compareLabelSets, labelSetOf, type SeriesLabel, type SeriesLabels } from './label-sets.js';
import { tooManySamples, type SampleLimits, type SampleTable } from './sample-table.js';
import { firstStepOf, lastStepOf } from './windows.js';

export interface Sample {
  readonly labels: SeriesLabels;
  readonly value: number;
}

/** No two samples have the same labels. */
export type Vector = readonly Sample[];

/**
 * An evaluator is called once per step, in order from 0, so that only one step's samples are in memory. A vector is
 * valid until the next call.
 */
export type Evaluator = (step: number) => Vector;

interface Cursor {
  readonly labels: SeriesLabels;
  /** The series' cells are `[start, end)` of `CellsBySeries.cells`, and those in the current window `[from, to)`. */
  readonly start: number;
  readonly end: number;
  from: number;
  to: number;
  /** The slider is made when a window needs it. */
  slider: WindowSlider | undefined;
  /** The index of the series' sample in the vector, or -1 while it has none. */
  place: number;
}

/**
 * @param isOrdered whether the order of a vector's samples must not depend on how the partial results were merged
 * @throws LogboomError QUERY_LIMIT_EXCEEDED
 */
export function rangeEvaluator(
  leaf: RangeAggregation,
  table: SampleTable,
  steps: EvaluationSteps,
  limits: SampleLimits,
  isOrdered: boolean,
): Evaluator {
  const separate = isOrdered ? undefined : separateWindows(table, steps);
  const evaluate = separate ?? slidingWindows(leaf, table, steps, limits, isOrdered);
  if (leaf.operation !== 'absent_over_time') return evaluate;
  const absent = [{ labels: labelsOfSelector(leaf), value: 1 }];
  return (step) => (evaluate(step).length === 0 ? absent : []);
}

/**
 * Returns undefined unless each cell is a whole window, as it is if the range is no longer than the step. The samples
 * come in any order.
 */
function separateWindows(table: SampleTable, steps: EvaluationSteps): Evaluator | undefined {
  const { accumulator, states } = table;
  const { size, intervals, series } = table.cells;
  if (accumulator.alone === undefined) return undefined;
  const byStep: (number[] | undefined)[] = Array.from({ length: steps.count });
  for (let cell = 0; cell < size; cell++) {
    const step = firstStepOf(intervals[cell] as number, steps);
    if (step !== lastStepOf(intervals[cell] as number, steps)) return undefined;
    (byStep[step] ??= []).push(cell);
  }
  const labelSets = table.labelSets();
  return (step) =>
    (byStep[step] ?? []).map((cell) => ({
      labels: labelSets[series[cell] as number] as SeriesLabels,
      value: accumulator.alone?.(states[cell]) as number,
    }));
}

function slidingWindows(
  leaf: RangeAggregation,
  table: SampleTable,
  steps: EvaluationSteps,
  limits: SampleLimits,
  isOrdered: boolean,
): Evaluator {
  const { accumulator, states } = table;
  const { starts, cells } = table.cells.bySeries(table.keys.size);
  const firstSteps = new Int32Array(cells.length);
  const lastSteps = new Int32Array(cells.length);
  for (let at = 0; at < cells.length; at++) {
    const key = table.cells.intervals[cells[at] as number] as number;
    firstSteps[at] = firstStepOf(key, steps);
    lastSteps[at] = lastStepOf(key, steps);
  }
  /**
   * Cursors are indexed by the next step at which their window gains or loses an interval, so a step costs nothing for
   * other series.
   */
  const due = new Map<number, Cursor[]>();
  const schedule = (cursor: Cursor, step: number): void => {
    const cursors = due.get(step);
    if (cursors === undefined) due.set(step, [cursor]);
    else cursors.push(cursor);
  };

  const cursors = table.labelSets().map((labels, series): Cursor => {
    const start = starts[series] as number;
    return { labels, start, end: starts[series + 1] as number, from: start, to: start, slider: undefined, place: -1 };
  });
  if (isOrdered) cursors.sort((a, b) => compareLabelSets(a.labels, b.labels));
  let samples = 0;
  for (const cursor of cursors) {
    // These samples cost time but no memory, so each counts as only one byte.
    samples += stepsWithValues(cursor, firstSteps, lastSteps);
    if (samples > limits.resultBytes) throw tooManySamples(limits);
    if (cursor.start < cursor.end) schedule(cursor, firstSteps[cursor.start] as number);
  }

  const valueOf = (cursor: Cursor, endNanos: bigint): number => {
    const { start, end, from, to } = cursor;
    if (to - from === 1 && accumulator.alone !== undefined) return accumulator.alone(states[cells[from] as number]);
    if (cursor.slider === undefined) {
      const own: unknown[] = [];
      for (let at = start; at < end; at++) own.push(states[cells[at] as number]);
      cursor.slider = accumulator.slider(own);
    }
    return cursor.slider(from - start, to - start, endNanos);
  };

  const vector: Sample[] = [];
  const owners: Cursor[] = [];
  const remove = (cursor: Cursor): void => {
    const sample = vector.pop() as Sample;
    const owner = owners.pop() as Cursor;
    if (owner !== cursor) {
      owner.place = cursor.place;
      vector[owner.place] = sample;
      owners[owner.place] = owner;
    }
    cursor.place = -1;
  };
  // A counter is extrapolated to the edges of its window, so its rate changes at every step.
  const isSteady = leaf.operation !== 'rate_counter';

  return (step) => {
    const endNanos = steps.firstNanos + BigInt(step) * steps.stepNanos - leaf.offsetNanos;
    for (const cursor of due.get(step) ?? []) {
      while (cursor.to < cursor.end && (firstSteps[cursor.to] as number) <= step) cursor.to += 1;
      while (cursor.from < cursor.to && (lastSteps[cursor.from] as number) < step) cursor.from += 1;
      let next = cursor.to < cursor.end ? (firstSteps[cursor.to] as number) : steps.count;
      if (cursor.from === cursor.to) remove(cursor);
      else {
        if (cursor.place < 0) cursor.place = owners.push(cursor) - 1;
        vector[cursor.place] = { labels: cursor.labels, value: valueOf(cursor, endNanos) };
        next = Math.min(next, (isSteady ? (lastSteps[cursor.from] as number) : step) + 1);
      }
      if (next < steps.count) schedule(cursor, next);
    }
    due.delete(step);
    return vector;
  };
}

function stepsWithValues({ start, end }: Cursor, firstSteps: Int32Array, lastSteps: Int32Array): number {
  let count = 0;
  let next = 0;
  for (let at = start; at < end; at++) {
    const first = Math.max(next, firstSteps[at] as number);
    next = (lastSteps[at] as number) + 1;
    count += next - first;
  }
  return count;
}

/** Returns the labels whose only matcher in the selector is an `=`. */
function labelsOfSelector({ log: { selector } }: RangeAggregation): SeriesLabels {
  return labelSetOf(
    selector
      .filter(({ name, operator }) => operator === '=' && selector.filter((other) => other.name === name).length === 1)
      .map(({ name, value }): SeriesLabel => [name, value]),
  );
}
