/**
 * A node's cache of segments in the repository. Each entry holds the response to one request, or a range of an evicted file.
 * An entry stays in memory until its file is written, so no reader waits for the disk or for an eviction. An entry that
 * gets no disk space stays in memory until the memory is needed.
 */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { Timer } from '../../../../lib/base/ports/clock.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import type { Counter, Gauge } from '../../../../lib/base/ports/metrics.js';
import type { ByteRange, FetchedRange } from '../../../../lib/base/ports/segment-codec.js';
import type { DiskSpace } from '../../../disk-space/disk-space.js';
import { CacheFiles, diskBytesOf } from './cache-files.js';
import { ColdBudget } from './cold-budget.js';
import { ColdEntry, ColdEntries, type ColdEntryKind } from './cold-entries.js';
import { EvictionLists } from './eviction-lists.js';

export interface ColdOptions {
  readonly cacheBytes: number;
  readonly memoryBytes: number;
  readonly requests: number;
}

/** The options that apply when none are configured. */
export const uncachedOptions: ColdOptions = { cacheBytes: 0, memoryBytes: 2 ** 27, requests: 64 };

/** A lease protects its entry from eviction. The holder must call `release` exactly once. */
export interface ColdLease {
  readonly entry: ColdEntry;
  /** This is undefined if the entry must be read from its file. */
  readonly bytes: Promise<Uint8Array> | undefined;
  release(): void;
}

const sweepMs = 30_000;
/** The cache is not notified when a topic is deleted, so idle entries expire. */
const idleMsMax = { onDisk: 6 * 3_600_000, inMemory: 30_000 };
/** An earlier hit does not count as reuse, because one query returns to a footer within moments. */
const reuseAfterMs = 1000;
/** This limit bounds the memory of the entries' bookkeeping. */
const entriesMax = 100_000;
/** With this many writes and deletions pending, new entries are not written to disk. */
const backlogMax = 2048;

export class ColdCache {
  readonly budget: ColdBudget;
  /** The number of bytes that one reader may prefetch. */
  readonly prefetchBytes: number;
  /**
   * The memory budget for the ranges that searches hold. Downloads have a separate one, because searches wait for them
   * while holding this.
   */
  readonly keptRanges: Semaphore;
  readonly #clock: Environment['clock'];
  readonly #options: ColdOptions;
  readonly #files: CacheFiles;
  readonly #memory: Semaphore;
  readonly #entries = new ColdEntries();
  /** The entries that use or have reserved disk space. */
  readonly #lists = new EvictionLists<ColdEntry>();
  /** The entries that are only in memory, least recently used first, each with the function that releases its memory. */
  readonly #memoryOnly = new Map<ColdEntry, () => void>();
  /** The sizes of files that were dropped but are still leased, by name. These files still count as used space. */
  readonly #lingering = new Map<string, number>();
  readonly #hits: Counter;
  readonly #hitBytes: Counter;
  readonly #size: Gauge;
  #sweep: Timer | undefined;
  #count = 0;
  #isStopped = false;

