/** Reads the bytes of the segments of which a replica has no file, through the node's cache. */
import { setMaxListeners } from 'node:events';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { isLogboomError, type LogboomError } from '../../../../lib/base/errors.js';
import type {
  ByteRange,
  ColdReadOptions,
  ColdSegments,
  ColdUsage,
  FetchedRange,
  PlacedSegment,
  SegmentSource,
} from '../../../../lib/base/ports/segment-codec.js';
import type { RemoteSegments } from '../remote-segments.js';
import type { ColdCache, ColdLease } from './cold-cache.js';
import { joinRanges, type JoinLimits } from './joined-ranges.js';
import type { ColdEntry, ColdEntryKind } from './cold-entries.js';

/** The parts of a smaller file are smaller, so the gap that a request may span follows its size. */
export const joinLimitsOf = (fileBytes: number): JoinLimits => ({
  gapBytes: Math.max(16 * 2 ** 10, Math.min(64 * 2 ** 10, fileBytes / 64)),
  requestBytes: 4 * 2 ** 20,
});
/** One call has at most this many concurrent requests, so that permits remain for other calls. */
const width = 16;
const repairedMax = 256;

const wholeOf = ({ fileBytes }: PlacedSegment): ByteRange => ({ offset: 0, length: fileBytes });

/** A store that is being reopened must not cost the cache what it cannot get back without requests. */
const trueIfUnknown = (isLive: () => boolean) => (): boolean => {
  try {
    return isLive();
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return true;
  }
};

export class ColdReads implements ColdSegments {
  readonly #cache: ColdCache;
  readonly #remote: () => RemoteSegments;
  readonly #keyEnd: string;
  readonly #stopping = new AbortController();
  /**
   * The ids of recently repaired segments. These are fetched whole, because only a whole file is checked against its
   * hash.
   */
  readonly #repaired = new Set<number>();
  /** The ids of the whole files that each usage has counted, so that a file that is read many times counts once. */
  readonly #counted = new WeakMap<ColdUsage, Set<number>>();

