/** The partial result of a range aggregation: a state for each series and interval that has samples. */
import { decodeUtf8 } from '../../../lib/base/bytes.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import { limitExceeded } from '../common/errors.js';
import type { RangeAggregation } from '../common/syntax.js';
import { accumulatorOf } from './accumulators.js';
import type { Accumulator } from './accumulators.js';
import { labelSetOf } from './label-sets.js';
import type { LabelSet, Pair } from './label-sets.js';

/** The settings query.series and query.resultBytes. */
export interface SampleLimits {
  readonly series: number;
  readonly resultBytes: number;
}

export interface Row {
  readonly labels: LabelSet;
  /** By the keys of intervals. */
  readonly states: Map<number, unknown>;
}

/** A partial result is a JSON array of these. It passes between threads and nodes, and is never stored. */
type SavedRow = [labels: readonly Pair[], intervals: number[], states: unknown[]];

export function tooManySeries(limits: SampleLimits): LogboomError {
  return limitExceeded(
    'query.series',
    limits.series,
    'The query has too many series',
    'Each set of labels, attributes and parsed fields is a series. Group by fewer, as in sum by (app) (...), or select less.',
  );
}

export function tooManySamples(limits: SampleLimits): LogboomError {
  return limitExceeded(
    'query.resultBytes',
    limits.resultBytes,
    'The query has too many samples',
    'Take a longer step, a shorter time or fewer series.',
  );
}

export class SampleTable {
  readonly accumulator: Accumulator;
  readonly #leaf: RangeAggregation;
  readonly #limits: SampleLimits;
  readonly #rows = new Map<string, Row>();
  /** Depends on the samples alone, so that how they were split does not decide whether a query is refused. */
  #bytes = 0;

  constructor(leaf: RangeAggregation, limits: SampleLimits) {
    this.accumulator = accumulatorOf(leaf);
    this.#leaf = leaf;
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#bytes;
  }

  rows(): Row[] {
    return [...this.#rows.values()];
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  rowOf(labels: LabelSet): Row {
    let row = this.#rows.get(labels.key);
    if (row === undefined) {
      if (this.#rows.size >= this.#limits.series) throw tooManySeries(this.#limits);
      this.#grow(labels.key.length);
      this.#rows.set(labels.key, (row = { labels, states: new Map() }));
    }
    return row;
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  add(row: Row, interval: number, state: unknown): void {
    const { accumulator } = this;
    const old = row.states.get(interval);
    const oldBytes = old === undefined ? 0 : accumulator.bytes(old);
    const merged = old === undefined ? state : accumulator.merge(old, state);
    row.states.set(interval, merged);
    this.#grow(accumulator.bytes(merged) - oldBytes);
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  addPartial(partial: Uint8Array): void {
    if (partial.length === 0) return;
    for (const [pairs, intervals, states] of JSON.parse(decodeUtf8(partial)) as SavedRow[]) {
      const row = this.rowOf(labelSetOf(pairs));
      intervals.forEach((interval, index) => this.add(row, interval, this.accumulator.load(states[index] as never)));
    }
  }

  /** The bytes have a buffer of their own, which can be moved to another thread. */
  toPartial(): Uint8Array {
    const saved = this.rows().map(({ labels, states }): SavedRow => [
      labels.pairs,
      [...states.keys()],
      [...states.values()].map((state) => this.accumulator.save(state)),
    ]);
    return new TextEncoder().encode(saved.length === 0 ? '' : JSON.stringify(saved));
  }

  #grow(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes <= this.#limits.resultBytes) return;
    const { operation } = this.#leaf;
    if (operation !== 'quantile_over_time' && operation !== 'rate_counter') throw tooManySamples(this.#limits);
    throw limitExceeded(
      'query.resultBytes',
      this.#limits.resultBytes,
      `${operation} keeps every value, and the query has too many`,
      'Take a shorter time, or select fewer records.',
    );
  }
}
