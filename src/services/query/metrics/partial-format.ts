/**
 * The bytes of a partial result, which passes between workers and nodes, and is never stored. It is a sequence of
 * frames, so two partial results can be joined by concatenation. A frame, little-endian and padded to 8 bytes, has:
 *
 * - six 32-bit words: the mark, and the numbers of rows, states, values, bytes of keys and bytes of JSON;
 * - the values as doubles: one for a state that is a number, and for a list its single values and then its counted
 *   ones;
 * - 32-bit words: each row's number of states, each state's interval, and the doubles of both parts of each list (zero
 *   for other states);
 * - the keys of the rows' label sets, with line feeds between;
 * - a JSON array of the states that are neither numbers nor lists.
 *
 * Release 0.2.0 sends and expects a JSON array of `SavedRow` instead.
 */
import { assert } from '../../../lib/base/assert.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import type { Accumulator } from './accumulators.js';
import { labelSetOf, labelSetOfKey } from './label-sets.js';
import type { SeriesLabels, SeriesLabel } from './label-sets.js';
import { ValueList } from './value-list.js';

export interface SeriesRow {
  readonly labels: SeriesLabels;
  /** The state of each interval, indexed by `Interval.key`. */
  readonly states: Map<number, unknown>;
}

interface Table {
  readonly accumulator: Accumulator;
  rowOf(labels: SeriesLabels): SeriesRow;
  add(row: SeriesRow, interval: number, state: unknown): void;
}

type SavedRow = [labels: readonly SeriesLabel[], intervals: number[], states: unknown[]];

/** The first byte of the mark cannot begin a JSON text, which distinguishes the two formats. */
const mark = 0x4c42_5001;
const headWords = 6;
const headBytes = 4 * headWords;

export const isJsonPartial = (partial: Uint8Array): boolean => partial[0] === 0x5b;

const padded = (bytes: number): number => Math.ceil(bytes / 8) * 8;

/**
 * Returns views of the parts of the frame at `start`, which must be a multiple of 8. The frame's header must be written
 * already.
 */
function partsOf(
  buffer: ArrayBufferLike,
  start: number,
): Record<'counts' | 'intervals' | 'singles' | 'counted', Uint32Array> & {
  values: Float64Array;
  keys: Buffer;
  json: Buffer;
  end: number;
} {
  const [found, rows = 0, states = 0, values = 0, keyBytes = 0, jsonBytes = 0] = new Uint32Array(
    buffer,
    start,
    headWords,
  );
  assert(found === mark, () => 'a partial result is in an unknown format');
  let at = start + headBytes;
  const take = (bytes: number): number => (at += bytes) - bytes;
  return {
    values: new Float64Array(buffer, take(8 * values), values),
    counts: new Uint32Array(buffer, take(4 * rows), rows),
    intervals: new Uint32Array(buffer, take(4 * states), states),
    singles: new Uint32Array(buffer, take(4 * states), states),
    counted: new Uint32Array(buffer, take(4 * states), states),
    keys: Buffer.from(buffer, take(keyBytes), keyBytes),
    json: Buffer.from(buffer, take(jsonBytes), jsonBytes),
    end: padded(at),
  };
}

/** The result has a buffer of its own, and is empty if there are no rows. */
export function encodePartial(rows: readonly SeriesRow[], accumulator: Accumulator): Uint8Array {
  if (rows.length === 0) return new Uint8Array(0);
  const saved: unknown[] = [];
  let [stateCount, valueCount] = [0, 0];
  for (const { states } of rows) {
    stateCount += states.size;
    for (const state of states.values()) {
      if (typeof state === 'number') valueCount += 1;
      else if (state instanceof ValueList) {
        state.compact();
        valueCount += state.singles.length + state.counted.length;
      } else saved.push(accumulator.save(state));
    }
  }
  const keysText = rows.map(({ labels }) => labels.key).join('\n');
  const jsonText = saved.length === 0 ? '' : JSON.stringify(saved);
  const [keyBytes, jsonBytes] = [Buffer.byteLength(keysText), Buffer.byteLength(jsonText)];
  const frame = new Uint8Array(
    padded(headBytes + 8 * valueCount + 4 * rows.length + 12 * stateCount + keyBytes + jsonBytes),
  );
  new Uint32Array(frame.buffer).set([mark, rows.length, stateCount, valueCount, keyBytes, jsonBytes]);
  const { values, counts, intervals, singles, counted, keys, json } = partsOf(frame.buffer, 0);
  keys.write(keysText);
  json.write(jsonText);
  let [stateAt, valueAt] = [0, 0];
  const write = (state: unknown, interval: number): void => {
    if (typeof state === 'number') values[valueAt++] = state;
    else if (state instanceof ValueList) {
      values.set(state.singles, valueAt);
      valueAt += singles[stateAt] = state.singles.length;
      values.set(state.counted, valueAt);
      valueAt += counted[stateAt] = state.counted.length;
    }
    intervals[stateAt++] = interval;
  };
  rows.forEach(({ states }, index) => {
    counts[index] = states.size;
    states.forEach(write);
  });
  return frame;
}

export function encodeJsonPartial(rows: readonly SeriesRow[], accumulator: Accumulator): Uint8Array {
  const saved = rows.map(({ labels, states }): SavedRow => [
    labels.pairs,
    [...states.keys()],
    [...states.values()].map((state) => accumulator.save(state)),
  ]);
  return new TextEncoder().encode(saved.length === 0 ? '' : JSON.stringify(saved));
}

/** Reads either format. Lists of values stay views of `partial`. */
export function addPartialTo(table: Table, partial: Uint8Array): void {
  if (isJsonPartial(partial)) {
    for (const [pairs, intervals, states] of JSON.parse(asBuffer(partial).toString()) as SavedRow[]) {
      const row = table.rowOf(labelSetOf(pairs));
      intervals.forEach((interval, index) => table.add(row, interval, table.accumulator.load(states[index] as never)));
    }
    return;
  }
  const { buffer, byteOffset, length } = partial.byteOffset % 8 === 0 ? partial : new Uint8Array(partial);
  for (let start = byteOffset; start < byteOffset + length;) start = addFrameTo(table, buffer, start);
}

/** Returns the offset at which the frame ends. */
function addFrameTo(table: Table, buffer: ArrayBufferLike, start: number): number {
  const { values, counts, intervals, singles, counted, keys, json, end } = partsOf(buffer, start);
  const saved = json.length === 0 ? undefined : (JSON.parse(json.toString()) as never[]);
  let [stateAt, valueAt] = [0, 0];
  const take = (length = 0): Float64Array => values.subarray(valueAt, (valueAt += length));
  keys
    .toString()
    .split('\n')
    .forEach((key, index) => {
      const row = table.rowOf(labelSetOfKey(key));
      for (const last = stateAt + (counts[index] ?? 0); stateAt < last; stateAt++) {
        let state: unknown;
        if (saved !== undefined) state = table.accumulator.load(saved[stateAt] as never);
        else if (singles[stateAt] === 0 && counted[stateAt] === 0) state = values[valueAt++];
        else state = new ValueList(take(singles[stateAt]), take(counted[stateAt]));
        table.add(row, intervals[stateAt] ?? 0, state);
      }
    });
  return end;
}
