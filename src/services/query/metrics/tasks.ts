/** The work of metric queries that follows the scan, for the query pool. */
import { assert } from '../../../lib/base/assert.js';
import type { Task } from '../../../lib/platform/worker-pool.js';
import { QueryResponse, ResultType } from '../../../lib/proto/generated/logboom/v1/query.js';
import { messageBytes } from '../common/messages.js';
import type { Steps } from '../common/shard-search.js';
import type { MetricQuery } from '../common/syntax.js';
import { parseQuery } from '../logql/parse.js';
import { evaluate, scalarOf } from './evaluate.js';
import type { Evaluation, ResultSeries } from './evaluate.js';
import { leafAt } from './push-down.js';
import { SampleTable } from './sample-table.js';
import type { SampleLimits } from './sample-table.js';

interface MergeSamplesInput {
  readonly query: string;
  readonly leaf: number;
  readonly steps: Steps;
  readonly limits: SampleLimits;
  readonly partials: readonly Uint8Array[];
}

interface EvaluateInput extends Evaluation {
  readonly query: string;
  readonly isInstant: boolean;
}

interface EvaluateOutput {
  readonly type: ResultType;
  /** Encoded QueryResponses that have only `series`; none for an empty result. */
  readonly messages: Uint8Array[];
}

function parseMetricQuery(text: string): MetricQuery {
  const query = parseQuery(text);
  assert(query.type !== 'log', () => 'a log query has no samples');
  return query;
}

/** Partial results of one range aggregation, in any order, to one. */
export const mergeSamplesTask: Task<MergeSamplesInput, Uint8Array> = {
  name: 'merge-samples',
  run({ query, leaf, limits, partials }) {
    const table = new SampleTable(leafAt(parseMetricQuery(query), leaf).range, limits);
    for (const partial of partials) table.addPartial(partial);
    return table.toPartial();
  },
  moved: (partial) => [partial.buffer as ArrayBuffer],
};

export const evaluateTask: Task<EvaluateInput, EvaluateOutput> = {
  name: 'evaluate',
  run(input) {
    const query = parseMetricQuery(input.query);
    const instant = scalarOf(query) === undefined ? ResultType.RESULT_TYPE_VECTOR : ResultType.RESULT_TYPE_SCALAR;
    return {
      type: input.isInstant ? instant : ResultType.RESULT_TYPE_MATRIX,
      messages: encodeSeries(evaluate(input.query, query, input), input.steps),
    };
  },
  moved: ({ messages }) => messages.map((message) => message.buffer as ArrayBuffer),
};

function encodeSeries(result: readonly ResultSeries[], { firstNanos, stepNanos, count }: Steps): Uint8Array[] {
  const timesMs = Array.from({ length: count }, (_, step) => {
    const nanos = firstNanos + BigInt(step) * stepNanos;
    return Number(nanos / 1_000_000n) - (nanos % 1_000_000n < 0n ? 1 : 0);
  });
  const empty = QueryResponse.create();
  // Encoded messages that follow each other are one message with the series of all.
  const messages: Uint8Array[][] = [];
  let bytes = Infinity;
  for (const { labels, steps, values } of result) {
    const series = {
      labels: labels.pairs.map(([key, value]) => ({ key, value })),
      timesUnixMs: steps.map((step) => timesMs[step] ?? 0),
      values,
    };
    const encoded = QueryResponse.encode({ ...empty, series: [series] }).finish();
    if (bytes + encoded.length > messageBytes) {
      messages.push([]);
      bytes = 0;
    }
    messages.at(-1)?.push(encoded);
    bytes += encoded.length;
  }
  // A copy, because a small Buffer shares its memory with others and cannot be moved.
  return messages.map((parts) => new Uint8Array(Buffer.concat(parts)));
}
