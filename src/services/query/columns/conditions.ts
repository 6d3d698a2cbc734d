/** Label filters on columns. A comparison is made once for each entry of a dictionary, by the code that makes it for a record. */
import type { FieldCondition, LabelFilter, LineCondition } from '../common/syntax.js';
import { compileValueTest } from '../pipeline/field-filter.js';
import { comparisons, compileLabelFilter, opposites } from '../pipeline/label-filter.js';
import { hasBytes, type LineBytes } from '../pipeline/needle.js';
import type { MutableLine } from '../pipeline/parser.js';
import { wholeTestOfBytes } from '../pipeline/regexp/regexp.js';
import type { StagePosition } from '../pipeline/stage.js';
import type { Run } from '../segment/group-reader.js';
import { unknownCode, type ColumnValues } from '../segment/values.js';
import { passed, rejected, unsure, type BlockRows } from './block-rows.js';
import { columnOfField } from './field-column.js';
import type { ColumnResolver } from './names.js';
import { changeByCode, findState } from '../segment/scanner/scanner.js';

/** Changes the states of a run's rows. */
export type ColumnStep = (rows: BlockRows, run: Run) => void;

type Comparison = Exclude<LabelFilter, { readonly type: 'and' | 'or' | 'line' | 'field' }>;

/** A value that cannot be converted gives its record an error, which only the stages themselves can carry on. */
const verdicts = { open: 0, holds: 1, fails: 2, unsure: 3 } as const;
type Verdict = (typeof verdicts)[keyof typeof verdicts];

export function compileCondition(
  filter: LabelFilter,
  place: StagePosition,
  resolver: ColumnResolver,
  compileLine: (stage: LineCondition['stage'], open: number, failed: number) => ColumnStep,
): ColumnStep {
  /** The step moves rows that fail the filter from state `open` to state `failed`. It may use the states from `spare` on. */
  const compile = (part: LabelFilter, open: number, failed: number, spare: number): ColumnStep => {
    if (part.type === 'line') return compileLine(part.stage, open, failed);
    if (part.type === 'field') return compileField(part, place, open, failed);
    if (!('left' in part)) return compileComparison(part, compileVerdict(part, place), resolver, open, failed);
    const leftFailed = part.type === 'and' ? failed : spare;
    const left = compile(part.left, open, leftFailed, spare + 1);
    const right = compile(part.right, part.type === 'and' ? open : leftFailed, failed, spare + 1);
    return (rows, run) => {
      left(rows, run);
      right(rows, run);
      if (part.type === 'or') rows.change(run, leftFailed, open);
    };
  };
  return compile(filter, passed, rejected, unsure + 1);
}

function compileField(field: FieldCondition, place: StagePosition, open: number, failed: number): ColumnStep {
  const { test, isNegated } = field;
  const passes = compileValueTest(test, place);
  // The shortcuts for equal bytes and plain numbers go by the operator.
  const opposite: Comparison =
    test.type === 'text'
      ? { ...test, operator: test.operator === '=' ? '!=' : '!~' }
      : { ...test, operator: opposites[test.operator] };
  const verdictOf = (text: string): Verdict => (passes(text) === isNegated ? verdicts.fails : verdicts.holds);
  return compileComparison(isNegated ? opposite : test, verdictOf, columnOfField(field), open, failed);
}

/** Marks the rows whose value the column does not know as `unsure`. */
export function leaveUnknown(rows: BlockRows, run: Run, column: ReturnType<ColumnResolver>): void {
  if (column === undefined) return rows.change(run, passed, unsure);
  if (typeof column === 'string' || !column.hasUnknown) return;
  const { states } = rows;
  const { codes } = column;
  for (let row = run.from; row < run.to; row += 1)
    if (codes[row] === unknownCode && states[row] === passed) states[row] = unsure;
}

/** Compiles a test of one value. The last result is cached, because consecutive runs mostly have the same value. */
export function compileVerdict(filter: Comparison, place: StagePosition): (text: string) => Verdict {
  const holds = compileLabelFilter(place.text, { type: 'label-filter', filter, position: place.position }, place);
  let last: string | undefined;
  let verdict: Verdict = verdicts.open;
  const label = (name: string): string => (name === filter.name ? (last ?? '') : '');
  const fail = (): void => void (verdict = verdicts.unsure);
  return (text) => {
    if (text === last) return verdict;
    last = text;
    verdict = verdicts.open;
    const result = holds(label, fail) ? verdicts.holds : verdicts.fails;
    return (verdict ||= result);
  };
}

export const fails = (verdict: Verdict): boolean => verdict === verdicts.fails;

const shown: MutableLine = { bytes: Buffer.alloc(0), start: 0, end: 0 };

/** Bytes can stand for a text unless it has U+FFFD, which any invalid bytes are decoded to. */
function equalBytesOf(filter: Comparison): { readonly bytes: Buffer; readonly holds: boolean } | undefined {
  if (filter.type !== 'text' || (filter.operator !== '=' && filter.operator !== '!=')) return undefined;
  const bytes = Buffer.from(filter.value);
  return bytes.includes('\ufffd') ? undefined : { bytes, holds: filter.operator === '=' };
}

/** An expression is compiled again for bytes once a column has more values than this. */
const fewValuesMax = 256;

export function compileComparison(
  filter: Comparison,
  verdictOf: (text: string) => Verdict,
  resolver: ColumnResolver,
  open = passed,
  failed = rejected,
): ColumnStep {
  const known = new WeakMap<ColumnValues, Uint16Array>();
  const wanted = equalBytesOf(filter);
  const expression =
    filter.type === 'text' && (filter.operator === '=~' || filter.operator === '!~') ? filter : undefined;
  let testBytes: ((value: LineBytes) => boolean | undefined) | undefined;
  const decide = (values: ColumnValues, code: number): Verdict => {
    if (code === unknownCode) return verdicts.unsure;
    if (wanted !== undefined && values.show?.(code, shown))
      return hasBytes(shown, wanted.bytes) === wanted.holds ? verdicts.holds : verdicts.fails;
    if (expression !== undefined && values.size > fewValuesMax && values.show?.(code, shown)) {
      const matches = (testBytes ??= wholeTestOfBytes(expression.value))(shown);
      if (matches !== undefined) return matches === (expression.operator === '=~') ? verdicts.holds : verdicts.fails;
    }
    const number = filter.type === 'number' ? values.plainNumber(code) : NaN;
    // Two numbers that round to the same float may still differ.
    if (filter.type !== 'number' || Number.isNaN(number) || number === filter.value)
      return verdictOf(values.text(code));
    return comparisons[filter.operator](number, filter.value) ? verdicts.holds : verdicts.fails;
  };
  return (rows, run) => {
    if (findState(run.from, run.to, open) === run.to) return;
    const column = resolver(rows, run, filter.name);
    if (typeof column !== 'object') {
      const verdict = column === undefined ? verdicts.unsure : verdictOf(column);
      if (verdict !== verdicts.holds) rows.change(run, open, fails(verdict) ? failed : unsure);
      return;
    }
    let outcomes = known.get(column);
    if (outcomes === undefined) known.set(column, (outcomes = new Uint16Array(column.size)));
    changeByCode(run, open, column.codes, outcomes, (code) => {
      const verdict = decide(column, code);
      return verdict === verdicts.holds ? open : fails(verdict) ? failed : unsure;
    });
  };
}
