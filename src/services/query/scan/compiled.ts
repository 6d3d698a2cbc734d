/** Caches the queries that this thread has compiled, because a search sends the same text with each task. */
import { getHeapStatistics } from 'node:v8';
import { ColumnPipeline } from '../columns/column-pipeline.js';
import { ColumnUnwrap } from '../columns/unwrap.js';
import { invalidQuery } from '../common/errors.js';
import type { QueryPipeline } from '../common/records.js';
import type { LogQuery, MetricQuery, Query } from '../common/syntax.js';
import { parseQuery } from '../logql/parse.js';
import { pushedDown } from '../metrics/push-down.js';
import { readsOf } from '../metrics/reads.js';
import { compileLabelFilter, compilePipeline } from '../pipeline/pipeline.js';
import { planOf } from '../pipeline/plan.js';
import { compilationOf } from '../pipeline/stage.js';

const cachedMax = 32;
const caches: Map<string, unknown>[] = [];

/** A compiled query keeps its matchers' caches and the results for its last record, which can be many megabytes. */
function evictIfHeapIsLow(): void {
  const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics();
  if (used > limit / 3) for (const cache of caches) cache.clear();
}

function cached<Value>(make: (text: string) => Value): (text: string) => Value {
  const values = new Map<string, Value>();
  caches.push(values);
  return (text) => {
    evictIfHeapIsLow();
    const value = values.get(text) ?? make(text);
    values.delete(text);
    values.set(text, value);
    if (values.size > cachedMax) values.delete(values.keys().next().value as string);
    return value;
  };
}

export const queryOf: (text: string) => Query = cached(parseQuery);

function logQueryOf(text: string): LogQuery {
  const query = queryOf(text);
  if (query.type !== 'log') throw invalidQuery(text, 0, 'a log query is needed here, and this is a metric query.');
  return query;
}

export const pipelineOf: (text: string) => QueryPipeline = cached((text) => compilePipeline(text, logQueryOf(text)));

export function metricQueryOf(text: string): MetricQuery {
  const query = queryOf(text);
  if (query.type === 'log') throw invalidQuery(text, 0, 'a metric query is needed here, and this is a log query.');
  return query;
}

/** Returns one pipeline per range aggregation, from the left. */
export const leafPipelinesOf: (text: string) => readonly QueryPipeline[] = cached((text) => {
  const compilation = compilationOf(text);
  return pushedDown(metricQueryOf(text)).map((leaf) => {
    const { log, unwrap } = leaf.range;
    // The filters are compiled here only to validate them. Each sample collector compiles its own.
    for (const filter of unwrap?.filters ?? []) compileLabelFilter(text, filter, compilation);
    return compilePipeline(text, log, compilation, planOf(log, readsOf(text, leaf)));
  });
});

export interface ColumnQuery {
  readonly columns: ColumnPipeline;
  readonly unwrap?: ColumnUnwrap | undefined;
}

/** Returns one entry for a log query, and one for each range aggregation of a metric query. */
export const columnQueriesOf: (text: string) => readonly ColumnQuery[] = cached((text) => {
  const query = queryOf(text);
  const compilation = compilationOf(text);
  if (query.type === 'log') return [{ columns: new ColumnPipeline(compilation, planOf(query)) }];
  return pushedDown(query).map((leaf) => {
    const { log, unwrap } = leaf.range;
    const reads = readsOf(text, leaf);
    const columns = new ColumnPipeline(compilation, planOf(log, reads), reads);
    return { columns, unwrap: unwrap && new ColumnUnwrap(unwrap, columns) };
  });
});
