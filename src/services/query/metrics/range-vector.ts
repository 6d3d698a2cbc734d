/** The values of a range aggregation at each step, from its partial result. */
import type { EvaluationSteps } from '../common/shard-search.js';
import type { RangeAggregation } from '../common/syntax.js';
import type { WindowSlider } from './accumulators.js';
import { compareLabelSets, labelSetOf } from './label-sets.js';
import type { SeriesLabels, SeriesLabel } from './label-sets.js';
import { tooManySamples } from './sample-table.js';
import type { SampleLimits, SampleTable } from './sample-table.js';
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
  /** The keys of the series' intervals, in ascending order. */
  readonly keys: readonly number[];
  readonly slider: WindowSlider;
  /** The intervals in the current window are `keys[from, to)`. */
  from: number;
  to: number;
  /** The index of the series' sample in the vector, or -1 while it has none. */
  place: number;
}

/** @throws LogboomError QUERY_LIMIT_EXCEEDED */
export function rangeEvaluator(
  leaf: RangeAggregation,
  table: SampleTable,
  steps: EvaluationSteps,
  limits: SampleLimits,
): Evaluator {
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

  let samples = 0;
  // The rows are sorted, so that sums over series add in the same order however the partial results were merged.
  for (const { labels, states } of table.rows().sort((a, b) => compareLabelSets(a.labels, b.labels))) {
    const keys = [...states.keys()].sort((a, b) => a - b);
    // These samples cost time but no memory, so each counts as only one byte.
    samples += stepsWithValues(keys, steps);
    if (samples > limits.resultBytes) throw tooManySamples(limits);
    const slider = table.accumulator.slider(keys.map((key) => states.get(key)));
    schedule({ labels, keys, slider, from: 0, to: 0, place: -1 }, firstStepOf(keys[0] ?? 0, steps));
  }

  const vector: Sample[] = [];
  const owners: Cursor[] = [];
  const remove = (cursor: Cursor): void => {
    const [sample, owner] = [vector.pop() as Sample, owners.pop() as Cursor];
    if (owner !== cursor) {
      owner.place = cursor.place;
      vector[owner.place] = sample;
      owners[owner.place] = owner;
    }
    cursor.place = -1;
  };
  // A counter is extrapolated to the edges of its window, so its rate changes at every step.
  const isSteady = leaf.operation !== 'rate_counter';

  const evaluate: Evaluator = (step) => {
    const endNanos = steps.firstNanos + BigInt(step) * steps.stepNanos - leaf.offsetNanos;
    for (const cursor of due.get(step) ?? []) {
      const { keys } = cursor;
      while (cursor.to < keys.length && firstStepOf(keys[cursor.to] ?? 0, steps) <= step) cursor.to += 1;
      while (cursor.from < cursor.to && lastStepOf(keys[cursor.from] ?? 0, steps) < step) cursor.from += 1;
      let next = cursor.to < keys.length ? firstStepOf(keys[cursor.to] ?? 0, steps) : Infinity;
      if (cursor.from === cursor.to) remove(cursor);
      else {
        if (cursor.place < 0) cursor.place = owners.push(cursor) - 1;
        vector[cursor.place] = { labels: cursor.labels, value: cursor.slider(cursor.from, cursor.to, endNanos) };
        next = Math.min(next, (isSteady ? lastStepOf(keys[cursor.from] ?? 0, steps) : step) + 1);
      }
      if (next < steps.count) schedule(cursor, next);
    }
    due.delete(step);
    return vector;
  };
  if (leaf.operation !== 'absent_over_time') return evaluate;
  const absent = [{ labels: labelsOfSelector(leaf), value: 1 }];
  return (step) => (evaluate(step).length === 0 ? absent : []);
}

function stepsWithValues(keys: readonly number[], steps: EvaluationSteps): number {
  let count = 0;
  let next = 0;
  for (const key of keys) {
    const first = Math.max(next, firstStepOf(key, steps));
    next = lastStepOf(key, steps) + 1;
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