  constructor(
    environment: Pick<Environment, 'clock' | 'disk' | 'logger' | 'metrics'>,
    space: DiskSpace,
    options: ColdOptions,
    directory: string,
  ) {
    const { cacheBytes, memoryBytes } = options;
    const { metrics } = environment;
    this.budget = new ColdBudget(environment, options.requests);
    this.prefetchBytes = memoryBytes / 4;
    this.keptRanges = new Semaphore(memoryBytes);
    this.#clock = environment.clock;
    this.#options = options;
    this.#files = new CacheFiles(environment, { directory, bytesMax: cacheBytes, space });
    space.onShortage(
      'cache',
      (bytes) => this.#evict(bytes),
      () => this.#files.bytes,
    );
    this.#memory = new Semaphore(memoryBytes);
    this.#hits = metrics.counter(
      'logboom_cold_cache_hits_total',
      'Ranges of segments in the repository that were found in the cache.',
    );
    this.#hitBytes = metrics.counter(
      'logboom_cold_cache_hit_bytes_total',
      'Bytes of the ranges that were found in the cache.',
    );
    this.#size = metrics.gauge(
      'logboom_cold_cache_bytes',
      'Disk space that the cache of segments in the repository has taken or reserved.',
    );
    for (const counter of [this.#hits, this.#hitBytes]) counter.add(0);
    this.#size.set(0);
    void this.#files.clear();
  }

  get usesDisk(): boolean {
    return this.#options.cacheBytes > 0;
  }

  /** Whether a download of this size would begin at once. */
  hasCapacityFor(length: number): boolean {
    let used = this.#memory.used;
    for (const entry of this.#memoryOnly.keys()) used -= entry.length;
    return !this.budget.isAwaited && !this.#memory.isAwaited && used + length <= this.#options.memoryBytes;
  }

  /** Returns an entry that covers the range, which may still be downloading. The lookup does not count as a use. */
  find(key: string, range: ByteRange): ColdEntry | undefined {
    return this.#entries.covering(key, range);
  }

  countHit(bytes: number): void {
    this.#hits.add(1);
    this.#hitBytes.add(bytes);
  }

  /**
   * Queues a download. The download is cancelled if all its leases are released before it starts.
   *
   * @param key the segment's `<id>-<hash>-<partition>`, which is the prefix of its file names
   */
  fetch(key: string, range: ByteRange, kind: ColdEntryKind, send: () => Promise<Uint8Array>): ColdLease {
    const entry = this.#add(key, range, kind);
    entry.bytes = this.#download(entry, send);
    entry.bytes.catch(() => this.drop(entry));
    return this.lease(entry);
  }

  /** Adds a part of an index that needs no download, unless memory is short. It is evicted like any other entry. */
  async put(key: string, { offset, bytes }: FetchedRange, isWanted: () => boolean): Promise<void> {
    const range = { offset, length: bytes.length };
    const releaseMemory = this.find(key, range) === undefined ? this.#memory.tryAcquire(range.length) : undefined;
    if (releaseMemory === undefined) return;
    const entry = this.#add(key, range, 'index');
    entry.isWanted = isWanted;
    entry.bytes = Promise.resolve(bytes);
    this.#reserve(entry);
    await this.#keep(entry, bytes, releaseMemory);
  }

  lease(entry: ColdEntry): ColdLease {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - entry.usedMs >= reuseAfterMs) entry.isReused = true;
    entry.usedMs = nowMs;
    if (entry.hasSpace) this.#lists.put(entry, entry.list);
    const releaseMemory = this.#memoryOnly.get(entry);
    if (releaseMemory !== undefined && this.#memoryOnly.delete(entry)) this.#memoryOnly.set(entry, releaseMemory);
    entry.leases += 1;
    const release = (): void => {
      if ((entry.leases -= 1) > 0) return;
      if (entry.queued !== undefined) this.drop(entry);
      if (this.#lingering.delete(entry.name)) this.#freeSpace(entry);
    };
    return { entry, bytes: entry.bytes, release };
  }

  pathOf({ name }: ColdEntry): string {
    return this.#files.pathOf(name);
  }

  /**
   * Reads from the file of a leased entry. If the file is lost, drops the entry and returns undefined. Offsets are
   * within the segment.
   */
  async read(entry: ColdEntry, { offset, length }: ByteRange): Promise<Uint8Array | undefined> {
    const bytes = await this.#files.read(entry.name, { offset: offset - entry.offset, length });
    if (bytes === undefined) this.drop(entry);
    return bytes;
  }

  drop(entry: ColdEntry): void {
    if (!this.#entries.delete(entry)) return;
    if (entry.leases === 0) entry.queued?.abort();
    this.#memoryOnly.get(entry)?.();
    this.#memoryOnly.delete(entry);
    if (!entry.hasSpace) return;
    entry.hasSpace = false;
    this.#lists.remove(entry);
    if (entry.leases > 0 && entry.bytes === undefined) this.#lingering.set(entry.name, entry.diskBytes);
    else this.#freeSpace(entry);
  }

  dropWhere(isUnwanted: (entry: ColdEntry) => boolean, key?: string): void {
    for (const entry of this.#entries.all(key)) if (isUnwanted(entry)) this.drop(entry);
  }

  /** Drops the entries of the segments that are not kept, and returns whether their files are gone. */
  purge(isKept: (partitionId: number, segmentId: number) => boolean): boolean {
    const isUnwanted = (name: string): boolean => {
      const [segmentId = '', , partitionId = ''] = name.split('-');
      return !isKept(Number.parseInt(partitionId, 10), Number(segmentId));
    };
    this.dropWhere(({ name }) => isUnwanted(name));
    return ![...this.#lingering.keys()].some(isUnwanted) && this.#files.ensureDeleted(isUnwanted);
  }

  /** Leaves nothing on the disk. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#sweep?.cancel();
    this.dropWhere(() => true);
    await this.#files.clear();
  }

  #add(key: string, range: ByteRange, kind: ColdEntryKind): ColdEntry {
    const name = `${key}.${(this.#count += 1)}`;
    const entry = new ColdEntry({ key, name, ...range, diskBytes: diskBytesOf(range.length), kind });
    entry.usedMs = this.#clock.monotonicMs();
    this.#entries.add(entry);
    this.#planSweep();
    return entry;
  }

  async #download(entry: ColdEntry, send: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const { signal } = (entry.queued = new AbortController());
    for (const spare of this.#memoryOnly.keys()) {
      if (this.#memory.used + entry.length <= this.#options.memoryBytes) break;
      this.drop(spare);
    }
    const releaseMemory = this.#memory.tryAcquire(entry.length) ?? (await this.#memory.acquire(entry.length, signal));
    try {
      const bytes = await this.budget.request(entry.length, signal, () => {
        entry.queued = undefined;
        this.#reserve(entry);
        return send();
      });
      void this.#keep(entry, bytes, releaseMemory);
      return bytes;
    } catch (error) {
      releaseMemory();
      throw error;
    }
  }

  async #keep(entry: ColdEntry, bytes: Uint8Array, releaseMemory: () => void): Promise<void> {
    const isWritten = entry.hasSpace && (await this.#files.write(entry.name, bytes, () => entry.hasSpace));
    if (isWritten) {
      entry.bytes = undefined;
      return releaseMemory();
    }
    entry.hasSpace = false;
    this.#lists.remove(entry);
    this.#report();
    if (!this.#entries.has(entry)) return releaseMemory();
    this.#memoryOnly.set(entry, releaseMemory);
    if (this.#memory.isAwaited || this.#entries.size > entriesMax) this.drop(entry);
  }

  #reserve(entry: ColdEntry): void {
    const { cacheBytes } = this.#options;
    const isKept = !this.#isStopped && this.#entries.has(entry) && this.#files.backlog < backlogMax;
    if (!isKept || entry.diskBytes > cacheBytes) return;
    while (this.#takenBytes + entry.diskBytes > cacheBytes || this.#entries.size > entriesMax) {
      const victim = this.#lists.victim(entry);
      if (victim === undefined) return;
      this.drop(victim);
    }
    entry.hasSpace = true;
    this.#lists.put(entry, entry.list);
    this.#report();
  }

  #evict(bytes: number): void {
    for (let left = bytes; left > 0;) {
      const victim = this.#lists.victim();
      if (victim === undefined) break;
      left -= victim.diskBytes;
      this.drop(victim);
    }
  }

  #freeSpace({ name }: ColdEntry): void {
    if (!this.#isStopped) this.#files.remove(name);
    this.#report();
  }

  get #takenBytes(): number {
    let bytes = this.#lists.bytes;
    for (const lingering of this.#lingering.values()) bytes += lingering;
    return bytes;
  }

  #report(): void {
    this.#size.set(this.#takenBytes);
  }

  /** An empty cache has no timer. */
  #planSweep(): void {
    if (this.#sweep !== undefined || this.#isStopped) return;
    this.#sweep = this.#clock.setTimer(sweepMs, () => void this.#sweepNow());
  }

  async #sweepNow(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const hasExpired = ({ usedMs, hasSpace, isWanted }: ColdEntry): boolean => {
      if (!hasSpace) return nowMs - usedMs >= idleMsMax.inMemory;
      return isWanted === undefined ? nowMs - usedMs >= idleMsMax.onDisk : !isWanted();
    };
    this.dropWhere((entry) => entry.leases === 0 && hasExpired(entry));
    const gone = await this.#files.check(
      (name) => this.#entries.named(name)?.hasSpace === true || this.#lingering.has(name),
    );
    for (const entry of gone.flatMap((name) => this.#entries.named(name) ?? [])) this.drop(entry);
    this.#sweep = undefined;
    if (this.#entries.size > 0 || this.#files.bytes > 0) this.#planSweep();
  }
}
