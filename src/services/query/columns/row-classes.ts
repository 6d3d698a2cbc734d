/** Finds the series of rows. The rows of a run that have the same labels after the last stage are a class. */
import type { SampleCollector } from '../metrics/samples.js';
import { SeriesKey } from '../metrics/series-key.js';
import type { MutableLine } from '../pipeline/parser.js';
import { groupRowsMax } from '../segment/directory.js';
import type { Run } from '../segment/group-reader.js';
import type { ColumnValues } from '../segment/values.js';
import { passed, type BlockRows } from './block-rows.js';
import type { ColumnPipeline } from './column-pipeline.js';
import { leaveUnknown } from './conditions.js';

/** A class is a code of a column, or the number of a combination of codes. */
export const classesMax = 2 ** 16;

/** These arrays hold a class for each row. */
export const oneClass = new Uint16Array(groupRowsMax);
const combinedIds = new Uint16Array(groupRowsMax);
/** The series of a class is known if its stamp is that of the current classes, so the arrays are never cleared. */
const knownSeries = new Int32Array(classesMax);
const stamps = new Float64Array(classesMax);
let lastStamp = 0;
const value: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };

export class RowClasses {
  /** The class of each row of the current run. */
  ids: Uint16Array = oneClass;
  readonly #collector: SampleCollector;
  readonly #pipeline: ColumnPipeline;
  readonly #key = new SeriesKey();
  /** The names that the pipeline has listed last, for a grouping that is `without`. */
  #listed: readonly string[] = [];
  /** The sorted names of the series' labels, and the column of each. */
  #names: readonly string[];
  readonly #columns: (string | ColumnValues)[] = [];
  #stamp = ++lastStamp;

  constructor(collector: SampleCollector, pipeline: ColumnPipeline) {
    this.#collector = collector;
    this.#pipeline = pipeline;
    this.#names = collector.grouping.mode === 'by' ? collector.grouping.names : [];
  }

  /** Makes the run the current one, or returns false if columns do not give its labels. Rows may become `unsure`. */
  classify(rows: BlockRows, run: Run): boolean {
    if (this.#collector.grouping.mode === 'without' && !this.#listNames(rows, run)) return false;
    const names = this.#names;
    const columns = this.#columns;
    let ids: Uint16Array = oneClass;
    for (let at = 0; at < names.length; at += 1) {
      const column = this.#pipeline.names(rows, run, names[at] as string);
      if (column === undefined) return false;
      // While the columns stay the same, a class keeps its series from one run to the next.
      if (column !== columns[at]) this.#stamp = ++lastStamp;
      columns[at] = column;
      if (typeof column === 'string') continue;
      leaveUnknown(rows, run, column);
      ids = ids === oneClass ? column.codes : combine(rows, run, ids, column.codes);
    }
    if (ids === combinedIds) this.#stamp = ++lastStamp;
    this.ids = ids;
    return true;
  }

  /** @throws LogboomError QUERY_LIMIT_EXCEEDED */
  seriesOf(row: number): number {
    const id = this.ids[row] as number;
    if (stamps[id] !== this.#stamp) {
      knownSeries[id] = this.#find(row);
      stamps[id] = this.#stamp;
    }
    return knownSeries[id] as number;
  }

  #find(row: number): number {
    const key = this.#key;
    const names = this.#names;
    key.begin();
    for (let at = 0; at < names.length; at += 1) {
      const name = names[at] as string;
      const column = this.#columns[at] as string | ColumnValues;
      if (typeof column === 'string') key.addText(name, column);
      else if (column.show?.(column.codes[row] as number, value)) key.addBytes(name, value);
      else key.addText(name, column.text(column.codes[row] as number));
    }
    const { bytes, length, view } = key.finish();
    return this.#collector.table.seriesOfKey(bytes, 0, length, view);
  }

  #listNames(rows: BlockRows, run: Run): boolean {
    const all = this.#pipeline.allNames(rows, run);
    if (all === undefined) return false;
    if (all.length === this.#listed.length && all.every((name, at) => name === this.#listed[at])) return true;
    const { names } = this.#collector.grouping;
    this.#listed = all;
    this.#names = [...new Set(all)].filter((name) => !names.includes(name)).sort();
    this.#stamp = ++lastStamp;
    return true;
  }
}

/** A hash table with open addressing. A slot holds the number of a pair plus one. */
const slots = new Uint16Array(2 * groupRowsMax);
const pairs = new Int32Array(groupRowsMax);
/** The multiplier is random, so that no fixed set of pairs always collides. */
const multiplier = (Math.random() * 2 ** 32) | 1;

/** Numbers the distinct pairs of a class and a code. */
function combine({ states }: BlockRows, { from, to }: Run, ids: Uint16Array, codes: Uint16Array): Uint16Array {
  const shift = Math.clz32(2 * (to - from) - 1);
  const mask = -1 >>> shift;
  for (let slot = 0; slot <= mask; slot += 1) slots[slot] = 0;
  for (let row = from, count = 0; row < to; row += 1) {
    if (states[row] !== passed) continue;
    const pair = ((ids[row] as number) << 16) | (codes[row] as number);
    const mixed = Math.imul(pair, multiplier);
    let slot = Math.imul(mixed ^ (mixed >>> 15), 0x9e3779b1 | 0) >>> shift;
    while (slots[slot] !== 0 && pairs[(slots[slot] as number) - 1] !== pair) slot = (slot + 1) & mask;
    if (slots[slot] === 0) {
      pairs[count] = pair;
      slots[slot] = ++count;
    }
    combinedIds[row] = (slots[slot] as number) - 1;
  }
  return combinedIds;
}
