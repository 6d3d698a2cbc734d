/** Renders messages of Query and TailQuery as the items of Loki's `result`. */
import { QueryResponse, type Hit, type Series } from '../../../../lib/proto/generated/logboom/v1/query.js';
import { itemsJson, objectIfAny, objectOf, renderingTask } from '../../http/search/rendering.js';
import type { Messages } from '../../http/search/searches.js';

export interface ResultJob extends Messages {
  readonly type: 'streams' | 'matrix' | 'vector' | 'scalar';
  readonly isCategorized: boolean;
  /**
   * A tail sets this, because its reader shows entries in the order in which they are listed. `backward` reverses the
   * order of the hits.
   */
  readonly listing?: 'forward' | 'backward';
}

interface Stream {
  readonly stream: Record<string, string>;
  readonly values: unknown[];
}

export const lokiResultTask = renderingTask('loki-result', (job: ResultJob) => {
  const { hits, series } = QueryResponse.decode(Buffer.concat(job.messages));
  switch (job.type) {
    case 'streams':
      return itemsJson(streamsOf(job.listing === 'backward' ? hits.toReversed() : hits, job));
    case 'matrix':
      return itemsJson(series.map((one) => ({ metric: objectOf(one.labels), values: samplesOf(one) })));
    case 'vector':
      return itemsJson(series.map((one) => ({ metric: objectOf(one.labels), value: samplesOf(one)[0] })));
    case 'scalar':
      return itemsJson(series.flatMap(samplesOf).flat());
  }
});

/**
 * Readers put the entries of all streams into one list, and sort it by time. So that hits of equal time keep their
 * order, a label set is listed again where its hit would otherwise come before an earlier one.
 */
function streamsOf(hits: readonly Hit[], { isCategorized, listing }: ResultJob): Stream[] {
  const streams: Stream[] = [];
  const places = new Map<string, number>();
  let last = { place: 0, time: '' };
  // Neighbouring hits mostly have the same fields.
  let named = namedStream([]);
  for (const { timeUnixNanos: time, line, labels, attributes, parsed } of hits) {
    const fields = isCategorized ? labels : labels.concat(attributes, parsed);
    if (!areEqual(fields, named.fields)) named = namedStream(fields);
    const { stream, key } = named;
    let place = places.get(key);
    if (place === undefined || (place < last.place && (listing !== undefined || time === last.time))) {
      place = streams.push({ stream, values: [] }) - 1;
      places.set(key, place);
    }
    const categories = isCategorized
      ? [{ structuredMetadata: objectIfAny(attributes), parsed: objectIfAny(parsed) }]
      : [];
    streams[place]?.values.push([time, line.toString(), ...categories]);
    last = { place, time };
  }
  return streams;
}

type Fields = Hit['labels'];

const areEqual = (some: Fields, others: Fields): boolean =>
  some.length === others.length &&
  some.every(({ key, value }, at) => key === others[at]?.key && value === others[at].value);

/** The key does not depend on the order of the fields. */
function namedStream(fields: Fields): Pick<Stream, 'stream'> & { readonly fields: Fields; readonly key: string } {
  const stream = objectOf(fields);
  return { fields, stream, key: JSON.stringify(stream, Object.keys(stream).sort()) };
}

export function samplesOf({ timesUnixMs, values }: Omit<Series, 'labels'>): [seconds: number, value: string][] {
  return values.map((value, index) => [
    (timesUnixMs[index] as number) / 1000,
    Math.abs(value) === Infinity ? `${value > 0 ? '+' : '-'}Inf` : String(value),
  ]);
}
