/** Metric queries over records in memory, through the parser, the reader of batches and the pipeline. */
import { QueryResponse } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import type { Series } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import type { PipelineEntry } from '../../../../src/services/query/common/records.js';
import type { EvaluationSteps } from '../../../../src/services/query/common/shard-search.js';
import { leavesOf, type MetricQuery } from '../../../../src/services/query/common/syntax.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import type { SampleLimits } from '../../../../src/services/query/metrics/sample-table.js';
import { SampleCollector } from '../../../../src/services/query/metrics/samples.js';
import { evaluateTask } from '../../../../src/services/query/metrics/tasks.js';
import { compilePipeline } from '../../../../src/services/query/pipeline/pipeline.js';
import { BatchReader } from '../../../../src/services/query/records/batch-reader.js';
import { batchOf } from '../records/batches.js';
import type { TestRecord } from '../records/batches.js';

export const limits: SampleLimits = { series: 10_000, resultBytes: 32 << 20 };

export const nanos = (seconds: number): bigint => BigInt(seconds) * 1_000_000_000n;

export function stepsOf(firstSeconds: number, stepSeconds = 0, count = 1): EvaluationSteps {
  return { firstNanos: nanos(firstSeconds), stepNanos: nanos(stepSeconds), count };
}

export const metricQuery = (text: string): MetricQuery => parseQuery(text) as MetricQuery;

/** Of the topic `t`. */
export function eachEntry(
  text: string,
  leaf: number,
  records: readonly TestRecord[],
  use: (entry: PipelineEntry) => void,
): void {
  const log = leavesOf(metricQuery(text))[leaf]?.log;
  if (log === undefined) throw new Error(`no leaf ${leaf}`);
  const pipeline = compilePipeline(text, log);
  const reader = new BatchReader('t');
  if (records.length === 0) return;
  reader.open(batchOf(0, records));
  while (reader.next()) {
    const entry = pipeline.run(reader);
    if (entry !== undefined) use(entry);
  }
}

export function partialsOf(
  text: string,
  records: readonly TestRecord[],
  steps: EvaluationSteps,
  bounds = limits,
): Uint8Array[] {
  return leavesOf(metricQuery(text)).map((_, leaf) => {
    const collector = new SampleCollector(text, metricQuery(text), leaf, steps, bounds);
    eachEntry(text, leaf, records, (entry) => collector.add(entry));
    return collector.finish();
  });
}

export async function seriesOf(
  query: string,
  partials: readonly Uint8Array[],
  steps: EvaluationSteps,
  bounds = limits,
): Promise<Series[]> {
  const { messages } = await evaluateTask.run({ query, steps, isInstant: steps.count === 1, limits: bounds, partials });
  return messages.flatMap((message) => QueryResponse.decode(message).series);
}

/** A line for each series: `a=1,b=2: 5`, or with several steps `a=1: 5@10 7@20`. It leaves out the two labels that all have. */
export async function run(
  text: string,
  records: readonly TestRecord[],
  steps: EvaluationSteps,
  bounds = limits,
): Promise<string[]> {
  const series = await seriesOf(text, partialsOf(text, records, steps, bounds), steps, bounds);
  return series.map(({ labels, timesUnixMs, values }) => {
    const shown = labels.filter(({ key }) => key !== 'topic' && key !== 'detected_level');
    const points = timesUnixMs.map((ms, index) => `${values[index]}${steps.count > 1 ? `@${ms / 1000}` : ''}`);
    return `${shown.map(({ key, value }) => `${key}=${value}`).join(',')}: ${points.join(' ')}`;
  });
}
