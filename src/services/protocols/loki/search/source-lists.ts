/**
 * Renders the sources of ListSources, or the series of a query, as Loki's lists and volumes. In a list, labels stay
 * bytes, because it may have thousands of sources.
 */
import { ByteBuffer } from '../../../../lib/base/byte-buffer.js';
import { ListSourcesResponse, QueryResponse, type Series } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { Dictionary, LabelCursor, readSources, type EncodedSource } from '../../../query/for-any-thread.js';
import { objectOf, renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';
import { samplesOf } from './result-task.js';
import { lokiWarningsOf } from './warnings.js';

export interface SourcesJob extends Messages {
  readonly list: 'names' | 'values' | 'series' | 'detected-labels' | 'totals';
  /** Further fields of the response. */
  readonly fields: object;
}

/** The result has a buffer of its own. */
export function renderSources({ messages, list, fields }: SourcesJob): Uint8Array<ArrayBuffer> {
  const { sources, names } = readSources(messages);
  const out = new JsonWriter(1024);
  if (list === 'values' || list === 'series') {
    out.raw('{"status":"success","data":[');
    if (list === 'values') writeValues(out, sources);
    // A source may match several selectors.
    else writeSeries(out, messages.length > 1 ? distinct(sources) : sources);
    const rest = JSON.stringify(fields).slice(1);
    out.raw(rest === '}' ? ']}' : `],${rest}`);
  } else {
    const own = list === 'names' ? { status: 'success', data: names } : summaries[list](sources);
    out.raw(JSON.stringify({ ...own, ...fields }));
  }
  return out.written as Uint8Array<ArrayBuffer>;
}

const summaries = {
  totals: (sources: readonly EncodedSource[]): object => ({
    entries: sources.reduce((sum, { records }) => sum + records, 0),
    bytes: sources.reduce((sum, { bytes }) => sum + bytes, 0),
  }),
  'detected-labels'(sources: readonly EncodedSource[]): object {
    const pairs = new Dictionary();
    const counts = new Map<string, number>();
    for (const source of sources) {
      for (const label = new LabelCursor(source); label.next();) {
        const { size } = pairs;
        if (pairs.add(source.message, label.nameStart, label.valueEnd) < size) continue;
        const name = source.message.toString('utf8', label.nameStart, label.nameEnd);
        counts.set(name, (counts.get(name) ?? 0) + 1);
      }
    }
    return { detectedLabels: [...counts.keys()].sort().map((label) => ({ label, cardinality: counts.get(label) })) };
  },
};

function distinct(sources: readonly EncodedSource[]): EncodedSource[] {
  const seen = new Dictionary();
  return sources.filter(({ message, start, end }) => seen.size === seen.add(message, start, end));
}

function writeValues(out: JsonWriter, sources: readonly EncodedSource[]): void {
  const start = out.length;
  for (const source of sources) {
    for (const label = new LabelCursor(source); label.next();) {
      if (out.length > start) out.raw(',');
      out.string(source.message, label.valueStart, label.valueEnd);
    }
  }
}

function writeSeries(out: JsonWriter, sources: readonly EncodedSource[]): void {
  for (const source of sources) {
    out.raw(source === sources[0] ? '{' : ',{');
    const start = out.length;
    for (const label = new LabelCursor(source); label.next();) {
      if (out.length > start) out.raw(',');
      out.string(source.message, label.nameStart, label.nameEnd);
      out.raw(':');
      out.string(source.message, label.valueStart, label.valueEnd);
    }
    out.raw('}');
  }
}

const quote = 0x22;
const backslash = 0x5c;

class JsonWriter extends ByteBuffer {
  raw(text: string): void {
    const length = text.length === 1 ? 1 : Buffer.byteLength(text);
    this.reserve(length);
    this.text(text, length);
  }

  /** Writes UTF-8 as a string. */
  string(source: Buffer, start: number, end: number): void {
    this.reserve(end - start + 2);
    const { bytes } = this;
    let to = this.length;
    bytes[to++] = quote;
    for (let from = start; from < end; from += 1) {
      const byte = (bytes[to++] = source[from] as number);
      if (byte < 0x20 || byte === quote || byte === backslash)
        return this.raw(JSON.stringify(source.toString('utf8', start, end)));
    }
    bytes[to++] = quote;
    this.length = to;
  }
}

export const lokiSourcesTask = renderingTask('loki-sources', renderSources);

export interface VolumeJob extends Messages {
  /**
   * If this is set, the messages come from ListSources, and give one sample at this time. Otherwise they come from
   * Query.
   */
  readonly timeMs: number | undefined;
  /** Sources without one of these labels do not count. */
  readonly targets: readonly string[];
  /** The result has one series per label name, summed over its values. */
  readonly isByName: boolean;
  /** If this is set, the series of each message are the sum for the label name at the same index. */
  readonly sumNames?: readonly string[] | undefined;
  readonly limit: number;
  readonly warnings: readonly string[];
}

export const lokiVolumeTask = renderingTask('loki-volume', (job: VolumeJob) => {
  const { timeMs, targets, isByName, limit } = job;
  const found =
    timeMs === undefined
      ? seriesOf(job)
      : ListSourcesResponse.decode(Buffer.concat(job.messages)).sources.map(({ labels, bytes }) => ({
          labels,
          timesUnixMs: [timeMs],
          values: [bytes],
        }));
  const counted = found.filter(
    ({ labels }) => job.sumNames !== undefined || targets.every((name) => labels.some(({ key }) => key === name)),
  );
  const ranked = (isByName ? summedByName(counted) : counted)
    .map((series) => ({ series, total: sum(series.values) }))
    .sort((one, other) => other.total - one.total);
  const result = ranked.slice(0, limit).map(({ series }) => ({
    metric: objectOf(series.labels),
    ...(timeMs === undefined ? { values: samplesOf(series) } : { value: samplesOf(series)[0] }),
  }));
  const cut = ranked.length > limit && `These are the ${limit} largest of ${ranked.length} series.`;
  return JSON.stringify({
    status: 'success',
    warnings: lokiWarningsOf([], ...job.warnings, cut),
    data: { resultType: timeMs === undefined ? 'matrix' : 'vector', result },
  });
});

function seriesOf({ messages, sumNames }: VolumeJob): Series[] {
  return messages.flatMap((message, at) => {
    const { series } = QueryResponse.decode(message);
    const key = sumNames?.[at];
    return key === undefined ? series : series.map((sum) => ({ ...sum, labels: [{ key, value: '' }] }));
  });
}

function summedByName(all: readonly Series[]): Series[] {
  const sums = new Map<string, Map<number, number>>();
  for (const { labels, timesUnixMs, values } of all) {
    for (const { key } of labels) {
      const byTime = sums.get(key) ?? new Map<number, number>();
      sums.set(key, byTime);
      for (const [index, time] of timesUnixMs.entries())
        byTime.set(time, (byTime.get(time) ?? 0) + (values[index] ?? 0));
    }
  }
  return [...sums].map(([key, byTime]) => {
    const timesUnixMs = [...byTime.keys()].sort((one, other) => one - other);
    return { labels: [{ key, value: '' }], timesUnixMs, values: timesUnixMs.map((time) => byTime.get(time) ?? 0) };
  });
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
