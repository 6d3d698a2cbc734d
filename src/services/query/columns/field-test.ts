/** Tests `field("name")` on the columns of its origins, one after the other. The rules mirror pipeline/field-filter.ts. */
import { isErasureMode } from '../common/erasure-mode.js';
import type { FieldCondition } from '../common/syntax.js';
import { asksForAbsence, compileValueTest } from '../pipeline/field-filter.js';
import { conditionOfField } from '../pipeline/requirements.js';
import type { StagePosition } from '../pipeline/stage.js';
import { findState } from '../segment/scanner/scanner.js';
import { noCode } from '../segment/values.js';
import { unsure } from './block-rows.js';
import { compileMove, quickTestOf, type ColumnStep } from './comparison.js';
import { perBlock, type ColumnOf } from './derived.js';
import { originsOf, type FieldOrigin } from './field-column.js';

/** The step moves the rows that fail from state `open` to state `failed`, and uses the state `spare` meanwhile. */
export function compileFieldTest(
  field: FieldCondition,
  place: StagePosition,
  { open, failed, spare }: Readonly<Record<'open' | 'failed' | 'spare', number>>,
): ColumnStep {
  const origins = originsOf(field);
  // Before derived version 3, nothing tells of a key that a line repeats, and an erasure must miss no value.
  if (origins === undefined || isErasureMode(place.text)) return (rows, run) => rows.change(run, open, unsure);
  const { label, attribute, displaced, json, logfmt } = origins;
  const passes = compileValueTest(field.test, place);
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
    const quickTest = quickTestOf(field.test, isSingle);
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

  const moveOthersOfJson = moveOthers(json);
  const moveMatchedOfLogfmt = moveMatched(logfmt);
  const testLogfmt: ColumnStep = (rows, run) => {
    if (unlessRuledOut(logfmt.column)(rows, run) === '') return;
    moveOthersOfJson(rows, run);
    moveMatchedOfLogfmt(rows, run);
  };
  const passesAbsence = passes('');
  const steps = [
    ...(asksForAbsence(field) ? [] : [...[label, attribute, displaced, json].map(moveMatched), testLogfmt]),
    ...(passesAbsence ? Object.values(origins).map(moveOthers) : []),
  ];
  return (rows, run) => {
    for (const step of steps) if (findState(run.from, run.to, open) < run.to) step(rows, run);
    rows.change(run, open, passesAbsence ? matched : unmatched);
    rows.change(run, spare, open);
  };
}
