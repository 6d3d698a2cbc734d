/** Counts the rows that a statement cannot tell apart, and gives each such group as one row with a weight. */
import { passed, type BlockRows } from '../../columns/block-rows.js';
import type { SegmentPeriod } from '../../columns/period.js';
import type { Labels, QueryPipeline } from '../../common/records.js';
import type { Run } from '../../segment/group-reader.js';
import {
  codeCounts,
  countCodes,
  countState,
  findState,
  firstRows,
  outsideFinder,
} from '../../segment/scanner/scanner.js';
import type { Summary } from '../../segment/summary.js';
import { setMicros, type Grouping, type RowColumns, type RowInput } from '../row-columns.js';
import { idAt, type InputReader, type RunIds } from './input-reader.js';
import { readerOf } from './readers.js';
import { Tuples } from './tuples.js';

/** What the scan makes of a source whose records have none of `attributes`. */
interface JudgedSource {
  readonly verdict: ReturnType<QueryPipeline['judge']>;
  readonly attributes: readonly string[];
  readonly tuple: number;
}

/** The inputs of a run: the tuple of the first ones, which all its rows share, and the others. */
interface RunInputs {
  readonly tuple: number;
  readonly rest: readonly RunIds[];
  /** If only one input varies, rows with the same code are of one group. */
  readonly codes: Uint16Array | undefined;
}

/** Fewer rows are counted faster one by one. */
const countedRowsMin = 8;

export class RowGroups {
  readonly readers: readonly InputReader[];
  readonly #inputs: readonly RowInput[];
  /** The classes are undefined if the statement does not read the time. */
  readonly #classes: TimeClasses | undefined;
  readonly #hasExtremes: boolean;
  /** A group is the tuple of the ids of its inputs, followed by its class of time. */
  readonly #tuples = new Tuples();
  #weights = new Uint32Array(0);
  /** Each group has the milliseconds and nanoseconds of the least time that was noted, and those of the greatest. */
  #times = new Float64Array(0);
  readonly #sources = new Map<Labels, JudgedSource>();

  constructor(inputs: readonly RowInput[], grouping: Grouping, readsTime: boolean) {
    this.readers = inputs.map(readerOf);
    this.#inputs = inputs;
    this.#classes = readsTime ? new TimeClasses(grouping) : undefined;
    this.#hasExtremes = readsTime && grouping.hasExtremes;
  }

  get mayUseSummaries(): boolean {
    return this.#inputs.every(({ kind }) => kind === 'attribute' || kind === 'field' || kind === 'search');
  }

  /** Counts a whole segment. Counts nothing and returns false if the rows of one of its sources must be looked at. */
  addSummary(summary: Summary, pipeline: QueryPipeline, period: SegmentPeriod): boolean {
    const { labelSets, sources, records, minMs, maxMs } = summary.totals;
    const groups = new Int32Array(sources.length).fill(-1);
    for (let at = 0; at < sources.length; at += 1) {
      const first = minMs[at] as number;
      const last = maxMs[at] as number;
      if (!period.touches(first, last)) continue;
      const { verdict, attributes, tuple } = this.#judged(labelSets.at(sources[at] as number), pipeline);
      if (verdict === 'some' || attributes.some(summary.mayHaveAttribute)) return false;
      if (verdict === 'none') continue;
      const group = this.#commonGroup(tuple, first, last);
      if (group === undefined || !period.holds(first, last)) return false;
      groups[at] = group;
    }
    groups.forEach((group, at) => {
      if (group < 0) return;
      this.#add(group, records[at] as number, minMs[at] as number, summary.minNanos[at] as number);
      this.#add(group, 0, maxMs[at] as number, summary.maxNanos[at] as number);
    });
    return true;
  }

