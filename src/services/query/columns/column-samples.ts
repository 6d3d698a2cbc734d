/** Adds the rows that have passed to the samples of a range aggregation, many at a time. */
import type { SeriesRow } from '../metrics/sample-table.js';
import type { SampleCollector } from '../metrics/samples.js';
import { errorLabel } from '../pipeline/stage.js';
import { groupRowsMax } from '../segment/directory.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { noCode, type Column, type ColumnValues } from '../segment/values.js';
import { passed, unsure, type BlockRows } from './block-rows.js';
import type { ColumnPipeline } from './column-pipeline.js';
import { leaveUnknown } from './conditions.js';
import { Intervals, type KeyedPeriod } from './intervals.js';
import type { ColumnUnwrap } from './unwrap.js';

/** The rows of a run that have the same labels after the last stage are a class. */
interface Classes {
  /** The class of each row. */
  readonly ids: Uint16Array;
  readonly seriesOf: (row: number) => SeriesRow;
}

/** These arrays hold a class id for each row. */
const oneClass = new Uint16Array(groupRowsMax);
const combinedIds = new Uint16Array(groupRowsMax);
/** The first row of each class in an interval, and the values of their rows, class after class. */
const firstRows = new Uint32Array(groupRowsMax);
const gathered = new Float64Array(groupRowsMax);
/** These arrays are indexed by class, and are all zero between intervals. */
const counts = new Uint32Array(2 ** 16);
const sums = new Float64Array(2 ** 16);
/** Whether a limit or a missing range interrupted an interval, leaving `counts` and `sums` nonzero. */
let isDirty = false;

export class ColumnSamples {
  readonly #collector: SampleCollector;
  readonly #pipeline: ColumnPipeline;
  readonly #unwrap: ColumnUnwrap | undefined;
  readonly #intervals: Intervals;

  constructor(collector: SampleCollector, pipeline: ColumnPipeline, unwrap: ColumnUnwrap | undefined) {
    this.#collector = collector;
    this.#pipeline = pipeline;
    this.#unwrap = unwrap;
    this.#intervals = new Intervals((nanos) => collector.intervalAt(nanos));
  }

  /** Rows that cannot be added become `unsure`. @throws LogboomError QUERY_LIMIT_EXCEEDED */
  addRun(rows: BlockRows, run: Run): void {
    const { table, mayFail } = this.#collector;
    if (table.accumulator.ofAll === undefined) return rows.change(run, passed, unsure);
    const numbers = this.#unwrap?.apply(rows, run);
    if (mayFail) leaveFailed(rows, run, this.#pipeline.names(rows, run, errorLabel));
    const classes = this.#classify(rows, run);
    if (classes === undefined) return rows.change(run, passed, unsure);
    let period = this.#intervals.at(run.minMs, 0);
    let from = run.from;
    if (!period.holds(run.minMs, run.maxMs)) {
      const { times } = rows.group;
      for (let row = from; (row = nextOutside(times, row, run.to, period)) < run.to; row += 1) {
        const next = this.#periodOf(rows.group, row);
        if (next === period) continue;
        this.#add(rows, from, row, period, classes, numbers);
        from = row;
        period = next;
      }
    }
    this.#add(rows, from, run.to, period, classes, numbers);
  }

  #periodOf(group: GroupReader, row: number): KeyedPeriod {
    const ms = group.times[row] as number;
    const period = this.#intervals.at(ms, 0);
    return ms < period.end.ms ? period : this.#intervals.at(ms, group.nanosAt(row));
  }

