/** What a search wants of the records of a shard, ready for use in a worker. */
import type { Entry, QueryPipeline, SourceCount, TimeRange } from '../common/records.js';
import type { ShardSearch } from '../common/shard-search.js';
import { SampleCollector } from '../metrics/samples.js';
import { leafPipelinesOf, metricQueryOf, pipelineOf } from './compiled.js';
import { SourceCollector } from './source-counts.js';

/** Part of the input of each task of a search. */
export interface Subject {
  readonly search: ShardSearch;
  readonly topic: string;
  readonly shard: number;
  readonly limits: { readonly series: number; readonly resultBytes: number };
}

export interface Collector {
  readonly time: TimeRange;
  add(entry: Entry): void;
  canCount(source: SourceCount, mayHaveAttribute: (name: string) => boolean): boolean;
  count(source: SourceCount): void;
  finish(): Uint8Array;
}

export interface Goal {
  readonly pipeline: QueryPipeline;
  readonly time: TimeRange;
  /** None for hits. */
  readonly collector?: Collector;
}

export function goalOf({ search, limits, shard }: Subject): Goal {
  switch (search.type) {
    case 'hits':
      return { pipeline: pipelineOf(search.query), time: search.time };
    case 'sources': {
      const pipeline = pipelineOf(search.selector.trim() === '' ? '{}' : search.selector);
      return { pipeline, time: search.time, collector: new SourceCollector(search) };
    }
    case 'samples': {
      const { query, leaf, steps } = search;
      const collector = new SampleCollector(query, metricQueryOf(query), leaf, steps, limits, shard);
      return { pipeline: leafPipelinesOf(query)[leaf] as QueryPipeline, time: collector.time, collector };
    }
  }
}
