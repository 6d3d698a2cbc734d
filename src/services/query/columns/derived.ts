/** Columns that are computed from other columns. */
import type { Run } from '../segment/group-reader.js';
import { firstCode, noCode, unknownCode, type Column, type ColumnValues } from '../segment/values.js';
import { rejected, unsure, type BlockRows } from './block-rows.js';

/** The column is valid for the rows of the run that have passed the stages so far. */
export type ColumnOf = (rows: BlockRows, run: Run) => Column;

export const emptyColumn: ColumnOf = () => '';
export const unknownColumn: ColumnOf = () => undefined;

/** Caches a value for each block, and anew once the block's lines may be read, since more is known then. */
export function perBlock<Value extends object>(make: (rows: BlockRows) => Value): (rows: BlockRows) => Value {
  const early = new WeakMap<BlockRows, Value>();
  const late = new WeakMap<BlockRows, Value>();
  return (rows) => {
    const known = rows.readsLines ? late : early;
    let value = known.get(rows);
    if (value === undefined) known.set(rows, (value = make(rows)));
    return value;
  };
}

/** Without this cache, a chain of stages that each read two columns of the one before would take exponential time. */
export function oncePerRun(columnOf: ColumnOf): ColumnOf {
  const lastOf = perBlock<{ run?: Run; column?: Column }>(() => ({}));
  return (rows, run) => {
    const last = lastOf(rows);
    if (last.run !== run) {
      last.column = columnOf(rows, run);
      last.run = run;
    }
    return last.column;
  };
}

/** Returns undefined to leave the row to its record. */
type Compute = (values: readonly string[]) => string | undefined;

/** Computes a column once for each distinct combination of its inputs. It is unknown where one of them is. */
export function computed(inputs: readonly ColumnOf[], compute: Compute): ColumnOf {
  const resultsOf = perBlock((rows) => new Results(rows, inputs, compute));
  return oncePerRun((rows, run) => {
    const columns = inputs.map((input) => input(rows, run));
    if (columns.includes(undefined)) return undefined;
    const results = resultsOf(rows);
    return columns.every((column) => typeof column === 'string') ? results.of(columns) : results.column;
  });
}

/** Returns a column that is empty where the given one is known. */
export function knownOf(columnOf: ColumnOf): ColumnOf {
  const byRow = computed([columnOf], () => '');
  return (rows, run) => {
    const column = columnOf(rows, run);
    if (typeof column === 'object') return column.hasUnknown ? byRow(rows, run) : '';
    return column === undefined ? undefined : '';
  };
}

/** All computed columns of a block may hold this many characters, however many templates a query has. */
const spaceOf = perBlock(() => ({ left: 2 ** 22 }));

/**
 * Caches the results for recent combinations of codes. Codes mean something only within their columns, so new input
 * columns begin a new generation, and an entry is valid only in the generation that wrote it.
 */
const recentMax = 2 ** 14;
const recent = {
  generations: new Float64Array(recentMax),
  combinations: new Float64Array(recentMax),
  codes: new Uint16Array(recentMax),
};
let lastGeneration = 0;

class Results {
  readonly #rows: BlockRows;
  readonly #inputs: readonly ColumnOf[];
  readonly #compute: Compute;
  readonly #codesByInput = new Map<string, number>();
  readonly #texts: string[] = Array.from({ length: firstCode }, () => '');
  #column: Column;

  constructor(rows: BlockRows, inputs: readonly ColumnOf[], compute: Compute) {
    this.#rows = rows;
    this.#inputs = inputs;
    this.#compute = compute;
  }

  of(values: readonly string[]): string | undefined {
    const code = this.#codeOf(values);
    return code === unknownCode ? undefined : this.#texts[code];
  }

  /** The results for all rows of the block that are still open. */
  get column(): Column {
    return (this.#column ??= this.#fill());
  }

  #codeOf(values: readonly string[]): number {
    const key = values.length === 1 ? (values[0] as string) : values.map((text) => `${text.length} ${text}`).join('');
    let code = this.#codesByInput.get(key);
    if (code !== undefined) return code;
    const space = spaceOf(this.#rows);
    if (space.left < 0) return unknownCode;
    const text = this.#compute(values);
    space.left -= key.length + (text?.length ?? 0);
    code = text === undefined ? unknownCode : text === '' ? noCode : this.#texts.push(text) - 1;
    this.#codesByInput.set(key, code);
    return code;
  }

  #fill(): Column {
    const rows = this.#rows;
    const { states } = rows;
    const codes = new Uint16Array(rows.group.rowCount);
    let isEmpty = true;
    let hasUnknown = false;
    let last: readonly Column[] = [];
    let generation = ++lastGeneration;
    for (const run of rows.runs) {
      const columns = this.#inputs.map((input) => input(rows, run));
      if (columns.some((column, at) => column !== last[at])) generation = ++lastGeneration;
      last = columns;
      const varying = columns.filter((column) => typeof column === 'object');
      const isNumbered = varying.reduce((count, { size }) => count * size, 1) <= Number.MAX_SAFE_INTEGER;
      const isUnknown = columns.includes(undefined);
      for (let row = run.from; row < run.to; row += 1) {
        if (states[row] === rejected || states[row] === unsure) continue;
        const combination = isUnknown ? -1 : combinationOf(varying, row);
        const slot = combination < recentMax ? combination : Math.imul(combination, 0x9e3779b1) >>> 18;
        let code = unknownCode;
        if (combination >= 0) {
          if (!isNumbered || recent.generations[slot] !== generation || recent.combinations[slot] !== combination) {
            recent.codes[slot] = this.#codeOf(columns.map((column) => textAt(column, row)));
            recent.generations[slot] = generation;
            recent.combinations[slot] = combination;
          }
          code = recent.codes[slot] as number;
        }
        codes[row] = code;
        isEmpty &&= code === noCode;
        hasUnknown ||= code === unknownCode;
      }
    }
    const texts = this.#texts;
    const text = (code: number): string => texts[code] as string;
    return isEmpty ? '' : { codes, size: texts.length, hasUnknown, text, plainNumber: () => NaN };
  }
}

/** Returns -1 if a value is unknown. */
function combinationOf(columns: readonly ColumnValues[], row: number): number {
  let combination = 0;
  for (let at = 0; at < columns.length; at += 1) {
    const { codes, size } = columns[at] as ColumnValues;
    const code = codes[row] as number;
    if (code === unknownCode) return -1;
    combination = combination * size + code;
  }
  return combination;
}

const textAt = (column: Column, row: number): string =>
  typeof column === 'object' ? column.text(column.codes[row] as number) : (column ?? '');
