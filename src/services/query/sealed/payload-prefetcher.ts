/**
 * Prefetches payloads for sequential readers of a sealed file. Their pages then need no round trip to the reading
 * thread, which decodes a few large windows instead of many small ones.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { asBuffer } from '../../../lib/base/byte-buffer.js';
import {
  pathOfSource,
  type PayloadsRead,
  type PayloadsWanted,
  type SegmentSource,
} from '../../../lib/base/ports/segment-codec.js';
import { SequentialReaders, type SequentialReader, type Visit } from '../../../lib/base/sequential-readers.js';
import type { PackedPayloads, BatchWindow } from './payloads.js';

export type LoadPayloads = (
  source: SegmentSource,
  wanted: PayloadsWanted | BatchWindow,
  signal?: AbortSignal,
) => Promise<PackedPayloads>;

export interface PrefetchLimits {
  /** The maximum size of all prefetched payloads. */
  readonly bytes: number;
  readonly readers: number;
  /** A reader that has been idle this long is dropped. */
  readonly idleMs: number;
  /**
   * The next file is prefetched only for a reader that has read this much, because a shorter read is likely to stop
   * before it.
   */
  readonly nextFileBytes: number;
}

/** A position is the index of a batch, negated for a reader that goes backward. So positions always rise. */
interface Ready {
  readonly from: number;
  readonly to: number;
  readonly bytes: Buffer;
  readonly bounds: Uint32Array;
}

interface Prefetch {
  readonly isCompact: boolean;
  calls: number;
  readBytes: number;
  ready: Ready[];
  /** The prefetch in progress, which never rejects. */
  loading: Promise<void> | undefined;
  /** Whether prefetching has reached the end of the file, or an error. The reader gets that error from its own read. */
  isExhausted: boolean;
  usedMs: number;
}

type Reader = SequentialReader & Prefetch;

/** Prefetching starts with this call in one direction. Reading the context of a record takes at most two in one direction. */
const callsMin = 3;
/** A window is at most this multiple of the bytes read so far, so that little is wasted on a reader that stops. */
const growth = 4;
const windowBytesMax = 4 * 2 ** 20;
/** A reader holds the current window, the next one, and the rest of the previous one. */
const windowsPerReader = 3;

export class PayloadPrefetcher {
  bytes = 0;
  readonly #load: LoadPayloads;
  readonly #limits: PrefetchLimits;
  readonly #readers = new SequentialReaders<Prefetch>({ visitsMax: 1 });
  #sweep: NodeJS.Timeout | undefined;

  constructor(load: LoadPayloads, limits: PrefetchLimits) {
    this.#load = load;
    this.#limits = limits;
  }

  async payloads(source: SegmentSource, wanted: PayloadsRead, signal?: AbortSignal): Promise<Uint8Array[]> {
    const { indexes, isCompact } = wanted;
    signal?.throwIfAborted();
    const reader = this.#readerOf(pathOfSource(source), wanted);
    const find = (): (Buffer | undefined)[] => indexes.map((index) => reader && payloadAt(reader, index));
    let found = find();
    if (reader?.loading !== undefined && found.includes(undefined)) {
      await orAborted(reader.loading, signal);
      found = find();
    }
    const missing = indexes.filter((_, at) => found[at] === undefined);
    if (missing.length > 0) {
      const { bytes, bounds } = await this.#load(source, { indexes: missing, isCompact }, signal);
      const all = asBuffer(bytes);
      let next = 0;
      found = found.map((payload) => payload ?? all.subarray(bounds[next], bounds[++next]));
    }
    const payloads = found as Buffer[];
    if (reader !== undefined) {
      for (const { length } of payloads) reader.readBytes += length;
      this.#prefetch(reader, source, wanted.next);
    }
    return payloads;
  }

