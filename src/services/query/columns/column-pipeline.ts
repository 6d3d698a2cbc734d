/**
 * Evaluates the plan of a log query on the columns of a block. A row whose values a column does not know is left to the
 * query's own pipeline. So results are unchanged, and any query works.
 */
import { escapeByte } from '../../../lib/parsers/common/colors.js';
import { isErasureMode } from '../common/modes.js';
import type { RequiredValue } from '../common/records.js';
import type { Stage } from '../common/syntax.js';
import { LiteralFinder, rangeFinder } from '../filter/literal-finder.js';
import { withoutSequences } from '../pipeline/decolorize.js';
import { effectsOf, theLine } from '../pipeline/effects.js';
import { impliedNamesOf, type ImpliedNames } from '../pipeline/implied.js';
import { unpackParser } from '../pipeline/json.js';
import { compileLineFilter } from '../pipeline/line-filter.js';
import type { LineBytes } from '../pipeline/needle.js';
import type { StageParser } from '../pipeline/parser.js';
import { parserOf } from '../pipeline/pipeline.js';
import type { Plan } from '../pipeline/plan.js';
import { compilationOf, errorLabel, isErrorLabel, type Compilation, type StagePosition } from '../pipeline/stage.js';
import type { Run } from '../segment/group-reader.js';
import { passed, rejected, unsure, type BlockRows } from './block-rows.js';
import type { ColumnStep } from './comparison.js';
import { compileComparison, compileCondition, compileVerdict, fails } from './conditions.js';
import { unknownColumn } from './derived.js';
import { ColumnTemplates, namesAfterAssignments, namesAfterTemplates } from './format-names.js';
import { BlockLineFilter } from './line-test.js';
import { changedLines, linesOfColumn, storedLines, type Lines } from './lines.js';
import {
  ColumnValuesView,
  namesAfter,
  namesAfterDrop,
  storedNames,
  withErrors,
  type ColumnResolver,
  type Names,
} from './names.js';
import { fieldsOf, namesAfterParser } from './parser-names.js';
import type { SegmentPeriod } from './period.js';

type LineFilter = Stage & { readonly type: 'line-filter' };

/** Changes the states of the rows of some runs. */
type BlockStep = (rows: BlockRows, runs: readonly Run[]) => void;

const leaveAll: ColumnStep = (rows, run) => rows.change(run, passed, unsure);

export class ColumnPipeline {
  readonly #compilation: Compilation;
  /** A filter that is compiled twice must not count twice against the query's limit on regular expressions. */
  readonly #copies: Compilation;
  readonly #implied: ImpliedNames | undefined;
  /** Each function returns whether a run's labels alone fail one matcher of the selector. */
  readonly #rulesOut: readonly ((run: Run) => boolean)[];
  readonly #steps: BlockStep[] = [];
  /** The filters of the stored line. A record must pass all filters, so these can wait until few rows are left. */
  readonly #lineTests: BlockLineFilter[] = [];
  /** The tests of the stored line within label filters. */
  readonly #lineConditions: BlockLineFilter[] = [];
  readonly #templates: ColumnTemplates;
  /** The labels and lines after the stages that have been added. */
  #names: Names;
  #lines: Lines = storedLines;

