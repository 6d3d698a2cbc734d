/** Label filters on columns. A comparison is made once for each entry of a dictionary, by the code that makes it for a record. */
import { isErasureMode } from '../common/modes.js';
import type { FieldCondition, LabelFilter, LineCondition } from '../common/syntax.js';
import { asksForAbsence, compileValueTest } from '../pipeline/field-filter.js';
import { compileLabelFilter } from '../pipeline/label-filter.js';
import { conditionOfField } from '../pipeline/requirements.js';
import type { StagePosition } from '../pipeline/stage.js';
import type { Run } from '../segment/group-reader.js';
import { findState } from '../segment/scanner/scanner.js';
import { noCode, unknownCode } from '../segment/values.js';
import { passed, rejected, unsure, type BlockRows } from './block-rows.js';
import { compileMove, quickTestOf, type ColumnStep, type Comparison } from './comparison.js';
import { perBlock, type ColumnOf } from './derived.js';
import { originsOf, type FieldOrigin } from './field-column.js';
import type { ColumnResolver } from './names.js';
import { leaveRepeats } from './repeated-keys.js';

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
    if (part.type === 'field') return compileFieldTest(part, place, { open, failed, spare });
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

export function compileComparison(
  filter: Comparison,
  verdictOf: (text: string) => Verdict,
  resolver: ColumnResolver,
  open = passed,
  failed = rejected,
): ColumnStep {
  const quickTest = quickTestOf(filter);
  const stateOfText = (text: string): number => {
    const verdict = verdictOf(text);
    return verdict === verdicts.holds ? open : fails(verdict) ? failed : unsure;
  };
  return compileMove(
    (rows, run) => resolver(rows, run, filter.name),
    open,
    stateOfText,
    (values, code) => {
      const holds = quickTest(values, code);
      return holds === undefined ? stateOfText(values.text(code)) : holds ? open : failed;
    },
  );
}

/**
 * Tests `field("name")` on the columns of its origins, one after the other. The rules mirror pipeline/field-filter.ts.
 * The step moves the rows that fail from state `open` to state `failed`, and uses the state `spare` meanwhile.
 */
function compileFieldTest(
  field: FieldCondition,
  place: StagePosition,
  { open, failed, spare }: Readonly<Record<'open' | 'failed' | 'spare', number>>,
): ColumnStep {
  const origins = originsOf(field);
  const { test } = field;
  // An erasure must miss no value, so it relies only on the records themselves. Columns have no empty values.
  if (origins === undefined || isErasureMode(place.text) || test.type === 'empty')
    return (rows, run) => rows.change(run, open, unsure);
  const { label, attribute, displaced, json, logfmt } = origins;
  const passes = compileValueTest(test, place);
  const [matched, unmatched] = field.isNegated ? [failed, spare] : [spare, failed];

  const condition = conditionOfField(field, place);
  const factsOf = perBlock((rows) => ({ isRuledOut: rows.mayMeetInFilter?.(condition) === false }));
  /** The index is asked only where that may save reading records. */
  const unlessRuledOut = (columnOf: ColumnOf): ColumnOf => {
    return (rows, run) => {
      const column = columnOf(rows, run);
      const isOpen = typeof column === 'object' ? column.hasUnknown : column === undefined;
      return isOpen && factsOf(rows).isRuledOut ? '' : column;
    };
  };

  const moveMatched = ({ column, isDoubtful, valuesOf, isSingle }: FieldOrigin): ColumnStep => {
    const quickTest = quickTestOf(test, isSingle);
    const stateOf = (isMatch: boolean): number => (isMatch ? (isDoubtful ? unsure : matched) : open);
    let last = { text: '', state: open };
    const ofText = (text: string): number => {
      if (text !== last.text) last = { text, state: stateOf(text !== '' && valuesOf(text).some(passes)) };
      return last.state;
    };
    return compileMove(unlessRuledOut(column), open, ofText, (values, code) => {
      const isMatch = code === noCode ? false : quickTest(values, code);
      return isMatch === undefined ? ofText(values.text(code)) : stateOf(isMatch);
    });
  };
  const moveOthers = ({ column, isDoubtful, valuesOf }: FieldOrigin): ColumnStep => {
    const state = isDoubtful ? unsure : unmatched;
    const ofText = (text: string): number => (text !== '' && valuesOf(text).length > 0 ? state : open);
    // Only a label or an attribute can be an empty array, which is no value.
    const isOfLine = column === json.column || column === logfmt.column;
    return compileMove(column, open, ofText, (values, code) => {
      if (code === noCode) return open;
      return isOfLine ? state : ofText(values.text(code));
    });
  };

  const doubtRepeats = leaveRepeats(field.name, open);
  /** An older segment does not tell of a key that a line repeats, so a later value may pass where the first has failed. */
  const moveMatchedInLine = (origin: FieldOrigin): ColumnStep => {
    const moveFirst = moveMatched(origin);
    const doubtOthers = moveOthers({ ...origin, isDoubtful: true });
    return (rows, run) => {
      moveFirst(rows, run);
      if (rows.knowsAllLineValues || origin.column(rows, run) === '') return;
      if (!factsOf(rows).isRuledOut) (rows.readsLines ? doubtRepeats : doubtOthers)(rows, run);
    };
  };

  const moveOthersOfJson = moveOthers(json);
  const moveMatchedOfLogfmt = moveMatchedInLine(logfmt);
  const testLogfmt: ColumnStep = (rows, run) => {
    if (unlessRuledOut(logfmt.column)(rows, run) === '') return;
    moveOthersOfJson(rows, run);
    moveMatchedOfLogfmt(rows, run);
  };
  const passesAbsence = passes('');
  const steps = [
    ...(asksForAbsence(field)
      ? []
      : [...[label, attribute, displaced].map(moveMatched), moveMatchedInLine(json), testLogfmt]),
    ...(passesAbsence ? Object.values(origins).map(moveOthers) : []),
  ];
  return (rows, run) => {
    for (const step of steps) if (findState(run.from, run.to, open) < run.to) step(rows, run);
    rows.change(run, open, passesAbsence ? matched : unmatched);
    rows.change(run, spare, open);
  };
}
