/** Adds the rows that have passed to the samples of a range aggregation, many at a time. */
import type { SamplePlace } from '../metrics/accumulators.js';
import type { SampleCollector } from '../metrics/samples.js';
import { errorLabel } from '../pipeline/stage.js';
import { groupRowsMax, nanosOf } from '../segment/directory.js';
import type { GroupReader, Run } from '../segment/group-reader.js';
import { noCode, type Column } from '../segment/values.js';
import { passed, unsure, type BlockRows } from './block-rows.js';
import type { ColumnPipeline } from './column-pipeline.js';
import { Intervals, type KeyedPeriod } from './period.js';
import { classesMax, oneClass, RowClasses } from './row-classes.js';
import {
  codeCounts as counts,
  countCodes,
  countState,
  findState,
  firstRows,
  outsideFinder,
} from '../segment/scanner/scanner.js';
import type { ColumnUnwrap } from './unwrap.js';

/** The values of an interval's rows, class after class. */
const gathered = new Float64Array(groupRowsMax);
/** This array and `counts` are indexed by class, and are all zero between intervals. */
const sums = new Float64Array(classesMax);
/** Whether a limit or a missing range interrupted an interval, leaving `counts` and `sums` nonzero. */
let isDirty = false;

export class ColumnSamples {
  readonly #collector: SampleCollector;
  readonly #pipeline: ColumnPipeline;
  readonly #unwrap: ColumnUnwrap | undefined;
  readonly #intervals: Intervals;
  readonly #classes: RowClasses;

  constructor(collector: SampleCollector, pipeline: ColumnPipeline, unwrap: ColumnUnwrap | undefined) {
    this.#collector = collector;
    this.#pipeline = pipeline;
    this.#unwrap = unwrap;
    this.#classes = new RowClasses(collector, pipeline);
    this.#intervals = new Intervals((nanos) => collector.intervalAt(nanos));
  }

  /** Rows that cannot be added become `unsure`. @throws LogboomError QUERY_LIMIT_EXCEEDED */
  addRun(rows: BlockRows, run: Run): void {
    const numbers = this.#unwrap?.apply(rows, run);
    if (this.#collector.mayFail) leaveFailed(rows, run, this.#pipeline.names(rows, run, errorLabel));
    if (!this.#classes.classify(rows, run)) return rows.change(run, passed, unsure);
    let period = this.#intervals.at(run.minMs, 0);
    let from = run.from;
    if (!period.holds(run.minMs, run.maxMs)) {
      const findOutside = outsideFinder(from, run.to, passed, rows.group.times);
      for (let row = from; (row = findOutside(row, period.start.ms, period.end.ms)) < run.to; row += 1) {
        const next = this.#periodOf(rows.group, row);
        if (next === period) continue;
        if (from < row) this.#add(rows, run, from, row, period, numbers);
        from = row;
        period = next;
      }
    }
    this.#add(rows, run, from, run.to, period, numbers);
  }

  #periodOf(group: GroupReader, row: number): KeyedPeriod {
    const ms = group.times[row] as number;
    const period = this.#intervals.at(ms, 0);
    return ms < period.end.ms ? period : this.#intervals.at(ms, group.nanosAt(row));
  }

  #add(
    rows: BlockRows,
    run: Run,
    from: number,
    to: number,
    { key }: KeyedPeriod,
    numbers: Float64Array | undefined,
  ): void {
    if (key === undefined) return;
    const { table, countsBytes } = this.#collector;
    const { accumulator } = table;
    const classes = this.#classes;
    const { ids } = classes;
    const { states } = rows;
    if (numbers !== undefined && accumulator.ofAll === undefined && accumulator.edge === undefined) {
      for (let row = from; row < to; row += 1) {
        if (states[row] !== passed) continue;
        table.add(
          classes.seriesOf(row),
          key,
          accumulator.of(numbers[row] as number, placeOf(rows, run, row), rows.shardIndexAt(row)),
        );
      }
      return;
    }
    if (isDirty) for (const array of [counts, sums]) array.fill(0);
    isDirty = true;
    const classCount = count(from, to, ids);
    if (accumulator.edge !== undefined) findEdges(rows, from, to, ids, accumulator.edge);
    else if (numbers !== undefined) gather(states, from, to, ids, classCount, numbers);
    else if (countsBytes && classCount > 0) sumBytes(rows, run, from, to, ids);
    for (let index = 0; index < classCount; index += 1) {
      const row = firstRows[index] as number;
      const id = ids[row] as number;
      const records = counts[id] as number;
      const sum = sums[id] as number;
      counts[id] = sums[id] = 0;
      const series = classes.seriesOf(row);
      if (numbers === undefined) table.add(series, key, countsBytes ? sum : records);
      else if (accumulator.edge === undefined) table.addAll(series, key, gathered, sum - records, sum);
      else
        table.add(
          series,
          key,
          accumulator.of(numbers[sum - 1] as number, placeOf(rows, run, sum - 1), rows.shardIndexAt(sum - 1)),
        );
    }
    isDirty = false;
  }
}

const placeOf = (rows: BlockRows, run: Run, row: number): SamplePlace => ({
  seq: rows.shardSeqAt(row),
  labels: rows.labelsAt(run, row),
  timeNanos: () => nanosOf(rows.group.times[row] as number, rows.group.nanosAt(row)),
});

/** A record with an error may fail the query, with a message that only the record itself can give. */
function leaveFailed(rows: BlockRows, run: Run, errors: Column): void {
  if (errors === '') return;
  if (typeof errors !== 'object') return rows.change(run, passed, unsure);
  const { states } = rows;
  const { codes } = errors;
  for (let row = run.from; row < run.to; row += 1)
    if (codes[row] !== noCode && states[row] === passed) states[row] = unsure;
}

/** Fills `counts` and `firstRows`, and returns how many classes have rows. */
function count(from: number, to: number, ids: Uint16Array): number {
  if (ids !== oneClass) return countCodes(from, to, passed, ids);
  firstRows[0] = findState(from, to, passed);
  counts[0] = countState(from, to, passed);
  return Math.min(1, counts[0]);
}

function sumBytes({ states, group }: BlockRows, run: Run, from: number, to: number, ids: Uint16Array): void {
  const first = ids[firstRows[0] as number] as number;
  if (counts[first] === run.to - run.from) return void (sums[first] = run.bytes);
  const { bounds } = group;
  for (let row = from; row < to; row += 1)
    if (states[row] === passed)
      (sums[ids[row] as number] as number) += (bounds[row + 1] as number) - (bounds[row] as number);
}

/** Afterwards `sums` holds each class's earliest or latest row plus one. */
function findEdges({ states, group }: BlockRows, from: number, to: number, ids: Uint16Array, edge: 1 | -1): void {
  const { times, seqs } = group;
  for (let row = from; row < to; row += 1) {
    if (states[row] !== passed) continue;
    const id = ids[row] as number;
    const best = (sums[id] as number) - 1;
    const order =
      best < 0
        ? edge
        : (times[row] as number) - (times[best] as number) ||
          group.nanosAt(row) - group.nanosAt(best) ||
          (seqs[row] as number) - (seqs[best] as number);
    if (edge * order > 0) sums[id] = row + 1;
  }
}

/** Afterwards `sums` holds the offset in `gathered` at which each class's values end. */
function gather(
  states: Uint16Array,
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