  /** @param reads what the consumer takes from the rows that pass, without running the pipeline on their records */
  constructor(compilation: Compilation, { selector, stages, decidingCount }: Plan, reads?: readonly string[]) {
    this.#compilation = compilation;
    this.#copies = compilationOf(compilation.text);
    this.#implied = impliedNamesOf(compilation.text, selector);
    this.#names = storedNames(this.#implied);
    this.#templates = new ColumnTemplates(stages.reduce((count, stage) => count + templatesIn(stage), 0));
    this.#rulesOut = selector.map(({ position, ...matcher }) => {
      const filter = { type: 'text', ...matcher } as const;
      const verdictOf = compileVerdict(filter, this.#placeOf({ position }));
      this.#addStep(compileComparison(filter, verdictOf, resolverOf(this.#names)));
      return ({ labels }) => {
        const value = isErrorLabel(filter.name) ? '' : labels.get(filter.name);
        return value !== undefined && fails(verdictOf(value));
      };
    });
    for (const stage of reads === undefined ? stages.slice(0, decidingCount) : stages) this.#add(stage);
    const lines = this.#lines;
    if (reads?.includes(theLine) === true && lines !== storedLines)
      this.#addStep((rows, run) => (lines.areStored(rows) ? undefined : leaveAll(rows, run)));
    if (reads !== undefined && isErasureMode(compilation.text)) this.#addStep(leaveAll);
  }

  /** Resolves label names as they are after the last stage. */
  readonly names: ColumnResolver = (rows, run, name) => this.#names.column(name)(rows, run);

  /** Whether a row that `select` leaves `passed` is certain to pass the query. */
  get selectsHits(): boolean {
    return this.#lineTests.length === 0 && !isErasureMode(this.#compilation.text);
  }

  /** Compiles a filter that follows `unwrap`. */
  conditionOf(stage: Stage & { readonly type: 'label-filter' }): ColumnStep {
    return compileCondition(stage.filter, this.#placeOf(stage), resolverOf(this.#names), (line, open, failed) => {
      if (this.#lines !== storedLines) return (rows, run) => rows.change(run, open, unsure);
      const test = new BlockLineFilter(line, this.#placeOf(line));
      this.#lineConditions.push(test);
      return test.asCondition(open, failed);
    });
  }

  /** Returns every name that a row of the run may have after the last stage, or undefined if they cannot be listed. */
  allNames(rows: BlockRows, run: Run): string[] | undefined {
    const names = this.#names.list(rows, run);
    return names && withErrors(names);
  }

  /** Applies what the stored columns can decide, without reading text. */
  select(rows: BlockRows, period: SegmentPeriod): void {
    rows.runs = rows.runs.filter(
      (run) => period.touches(run.minMs, run.maxMs) && !this.#rulesOut.some((rulesOut) => rulesOut(run)),
    );
    for (const run of rows.runs) rows.begin(run, period);
    this.#apply(rows, rows.runs);
  }

  /** Applies the line filters, and then decides the unsure rows that remain by columns which are made from their bytes. */
  filterLines(rows: BlockRows, values: readonly RequiredValue[]): void {
    if (rows.runs.length === 0) return;
    for (const test of this.#lineTests) test.prepare(rows);
    for (const test of this.#lineConditions) if (rows.runs.some((run) => rows.hasUnsureIn(run))) test.prepare(rows);
    // The rarest needle leaves the fewest rows to the others.
    this.#lineTests.sort((a, b) => b.rejectedShare - a.rejectedShare);
    for (const test of this.#lineTests) {
      test.apply(rows);
      dropEmptyRuns(rows);
    }
    for (const value of values) narrowToValue(rows, value);
    rows.readLines();
    const open = rows.runs.filter((run) => rows.hasUnsureIn(run));
    for (const run of open) rows.change(run, unsure, passed);
    if (open.length > 0) this.#apply(rows, open);
  }

  /** A column is made for all runs at once, so each step finishes the block before the next one begins. */
  #apply(rows: BlockRows, runs: readonly Run[]): void {
    for (const step of this.#steps) step(rows, runs);
    dropEmptyRuns(rows);
  }

  #addStep(step: ColumnStep): void {
    this.#steps.push((rows, runs) => applyToRuns(step, rows, runs));
  }

  #add(stage: Stage): void {
    const place = this.#placeOf(stage);
    const names = this.#names;
    const lines = this.#lines;
    switch (stage.type) {
      case 'line-filter':
        return this.#addLineFilter(stage);
      case 'label-filter':
        this.#addStep(this.conditionOf(stage));
        // An erasure doubts some values, and may then go on to a comparison that fails where a search has stopped.
        if (isErasureMode(place.text) && effectsOf(stage).fails !== 'never')
          this.#names = namesAfter(names, (name) => (name === errorLabel ? unknownColumn : names.column(name)));
        return;
      case 'drop':
      case 'keep':
        this.#names = namesAfterDrop(stage, place, names);
        return;
      case 'label-format':
        this.#names = namesAfterAssignments(stage.assignments, names, (template, seen) =>
          this.#templates.columnOf(template, place, seen),
        );
        return;
      case 'line-format': {
        const column = this.#templates.columnOf(stage.template, place, names);
        this.#names = namesAfterTemplates(names, [column]);
        this.#lines = linesOfColumn(column);
        return;
      }
      case 'decolorize':
        this.#lines = changedLines(lines, withoutSequences, escapeByte);
        return;
      default: {
        const fields = fieldsOf(stage, place, parserOf(stage, place), lines);
        if (fields.step !== undefined) this.#addStep(fields.step);
        this.#names = namesAfterParser(fields, names, this.#implied);
        if (stage.type === 'unpack') this.#lines = changedLines(lines, unpacking());
      }
    }
  }

  #addLineFilter(stage: LineFilter): void {
    const lines = this.#lines;
    const test = new BlockLineFilter(stage, this.#placeOf(stage));
    if (test.passesAll) return;
    if (lines === storedLines) return void this.#lineTests.push(test);
    if (stage.scope !== undefined) return this.#addStep(leaveAll);
    const place = { ...this.#copies, position: stage.position };
    const matches = lines.parsedBy(parserOfFilter(stage, place))(matchName);
    const filter = { type: 'text', name: matchName, operator: '!=', value: '' } as const;
    const byRow = compileComparison(filter, compileVerdict(filter, place), (rows, run) => matches(rows, run));
    this.#steps.push((rows, runs) => (lines.areStored(rows) ? test.apply(rows) : applyToRuns(byRow, rows, runs)));
  }

  #placeOf({ position }: Pick<StagePosition, 'position'>): StagePosition {
    return { ...this.#compilation, position };
  }
}

