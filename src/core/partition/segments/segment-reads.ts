/**
 * Reads the batches of a replica's segments through the codec, from the local file or else from the repository. An
 * unreadable file is recorded as damaged, which triggers its repair.
 */
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { LruCache } from '../../../lib/base/lru-cache.js';
import {
  SegmentUnreadable,
  type BatchTable,
  type PlacedSegment,
  type SegmentCodec,
  type SegmentReader,
  type SegmentPayloadsWanted,
  type SegmentSource,
} from '../../../lib/base/ports/segment-codec.js';
import { mib } from '../../../lib/base/units.js';
import { ColdBatches } from './cold/cold-batches.js';
import type { ColdReads } from './cold/cold-reads.js';
import type { SegmentFiles } from './segment-files.js';

/** The table of a whole segment of small batches has under 3 MiB, or 6 MiB after a merge. */
const cacheBytes = { tables: 24 * mib, spans: 8 * mib };
const tableBytes = { batch: 53, producer: 200 };

/** The codec and the recently decoded metadata, which all replicas of a node share. */
export class SegmentCache {
  readonly codec: SegmentCodec;
  readonly tables: Shared<BatchTable>;
  readonly spans: Shared<Float64Array>;

  constructor(codec: SegmentCodec) {
    this.codec = codec;
    this.tables = shared(
      new LruCache(cacheBytes.tables),
      ({ lsns, producers }) => tableBytes.batch * lsns.length + tableBytes.producer * producers.length,
    );
    this.spans = shared(new LruCache(cacheBytes.spans), (spans) => spans.byteLength + tableBytes.producer);
  }
}

type Shared<Value> = (key: string, load: () => Promise<Value>) => Promise<Value>;

/** A key has its file's hash in it, so a value is never out of date. Concurrent callers share one load. */
function shared<Value>(cache: LruCache<Value>, bytesOf: (value: Value) => number): Shared<Value> {
  const loading = new Map<string, Promise<Value>>();
  return (key, load) => {
    const known = cache.get(key);
    if (known !== undefined) return Promise.resolve(known);
    const loaded =
      loading.get(key) ??
      load()
        .then((value) => cache.set(key, value, bytesOf(value)))
        .finally(() => loading.delete(key));
    loading.set(key, loaded);
    return loaded;
  };
}

interface ReadPaths<Value> {
  local(path: string): Promise<Value>;
  remote(batches: ColdBatches, cold: ColdReads): Promise<Value>;
}

export class SegmentReads implements SegmentReader {
  readonly #files: SegmentFiles;
  readonly #cache: SegmentCache;
  readonly #hasOtherCopies: () => boolean;
  readonly #remote: { readonly batches: ColdBatches; readonly cold: ColdReads } | undefined;

  /** @param hasOtherCopies whether there is another replica or a repository to repair a file from */
  constructor(files: SegmentFiles, cache: SegmentCache, hasOtherCopies: () => boolean, cold?: ColdReads) {
    this.#files = files;
    this.#cache = cache;
    this.#hasOtherCopies = hasOtherCopies;
    this.#remote = cold && { cold, batches: new ColdBatches(cold, (segment) => this.isRemote(segment)) };
  }

  isRemote(segment: PlacedSegment): boolean {
    return !this.#files.has(segment) && this.#remote?.cold.holds(segment) === true;
  }

  table(segment: PlacedSegment, signal?: AbortSignal): Promise<BatchTable> {
    const { tables, codec } = this.#cache;
    return this.#lookUp(segment, tables, (source) => codec.table(source), signal);
  }

  producerSpans(segment: PlacedSegment, signal?: AbortSignal): Promise<Float64Array> {
    const { spans, codec } = this.#cache;
    return this.#lookUp(segment, spans, (source) => codec.producerSpans(source), signal);
  }

  payloads(segment: PlacedSegment, wanted: SegmentPayloadsWanted, signal?: AbortSignal): Promise<Uint8Array[]> {
    const { indexes, isCompact, neighbour } = wanted;
    const decode = (source: SegmentSource): Promise<Uint8Array[]> =>
      this.#cache.codec.payloads(source, { indexes, isCompact, next: this.#pathOf(neighbour?.(1)) }, signal);
    return this.#read(segment, {
      local: decode,
      remote: (batches, cold) => batches.payloads(segment, wanted, signal ?? cold.signal, decode),
    });
  }

  #pathOf(segment: PlacedSegment | undefined): string | undefined {
    return segment && (this.isRemote(segment) ? this.#remote?.cold.pathOf(segment) : this.#files.pathOf(segment));
  }

  #lookUp<Value>(
    segment: PlacedSegment,
    known: Shared<Value>,
    decode: (source: SegmentSource) => Promise<Value>,
    signal: AbortSignal | undefined,
  ): Promise<Value> {
    // Local and remote reads have separate keys, so that neither gets the other's failure or waits for it.
    const remoteKey = `remote:${this.#files.pathOf(segment)}`;
    const value = this.#read(segment, {
      local: (path) => known(path, () => decode(path)),
      remote: (batches) => known(remoteKey, () => batches.lookUp(segment, decode)),
    });
    return orAborted(value, signal);
  }

  async #read<Value>(segment: PlacedSegment, paths: ReadPaths<Value>): Promise<Value> {
    const path = this.#files.pathOf(segment);
    const remote = this.#remote;
    if (remote === undefined || !this.isRemote(segment)) {
      try {
        return await paths.local(path);
      } catch (error) {
        if (!(error instanceof SegmentUnreadable)) throw error;
        // `noteDamage` ignores a file that was deliberately deleted meanwhile.
        this.#files.noteDamage(segment, error.message);
        if (remote === undefined || !remote.cold.holds(segment)) throw this.#unreadable(segment, error);
        return paths.remote(remote.batches, remote.cold);
      }
    }
    return paths.remote(remote.batches, remote.cold).catch(async (error: unknown) => {
      if (!isLogboomError(error) || this.#files.problemOf(segment) === undefined) throw error;
      // Most of a damaged file can still be read.
      return paths.local(path).catch(() => Promise.reject(error));
    });
  }

  #unreadable(segment: PlacedSegment, { message }: SegmentUnreadable): LogboomError {
    const problem = `The sealed segment ${this.#files.pathOf(segment)} cannot be read: ${message}. It has seqs ${segment.fromSeq} to ${segment.toSeq - 1}.`;
    const facts = { segment: segment.id, from_seq: segment.fromSeq, to_seq: segment.toSeq };
    if (this.#hasOtherCopies()) {
      const remedy = 'This node fetches another copy; try again.';
      return new LogboomError('SEGMENT_UNAVAILABLE', `${problem} ${remedy}`, { facts, retryAfterMs: 1000 });
    }
    const remedy =
      'There is no other replica and no snapshot repository to repair it from: see docs/operate/recovery.md.';
    return new LogboomError('DATA_CORRUPT', `${problem} ${remedy}`, { facts });
  }
}
