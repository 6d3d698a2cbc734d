/** The partial result of a range aggregation: a state for each series and interval that has samples. */
import type { LogboomError } from '../../../lib/base/errors.js';
import { limitExceeded } from '../common/errors.js';
import { accumulatorOf } from './accumulators.js';
import type { Accumulator } from './accumulators.js';
import type { SeriesLabels } from './label-sets.js';
import { addPartialTo, encodePartial, type SeriesRow } from './partial-format.js';
import type { LeafRange } from './push-down.js';

export type { SeriesRow };

/** The settings query.series and query.resultBytes. */
export interface SampleLimits {
  readonly series: number;
  readonly resultBytes: number;
}

/** An intermediate result may have this many times the series that query.series allows. */
export const intermediateFactor = 25;

/** @param factor the multiple of query.series that was exceeded */
export function tooManySeries(limits: SampleLimits, factor = 1): LogboomError {
  return limitExceeded(
    'query.series',
    limits.series,
    factor === 1
      ? 'The query has too many series'
      : `The query aggregates more than ${factor} times as many series as it may answer`,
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
  readonly #leaf: LeafRange;
  readonly #limits: SampleLimits;
  readonly #rows = new Map<string, SeriesRow>();
  /**
   * This size depends only on the samples, so the way that they were split into partial results cannot decide whether a
   * query is refused.
   */
  #bytes = 0;

  constructor(leaf: LeafRange, limits: SampleLimits) {
    this.accumulator = accumulatorOf(leaf);
    this.#leaf = leaf;
    this.#limits = limits;
  }

  get bytes(): number {
    return this.#bytes;
  }

  rows(): SeriesRow[] {
    return [...this.#rows.values()];
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  rowOf(labels: SeriesLabels): SeriesRow {
    let row = this.#rows.get(labels.key);
    if (row === undefined) {
      const factor = this.#leaf.isReduced === true ? intermediateFactor : 1;
      if (this.#rows.size >= factor * this.#limits.series) throw tooManySeries(this.#limits, factor);
      this.#grow(labels.key.length);
      this.#rows.set(labels.key, (row = { labels, states: new Map() }));
    }
    return row;
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  add(row: SeriesRow, interval: number, state: unknown): void {
    const { accumulator } = this;
    const old = row.states.get(interval);
    const oldBytes = old === undefined ? 0 : accumulator.bytes(old);
    const merged = old === undefined ? state : accumulator.merge(old, state);
    row.states.set(interval, merged);
    this.#grow(accumulator.bytes(merged) - oldBytes);
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  addPartial(partial: Uint8Array): void {
    addPartialTo(this, partial);
  }

  /** The bytes have a buffer of their own, which can be moved to another thread. */
  toPartial(): Uint8Array {
    return encodePartial(this.rows(), this.accumulator);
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
