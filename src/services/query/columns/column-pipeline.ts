/**
 * Evaluates a log query on the columns of a block. Stages are taken from the left for as long as columns can evaluate
 * them, and undecided rows are left to the query's own pipeline. So results are unchanged, and any query works.
 */
import type { SeqRange } from '../common/records.js';
import type { LogQuery, Stage } from '../common/syntax.js';
import { impliedNamesOf, type ImpliedNames } from '../pipeline/implied.js';
import { errorLabel, isErrorLabel, type Compilation, type StagePosition } from '../pipeline/stage.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { passed, unsure, type BlockRows } from './block-rows.js';
import {
  compileComparison,
  compileCondition,
  compileVerdict,
  fails,
  leaveUnknown,
  type ColumnStep,
} from './conditions.js';
import { BlockLineFilter } from './line-test.js';
import { namesAfterDrop, namesAfterParser, storedNames, type ColumnResolver } from './names.js';
import type { SegmentPeriod } from './period.js';

const lineChangers: readonly Stage['type'][] = ['line-format', 'decolorize', 'unpack'];

export class ColumnPipeline {
  /** Resolves label names as they are after the last stage. */
  names: ColumnResolver;
  readonly #compilation: Compilation;
  readonly #implied: ImpliedNames | undefined;
  /** Each function returns whether a run's labels alone fail one matcher of the selector. */
  readonly #rulesOut: readonly ((run: Run) => boolean)[];
  readonly #steps: ColumnStep[] = [];
  readonly #lineTests: readonly BlockLineFilter[];
  #hasParser = false;
  #hasDrop = false;

  constructor(compilation: Compilation, { selector, stages }: LogQuery) {
    this.#compilation = compilation;
    this.#implied = impliedNamesOf(compilation.text, selector);
    const stored = (this.names = storedNames(this.#implied));
    this.#rulesOut = selector.map(({ position, ...matcher }) => {
      const filter = { type: 'text', ...matcher } as const;
      const verdictOf = compileVerdict(filter, this.#placeOf({ position }));
      this.#steps.push(compileComparison(filter, verdictOf, stored));
      return ({ labels }) => {
        const value = isErrorLabel(filter.name) ? '' : labels.get(filter.name);
        return value !== undefined && fails(verdictOf(value));
      };
    });
    if (!stages.every((stage) => this.#add(stage))) this.#steps.push((rows, run) => rows.change(run, passed, unsure));
    // A record must pass all filters, so line filters can wait until the columns have left few rows.
    const changed = stages.findIndex(({ type }) => lineChangers.includes(type));
    this.#lineTests = stages
      .slice(0, changed < 0 ? undefined : changed)
      .flatMap((stage) => (stage.type === 'line-filter' ? [new BlockLineFilter(stage, this.#placeOf(stage))] : []))
      .filter((test) => !test.passesAll);
  }

  /** Compiles a filter that follows `unwrap`. */
  conditionOf(stage: Stage & { readonly type: 'label-filter' }): ColumnStep {
    return compileCondition(stage.filter, this.#placeOf(stage), this.names);
  }

  /** Returns every name that a row of the run may have after the last stage, or undefined if they cannot be listed. */
  allNames(group: GroupReader, run: Run): string[] | undefined {
    const attributes = this.#hasParser ? undefined : group.fieldNames('attributes');
    return attributes && [...run.labels.keys(), ...attributes, ...(this.#implied?.namesBeside(attributes) ?? [])];
  }

  /** Applies everything except the line filters, without reading text. */
  select(rows: BlockRows, range: SeqRange, period: SegmentPeriod): void {
    rows.runs = rows.runs.filter((run) => {
      if (!period.touches(run.minMs, run.maxMs) || this.#rulesOut.some((rulesOut) => rulesOut(run))) return false;
      rows.begin(run, range, period);
      for (const step of this.#steps) step(rows, run);
      return rows.hasRowsIn(run);
    });
  }

  /** Applies the line filters, and then decides the unsure rows that remain by columns which are made from their bytes. */
  filterLines(rows: BlockRows): void {
    if (rows.runs.length === 0) return;
    for (const test of this.#lineTests) test.prepare(rows);
    for (const test of this.#lineTests) {
      test.apply(rows);
      rows.runs = rows.runs.filter((run) => rows.hasRowsIn(run));
    }
    rows.readLines();
    rows.runs = rows.runs.filter((run) => {
      if (!rows.hasUnsureIn(run)) return true;
      rows.change(run, unsure, passed);
      for (const step of this.#steps) step(rows, run);
      return rows.hasRowsIn(run);
    });
  }

  /** Returns false if the stage cannot be evaluated on columns. */
  #add(stage: Stage): boolean {
    let names: ColumnResolver | undefined;
    switch (stage.type) {
      case 'line-filter':
        return true;
      case 'label-filter':
        this.#steps.push(this.conditionOf(stage));
        return true;
      case 'drop':
      case 'keep':
        names = namesAfterDrop(stage, this.names);
        this.#hasDrop = true;
        break;
      case 'json':
      case 'logfmt':
        names = namesAfterParser(stage, { before: this.names, implied: this.#implied, isBehindDrop: this.#hasDrop });
        this.#hasParser = true;
        this.#steps.push((rows, run) => leaveUnknown(rows, run, rows.column(stage.type, errorLabel)));
        break;
      default:
        return false;
    }
    this.names = names ?? this.names;
    return names !== undefined;
  }

  #placeOf({ position }: Pick<StagePosition, 'position'>): StagePosition {
    return { ...this.#compilation, position };
  }
}
