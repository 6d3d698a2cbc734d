/** The partial result of a range aggregation: a state for each series and interval that has samples. */
import { isAscii } from 'node:buffer';
import type { LogboomError } from '../../../lib/base/errors.js';
import { limitExceeded } from '../common/errors.js';
import { Dictionary } from '../segment/dictionary.js';
import { accumulatorOf, type Accumulator } from './accumulators.js';
import { Cells } from './cells.js';
import { labelSetOfKey, type SeriesLabels } from './label-sets.js';
import { addPartialTo, encodePartial } from './partial-format.js';
import type { LeafRange } from './push-down.js';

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

/** Series are numbered from 0. Their labels stay bytes, and a count takes no object, so that many series cost little. */
export class SampleTable {
  readonly accumulator: Accumulator;
  /** The `key` of each series' labels, in UTF-8. */
  readonly keys = new Dictionary();
  readonly cells = new Cells();
  /** The state of each cell. */
  readonly states: unknown[] = [];
  readonly #leaf: LeafRange;
  readonly #limits: SampleLimits;
  readonly #seriesFactor: number;
  /**
   * This size depends only on the samples, so the way that they were split into partial results cannot decide whether a
   * query is refused.
   */
  #bytes = 0;

  constructor(leaf: LeafRange, limits: SampleLimits) {
    this.accumulator = accumulatorOf(leaf);
    this.#leaf = leaf;
    this.#limits = limits;
    this.#seriesFactor = leaf.isReduced === true ? intermediateFactor : 1;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** Returns the labels of each series. */
  labelSets(): SeriesLabels[] {
    const { keys } = this;
    const bytes = keys.content.written;
    const text = isAscii(bytes) ? bytes.toString('latin1') : undefined;
    const sets: SeriesLabels[] = [];
    for (let series = 0; series < keys.size; series += 1) {
      const start = keys.start(series);
      const end = keys.end(series);
      sets.push(labelSetOfKey(text?.slice(start, end) ?? bytes.toString('utf8', start, end)));
    }
    return sets;
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  seriesOf({ key }: SeriesLabels): number {
    const bytes = Buffer.from(key);
    return this.seriesOfKey(bytes, 0, bytes.length);
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  seriesOfKey(bytes: Uint8Array, start: number, end: number, view?: DataView): number {
    const { size } = this.keys;
    const series = this.keys.add(bytes, start, end, view);
    if (series < size) return series;
    if (size >= this.#seriesFactor * this.#limits.series) throw tooManySeries(this.#limits, this.#seriesFactor);
    this.#grow(end - start);
    return series;
  }

  /** The table may modify the state later. @throws LogboomError QUERY_LIMIT_EXCEEDED */
  add(series: number, interval: number, state: unknown): void {
    const { accumulator, states } = this;
    const cell = this.cells.add(series, interval);
    if (cell === states.length) {
      states.push(state);
      return this.#grow(accumulator.bytes(state));
    }
    const oldBytes = accumulator.bytes(states[cell]);
    this.#grow(accumulator.bytes((states[cell] = accumulator.merge(states[cell], state))) - oldBytes);
  }

  /** Adds `values[from, to)`. The accumulator must have `ofAll`. @throws LogboomError QUERY_LIMIT_EXCEEDED */
  addAll(series: number, interval: number, values: Float64Array, from: number, to: number): void {
    const { accumulator, states } = this;
    const cell = this.cells.add(series, interval);
    const old = cell < states.length ? states[cell] : undefined;
    const oldBytes = old === undefined ? 0 : accumulator.bytes(old);
    this.#grow(accumulator.bytes((states[cell] = accumulator.ofAll?.(values, from, to, old))) - oldBytes);
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  addPartial(partial: Uint8Array): void {
    addPartialTo(this, partial);
  }

  /** The bytes have a buffer of their own, which can be moved to another thread. */
  toPartial(): Uint8Array {
    return encodePartial(this);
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
