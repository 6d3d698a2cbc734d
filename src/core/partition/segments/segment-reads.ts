/** Reads the batches of a replica's segment files through the codec, and turns what is wrong with a file into an error and a repair. */
import { orAborted } from '../../../lib/async/abort.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import {
  SegmentUnreadable,
  type BatchTable,
  type PayloadsRead,
  type SegmentCodec,
  type SegmentReader,
  type SegmentRef,
} from '../../../lib/base/ports/segment-codec.js';
import type { SegmentFiles } from './segment-files.js';

const mib = 2 ** 20;
/** The table of a whole segment of small batches has under 3 MiB. */
const cacheBytes = { tables: 24 * mib, spans: 8 * mib };
const tableBytes = { batch: 53, producer: 200 };

/** The codec, and what was decoded lately, for all replicas of a node. */
export class SegmentCache {
  readonly codec: SegmentCodec;
  readonly #tables: Shared<BatchTable>;
  readonly #spans: Shared<Float64Array>;

  constructor(clock: Clock, codec: SegmentCodec) {
    this.codec = codec;
    this.#tables = shared(
      new LruCache(clock, { bytesMax: cacheBytes.tables, ageMsMax: Infinity }),
      (path) => codec.table(path),
      ({ lsns, producers }) => tableBytes.batch * lsns.length + tableBytes.producer * producers.length,
    );
    this.#spans = shared(
      new LruCache(clock, { bytesMax: cacheBytes.spans, ageMsMax: Infinity }),
      (path) => codec.producerSpans(path),
      (spans) => spans.byteLength + tableBytes.producer,
    );
  }

  table(path: string): Promise<BatchTable> {
    return this.#tables(path);
  }

  producerSpans(path: string): Promise<Float64Array> {
    return this.#spans(path);
  }
}

type Shared<Value> = (path: string) => Promise<Value>;

/** A path has its file's hash in it, so a value is never out of date. Concurrent callers share one load. */
function shared<Value>(cache: LruCache<Value>, load: Shared<Value>, bytesOf: (value: Value) => number): Shared<Value> {
  const loading = new Map<string, Promise<Value>>();
  return (path) => {
    const known = cache.get(path);
    if (known !== undefined) return Promise.resolve(known);
    const loaded =
      loading.get(path) ??
      load(path)
        .then((value) => cache.set(path, value, bytesOf(value)))
        .finally(() => loading.delete(path));
    loading.set(path, loaded);
    return loaded;
  };
}

export class SegmentReads implements SegmentReader {
  readonly #files: SegmentFiles;
  readonly #cache: SegmentCache;
  readonly #hasOtherCopies: () => boolean;

  /** @param hasOtherCopies whether there is another replica or a repository to repair a file from */
  constructor(files: SegmentFiles, cache: SegmentCache, hasOtherCopies: () => boolean) {
    this.#files = files;
    this.#cache = cache;
    this.#hasOtherCopies = hasOtherCopies;
  }

  table(segment: SegmentRef, signal?: AbortSignal): Promise<BatchTable> {
    return this.#read(segment, (path) => orAborted(this.#cache.table(path), signal));
  }

  producerSpans(segment: SegmentRef, signal?: AbortSignal): Promise<Float64Array> {
    return this.#read(segment, (path) => orAborted(this.#cache.producerSpans(path), signal));
  }

  payloads(segment: SegmentRef, wanted: PayloadsRead<SegmentRef>, signal?: AbortSignal): Promise<Uint8Array[]> {
    const next = wanted.next && this.#files.pathOf(wanted.next);
    return this.#read(segment, (path) => this.#cache.codec.payloads(path, { ...wanted, next }, signal));
  }

  async #read<Value>(segment: SegmentRef, read: (path: string) => Promise<Value>): Promise<Value> {
    const path = this.#files.pathOf(segment);
    try {
      return await read(path);
    } catch (error) {
      if (!(error instanceof SegmentUnreadable)) throw error;
      this.#files.noteDamage(segment, error.message);
      const problem = `The sealed segment ${path} cannot be read: ${error.message}.`;
      const facts = { segment: segment.id };
      if (this.#hasOtherCopies()) {
        const remedy = 'This node fetches another copy; try again.';
        throw new LogboomError('SEGMENT_UNAVAILABLE', `${problem} ${remedy}`, { facts, retryAfterMs: 1000 });
      }
      const remedy =
        'There is no other replica and no snapshot repository to repair it from: see docs/operate/recovery.md.';
      throw new LogboomError('DATA_CORRUPT', `${problem} ${remedy}`, { facts });
    }
  }
}
