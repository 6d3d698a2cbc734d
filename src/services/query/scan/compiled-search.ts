/** Compiles a search into the pipeline and the collector that a worker runs. */
import type { BlockRows } from '../columns/block-rows.js';
import type { ColumnPipeline } from '../columns/column-pipeline.js';
import { ColumnSamples } from '../columns/column-samples.js';
import type { PipelineEntry, QueryPipeline, TimeRange } from '../common/records.js';
import type { ShardSearch } from '../common/shard-search.js';
import type { SampleLimits } from '../metrics/sample-table.js';
import { SampleCollector } from '../metrics/samples.js';
import type { Run } from '../segment/group-reader.js';
import { metricQueryOf } from '../pipeline/query-cache.js';
import { columnQueriesOf, leafJudgesOf, leafPipelinesOf, pipelineOf, type ColumnQuery } from './compiled.js';
import { ShapeCollector } from './shape-collector.js';
import { SourceCollector } from './source-counts.js';
import { SummarySamples } from './whole-counts.js';
import type { JointSeqs } from '../common/joint-seqs.js';

/** The input that all tasks of a search share. */
export interface SearchTaskInput {
  readonly search: ShardSearch;
  /** The topic and the index of the first shard. */
  readonly topic: string;
  readonly shard: number;
  /** With several shards, all seqs of the input and the output are joint seqs. */
  readonly joint?: JointSeqs | undefined;
  readonly limits: SampleLimits;
}

export interface ScanCollector {
  /** If this is set, the collector cannot tell apart the sources that agree on these labels. */
  readonly sourceLabels?: ReadonlySet<string> | undefined;
  /** Returns about how long it takes to pass the result on and to merge it. */
  handOverMs?(): number;
  add(entry: PipelineEntry, shard: number): void;
  /** Adds the rows that have passed, or makes them unsure. */
  addRun(rows: BlockRows, run: Run): void;
  finish(): Uint8Array;
}

export interface CompiledSearch {
  readonly pipeline: QueryPipeline;
  /** The same query for the columns of segments. */
  readonly columns: () => ColumnPipeline;
  readonly time: TimeRange;
  /** A search for hits has no collector. */
  readonly collector?: ScanCollector;
  /** The collector again, if it can count by the totals of sources. */
  readonly samples?: SummarySamples;
  readonly sources?: SourceCollector;
}

/** The rate at which series are encoded, sent to the main thread and on to a worker, and merged there. */
const seriesPerMs = 300;

export function compileSearch({ search, limits }: SearchTaskInput): CompiledSearch {
  if (search.type !== 'samples') {
    const text = search.type !== 'sources' ? search.query : search.selector.trim() === '' ? '{}' : search.selector;
    const columns = (): ColumnPipeline => (columnQueriesOf(text)[0] as ColumnQuery).columns;
    const compiled = { pipeline: pipelineOf(text), columns, time: search.time };
    if (search.type === 'shapes') return { ...compiled, collector: new ShapeCollector(search) };
    if (search.type === 'hits') return compiled;
    const sources = new SourceCollector(search, compiled.pipeline);
    return { ...compiled, collector: sources, sources };
  }
  const { query, leaf, steps } = search;
  const samples = new SampleCollector(query, metricQueryOf(query), leaf, steps, limits);
  const columnQuery = (): ColumnQuery => columnQueriesOf(query)[leaf] as ColumnQuery;
  const columns = (): ColumnPipeline => columnQuery().columns;
  let ofColumns: ColumnSamples | undefined;
  const collector: ScanCollector = {
    sourceLabels: samples.sourceLabels,
    handOverMs: () => samples.table.keys.size / seriesPerMs,
    add(entry, shard) {
      samples.shard = shard;
      samples.add(entry);
    },
    addRun: (rows, run) =>
      (ofColumns ??= new ColumnSamples(samples, columns(), columnQuery().unwrap)).addRun(rows, run),
    finish: () => samples.finish(),
  };
  const ofSummaries = new SummarySamples(samples, leafJudgesOf(query)[leaf] as QueryPipeline['judge']);
  return {
    pipeline: leafPipelinesOf(query)[leaf] as QueryPipeline,
    columns,
    time: samples.time,
    collector,
    samples: ofSummaries,
  };
}
