/**
 * The bytes of a partial result, which passes between workers and nodes, and is never stored. It is a sequence of
 * frames, so two partial results can be joined by concatenation. A frame, little-endian and padded to 8 bytes, has:
 *
 * - six 32-bit words: the mark, and the numbers of rows, states, values, bytes of keys and bytes of JSON;
 * - the values as doubles: one for a state that is a number, and the two lists of a state that `Accumulator.pack` takes;
 * - 32-bit words: each row's number of states, each state's interval, and the lengths of its two lists (zero
 *   for other states);
 * - the keys of the rows' label sets, with line feeds between;
 * - a JSON array of the states that are neither numbers nor packed.
 *
 * Release 0.2.0 sends and expects a JSON array of `SavedRow` instead. Release 0.3.0 cannot unpack sums, and gets those so too.
 */
import { assert } from '../../../lib/base/assert.js';
import { asBuffer, viewOf } from '../../../lib/base/byte-buffer.js';
import type { Dictionary } from '../segment/dictionary.js';
import type { Accumulator, PackedState } from './accumulators.js';
import type { Cells } from './cells.js';
import { labelSetOf, type SeriesLabel, type SeriesLabels } from './label-sets.js';

interface Table {
  readonly accumulator: Accumulator;
  readonly keys: Dictionary;
  readonly cells: Cells;
  readonly states: readonly unknown[];
  labelSets(): SeriesLabels[];
  seriesOf(labels: SeriesLabels): number;
  seriesOfKey(bytes: Uint8Array, start: number, end: number, view: DataView): number;
  add(series: number, interval: number, state: unknown): void;
}

type SavedRow = [labels: readonly SeriesLabel[], intervals: number[], states: unknown[]];

/** The first byte of the mark cannot begin a JSON text, which distinguishes the two formats. */
const mark = 0x4c42_5001;
const lineFeed = 0x0a;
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
): Record<'counts' | 'intervals' | 'firsts' | 'seconds', Uint32Array> & {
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
    firsts: new Uint32Array(buffer, take(4 * states), states),
    seconds: new Uint32Array(buffer, take(4 * states), states),
    keys: Buffer.from(buffer, take(keyBytes), keyBytes),
    json: Buffer.from(buffer, take(jsonBytes), jsonBytes),
    end: padded(at),
  };
}

/** The result has a buffer of its own, and is empty if there are no rows. */
export function encodePartial(table: Table): Uint8Array {
  const { accumulator, states } = table;
  const rows = table.keys.size;
  if (rows === 0) return new Uint8Array(0);
  const { starts, cells } = table.cells.bySeries(rows);
  const saved: unknown[] = [];
  const packed: (PackedState | undefined)[] = [];
  let valueCount = typeof states[0] === 'number' ? cells.length : 0;
  if (valueCount === 0) {
    for (const cell of cells) {
      const lists = accumulator.pack?.(states[cell]);
      packed.push(lists);
      if (lists === undefined) saved.push(accumulator.save(states[cell]));
      else valueCount += lists[0].length + lists[1].length;
    }
  }
  const jsonText = saved.length === 0 ? '' : JSON.stringify(saved);
  const keyBytes = table.keys.content.length + rows - 1;
  const jsonBytes = Buffer.byteLength(jsonText);
  const frame = new Uint8Array(
    padded(headBytes + 8 * valueCount + 4 * rows + 12 * cells.length + keyBytes + jsonBytes),
  );
  new Uint32Array(frame.buffer).set([mark, rows, cells.length, valueCount, keyBytes, jsonBytes]);
  const { values, counts, intervals, firsts, seconds, keys, json } = partsOf(frame.buffer, 0);
  writeKeys(table.keys, keys);
  json.write(jsonText);
  for (let row = 0; row < rows; row += 1) counts[row] = (starts[row + 1] as number) - (starts[row] as number);
  let valueAt = 0;
  const write = (list: ArrayLike<number>): number => {
    for (let at = 0; at < list.length; at += 1) values[valueAt + at] = list[at] as number;
    valueAt += list.length;
    return list.length;
  };
  for (let at = 0; at < cells.length; at += 1) {
    const cell = cells[at] as number;
    intervals[at] = table.cells.intervals[cell] as number;
    if (packed.length === 0) values[at] = states[cell] as number;
    else if (packed[at] !== undefined) {
      firsts[at] = write((packed[at] as PackedState)[0]);
      seconds[at] = write((packed[at] as PackedState)[1]);
    }
  }
  return frame;
}

