/**
 * SQL's functions get a record's labels and attributes as one list, whereas a search tells them apart. Where that can
 * change the outcome of a query, a scan for SQL must follow the functions.
 */
import { isUtf8 } from 'node:buffer';
import { bearsOnLevel, levelOfFields } from '../../../../lib/parsers/level.js';
import { passed, rejected, unsure, type BlockRows } from '../../columns/block-rows.js';
import type { SegmentPeriod } from '../../columns/period.js';
import { detectedLevelLabel, rememberingLast, type Labels, type QueryPipeline } from '../../common/records.js';
import { isSearched } from '../../common/searched-text.js';
import { shownPairsOf } from '../../common/shown-fields.js';
import type { Run } from '../../segment/group-reader.js';
import { columnQueriesOf, pipelineOf, type ColumnQuery } from '../compiled.js';
import { recordsWith } from '../row-columns.js';

const labelsBearOnLevel = new WeakMap<Labels, boolean>();

/** A search asks the labels first. The returned function tells whether it finds the same level in a run as SQL does. */
export function sameLevelTest({ group }: BlockRows): (run: Run) => boolean {
  const hasOwn = group.fieldNames('attributes')?.some((name) => name !== detectedLevelLabel && bearsOnLevel(name));
  return ({ labels }) => {
    if (!labelsBearOnLevel.has(labels)) labelsBearOnLevel.set(labels, [...labels.keys()].some(bearsOnLevel));
    if (labelsBearOnLevel.get(labels) === false) return true;
    return hasOwn === false && !labels.has('facility') && levelOfFields(labels).hint === undefined;
  };
}

/** Rejects rows that fail the query. The returned function rejects further ones, and can read the block's text. */
export function selectRows(rows: BlockRows, query: string, period: SegmentPeriod): () => void {
  const { columns } = columnQueriesOf(query)[0] as ColumnQuery;
  const pipeline = pipelineOf(query);
  const filterLines = (): void => {
    columns.filterLines(rows, pipeline.requirements.values);
    if (query.includes('anywhere')) leaveUnsearched(rows);
  };
  const doubtful = query.includes(detectedLevelLabel) ? runsOfDoubtfulLevel(rows, pipeline, period) : [];
  if (doubtful.length === 0) {
    columns.select(rows, period);
    return filterLines;
  }
  rows.runs = rows.runs.filter(sameLevelTest(rows));
  columns.select(rows, period);
  filterLines();
  for (const run of doubtful) {
    rows.begin(run, period);
    filterRecords(rows, run, pipeline);
  }
  rows.runs = [...rows.runs, ...doubtful.filter((run) => rows.hasRowsIn(run))].sort((a, b) => a.from - b.from);
  return () => {};
}

function runsOfDoubtfulLevel(rows: BlockRows, pipeline: QueryPipeline, period: SegmentPeriod): Run[] {
  const isSame = sameLevelTest(rows);
  return rows.runs.filter(
    (run) => !isSame(run) && period.touches(run.minMs, run.maxMs) && pipeline.judge(run.labels, () => true) !== 'none',
  );
}

/** Rejects the rows that `logql_matches` would reject, and leaves the others to it. */
function filterRecords(rows: BlockRows, run: Run, pipeline: QueryPipeline): void {
  const recordsOf = rememberingLast((attributes: Labels) => {
    const odd = shownPairsOf([...(run.labels.odd ?? []), ...(attributes.odd ?? [])], new Set());
    return recordsWith([...run.labels, ...attributes, ...odd]);
  });
  for (let row = run.from; row < run.to; row += 1) {
    if (rows.states[row] !== passed) continue;
    const stored = rows.recordAt(run, row);
    const line = stored.bytes.subarray(stored.start, stored.end);
    const fails = isUtf8(line) && pipeline.run(recordsOf(stored.attributes())(line)) === undefined;
    rows.states[row] = fails ? rejected : unsure;
  }
}

/** Leaves to `logql_matches` the rows in which `anywhere` may have searched a field that the function skips. */
function leaveUnsearched(rows: BlockRows): void {
  if (rows.runs.length === 0) return;
  const inAttributes = rows.group
    .fieldNames('attributes')
    ?.some((name) => isSearched('attributes', name) && !isSearched('labels', name));
  const isSkipped = (name: string): boolean => isSearched('labels', name) && !isSearched('attributes', name);
  for (const run of rows.runs)
    if (inAttributes !== false || [...run.labels.keys()].some(isSkipped)) rows.change(run, passed, unsure);
}
