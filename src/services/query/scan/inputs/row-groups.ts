/** Counts the rows that a statement cannot tell apart, and gives each such group as one row with a weight. */
import { passed, type BlockRows } from '../../columns/block-rows.js';
import type { SegmentPeriod } from '../../columns/period.js';
import type { Labels, QueryPipeline } from '../../common/records.js';
import { groupRowsMax } from '../../segment/directory.js';
import type { Run } from '../../segment/group-reader.js';
import { countState } from '../../segment/scanner/scanner.js';
import type { Summary } from '../../segment/summary.js';
import { setMicros, type Grouping, type RowColumns, type RowInput } from '../row-columns.js';
import type { InputReader, RunIds } from './input-reader.js';
import { readerOf } from './readers.js';
import { TimeClasses } from './time-classes.js';
import { Tuples } from './tuples.js';

/** What the scan makes of a source whose records have none of `attributes`. */
interface JudgedSource {
  readonly verdict: ReturnType<QueryPipeline['judge']>;
  readonly attributes: readonly string[];
  readonly tuple: number;
}

const rowTuples = new Int32Array(groupRowsMax);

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
      let tuples: RunIds = 0;
      for (const each of ids) tuples = this.#extended(rows, run, tuples, each[at] as RunIds);
      const timeClass = this.#hasExtremes ? undefined : this.#classes?.common(run.minMs, run.maxMs);
      if (timeClass !== undefined) this.#addRun(rows, run, this.#extended(rows, run, tuples, timeClass));
      else if (this.#classes === undefined) this.#addRun(rows, run, tuples);
      else this.#addTimedRun(rows, run, tuples, this.#classes);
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

  #extended({ states }: BlockRows, { from, to }: Run, before: RunIds, ids: RunIds): RunIds {
    const tuples = this.#tuples;
    if (typeof before === 'number' && typeof ids === 'number') return tuples.extended(before, ids);
    if (typeof before === 'number') rowTuples.fill(before, from, to);
    let lastTuple = -1;
    let lastId = -1;
    let extended = 0;
    for (let row = from; row < to; row += 1) {
      if (states[row] !== passed) continue;
      const tuple = rowTuples[row] as number;
      const id = typeof ids === 'number' ? ids : (ids[row] as number);
      if (tuple !== lastTuple || id !== lastId) extended = tuples.extended((lastTuple = tuple), (lastId = id));
      rowTuples[row] = extended;
    }
    return rowTuples;
  }

  #addRun({ states }: BlockRows, { from, to, minMs }: Run, groups: RunIds): void {
    if (typeof groups === 'number') return this.#add(groups, countState(from, to, passed), minMs, 0);
    for (let row = from; row < to; row += 1) if (states[row] === passed) this.#add(groups[row] as number, 1, minMs, 0);
  }

  #addTimedRun({ states, group: columns }: BlockRows, { from, to }: Run, tuples: RunIds, classes: TimeClasses): void {
    if (typeof tuples === 'number') rowTuples.fill(tuples, from, to);
    const { times } = columns;
    for (let row = from, end = row + 1; row < to; row = end++) {
      if (states[row] !== passed) continue;
      const ms = times[row] as number;
      const tuple = rowTuples[row] as number;
      const group = this.#tuples.extended(tuple, classes.find(ms));
      const { fromMs, toMs } = classes;
      const isExact = this.#hasExtremes || fromMs === toMs;
      // Neighbouring rows are mostly of one group.
      for (; !isExact && end < to && states[end] === passed && rowTuples[end] === tuple; end += 1)
        if ((times[end] as number) < fromMs || (times[end] as number) >= toMs) break;
      this.#add(group, end - row, ms, isExact ? columns.nanosAt(row) : 0);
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
