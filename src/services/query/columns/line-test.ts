/**
 * Applies a line filter to a block. The whole text is searched for the filter's literals, and only rows that have one
 * are tested.
 */
import type { Stage } from '../common/syntax.js';
import { LiteralFinder, rangeFinder } from '../filter/literal-finder.js';
import { compileLineFilter } from '../pipeline/line-filter.js';
import { StoredView } from '../pipeline/plain-entry.js';
import type { CompiledStage, StagePosition } from '../pipeline/stage.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { rejected, type BlockRows } from './block-rows.js';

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
  readonly #finder: LiteralFinder | undefined;
  readonly #shapeMarks = new WeakMap<GroupReader, Uint8Array>();
  #marks: FieldMarks | undefined;

  constructor(filter: Stage & { readonly type: 'line-filter' }, place: StagePosition) {
    this.#isNegated = filter.isNegated;
    this.#looksAtFields = filter.scope === 'anywhere';
    this.#stage = compileLineFilter({ ...filter, isNegated: false }, place, this.#view);
    const finders = this.#stage.literals?.map((group) => new LiteralFinder(group));
    this.#finder = finders?.sort((a, b) => b.length - a.length)[0];
  }

  /** Whether every line passes, as with the `|= ""` that Grafana adds to its queries. */
  get passesAll(): boolean {
    return !this.#isNegated && this.#stage.judge(() => undefined) === 'all';
  }

  /** This must be called before any test reads the block's text. */
  prepare(rows: BlockRows): void {
    const { group, runs } = rows;
    const finder = this.#finder;
    this.#marks = undefined;
    if (finder === undefined || !this.#looksAtFields) return;
    rows.requireText(['shapes']);
    const shapes = this.#shapeMarks.get(group) ?? markShapes(finder, group);
    this.#shapeMarks.set(group, shapes);
    const isFound = rangeFinder(finder, group.labelBytes);
    this.#marks = { runs: new Set(runs.filter((run) => isFound(run.labelsStart, run.labelsEnd))), shapes };
  }

  apply(rows: BlockRows): void {
    const { states, group, text, textStart } = rows;
    const { bounds } = group;
    const marks = this.#marks;
    const shapeCodes = marks && group.shapes.codes;
    const isFound = this.#finder === undefined ? (): boolean => true : rangeFinder(this.#finder, text);
    for (const run of rows.runs) {
      const isInLabels = marks?.runs.has(run) === true;
      for (let row = run.from; row < run.to; row += 1) {
        if (states[row] === rejected) continue;
        const mayMatch =
          isFound((bounds[row] as number) - textStart, (bounds[row + 1] as number) - textStart) ||
          isInLabels ||
          (shapeCodes !== undefined && marks?.shapes[shapeCodes[row] as number] === 1);
        if ((mayMatch && this.#matches(rows, run, row)) === this.#isNegated) states[row] = rejected;
      }
    }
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
