/** Label filters on columns. A comparison is made once for each entry of a dictionary, by the code that makes it for a record. */
import type { LabelFilter, LineCondition } from '../common/syntax.js';
import { compileLabelFilter } from '../pipeline/label-filter.js';
import type { StagePosition } from '../pipeline/stage.js';
import type { Run } from '../segment/group-reader.js';
import { unknownCode } from '../segment/values.js';
import { passed, rejected, unsure, type BlockRows } from './block-rows.js';
import { compileMove, quickTestOf, type ColumnStep, type Comparison } from './comparison.js';
import { compileFieldTest } from './field-test.js';
import type { ColumnResolver } from './names.js';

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