  #classify(rows: BlockRows, run: Run): Classes | undefined {
    const { grouping } = this.#collector;
    const pipeline = this.#pipeline;
    const all = grouping.mode === 'by' ? undefined : pipeline.allNames(rows.group, run);
    if (grouping.mode === 'without' && all === undefined) return undefined;
    const names =
      all === undefined ? grouping.names : [...new Set(all)].filter((name) => !grouping.names.includes(name));
    const columns = names.map((name) => pipeline.names(rows, run, name));
    let ids: Uint16Array = oneClass;
    for (const column of columns) {
      if (column === undefined) return undefined;
      if (typeof column === 'string') continue;
      leaveUnknown(rows, run, column);
      ids = ids === oneClass ? column.codes : combine(rows, run, ids, column);
    }
    const known = new Map<number, SeriesRow>();
    const seriesOf = (row: number): SeriesRow => {
      let series = known.get(ids[row] as number);
      if (series !== undefined) return series;
      const values = columns.map((column) =>
        typeof column === 'object' ? column.text(column.codes[row] as number) : (column ?? ''),
      );
      known.set(ids[row] as number, (series = this.#collector.seriesOf(names, values)));
      return series;
    };
    return { ids, seriesOf };
  }

  #add(
    rows: BlockRows,
    from: number,
    to: number,
    { key }: KeyedPeriod,
    { ids, seriesOf }: Classes,
    numbers: Float64Array | undefined,
  ): void {
    if (key === undefined) return;
    const { table, countsBytes } = this.#collector;
    if (isDirty) for (const array of [counts, sums]) array.fill(0);
    isDirty = true;
    const classCount = count(rows.states, from, to, ids);
    if (numbers !== undefined) gather(rows.states, from, to, ids, classCount, numbers);
    else if (countsBytes && classCount > 0) sumBytes(rows, from, to, ids);
    for (let index = 0; index < classCount; index += 1) {
      const row = firstRows[index] as number;
      const id = ids[row] as number;
      const records = counts[id] as number;
      const sum = sums[id] as number;
      counts[id] = sums[id] = 0;
      const state = numbers
        ? table.accumulator.ofAll?.(gathered.subarray(sum - records, sum))
        : countsBytes
          ? sum
          : records;
      table.add(seriesOf(row), key, state);
    }
    isDirty = false;
  }
}

/** A record with an error may fail the query, with a message that only the record itself can give. */
function leaveFailed(rows: BlockRows, run: Run, errors: Column): void {
  if (errors === '') return;
  if (typeof errors !== 'object') return rows.change(run, passed, unsure);
  const { states } = rows;
  const { codes } = errors;
  for (let row = run.from; row < run.to; row += 1)
    if (codes[row] !== noCode && states[row] === passed) states[row] = unsure;
}

/** Returns the first row from `from` on that is not certain to be in the period. */
function nextOutside(times: Float64Array, from: number, to: number, { start, end }: KeyedPeriod): number {
  const startMs = start.ms;
  const endMs = end.ms;
  let row = from;
  while (row < to && (times[row] as number) > startMs && (times[row] as number) < endMs) row += 1;
  return row;
}

function combine(
  { states }: BlockRows,
  { from, to }: Run,
  ids: Uint16Array,
  { codes, size }: ColumnValues,
): Uint16Array {
  const known = new Map<number, number>();
  for (let row = from; row < to; row += 1) {
    if (states[row] !== passed) continue;
    const pair = (ids[row] as number) * size + (codes[row] as number);
    let id = known.get(pair);
    if (id === undefined) known.set(pair, (id = known.size));
    combinedIds[row] = id;
  }
  return combinedIds;
}

/** Fills `counts` and `firstRows`, and returns how many classes have rows. */
function count(states: Int32Array, from: number, to: number, ids: Uint16Array): number {
  const byClass = counts;
  let classCount = 0;
  for (let row = from; row < to; row += 1)
    if (states[row] === passed && (byClass[ids[row] as number] as number)++ === 0) firstRows[classCount++] = row;
  return classCount;
}

function sumBytes({ states, group: { bounds } }: BlockRows, from: number, to: number, ids: Uint16Array): void {
  for (let row = from; row < to; row += 1)
    if (states[row] === passed)
      (sums[ids[row] as number] as number) += (bounds[row + 1] as number) - (bounds[row] as number);
}

/** Afterwards `sums` holds the offset in `gathered` at which each class's values end. */
function gather(
  states: Int32Array,
  from: number,
  to: number,
  ids: Uint16Array,
  classCount: number,
  numbers: Float64Array,
): void {
  const places = sums;
  for (let index = 0, place = 0; index < classCount; index += 1) {
    const id = ids[firstRows[index] as number] as number;
    places[id] = place;
    place += counts[id] as number;
  }
  for (let row = from; row < to; row += 1)
    if (states[row] === passed) gathered[(places[ids[row] as number] as number)++] = numbers[row] as number;
}