  /** Counts the rows that have passed. @param ids what each of the readers has returned */
  addBlock(rows: BlockRows, ids: readonly (readonly RunIds[])[]): void {
    // The block is read again if bytes are missing, so that must show before anything is counted.
    if (this.#classes !== undefined) rows.group.require(['times', 'nanos']);
    rows.runs.forEach((run, at) => {
      const inputs = this.#inputsOf(ids.map((each) => each[at] as RunIds));
      const classes = this.#classes;
      const timeClass = this.#hasExtremes ? undefined : classes?.common(run.minMs, run.maxMs);
      if (classes === undefined || timeClass !== undefined) this.#addRows(rows, run, inputs, timeClass);
      else this.#addByTime(rows, run, inputs, classes);
    });
  }

  /** Where the extremes matter, the last row of a group stands apart, so that `min` and `max` need no rewriting. */
  finish(): RowColumns {
    const tuples = this.#tuples;
    const rowsMax = (this.#hasExtremes ? 2 : 1) * tuples.size;
    const groups = new Int32Array(rowsMax);
    const weights = new Uint32Array(rowsMax);
    const times = this.#classes && new Int32Array(2 * rowsMax);
    let count = 0;
    const addRow = (group: number, weight: number, at: number): void => {
      if (times) setMicros(times, count, this.#times[at] as number, this.#times[at + 1] as number);
      groups[count] = times ? tuples.withoutLast(group) : group;
      weights[count++] = weight;
    };
    for (let group = 0; group < tuples.size; group += 1) {
      const weight = this.#weights[group] ?? 0;
      const isSplit = this.#hasExtremes && weight > 1;
      if (weight > 0) addRow(group, weight - Number(isSplit), 4 * group);
      if (isSplit) addRow(group, 1, 4 * group + 2);
    }
    const inputs = this.readers.toReversed().map((reader) => {
      const ids = new Uint32Array(count);
      for (let row = 0; row < count; row += 1) {
        ids[row] = tuples.lastOf(groups[row] as number);
        groups[row] = tuples.withoutLast(groups[row] as number);
      }
      return reader.valuesOf(ids);
    });
    return {
      seqs: new Uint32Array(0),
      weights: weights.slice(0, count),
      times: times?.slice(0, 2 * count),
      inputs: inputs.reverse(),
    };
  }

  #judged(labels: Labels, pipeline: QueryPipeline): JudgedSource {
    const known = this.#sources.get(labels);
    if (known !== undefined) return known;
    const attributes: string[] = [];
    let verdict = pipeline.judge(labels, (name) => {
      attributes.push(name);
      return false;
    });
    let tuple = 0;
    for (const [at, input] of verdict === 'all' ? this.#inputs.entries() : []) {
      const value = 'name' in input ? labels.get(input.name) : 'true';
      if (value === undefined && input.kind === 'attribute') attributes.push(input.name);
      else if (value === undefined || (input.kind === 'search' && input.readsLevel)) verdict = 'some';
      tuple = this.#tuples.extended(tuple, (this.readers[at] as InputReader).idOfText(value ?? ''));
    }
    const judged = { verdict, attributes, tuple };
    this.#sources.set(labels, judged);
    return judged;
  }

  #commonGroup(tuple: number, minMs: number, maxMs: number): number | undefined {
    if (this.#classes === undefined) return tuple;
    const timeClass = this.#classes.common(minMs, maxMs);
    return timeClass === undefined ? undefined : this.#tuples.extended(tuple, timeClass);
  }

  #inputsOf(rest: RunIds[]): RunInputs {
    let tuple = 0;
    while (typeof rest[0] === 'number') tuple = this.#tuples.extended(tuple, rest.shift() as number);
    const varying = rest.filter((ids) => typeof ids !== 'number');
    return { tuple, rest, codes: varying.length === 1 ? varying[0]?.codes : undefined };
  }

  #groupAt(row: number, { tuple, rest }: RunInputs, timeClass: number | undefined): number {
    const tuples = this.#tuples;
    let group = tuple;
    for (let at = 0; at < rest.length; at += 1) group = tuples.extended(group, idAt(rest[at] as RunIds, row));
    return timeClass === undefined ? group : tuples.extended(group, timeClass);
  }

