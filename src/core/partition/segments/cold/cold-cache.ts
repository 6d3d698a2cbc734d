/**
 * A node's cache of segments in the repository. Each entry holds the response to one request. An entry stays in memory
 * until its file is written, so no reader waits for the disk or for an eviction. An entry that gets no disk space stays
 * in memory until the memory is needed.
 */
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { Timer } from '../../../../lib/base/ports/clock.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import type { Counter, Gauge } from '../../../../lib/base/ports/metrics.js';
import type { ByteRange } from '../../../../lib/base/ports/segment-codec.js';
import { CacheFiles, diskBytesOf } from './cache-files.js';
import { ColdBudget } from './cold-budget.js';
import { Piece, Pieces, type PieceKind } from './pieces.js';
import { Shelves } from './shelves.js';

export interface ColdOptions {
  readonly cacheBytes: number;
  readonly memoryBytes: number;
  readonly requests: number;
  /** The number of bytes that the cache leaves free on the disk. */
  readonly freeBytesMin: number;
}

/** The options that apply when none are configured. */
export const uncachedOptions: ColdOptions = { cacheBytes: 0, memoryBytes: 2 ** 27, requests: 64, freeBytesMin: 0 };

/** A lease protects its entry from eviction. The holder must call `release` exactly once. */
export interface Lease {
  readonly piece: Piece;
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
const piecesMax = 100_000;
/** With this many writes and deletions pending, new entries are not written to disk. */
const backlogMax = 2048;

export class ColdCache {
  readonly budget: ColdBudget;
  /** The number of bytes that one reader may prefetch. */
  readonly aheadBytes: number;
  /**
   * The memory budget for the ranges that searches hold. Downloads have a separate one, because searches wait for them
   * while holding this.
   */
  readonly keptRanges: Semaphore;
  readonly #clock: Environment['clock'];
  readonly #options: ColdOptions;
  readonly #files: CacheFiles;
  readonly #memory: Semaphore;
  readonly #pieces = new Pieces();
  /** The entries that use or have reserved disk space. */
  readonly #shelves = new Shelves<Piece>();
  /** The entries that are only in memory, least recently used first, each with the function that releases its memory. */
  readonly #spare = new Map<Piece, () => void>();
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
    options: ColdOptions,
    directory: string,
  ) {
    const { cacheBytes, memoryBytes, freeBytesMin } = options;
    const { metrics } = environment;
    this.budget = new ColdBudget(environment, options.requests);
    this.aheadBytes = memoryBytes / 4;
    this.keptRanges = new Semaphore(memoryBytes);
    this.#clock = environment.clock;
    this.#options = options;
    this.#files = new CacheFiles(environment, { directory, bytesMax: cacheBytes, freeBytesMin });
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

  /** Whether a download of this size would begin at once. */
  hasRoomFor(length: number): boolean {
    let used = this.#memory.used;
    for (const piece of this.#spare.keys()) used -= piece.length;
    return !this.budget.isAwaited && !this.#memory.isAwaited && used + length <= this.#options.memoryBytes;
  }

  /** Returns an entry that covers the range, which may still be downloading. The lookup does not count as a use. */
  find(key: string, range: ByteRange): Piece | undefined {
    return this.#pieces.covering(key, range);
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
  fetch(key: string, range: ByteRange, kind: PieceKind, send: () => Promise<Uint8Array>): Lease {
    const name = `${key}.${(this.#count += 1)}`;
    const piece = new Piece({ key, name, ...range, diskBytes: diskBytesOf(range.length), kind });
    piece.usedMs = this.#clock.monotonicMs();
    this.#pieces.add(piece);
    this.#planSweep();
    piece.bytes = this.#download(piece, send);
    piece.bytes.catch(() => this.drop(piece));
    return this.lease(piece);
  }

  lease(piece: Piece): Lease {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs - piece.usedMs >= reuseAfterMs) piece.isReused = true;
    piece.usedMs = nowMs;
    if (piece.hasSpace) this.#shelves.put(piece, piece.shelf);
    const giveBack = this.#spare.get(piece);
    if (giveBack !== undefined && this.#spare.delete(piece)) this.#spare.set(piece, giveBack);
    piece.leases += 1;
    const release = (): void => {
      if ((piece.leases -= 1) > 0) return;
      if (piece.turn !== undefined) this.drop(piece);
      if (this.#lingering.delete(piece.name)) this.#freeSpace(piece);
    };
    return { piece, bytes: piece.bytes, release };
  }

  pathOf({ name }: Piece): string {
    return this.#files.pathOf(name);
  }

  /**
   * Reads from the file of a leased entry. If the file is lost, drops the entry and returns undefined. Offsets are
   * within the segment.
   */
  async read(piece: Piece, { offset, length }: ByteRange): Promise<Uint8Array | undefined> {
    const bytes = await this.#files.read(piece.name, { offset: offset - piece.offset, length });
    if (bytes === undefined) this.drop(piece);
    return bytes;
  }

  drop(piece: Piece): void {
    if (!this.#pieces.delete(piece)) return;
    if (piece.leases === 0) piece.turn?.abort();
    this.#spare.get(piece)?.();
    this.#spare.delete(piece);
    if (!piece.hasSpace) return;
    piece.hasSpace = false;
    this.#shelves.take(piece);
    if (piece.leases > 0 && piece.bytes === undefined) this.#lingering.set(piece.name, piece.diskBytes);
    else this.#freeSpace(piece);
  }

  dropWhere(isUnwanted: (piece: Piece) => boolean, key?: string): void {
    for (const piece of this.#pieces.all(key)) if (isUnwanted(piece)) this.drop(piece);
  }

  /** Drops the entries of the segments that are not kept, and returns whether their files are gone. */
  purge(isKept: (partitionId: number, segmentId: number) => boolean): boolean {
    const isUnwanted = (name: string): boolean => {
      const [segmentId = '', , partitionId = ''] = name.split('-');
      return !isKept(Number.parseInt(partitionId, 10), Number(segmentId));
    };
    this.dropWhere(({ name }) => isUnwanted(name));
    return ![...this.#lingering.keys()].some(isUnwanted) && this.#files.lacks(isUnwanted);
  }

  /** Leaves nothing on the disk. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#sweep?.cancel();
    this.dropWhere(() => true);
    await this.#files.clear();
  }

  async #download(piece: Piece, send: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const { signal } = (piece.turn = new AbortController());
    for (const spare of this.#spare.keys()) {
      if (this.#memory.used + piece.length <= this.#options.memoryBytes) break;
      this.drop(spare);
    }
    const giveBack = this.#memory.tryAcquire(piece.length) ?? (await this.#memory.acquire(piece.length, signal));
    try {
      const bytes = await this.budget.request(piece.length, signal, () => {
        piece.turn = undefined;
        this.#reserve(piece);
        return send();
      });
      void this.#keep(piece, bytes, giveBack);
      return bytes;
    } catch (error) {
      giveBack();
      throw error;
    }
  }

  async #keep(piece: Piece, bytes: Uint8Array, giveBack: () => void): Promise<void> {
    const isWritten = piece.hasSpace && (await this.#files.write(piece.name, bytes, () => piece.hasSpace));
    if (isWritten) {
      piece.bytes = undefined;
      return giveBack();
    }
    piece.hasSpace = false;
    this.#shelves.take(piece);
    this.#report();
    if (!this.#pieces.has(piece)) return giveBack();
    this.#spare.set(piece, giveBack);
    if (this.#memory.isAwaited || this.#pieces.size > piecesMax) this.drop(piece);
  }

  #reserve(piece: Piece): void {
    const { cacheBytes } = this.#options;
    const isKept = !this.#isStopped && this.#pieces.has(piece) && this.#files.backlog < backlogMax;
    if (!isKept || piece.diskBytes > cacheBytes) return;
    while (this.#takenBytes + piece.diskBytes > cacheBytes || this.#pieces.size > piecesMax) {
      const victim = this.#shelves.victim(piece);
      if (victim === undefined) return;
      this.drop(victim);
    }
    piece.hasSpace = true;
    this.#shelves.put(piece, piece.shelf);
    this.#report();
  }

  #freeSpace({ name }: Piece): void {
    if (!this.#isStopped) this.#files.remove(name);
    this.#report();
  }

  get #takenBytes(): number {
    let bytes = this.#shelves.bytes;
    for (const lingering of this.#lingering.values()) bytes += lingering;
    return bytes;
  }

  #report(): void {
    this.#size.set(this.#takenBytes);
  }

  /** A node that has read nothing has no timer. */
  #planSweep(): void {
    if (this.#sweep !== undefined || this.#isStopped) return;
    this.#sweep = this.#clock.setTimer(sweepMs, () => void this.#sweepNow());
  }

  async #sweepNow(): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    this.dropWhere(
      ({ leases, usedMs, hasSpace }) =>
        leases === 0 && nowMs - usedMs >= (hasSpace ? idleMsMax.onDisk : idleMsMax.inMemory),
    );
    const { gone, lackingBytes } = await this.#files.check(
      (name) => this.#pieces.named(name)?.hasSpace === true || this.#lingering.has(name),
    );
    for (const piece of gone.flatMap((name) => this.#pieces.named(name) ?? [])) this.drop(piece);
    for (let left = lackingBytes; left > 0;) {
      const victim = this.#shelves.victim();
      if (victim === undefined) break;
      left -= victim.diskBytes;
      this.drop(victim);
    }
    this.#sweep = undefined;
    if (this.#pieces.size > 0 || this.#files.bytes > 0) this.#planSweep();
  }
}