  /** Returns undefined if the batches are not consecutive. */
  #readerOf(path: string, { indexes, isCompact }: PayloadsWanted): Reader | undefined {
    const low = indexes.reduce((a, b) => Math.min(a, b), Infinity);
    const high = indexes.reduce((a, b) => Math.max(a, b), -Infinity);
    if (high - low + 1 !== indexes.length) return undefined;
    const { reader } = this.#readers.record(keyOf(path, isCompact), low, high, newPrefetch(isCompact));
    reader.calls += 1;
    reader.usedMs = performance.now();
    this.#evict();
    return reader;
  }

  #prefetch(reader: Reader, source: SegmentSource, next?: string): void {
    const { isCompact, step, ready } = reader;
    if (step === undefined || reader.calls < callsMin || !this.#readers.all.has(reader)) return;
    const { low, high } = reader.visits[0] as Visit;
    const [from, to] = step === 1 ? [low, high + 1] : [-high, 1 - low];
    while (ready[0] !== undefined && ready[0].to <= from) this.bytes -= ready.shift()?.bytes.length ?? 0;
    if (reader.loading !== undefined || reader.isExhausted || (ready.at(-1)?.from ?? -Infinity) > to) return;
    const first = Math.max(to, ready.at(-1)?.to ?? to);
    const sharing = [...this.#readers.all].filter((each) => each.calls >= callsMin && !each.isExhausted).length;
    const share = this.#limits.bytes / windowsPerReader / sharing;
    const window = { first: step * first, step, bytes: Math.min(windowBytesMax, share, growth * reader.readBytes) };
    const keep = ({ bytes, bounds, endsFile }: PackedPayloads): void => {
      reader.isExhausted = bounds.length === 1;
      if (reader.isExhausted || !this.#readers.all.has(reader)) return;
      ready.push({ from: first, to: first + bounds.length - 1, bytes: asBuffer(bytes), bounds });
      this.bytes += bytes.length;
      this.#evict();
      const goesFar = reader.readBytes + bytes.length >= this.#limits.nextFileBytes;
      if (endsFile && goesFar && step === 1 && next !== undefined) this.#prefetchNextFile(next, reader);
    };
    reader.loading = this.#load(source, { ...window, isCompact })
      .then(keep, () => void (reader.isExhausted = true))
      .finally(() => (reader.loading = undefined));
  }

  /** Opening a file and decompressing its blocks takes as long as several pages do, and the reader would wait for all of that. */
  #prefetchNextFile(path: string, { isCompact, step, calls, readBytes }: Reader): void {
    const visits = [{ low: 0, high: -1, ordinal: 0, reads: 0 }];
    const reader = { ...newPrefetch(isCompact), key: keyOf(path, isCompact), step, visits, calls, readBytes };
    this.#readers.all.add(reader);
    this.#evict();
    this.#prefetch(reader, path);
  }

  #evict(): void {
    const { bytes, readers, idleMs } = this.#limits;
    const nowMs = performance.now();
    for (const reader of this.#readers.all) {
      if (this.bytes <= bytes && this.#readers.all.size <= readers && nowMs - reader.usedMs < idleMs) break;
      this.#readers.all.delete(reader);
      for (const window of reader.ready.splice(0)) this.bytes -= window.bytes.length;
    }
    if (this.#readers.all.size === 0 || this.#sweep !== undefined) return;
    this.#sweep = setTimeout(() => {
      this.#sweep = undefined;
      this.#evict();
    }, idleMs).unref();
  }
}

const keyOf = (path: string, isCompact: boolean): string => (isCompact ? `compact:${path}` : path);

const newPrefetch = (isCompact: boolean): Prefetch => ({
  isCompact,
  calls: 0,
  readBytes: 0,
  ready: [],
  loading: undefined,
  isExhausted: false,
  usedMs: performance.now(),
});

function payloadAt({ step = 1, ready }: Reader, index: number): Buffer | undefined {
  const position = step * index;
  for (const { from, to, bytes, bounds } of ready)
    if (position >= from && position < to) return bytes.subarray(bounds[position - from], bounds[position - from + 1]);
  return undefined;
}
