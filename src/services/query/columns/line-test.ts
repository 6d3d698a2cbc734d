/**
 * Applies a line filter to a block. The whole text is searched for the filter's literals, and only rows that have one
 * are tested. A filter that is nothing but literals needs no further test.
 */
import type { IndexCondition } from '../common/records.js';
import type { Stage } from '../common/syntax.js';
import { LiteralFinder, rangeFinder } from '../filter/literal-finder.js';
import { compileLineFilter } from '../pipeline/line-filter.js';
import { StoredView } from '../pipeline/plain-entry.js';
import { conditionOfLiterals } from '../pipeline/requirements.js';
import type { CompiledStage, StagePosition } from '../pipeline/stage.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { rejected, unsure, type BlockRows } from './block-rows.js';
import type { ColumnStep } from './conditions.js';
import { perBlock } from './derived.js';
import { rowsContaining } from './outline-search.js';

/** The runs and shapes of a block whose labels or attributes may contain a literal. */
interface FieldMarks {
  readonly runs: ReadonlySet<Run>;
  /** A flag for each shape code. */
  readonly shapes: Uint8Array;
}

export class BlockLineFilter {
  readonly #isNegated: boolean;
  readonly #looksAtFields: boolean;
  readonly #view = new StoredView();
  /** The filter, compiled without its negation. */
  readonly #stage: CompiledStage;
  /** A line that matches has a literal of each finder. The most selective is first. */
  readonly #finders: readonly LiteralFinder[];
  /** A line matches exactly if this finder has a candidate in it. */
  readonly #exact: LiteralFinder | undefined;
  /** A block that fails this condition has no line that matches. */
  readonly #needed: IndexCondition | undefined;
  readonly #shapeMarks = new WeakMap<GroupReader, Uint8Array>();
  #marks: FieldMarks | undefined;
  /** A flag for each row whose line matches, of the groups whose columns could tell. */
  readonly #matching = new WeakMap<GroupReader, Uint8Array | undefined>();

  constructor(filter: Stage & { readonly type: 'line-filter' }, place: StagePosition) {
    this.#isNegated = filter.isNegated;
    this.#looksAtFields = filter.scope === 'anywhere';
    this.#stage = compileLineFilter({ ...filter, isNegated: false }, place, this.#view);
    const { literals = [], equivalent } = this.#stage;
    const finders = literals.map((group) => new LiteralFinder(group)).sort((a, b) => b.length - a.length);
    // The literals of a wider filter may be in different fields, and only those of one finder are marked there.
    this.#finders = filter.scope === undefined ? finders : finders.slice(0, 1);
    const whole = equivalent && new LiteralFinder(equivalent);
    this.#exact = whole?.isExact === true ? whole : undefined;
    this.#needed = literals.length > 0 ? conditionOfLiterals(literals) : undefined;
  }

  /** Whether every line passes, as with the `|= ""` that Grafana adds to its queries. */
  get passesAll(): boolean {
    return !this.#isNegated && this.#stage.judge(() => undefined) === 'all';
  }

