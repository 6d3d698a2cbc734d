/**
 * Applies a line filter to a block. The whole text is searched for the filter's literals, and only rows that have one
 * are tested. A filter that is nothing but literals needs no further test.
 */
import { escapeByte } from '../../../lib/parsers/common/colors.js';
import type { IndexCondition } from '../common/records.js';
import { looksAtFields, type Stage } from '../common/syntax.js';
import { backslash, colorLiterals, escapesOf, LiteralFinder, rangeFinder } from '../filter/literal-finder.js';
import { compileLineFilter } from '../pipeline/line-filter.js';
import { StoredView } from '../pipeline/plain-entry.js';
import { conditionOfLiterals } from '../pipeline/requirements.js';
import type { CompiledStage, StagePosition } from '../pipeline/stage.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { RowView } from '../segment/row-view.js';
import { passed, rejected, unsure, type BlockRows } from './block-rows.js';
import type { ColumnStep } from './comparison.js';
import { perBlock } from './derived.js';
import { areOutlined, outlineHas, rowsContaining, type FlaggedRows } from './outline-search.js';
import { changeByCode, countState, findState } from '../segment/scanner/scanner.js';

type RunFilter = (run: Run) => void;
type RowTest = (run: Run, row: number) => boolean;

/** This record has no line and no attributes, so a filter can match only its labels. */
const onlyLabels = new RowView();

export class BlockLineFilter {
  readonly #isNegated: boolean;
  readonly #looksAtFields: boolean;
  readonly #view = new StoredView();
  /** The filter, compiled without its negation. */
  readonly #stage: CompiledStage;
  /** A line that matches has a literal of each finder. The most selective is first. */
  readonly #finders: readonly LiteralFinder[];
  /** A line matches if this finder has a candidate in it. Any other line can match only in a decoded form. */
  readonly #exact: LiteralFinder | undefined;
  /** This finds the escapes that may hide a literal from `#exact`, if the filter decodes lines. */
  readonly #escapes: LiteralFinder | undefined;
  /** This finds those escapes and colour codes, if the filter is `plain`. */
  readonly #escapesAndColors: LiteralFinder | undefined;
  /** A block that fails this condition has no line that matches. */
  readonly #needed: IndexCondition | undefined;
  /** A flag for each shape code whose attributes may match, of the groups that have such a shape. */
  readonly #shapeMarks = new WeakMap<GroupReader, Uint8Array | undefined>();
  /** The runs of the current block whose labels match. */
  #matchingRuns: ReadonlySet<Run> | undefined;
  /** The rows whose lines match, of the groups whose columns could tell. */
  readonly #flaggedOfGroup = new WeakMap<GroupReader, FlaggedRows | undefined>();
  /** The same if it holds for the current block. */
  #flagged: FlaggedRows | undefined;
  #testedRows = 0;
  #rejectedRows = 0;

  constructor(filter: Stage & { readonly type: 'line-filter' }, place: StagePosition) {
    this.#isNegated = filter.isNegated;
    this.#looksAtFields = looksAtFields(filter.scope);
    this.#stage = compileLineFilter({ ...filter, isNegated: false }, place, this.#view);
    const { literals = [], equivalent } = this.#stage;
    const finders = literals.map((group) => new LiteralFinder(group)).sort((a, b) => b.length - a.length);
    // The literals of a wider filter may be in different fields, and only those of one finder are marked there.
    this.#finders = filter.scope === undefined ? finders : finders.slice(0, 1);
    const whole = equivalent && new LiteralFinder(equivalent);
    this.#exact = whole?.isExact === true && finders.length > 0 ? whole : undefined;
    this.#escapes = filter.scope && equivalent && new LiteralFinder(escapesOf(equivalent));
    this.#escapesAndColors =
      filter.isPlain && equivalent && new LiteralFinder([...escapesOf(equivalent), ...colorLiterals]);
    this.#needed = literals.length > 0 ? conditionOfLiterals(literals) : undefined;
  }