function writeKeys({ size, bounds, content: { view } }: Dictionary, keys: Buffer): void {
  const target = viewOf(keys);
  for (let row = 0, from = 0, to = 0; row < size; row += 1) {
    if (row > 0) target.setUint8(to++, lineFeed);
    const end = bounds[row + 1] as number;
    for (; from + 4 <= end; from += 4, to += 4) target.setInt32(to, view.getInt32(from, true), true);
    while (from < end) target.setUint8(to++, view.getUint8(from++));
  }
}

function endOfKey(keys: DataView, start: number): number {
  const end = keys.byteLength;
  let at = start;
  for (; at + 4 <= end; at += 4) {
    // The subtraction sets the top bit of a byte that was a line feed.
    const word = keys.getInt32(at, true) ^ (lineFeed * 0x01010101);
    if (((word - 0x01010101) & ~word & 0x80808080) !== 0) break;
  }
  while (at < end && keys.getUint8(at) !== lineFeed) at += 1;
  return at;
}

export function encodeJsonPartial(table: Table): Uint8Array {
  const { starts, cells } = table.cells.bySeries(table.keys.size);
  const saved = table.labelSets().map(({ pairs }, row): SavedRow => {
    const own = [...cells.subarray(starts[row], starts[row + 1])];
    return [
      pairs,
      own.map((cell) => table.cells.intervals[cell] as number),
      own.map((cell) => table.accumulator.save(table.states[cell])),
    ];
  });
  return new TextEncoder().encode(saved.length === 0 ? '' : JSON.stringify(saved));
}

/** Reads either format. Long lists of values stay views of `partial`. */
export function addPartialTo(table: Table, partial: Uint8Array): void {
  if (isJsonPartial(partial)) {
    for (const [pairs, intervals, states] of JSON.parse(asBuffer(partial).toString()) as SavedRow[]) {
      const row = table.seriesOf(labelSetOf(pairs));
      intervals.forEach((interval, index) => table.add(row, interval, table.accumulator.load(states[index] as never)));
    }
    return;
  }
  const { buffer, byteOffset, length } = partial.byteOffset % 8 === 0 ? partial : new Uint8Array(partial);
  for (let start = byteOffset; start < byteOffset + length;) start = addFrameTo(table, buffer, start);
}

/** Returns the offset at which the frame ends. */
function addFrameTo(table: Table, buffer: ArrayBufferLike, start: number): number {
  const { values, counts, intervals, firsts, seconds, keys, json, end } = partsOf(buffer, start);
  const { accumulator } = table;
  const keyView = viewOf(keys);
  const saved = json.length === 0 ? undefined : (JSON.parse(json.toString()) as never[]);
  for (let row = 0, keyAt = 0, stateAt = 0, valueAt = 0, savedAt = 0; row < counts.length; row += 1) {
    const keyStart = keyAt;
    keyAt = endOfKey(keyView, keyStart);
    const series = table.seriesOfKey(keys, keyStart, keyAt++, keyView);
    for (const last = stateAt + (counts[row] as number); stateAt < last; stateAt += 1) {
      const middle = valueAt + (firsts[stateAt] as number);
      const after = middle + (seconds[stateAt] as number);
      let state: unknown;
      if (after > valueAt) state = accumulator.unpack?.(values, valueAt, middle, (valueAt = after));
      else state = saved === undefined ? values[valueAt++] : accumulator.load(saved[savedAt++] as never);
      table.add(series, intervals[stateAt] as number, state);
    }
  }
  return end;
}
