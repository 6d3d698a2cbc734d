/** Runs in the query pool, and renders messages of QueryService as the JSON items or the lines of a response. */
import { isUtf8 } from 'node:buffer';
import {
  FindPatternsResponse,
  GetSourceContextResponse,
  ListSourcesResponse,
  QueryResponse,
  type Hit,
  type Pattern,
  type Series,
} from '../../../../lib/proto/generated/logboom/v1/query.js';
import { itemsJson, objectIfAny, objectOf, renderingTask } from './rendering.js';
import type { Messages } from './searches.js';

export interface SearchRenderJob extends Messages {
  /** `query` also serves TailQuery, whose messages have their hits in the same field. */
  readonly of: 'query' | 'context' | 'sources' | 'patterns' | 'pattern-records';
  readonly format: 'json' | 'lines';
}

const lineFeed = Buffer.from('\n');

export const renderSearchTask = renderingTask('render-search', ({ messages, of, format }: SearchRenderJob) => {
  const message = Buffer.concat(messages);
  if (of === 'sources') {
    const { sources, labelNames } = ListSourcesResponse.decode(message);
    return itemsJson([...labelNames, ...sources.map((source) => ({ ...source, labels: objectOf(source.labels) }))]);
  }
  if (of === 'patterns') return itemsJson(FindPatternsResponse.decode(message).patterns.map(patternJson));
  if (of === 'pattern-records') return itemsJson(FindPatternsResponse.decode(message).records);
  const { hits, series } =
    of === 'query' ? QueryResponse.decode(message) : { ...GetSourceContextResponse.decode(message), series: [] };
  if (format === 'lines') return new Uint8Array(Buffer.concat(hits.flatMap(({ line }) => [line, lineFeed])));
  return itemsJson([...hits.map(hitJson), ...series.map(seriesJson)]);
});

function hitJson({ topic, shard, seq, timeUnixNanos, line, labels, attributes, parsed }: Hit): object {
  return {
    topic,
    shard,
    seq,
    time: rfc3339(BigInt(timeUnixNanos)),
    time_unix_nanos: timeUnixNanos,
    ...(isUtf8(line) ? { line: line.toString() } : { line_base64: line.toString('base64') }),
    labels: objectOf(labels),
    attributes: objectIfAny(attributes),
    parsed: objectIfAny(parsed),
  };
}

function patternJson({ change, countBefore, expected, labels, ...pattern }: Pattern): object {
  return change === '' ? pattern : { ...pattern, change, count_before: countBefore, expected, labels };
}

function seriesJson({ labels, timesUnixMs, values }: Series): object {
  return {
    labels: objectOf(labels),
    times_unix_ms: timesUnixMs,
    // JSON has no number for NaN and the infinities.
    values: values.map((value) => (Number.isFinite(value) ? value : String(value))),
  };
}

function rfc3339(nanos: bigint): string {
  const rest = ((nanos % 1_000_000n) + 1_000_000n) % 1_000_000n;
  const text = new Date(Number((nanos - rest) / 1_000_000n)).toISOString();
  return `${text.slice(0, -1)}${String(rest).padStart(6, '0')}Z`;
}
