/** Finds the records of one page that have the same source as given records. */
import type { Task } from '../../../lib/platform/worker-pool.js';
import type { Direction } from '../../../core/streams/index.js';
import type { Labels } from '../common/records.js';
import { plainEntry } from '../pipeline/plain-entry.js';
import { BatchReader } from '../records/batch-reader.js';
import { encodeHit } from '../records/hit.js';
import { noSource, type Slice } from './pages.js';

/** A forward request covers the record itself and those after it; a backward request covers those before it. */
export interface NeighbourRequest {
  readonly seq: number;
  /** The source is undefined until a page has contained the record. */
  readonly source: string | undefined;
  readonly count: number;
}

export interface NeighboursInput {
  readonly topic: string;
  readonly shard: number;
  /** The slices are in ascending order. */
  readonly slices: readonly Slice[];
  readonly direction: Direction;
  readonly wanted: readonly NeighbourRequest[];
  readonly bytesMax: number;
}

export interface Neighbours {
  /** One result per request, with its seqs ordered in the direction of the search. */
  readonly found: readonly { readonly source: string | undefined; readonly seqs: readonly number[] }[];
  /** The encoded hits by seq, or undefined if they exceed `bytesMax`. */
  readonly hits: ReadonlyMap<number, Uint8Array> | undefined;
}

export const neighboursTask: Task<NeighboursInput, Neighbours> = {
  name: 'neighbours',
  run({ topic, shard, slices, direction, wanted, bytesMax }) {
    const reader = new BatchReader(topic);
    const firstSeq = slices[0]?.window.fromSeq ?? 0;
    const sources = sourcesOf(reader, slices);
    const found = wanted.map(({ seq, count, source = sources[seq - firstSeq] }) => {
      const seqs: number[] = [];
      const step = direction === 'forward' ? 1 : -1;
      if (source === noSource) return { source, seqs };
      let at = step === 1 ? Math.max(0, seq - firstSeq) : Math.min(sources.length, seq - firstSeq) - 1;
      for (; at >= 0 && at < sources.length && seqs.length < count; at += step) {
        if (sources[at] === source) seqs.push(firstSeq + at);
      }
      return { source, seqs };
    });
    const needed = new Set(found.flatMap(({ seqs }) => seqs));
    const hits = new Map<number, Uint8Array>();
    let bytes = 0;
    for (const slice of slices) {
      if (hits.size === needed.size) break;
      for (reader.open(slice); reader.next();) {
        if (!needed.has(reader.seq)) continue;
        const hit = encodeHit(plainEntry(reader), shard).bytes;
        if ((bytes += hit.length) > bytesMax) return { found, hits: undefined };
        hits.set(reader.seq, hit);
      }
    }
    return { found, hits };
  },
};

/** Returns a key for each record of the page. Records of the same source have equal keys. */
function sourcesOf(reader: BatchReader, slices: readonly Slice[]): string[] {
  const sources: string[] = [];
  for (const slice of slices) {
    const known = new Map<Labels, string>();
    const { fromSeq, toSeq } = slice.window;
    const first = sources.length;
    for (let seq = fromSeq; seq < toSeq; seq += 1) sources.push(noSource);
    reader.open(slice);
    while (reader.nextFrom(0, fromSeq) && reader.seq < toSeq) {
      const { labels } = reader;
      // Every record has the label `topic`.
      const source =
        known.get(labels) ??
        JSON.stringify(labels.size === 1 ? slice.producerId : [...labels].sort(([a], [b]) => (a < b ? -1 : 1)));
      known.set(labels, source);
      sources[first + reader.seq - fromSeq] = source;
    }
  }
  return sources;
}