  /** Counts rows that are all in the class of `minMs`. */
  #addRows(
    { states }: BlockRows,
    { from, to, minMs }: Pick<Run, 'from' | 'to' | 'minMs'>,
    inputs: RunInputs,
    timeClass: number | undefined,
  ): void {
    const { rest, codes } = inputs;
    if (rest.length === 0)
      return this.#add(this.#groupAt(from, inputs, timeClass), countState(from, to, passed), minMs, 0);
    if (codes === undefined || to - from < countedRowsMin) {
      for (let row = from; row < to; row += 1)
        if (states[row] === passed) this.#add(this.#groupAt(row, inputs, timeClass), 1, minMs, 0);
      return;
    }
    for (let at = 0, distinct = countCodes(from, to, passed, codes); at < distinct; at += 1) {
      const row = firstRows[at] as number;
      const code = codes[row] as number;
      this.#add(this.#groupAt(row, inputs, timeClass), codeCounts[code] as number, minMs, 0);
      codeCounts[code] = 0;
    }
  }

  /** Cuts the run where the class of time changes, which it seldom does from one row to the next. */
  #addByTime(rows: BlockRows, run: Run, inputs: RunInputs, classes: TimeClasses): void {
    const { times } = rows.group;
    const findOutside = outsideFinder(run.from, run.to, passed, times);
    for (let from = run.from, to = from; (from = findState(to, run.to, passed)) < run.to;) {
      const ms = times[from] as number;
      const timeClass = classes.find(ms);
      const { fromMs, toMs } = classes;
      to = from + 1;
      if (this.#hasExtremes || fromMs === toMs) {
        this.#add(this.#groupAt(from, inputs, timeClass), 1, ms, rows.group.nanosAt(from));
        continue;
      }
      to = findOutside(to, fromMs - 1, toMs);
      this.#addRows(rows, { from, to, minMs: ms }, inputs, timeClass);
    }
  }

  #add(group: number, weight: number, ms: number, nanos: number): void {
    if (group >= this.#weights.length) this.#grow();
    const before = this.#weights[group] as number;
    this.#weights[group] = before + weight;
    if (before === 0 ? this.#classes !== undefined : this.#hasExtremes)
      this.#noteTime(4 * group, before === 0, ms, nanos);
  }

  #noteTime(at: number, isFirst: boolean, ms: number, nanos: number): void {
    const times = this.#times;
    if (isFirst || (ms - (times[at] as number) || nanos - (times[at + 1] as number)) < 0) {
      times[at] = ms;
      times[at + 1] = nanos;
    }
    if (isFirst || (ms - (times[at + 2] as number) || nanos - (times[at + 3] as number)) > 0) {
      times[at + 2] = ms;
      times[at + 3] = nanos;
    }
  }

  #grow(): void {
    const weights = new Uint32Array(2 * this.#tuples.size);
    weights.set(this.#weights);
    this.#weights = weights;
    if (this.#classes === undefined) return;
    const times = new Float64Array(4 * weights.length);
    times.set(this.#times);
    this.#times = times;
  }
}

/** Before this, time zones had offsets with seconds, and negative times are rounded in several ways. */
const regularFromMs = Date.UTC(1973, 0);

/** Numbers the periods within which a statement cannot tell times apart. */
class TimeClasses {
  /** All milliseconds from `fromMs` up to `toMs` are in the class that was found last. */
  fromMs = 0;
  toMs = 0;
  #last = 0;
  #count = 0;
  readonly #grouping: Grouping;
  readonly #byStart = new Map<number, number>();

  constructor(grouping: Grouping) {
    this.#grouping = grouping;
  }

  /**
   * Returns a class of its own, with an empty period, for a time whose microseconds may matter. That is so at a cut, and
   * in the last millisecond of a bucket, from which floating point may round up.
   */
  find(ms: number): number {
    if (ms >= this.fromMs && ms < this.toMs) return this.#last;
    const { grainMs, cutsMs } = this.#grouping;
    let fromMs = -Infinity;
    let toMs = Infinity;
    if (grainMs > 0) {
      const startMs = Math.floor(ms / grainMs) * grainMs;
      fromMs = Math.max(regularFromMs, startMs);
      toMs = startMs + grainMs - 1;
    }
    for (const cutMs of cutsMs) {
      if (cutMs < ms) fromMs = Math.max(fromMs, cutMs + 1);
      else toMs = Math.min(toMs, cutMs);
    }
    const isExact = ms < fromMs || ms >= toMs;
    this.fromMs = isExact ? ms : fromMs;
    this.toMs = isExact ? ms : toMs;
    if (isExact) return this.#count++;
    let known = this.#byStart.get(fromMs);
    if (known === undefined) this.#byStart.set(fromMs, (known = this.#count++));
    return (this.#last = known);
  }

  /** Returns undefined unless all times between the two are in one class. */
  common(minMs: number, maxMs: number): number | undefined {
    const found = this.find(minMs);
    return maxMs < this.toMs ? found : undefined;
  }
}
