/** The queries that this thread compiled last: one search sends it the same text with each task. */
import { invalidQuery } from '../common/errors.js';
import type { Pipeline } from '../common/records.js';
import type { MetricQuery, Query } from '../common/syntax.js';
import { leavesOf } from '../logql/leaves.js';
import { parseQuery } from '../logql/parse.js';
import { compilePipeline } from '../pipeline/pipeline.js';

const cachedMax = 32;

function cached<Value>(make: (text: string) => Value): (text: string) => Value {
  const values = new Map<string, Value>();
  return (text) => {
    const value = values.get(text) ?? make(text);
    values.delete(text);
    values.set(text, value);
    if (values.size > cachedMax) values.delete(values.keys().next().value as string);
    return value;
  };
}

export const queryOf: (text: string) => Query = cached(parseQuery);

export const pipelineOf: (text: string) => Pipeline = cached((text) => {
  const query = queryOf(text);
  if (query.type !== 'log') throw invalidQuery(text, 0, 'a log query is needed here, and this is a metric query.');
  return compilePipeline(text, query);
});

export function metricQueryOf(text: string): MetricQuery {
  const query = queryOf(text);
  if (query.type === 'log') throw invalidQuery(text, 0, 'a metric query is needed here, and this is a log query.');
  return query;
}

/** One for each range aggregation, from the left. */
export const leafPipelinesOf: (text: string) => readonly Pipeline[] = cached((text) =>
  leavesOf(metricQueryOf(text)).map(({ log }) => compilePipeline(text, log)),
);
