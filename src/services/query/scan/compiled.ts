/** The compiled forms of a query, which each thread caches. */
import { ColumnPipeline } from '../columns/column-pipeline.js';
import { ColumnUnwrap } from '../columns/unwrap.js';
import type { QueryPipeline } from '../common/records.js';
import { pushedDown } from '../metrics/push-down.js';
import { readsOf } from '../metrics/reads.js';
import { namesInFilter, theLine } from '../pipeline/effects.js';
import { compileLabelFilter } from '../pipeline/label-filter.js';
import { compilePipeline } from '../pipeline/pipeline.js';
import { planOf } from '../pipeline/plan.js';
import { cached, logQueryOf, metricQueryOf, queryOf } from '../pipeline/query-cache.js';
import { compilationOf, isErrorLabel } from '../pipeline/stage.js';

export const pipelineOf: (text: string) => QueryPipeline = cached((text) => compilePipeline(text, logQueryOf(text)));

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

/**
 * Returns each range aggregation's judge of sources. A search such as `app:web` parses lines, in case `app` is a field. For a
 * source that has every name of the query as a label, the plan is that of a selector which requires them, and needs no parser.
 */
export const leafJudgesOf: (text: string) => readonly QueryPipeline['judge'][] = cached((text) =>
  pushedDown(metricQueryOf(text)).map((leaf, at) => {
    const pipeline = leafPipelinesOf(text)[at] as QueryPipeline;
    const { log } = leaf.range;
    const reads = readsOf(text, leaf);
    const filtered = log.stages.flatMap((stage) => (stage.type === 'label-filter' ? namesInFilter(stage.filter) : []));
    // A condition on the line leaves the verdict open by itself, unless the labels decide without it.
    const tested = filtered.filter((name) => name !== theLine);
    const names = [...new Set([...reads, ...tested])].filter((name) => !isErrorLabel(name));
    const selector = names.map((name) => ({ name, operator: '!=', value: '', position: 0 }) as const);
    let ofLabelled: QueryPipeline | undefined;
    return (labels, mayHaveAttribute, mayHaveInLine) => {
      if (log.stages.length === 0 || !names.every((name) => labels.has(name)))
        return pipeline.judge(labels, mayHaveAttribute, mayHaveInLine);
      ofLabelled ??= compilePipeline(text, log, compilationOf(text), planOf({ ...log, selector }, reads));
      return ofLabelled.judge(labels, mayHaveAttribute, mayHaveInLine);
    };
  }),
);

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