  /** Whether every line passes, as with the `|= ""` that Grafana adds to its queries. */
  get passesAll(): boolean {
    return !this.#isNegated && this.#stage.judge(() => undefined) === 'all';
  }

  /** The share of the rows that the filter has rejected so far. One that has seen none counts as the best, to get its turn. */
  get rejectedShare(): number {
    return (this.#rejectedRows + 1) / (this.#testedRows + 1);
  }

  /** A filter that looks at fields must be prepared before any test reads the block's text. */
  prepare(rows: BlockRows): void {
    const { group } = rows;
    const [finder] = this.#finders;
    this.#flagged = this.#searchOutline(rows);
    if (finder === undefined || !this.#looksAtFields) return;
    rows.requireText(['shapes']);
    if (!this.#shapeMarks.has(group)) this.#shapeMarks.set(group, markShapes(finder, group));
    this.#matchingRuns = new Set(runsWithCandidates(finder, rows).filter((run) => this.#matchesLabels(run)));
  }

  apply(rows: BlockRows): void {
    if (rows.runs.length === 0 || (this.#isNegated && this.#isRuledOut(rows, rows.mayMeet))) return;
    let filter: RunFilter | undefined;
    for (const run of rows.runs) {
      const { from, to } = run;
      const rejectedBefore = countState(from, to, rejected);
      if (this.#matchingRuns?.has(run) !== true) (filter ??= this.#runFilter(rows))(run);
      else if (this.#isNegated) rows.states.fill(rejected, from, to);
      this.#testedRows += to - from - rejectedBefore;
      this.#rejectedRows += countState(from, to, rejected) - rejectedBefore;
    }
  }

  /** Returns the filter as a part of a label filter, which moves the rows that fail from state `open` to `failed`. */
  asCondition(open: number, failed: number): ColumnStep {
    const factsOf = perBlock((rows) => ({ isRuledOut: this.#isRuledOut(rows, rows.mayMeetInFilter) }));
    const testOf = perBlock((rows) => this.#rowTest(rows));
    return (rows, run) => {
      const { states } = rows;
      if (findState(run.from, run.to, open) === run.to) return;
      if (factsOf(rows).isRuledOut) return rows.change(run, open, this.#isNegated ? open : failed);
      if (!rows.readsLines) return rows.change(run, open, unsure);
      if (this.#matchingRuns?.has(run) === true) return rows.change(run, open, this.#isNegated ? failed : open);
      const matches = testOf(rows);
      for (let row = run.from; row < run.to; row += 1)
        if (states[row] === open && matches(run, row) === this.#isNegated) states[row] = failed;
    };
  }

  #isRuledOut(rows: BlockRows, mayMeet: BlockRows['mayMeet']): boolean {
    return this.#needed !== undefined && !rows.isTextRead && mayMeet?.(this.#needed) === false;
  }

  #searchOutline(rows: BlockRows): FlaggedRows | undefined {
    // The search would overwrite a text that has been read.
    if (this.#exact === undefined || rows.mayMeet === undefined || rows.isTextRead || !areOutlined(rows))
      return undefined;
    const { group } = rows;
    if (this.#escapesAndColors !== undefined && outlineHas(group, escapeByte)) return undefined;
    if (!this.#flaggedOfGroup.has(group))
      this.#flaggedOfGroup.set(group, rowsContaining(group, this.#stage.equivalent ?? [], this.#exact, this.#escapes));
    return this.#flaggedOfGroup.get(group);
  }

  /** Returns a function that rejects the rows which fail, in the order of `#rowTest`. */
  #runFilter(rows: BlockRows): RunFilter {
    const { states, group } = rows;
    const isNegated = this.#isNegated;
    const needsRecords = this.#shapeMarks.get(group) !== undefined || rows.runs.some((run) => rows.hasUnsureIn(run));
    if (this.#flagged !== undefined && !needsRecords) {
      const { codes, flags } = this.#flagged;
      const outcomes = new Uint16Array(flags.length);
      const stateOf = (code: number): number => (flags[code] === Number(isNegated) ? rejected : passed);
      return (run) => changeByCode(run, passed, codes, outcomes, stateOf);
    }
    const matches = this.#rowTest(rows);
    return (run) => {
      for (let row = run.from; row < run.to; row += 1)
        if (states[row] !== rejected && matches(run, row) === isNegated) states[row] = rejected;
    };
  }

  /** Rows must be tested in ascending order, and none of `#matchingRuns`. */
  #rowTest(rows: BlockRows): RowTest {
    const isInLine = this.#lineTest(rows);
    const marks = this.#shapeMarks.get(rows.group);
    if (marks === undefined) return isInLine;
    const { codes } = rows.group.shapes;
    return (run, row) => (marks[codes[row] as number] === 1 ? this.#matches(rows, run, row) : isInLine(run, row));
  }

  /** Returns the test for the rows whose fields have no literal of the filter. */
  #lineTest(rows: BlockRows): RowTest {
    const flagged = this.#flagged;
    if (flagged !== undefined) return (_, row) => flagged.flags[flagged.codes[row] as number] === 1;
    const { text, textStart } = rows;
    const { bounds } = rows.group;
    const startOf = (row: number): number => ((bounds[row] as number) - textStart) | 0;
    const testOfCandidates = (finders: readonly LiteralFinder[]): RowTest => {
      const tests = finders.map((finder) => rangeFinder(finder, text));
      return (run, row) => {
        for (const test of tests) if (!test(startOf(row), startOf(row + 1))) return false;
        return this.#matches(rows, run, row);
      };
    };
    const exact = this.#exact;
    if (exact?.open(text) !== true) return testOfCandidates(this.#finders);
    const isVerbatim = exactTest(exact, bounds, textStart);
    const disguises = this.#disguisesIn(text);
    if (disguises === undefined) return isVerbatim;
    const isDisguised = testOfCandidates([disguises]);
    return (run, row) => isVerbatim(run, row) || isDisguised(run, row);
  }

  /** Returns the finder of what may hide a literal from `#exact`, or undefined if the text has nothing of that kind. */
  #disguisesIn(text: Buffer): LiteralFinder | undefined {
    if (this.#escapesAndColors !== undefined && text.includes(escapeByte)) return this.#escapesAndColors;
    return this.#escapes !== undefined && text.includes(backslash) ? this.#escapes : undefined;
  }

  #matches(rows: BlockRows, run: Run, row: number): boolean {
    this.#view.show(this.#looksAtFields ? rows.recordAt(run, row) : rows.lineAt(row));
    return this.#stage.enter();
  }

  #matchesLabels({ labels }: Run): boolean {
    onlyLabels.labels = labels;
    this.#view.show(onlyLabels);
    return this.#stage.enter();
  }
}

/** The finder must be open. Rows before its next candidate cost one comparison. */
function exactTest(finder: LiteralFinder, bounds: Float64Array, textStart: number): RowTest {
  let next = 0;
  return (_, row) => {
    const end = ((bounds[row + 1] as number) - textStart) | 0;
    if (next < 0 || next >= end) return false;
    const start = ((bounds[row] as number) - textStart) | 0;
    if (finder.isWithin(start, end)) return true;
    next = finder.find(end);
    return false;
  };
}

/** Returns the runs whose encoded labels have a candidate. */
function runsWithCandidates(finder: LiteralFinder, { group, runs }: BlockRows): Run[] {
  const start = runs[0]?.labelsStart ?? 0;
  const isFound = rangeFinder(finder, group.labelBytes.subarray(start, runs.at(-1)?.labelsEnd));
  return runs.filter((run) => isFound(run.labelsStart - start, run.labelsEnd - start));
}

function markShapes(finder: LiteralFinder, { shapes: { bytes, bounds, size } }: GroupReader): Uint8Array | undefined {
  const isFound = rangeFinder(finder, bytes);
  if (!isFound(0, bytes.length)) return undefined;
  return new Uint8Array(size).map((_, code) => Number(isFound(bounds[code] as number, bounds[code + 1] as number)));
}
