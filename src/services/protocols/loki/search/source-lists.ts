/** Renders the responses of ListSources as Loki's lists. Labels stay bytes, because a list may have thousands of sources. */
import { ByteBuffer } from '../../../../lib/base/byte-buffer.js';
import { Dictionary, LabelCursor, readSources, type EncodedSource } from '../../../query/for-any-thread.js';
import type { Messages } from '../../http/search/searches.js';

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
