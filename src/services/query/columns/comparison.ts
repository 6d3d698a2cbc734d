/** Moves rows between states by the values of one column. A value is tested once for each entry of a dictionary. */
import type { LabelFilter } from '../common/syntax.js';
import { comparisons } from '../pipeline/label-filter.js';
import { hasBytes, type LineBytes } from '../pipeline/needle.js';
import type { MutableLine } from '../pipeline/parser.js';
import { wholeTestOfBytes } from '../pipeline/regexp/regexp.js';
import type { Run } from '../segment/group-reader.js';
import { changeByCode, findState } from '../segment/scanner/scanner.js';
import { unknownCode, type ColumnValues } from '../segment/values.js';
import { unsure, type BlockRows } from './block-rows.js';
import type { ColumnOf } from './derived.js';

/** Changes the states of a run's rows. */
export type ColumnStep = (rows: BlockRows, run: Run) => void;

export type Comparison = Exclude<LabelFilter, { readonly type: 'and' | 'or' | 'line' | 'field' }>;

/** Gives each row in state `open` the state for its value. A row whose value is unknown becomes `unsure`. */
export function compileMove(
  columnOf: ColumnOf,
  open: number,
  stateOfText: (text: string) => number,
  stateOfCode: (values: ColumnValues, code: number) => number,
): ColumnStep {
  const known = new WeakMap<ColumnValues, Uint16Array>();
  return (rows, run) => {
    if (findState(run.from, run.to, open) === run.to) return;
    const column = columnOf(rows, run);
    if (typeof column !== 'object') {
      const state = column === undefined ? unsure : stateOfText(column);
      if (state !== open) rows.change(run, open, state);
      return;
    }
    let outcomes = known.get(column);
    if (outcomes === undefined) known.set(column, (outcomes = new Uint16Array(column.size)));
    changeByCode(run, open, column.codes, outcomes, (code) =>
      code === unknownCode ? unsure : stateOfCode(column, code),
    );
  };
}

const shown: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };

/** Bytes can stand for a text unless it has U+FFFD, which any invalid bytes are decoded to. */
function equalBytesOf(filter: Comparison): { readonly bytes: Buffer; readonly holds: boolean } | undefined {
  if (filter.type !== 'text' || (filter.operator !== '=' && filter.operator !== '!=')) return undefined;
  const bytes = Buffer.from(filter.value);
  return bytes.includes('\ufffd') ? undefined : { bytes, holds: filter.operator === '=' };
}

/** An expression is compiled again for bytes once a column has more values than this. */
const fewValuesMax = 256;

/**
 * Returns a test that needs no string for a value, and gives undefined where it cannot tell.
 *
 * @param mayCompare chooses the values whose bytes decide
 */
export function quickTestOf(
  filter: Comparison,
  mayCompare: (value: LineBytes) => boolean = () => true,
): (values: ColumnValues, code: number) => boolean | undefined {
  const wanted = equalBytesOf(filter);
  const expression =
    filter.type === 'text' && (filter.operator === '=~' || filter.operator === '!~') ? filter : undefined;
  let testBytes: ((value: LineBytes) => boolean | undefined) | undefined;
  return (values, code) => {
    if (wanted !== undefined && values.show?.(code, shown) && mayCompare(shown))
      return hasBytes(shown, wanted.bytes) === wanted.holds;
    if (expression !== undefined && values.size > fewValuesMax && values.show?.(code, shown) && mayCompare(shown)) {
      const matches = (testBytes ??= wholeTestOfBytes(expression.value))(shown);
      if (matches !== undefined) return matches === (expression.operator === '=~');
    }
    const number = filter.type === 'number' ? values.plainNumber(code) : NaN;
    // Two numbers that round to the same float may still differ.
    if (filter.type !== 'number' || Number.isNaN(number) || number === filter.value) return undefined;
    return comparisons[filter.operator](number, filter.value);
  };
}