const resolverOf =
  ({ column }: Names): ColumnResolver =>
  (rows, run, name) =>
    column(name)(rows, run);

/** A run without rows is passed over, so that no column is read for it. */
function applyToRuns(step: ColumnStep, rows: BlockRows, runs: readonly Run[]): void {
  for (const run of runs) if (rows.hasRowsIn(run)) step(rows, run);
}

function dropEmptyRuns(rows: BlockRows): void {
  rows.runs = rows.runs.filter((run) => rows.hasRowsIn(run));
}

function templatesIn(stage: Stage): number {
  return stage.type === 'label-format' ? stage.assignments.length : Number(stage.type === 'line-format');
}

function unpacking(): (line: LineBytes) => LineBytes {
  const parser = unpackParser();
  return (line) => {
    parser.read(line);
    return parser.newLine?.() ?? line;
  };
}

const matchName = 'matches';

/** Presents a line filter as a parser that finds one field in the lines which pass. */
function parserOfFilter(stage: LineFilter, place: StagePosition): StageParser {
  const view = new ColumnValuesView();
  const filter = compileLineFilter(stage, place, view);
  let count = 0;
  return {
    names: [matchName],
    canFail: false,
    read(line) {
      view.rowLine = line;
      count = Number(filter.enter());
      return undefined;
    },
    count: () => count,
    name: () => matchName,
    value: () => 'yes',
  };
}

const finders = new WeakMap<RequiredValue, LiteralFinder>();

/** Rejects the undecided rows that lack the bytes of a value which the query requires, so that they are not parsed. */
function narrowToValue(rows: BlockRows, value: RequiredValue): void {
  const { states, group } = rows;
  const { names, literals } = value;
  // A row that has the name as a label or an attribute need not have the value in its line.
  const runs = rows.runs.filter((run) => rows.hasUnsureIn(run) && !names.some((name) => run.labels.has(name)));
  if (runs.length === 0 || names.some((name) => group.mayHaveAttribute(name))) return;
  const finder = finders.get(value) ?? new LiteralFinder(literals);
  finders.set(value, finder);
  const isFound = rangeFinder(finder, rows.text);
  const { bounds } = group;
  const { textStart } = rows;
  for (const { from, to } of runs)
    for (let row = from; row < to; row += 1)
      if (
        states[row] === unsure &&
        !isFound((bounds[row] as number) - textStart, (bounds[row + 1] as number) - textStart)
      )
        states[row] = rejected;
  dropEmptyRuns(rows);
}
