/** Caches what this thread derives from the text of a query, because a search sends the same text with each task. */
import { getHeapStatistics } from 'node:v8';
import { invalidQuery } from '../common/errors.js';
import type { LogQuery, MetricQuery, Query } from '../common/syntax.js';
import { parseQuery } from '../logql/parse.js';

const cachedMax = 32;
const caches: Map<string, unknown>[] = [];

/** A compiled query keeps its matchers' caches and the results for its last record, which can be many megabytes. */
function evictIfHeapIsLow(): void {
  const { used_heap_size: used, heap_size_limit: limit } = getHeapStatistics();
  if (used > limit / 3) for (const cache of caches) cache.clear();
}

export function cached<Value>(make: (text: string) => Value): (text: string) => Value {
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

export function logQueryOf(text: string): LogQuery {
  const query = queryOf(text);
  if (query.type !== 'log') throw invalidQuery(text, 0, 'a log query is needed here, and this is a metric query.');
  return query;
}

export function metricQueryOf(text: string): MetricQuery {
  const query = queryOf(text);
  if (query.type === 'log') throw invalidQuery(text, 0, 'a metric query is needed here, and this is a log query.');
  return query;
}