  constructor(cache: ColdCache, partitionId: number, remote: () => RemoteSegments) {
    this.#cache = cache;
    this.#remote = remote;
    this.#keyEnd = `-${partitionId}`;
    setMaxListeners(0, this.#stopping.signal);
  }

  /** The signal for work that readers share, which aborts when the replica stops. */
  get signal(): AbortSignal {
    return this.#stopping.signal;
  }

  get prefetchBytes(): number {
    return this.#cache.prefetchBytes;
  }

  holds(segment: Pick<PlacedSegment, 'sealLsn'>): boolean {
    return this.#remote().holds(segment);
  }

  async ranges(segment: PlacedSegment, ranges: readonly ByteRange[], options: ColdReadOptions): Promise<Uint8Array[]> {
    const key = this.#keyOf(segment);
    const results: Uint8Array[] = ranges.map(() => new Uint8Array(0));
    const bySource = new Map<ColdEntry | undefined, (ByteRange & { readonly place: number })[]>();
    ranges.forEach(({ offset, length }, place) => {
      if (length === 0) return;
      const entry = this.#cache.find(key, { offset, length });
      if (!bySource.has(entry)) bySource.set(entry, []);
      bySource.get(entry)?.push({ offset, length, place });
    });
    const reads = [...bySource.values()].flatMap((members) => joinRanges(members, joinLimitsOf(segment.fileBytes)));
    await inParallel(reads, { width, signal: options.signal }, async ({ members, ...range }, signal) => {
      const bytes = await this.#range(segment, range, { ...options, signal });
      for (const { offset, length, place } of members)
        results[place] = bytes.subarray(offset - range.offset, offset - range.offset + length);
    });
    return results;
  }

  /**
   * Caches a range of a file that is being evicted, for as long as the segment is live and the cache has room.
   *
   * @param isLive throws a LogboomError while the replica cannot be read, and so does this method
   */
  async keep(segment: PlacedSegment, range: FetchedRange, isLive: () => boolean): Promise<void> {
    // No wait lies between this check and the new entry, so the purge of an erasure cannot miss the entry.
    if (!this.signal.aborted && isLive()) await this.#cache.put(this.#keyOf(segment), range, trueIfUnknown(isLive));
  }

  reserve(bytes: number, signal: AbortSignal): Promise<() => void> {
    return this.#cache.keptRanges.acquire(bytes, signal);
  }

  async repair(segment: PlacedSegment, signal: AbortSignal): Promise<void> {
    // A whole file that is still in memory was checked against its hash.
    const isVerified = ({ length, bytes }: ColdEntry): boolean => length === segment.fileBytes && bytes !== undefined;
    this.#cache.dropWhere((entry) => !isVerified(entry), this.#keyOf(segment));
    this.#repaired.add(segment.id);
    for (const id of this.#repaired) if (this.#repaired.size > repairedMax) this.#repaired.delete(id);
    await this.withWhole(segment, signal, async () => {});
  }

  /** The source is valid while `use` runs. If it is a path, the file may have been damaged or deleted from outside. */
  async withWhole<Result>(
    segment: PlacedSegment,
    signal: AbortSignal,
    use: (source: SegmentSource) => Promise<Result>,
    usage?: ColdUsage,
  ): Promise<Result> {
    const known = this.#cache.find(this.#keyOf(segment), wholeOf(segment));
    if (known !== undefined && usage !== undefined && !this.#countedFor(usage).has(segment.id)) {
      this.#countedFor(usage).add(segment.id);
      usage.cachedBytes += segment.fileBytes;
      this.#cache.countHit(segment.fileBytes);
    }
    const lease = known === undefined ? this.#fetchWhole(segment, usage) : this.#cache.lease(known);
    try {
      const path = this.#cache.pathOf(lease.entry);
      if (lease.bytes === undefined) return await use(path);
      const bytes = await this.#await(segment, lease.bytes, signal);
      return await use({ path, size: segment.fileBytes, ranges: [{ offset: 0, bytes }] });
    } finally {
      lease.release();
    }
  }

  /** Returns the path of the cached file, if the whole segment is cached on disk. */
  pathOf(segment: PlacedSegment): string | undefined {
    const entry = this.#cache.find(this.#keyOf(segment), wholeOf(segment));
    return entry !== undefined && entry.bytes === undefined ? this.#cache.pathOf(entry) : undefined;
  }

  /**
   * Starts fetching the whole file, unless that would delay a reader. Errors are ignored: a reader that needs the file
   * fetches it again.
   */
  prefetch(segment: PlacedSegment, usage?: ColdUsage): void {
    const cache = this.#cache;
    if (cache.find(this.#keyOf(segment), wholeOf(segment)) !== undefined || !cache.hasCapacityFor(segment.fileBytes))
      return;
    const lease = this.#fetchWhole(segment, usage);
    const release = (): void => lease.release();
    lease.bytes?.then(release, release);
  }

  /** Aborts the downloads, and drops this replica's cache entries. */
  stop(reason: LogboomError): void {
    this.#stopping.abort(reason);
    this.#cache.dropWhere(({ key }) => key.endsWith(this.#keyEnd));
  }

  async #range(segment: PlacedSegment, range: ByteRange, options: ColdReadOptions): Promise<Uint8Array> {
    const { isIndex, signal, usage = { requests: 0, bytes: 0, cachedBytes: 0 } } = options;
    for (;;) {
      const known = this.#cache.find(this.#keyOf(segment), range);
      const wanted = this.#repaired.has(segment.id) ? wholeOf(segment) : range;
      const lease = known ? this.#cache.lease(known) : this.#fetch(segment, wanted, isIndex ? 'index' : 'data');
      const start = range.offset - lease.entry.offset;
      try {
        const bytes =
          lease.bytes === undefined
            ? await this.#cache.read(lease.entry, range)
            : (await this.#await(segment, lease.bytes, signal)).subarray(start, start + range.length);
        if (bytes === undefined) continue;
        if (known === undefined) {
          usage.requests += 1;
          usage.bytes += wanted.length;
        } else {
          usage.cachedBytes += range.length;
          this.#cache.countHit(range.length);
        }
        return bytes;
      } finally {
        lease.release();
      }
    }
  }

  #fetchWhole(segment: PlacedSegment, usage: ColdUsage | undefined): ColdLease {
    if (usage !== undefined) {
      usage.requests += 1;
      usage.bytes += segment.fileBytes;
      this.#countedFor(usage).add(segment.id);
    }
    return this.#fetch(segment, wholeOf(segment), 'scan');
  }

  #countedFor(usage: ColdUsage): Set<number> {
    const ids = this.#counted.get(usage) ?? new Set();
    this.#counted.set(usage, ids);
    return ids;
  }

  #fetch(segment: PlacedSegment, range: ByteRange, kind: ColdEntryKind): ColdLease {
    const { signal } = this;
    signal.throwIfAborted();
    return this.#cache.fetch(this.#keyOf(segment), range, kind, () =>
      range.length === segment.fileBytes
        ? this.#remote().readWhole(segment, signal)
        : this.#remote().readRange(segment, range.offset, range.length, signal),
    );
  }

  #await(segment: PlacedSegment, bytes: Promise<Uint8Array>, signal: AbortSignal): Promise<Uint8Array> {
    return this.#cache.budget.awaitDownload(bytes, signal, (ms) =>
      this.#remote().unavailable(segment, `it has not answered for ${Math.round(ms / 1000)} s`),
    );
  }

  /** The codec requires a file's name to begin with the segment's id. */
  #keyOf({ id, sha256 }: PlacedSegment): string {
    return `${id}-${sha256.slice(0, 16)}${this.#keyEnd}`;
  }
}
