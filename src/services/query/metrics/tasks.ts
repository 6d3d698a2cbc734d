/** The query pool's tasks for the part of a metric query that follows the scan. */
import { floorDivide } from '../../../lib/base/bigints.js';
import { freeBytes } from '../../../lib/platform/free-bytes.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { QueryResponse, ResultType } from '../../../lib/proto/generated/logboom/v1/query.js';
import { resultMessageBytes } from '../common/messages.js';
import type { EvaluationSteps } from '../common/shard-search.js';
import { metricQueryOf } from '../pipeline/query-cache.js';
import { evaluate, sampleBytes, scalarOf, type MetricEvaluation } from './evaluate.js';
import { compareLabelSets, labelSetOf, type SeriesLabels } from './label-sets.js';
import { encodeJsonPartial } from './partial-format.js';
import { leafAt } from './push-down.js';
import { SampleTable, tooManySamples, tooManySeries, type SampleLimits } from './sample-table.js';

interface MergeSamplesInput {
  readonly query: string;
  readonly leaf: number;
  readonly steps: EvaluationSteps;
  readonly limits: SampleLimits;
  readonly partials: readonly Uint8Array[];
  /** Selects the JSON format, which a node of release 0.2.0 expects, and one of 0.3.0 for sums. */
  readonly asJson?: boolean | 'sums';
}

interface EvaluateInput extends MetricEvaluation {
  readonly query: string;
  readonly isInstant: boolean;
}

interface EvaluateOutput {
  readonly type: ResultType;
  /** Encoded QueryResponses that have only `series`. An empty result has no messages. */
  readonly messages: Uint8Array[];
}

interface TimedSeries {
  readonly labels: SeriesLabels;
  readonly timesUnixMs: number[];
  readonly values: number[];
}

/** Merges the partial results of one range aggregation, which may come in any order. */
export const mergeSamplesTask: Task<MergeSamplesInput, Uint8Array> = {
  name: 'merge-samples',
  run({ query, leaf, limits, partials, asJson = false }) {
    const table = new SampleTable(leafAt(metricQueryOf(query), leaf).range, limits);
    for (const partial of partials) table.addPartial(partial);
    const isJson = asJson === 'sums' ? table.accumulator.isSum === true : asJson;
    const merged = isJson ? encodeJsonPartial(table) : table.toPartial();
    partials.forEach(freeBytes);
    return merged;
  },
  moved: (partial) => [partial.buffer as ArrayBuffer],
};

export const evaluateTask: Task<EvaluateInput, EvaluateOutput> = {
  name: 'evaluate',
  run(input) {
    const query = metricQueryOf(input.query);
    const instant = scalarOf(query) === undefined ? ResultType.RESULT_TYPE_VECTOR : ResultType.RESULT_TYPE_SCALAR;
    const timesMs = timesMsOf(input.steps);
    const series = evaluate(input.query, query, input).map(({ labels, steps, values }) => ({
      labels,
      timesUnixMs: steps.map((step) => timesMs[step] ?? 0),
      values,
    }));
    input.partials.forEach(freeBytes);
    return {
      type: input.isInstant ? instant : ResultType.RESULT_TYPE_MATRIX,
      messages: encodeSeries(series),
    };
  },
  moved: ({ messages }) => messages.map((message) => message.buffer as ArrayBuffer),
};

/** Joins the results of a range query's earlier and later steps. The messages of the earlier steps must come first. */
export const joinSeriesTask: Task<
  { readonly messages: readonly Uint8Array[]; readonly limits: SampleLimits },
  Uint8Array[]
> = {
  name: 'join-series',
  run({ messages, limits }) {
    const all = new Map<string, TimedSeries>();
    let bytes = 0;
    for (const { labels: attributes, timesUnixMs, values } of messages.flatMap(
      (each) => QueryResponse.decode(each).series,
    )) {
      const labels = labelSetOf(attributes.map(({ key, value }) => [key, value]));
      const earlier = all.get(labels.key);
      bytes += sampleBytes * values.length + (earlier === undefined ? labels.key.length : 0);
      all.set(labels.key, {
        labels,
        timesUnixMs: [...(earlier?.timesUnixMs ?? []), ...timesUnixMs],
        values: [...(earlier?.values ?? []), ...values],
      });
    }
    if (all.size > limits.series) throw tooManySeries(limits);
    if (bytes > limits.resultBytes) throw tooManySamples(limits);
    return encodeSeries([...all.values()].sort((a, b) => compareLabelSets(a.labels, b.labels)));
  },
  moved: (messages) => messages.map((message) => message.buffer as ArrayBuffer),
};

function timesMsOf({ firstNanos, stepNanos, count }: EvaluationSteps): number[] {
  return Array.from({ length: count }, (_, step) =>
    Number(floorDivide(firstNanos + BigInt(step) * stepNanos, 1_000_000n)),
  );
}

function encodeSeries(result: readonly TimedSeries[]): Uint8Array[] {
  const empty = QueryResponse.create();
  // Concatenated protobuf messages decode as one message with the series of all of them.
  const messages: Uint8Array[][] = [];
  let bytes = Infinity;
  for (const { labels, timesUnixMs, values } of result) {
    const series = { labels: labels.pairs.map(([key, value]) => ({ key, value })), timesUnixMs, values };
    const encoded = QueryResponse.encode({ ...empty, series: [series] }).finish();
    if (bytes + encoded.length > resultMessageBytes) {
      messages.push([]);
      bytes = 0;
    }
    messages.at(-1)?.push(encoded);
    bytes += encoded.length;
  }
  // The bytes are copied, because a small Buffer shares its memory with others and cannot be moved.
  return messages.map((parts) => new Uint8Array(Buffer.concat(parts)));
}