  /** This must be called before any test reads the block's text. */
  prepare(rows: BlockRows): void {
    const { group, runs } = rows;
    const [finder] = this.#finders;
    this.#marks = undefined;
    if (this.#exact !== undefined && rows.mayMeet !== undefined && !this.#matching.has(group))
      this.#matching.set(group, rowsContaining(group, this.#stage.equivalent ?? [], this.#exact));
    if (finder === undefined || !this.#looksAtFields) return;
    rows.requireText(['shapes']);
    const shapes = this.#shapeMarks.get(group) ?? markShapes(finder, group);
    this.#shapeMarks.set(group, shapes);
    const isFound = rangeFinder(finder, group.labelBytes);
    this.#marks = { runs: new Set(runs.filter((run) => isFound(run.labelsStart, run.labelsEnd))), shapes };
  }

  apply(rows: BlockRows): void {
    if (rows.runs.length === 0) return;
    const matching = this.#matching.get(rows.group);
    if (matching !== undefined) return this.#applyFlags(rows, matching);
    if (this.#isNegated && this.#isRuledOut(rows)) return;
    if (this.#exact?.open(rows.text) === true) this.#applyExact(rows, this.#exact);
    else this.#applyToCandidates(rows);
  }

  /** Returns the filter as a part of a label filter, which moves the rows that fail from state `open` to `failed`. */
  asCondition(open: number, failed: number): ColumnStep {
    const factsOf = perBlock((rows) => ({ isRuledOut: this.#isRuledOut(rows) }));
    const testOf = perBlock((rows) => this.#rowTest(rows));
    return (rows, run) => {
      const { states } = rows;
      if (factsOf(rows).isRuledOut) return rows.change(run, open, this.#isNegated ? open : failed);
      if (!rows.readsLines) return rows.change(run, open, unsure);
      const matches = testOf(rows)(run);
      for (let row = run.from; row < run.to; row += 1)
        if (states[row] === open && matches(row) === this.#isNegated) states[row] = failed;
    };
  }

  #isRuledOut(rows: BlockRows): boolean {
    return this.#needed !== undefined && !rows.isTextRead && rows.mayMeet?.(this.#needed) === false;
  }

  #applyFlags({ states, runs }: BlockRows, matching: Uint8Array): void {
    const failing = Number(this.#isNegated);
    for (const { from, to } of runs)
      for (let row = from; row < to; row += 1) if (matching[row] === failing) states[row] = rejected;
  }

  #applyExact({ states, runs, textStart, group: { bounds } }: BlockRows, finder: LiteralFinder): void {
    const isNegated = this.#isNegated;
    for (const { from, to } of runs) {
      for (let row = from; row < to; row += 1) {
        if (states[row] === rejected) continue;
        const start = ((bounds[row] as number) - textStart) | 0;
        if (finder.isWithin(start, ((bounds[row + 1] as number) - textStart) | 0) === isNegated) states[row] = rejected;
      }
    }
  }

  #applyToCandidates(rows: BlockRows): void {
    const { states } = rows;
    const testOf = this.#rowTest(rows);
    for (const run of rows.runs) {
      const matches = testOf(run);
      for (let row = run.from; row < run.to; row += 1)
        if (states[row] !== rejected && matches(row) === this.#isNegated) states[row] = rejected;
    }
  }

  /** Rows must be tested in ascending order. */
  #rowTest(rows: BlockRows): (run: Run) => (row: number) => boolean {
    const { group, text, textStart } = rows;
    const { bounds } = group;
    const marks = this.#marks;
    const shapeCodes = marks && group.shapes.codes;
    const tests = this.#finders.map((finder) => rangeFinder(finder, text));
    const isFound = (start: number, end: number): boolean => {
      for (const test of tests) if (!test(start, end)) return false;
      return true;
    };
    return (run) => {
      const isInLabels = marks?.runs.has(run) === true;
      return (row) => {
        const mayMatch =
          isFound((bounds[row] as number) - textStart, (bounds[row + 1] as number) - textStart) ||
          isInLabels ||
          (shapeCodes !== undefined && marks?.shapes[shapeCodes[row] as number] === 1);
        return mayMatch && this.#matches(rows, run, row);
      };
    };
  }

  #matches(rows: BlockRows, run: Run, row: number): boolean {
    this.#view.show(this.#looksAtFields ? rows.recordAt(run, row) : rows.lineAt(row));
    return this.#stage.enter();
  }
}

function markShapes(finder: LiteralFinder, { shapes: { bytes, bounds, size } }: GroupReader): Uint8Array {
  const isFound = rangeFinder(finder, bytes);
  return new Uint8Array(size).map((_, code) => Number(isFound(bounds[code] as number, bounds[code + 1] as number)));
}
