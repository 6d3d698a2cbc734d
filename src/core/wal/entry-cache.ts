/** Entries in memory: the newest of every partition, and older ones loaded on demand. */
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import type { RaftEntry } from '../raft/types.js';

/** The memory overhead per entry, besides its data. */
const entryOverheadBytes = 96;
const costOf = (entry: RaftEntry): number => entry.data.length + entryOverheadBytes;

/** The newest entries of one partition: contiguous, ending at its last LSN. Those not yet durable are always here. */
export class EntryWindow {
  private entries: RaftEntry[] = [];
  /** The number of evicted slots at the front of `entries`. */
  private head = 0;

  get length(): number {
    return this.entries.length - this.head;
  }

  /** The value has no meaning while the window is empty. */
  get first(): Lsn {
    return this.entries[this.head]?.lsn ?? asLsn(0);
  }

  has(lsn: Lsn): boolean {
    return this.length > 0 && lsn >= this.first && lsn < this.first + this.length;
  }

  slice(from: Lsn, to: Lsn, maxBytes: number): RaftEntry[] {
    return sliceEntries(this.entries, this.head + from - this.first, to - from, maxBytes);
  }

  push(entry: RaftEntry): void {
    this.entries.push(entry);
  }

  /** Forgets entries from `from` on; returns their cost. */
  cut(from: Lsn): number {
    if (from >= this.first + this.length) return 0;
    const keep = Math.max(0, Math.min(this.length, from - this.first));
    let cost = 0;
    for (const entry of this.entries.splice(this.head + keep)) cost += costOf(entry);
    return cost;
  }

  /** Forgets entries at or below `lsn`; returns their cost. */
  dropThrough(lsn: Lsn): number {
    let cost = 0;
    while (this.length > 0 && this.first <= lsn) {
      cost += costOf(this.entries[this.head] as RaftEntry);
      (this.entries as (RaftEntry | undefined)[])[this.head] = undefined;
      this.head++;
    }
    if (this.head > 64 && this.head > this.entries.length / 2) {
      this.entries = this.entries.slice(this.head);
      this.head = 0;
    }
    return cost;
  }
}

/** Returns at most `count` entries from `start`, cut so that their data stays under `maxBytes`, but at least one. */
function sliceEntries(entries: readonly RaftEntry[], start: number, count: number, maxBytes: number): RaftEntry[] {
  const result: RaftEntry[] = [];
  let bytes = 0;
  for (let slot = start; slot < start + count && slot < entries.length; slot++) {
    const entry = entries[slot] as RaftEntry;
    bytes += entry.data.length;
    if (result.length > 0 && bytes > maxBytes) break;
    result.push(entry);
  }
  return result;
}

/** The part of a partition's log that the cache uses. */
export interface CachedLog {
  readonly window: EntryWindow;
  readonly lastLsn: Lsn;
  readonly durableLsn: Lsn;
}

interface RecentChunk {
  readonly log: CachedLog;
  lastLsn: Lsn;
  bytes: number;
}

interface LoadedRange {
  readonly log: CachedLog;
  readonly first: Lsn;
  readonly entries: readonly RaftEntry[];
  readonly bytes: number;
}

/**
 * Bounds the total size of all partitions' windows, evicting the oldest chunk first. Also holds the loaded ranges, with
 * LRU eviction. Entries that are not durable yet are never evicted; the WAL's backpressure bounds them.
 */
export class EntryCache {
  private readonly recentBytesMax: number;
  private readonly loadedBytesMax: number;
  /** The unit of eviction: recent entries are tracked in chunks of about this size. */
  private readonly chunkBytes: number;
  private recentBytes = 0;
  private loadedBytes = 0;
  private chunks: RecentChunk[] = [];
  private chunksHead = 0;
  /** The ranges are ordered from least to most recently used. */
  private readonly loaded = new Set<LoadedRange>();

  constructor(recentBytesMax: number, loadedBytesMax: number) {
    this.recentBytesMax = recentBytesMax;
    this.chunkBytes = Math.min(64 * 1024, recentBytesMax / 16);
    this.loadedBytesMax = loadedBytesMax;
  }

  get bytes(): number {
    return this.recentBytes + this.loadedBytes;
  }

  append(log: CachedLog, entries: readonly RaftEntry[]): void {
    const [first] = entries;
    if (first === undefined) return;
    this.cut(log, first.lsn);
    let bytes = 0;
    for (const entry of entries) {
      log.window.push(entry);
      bytes += costOf(entry);
    }
    this.recentBytes += bytes;
    const lastLsn = asLsn(first.lsn + entries.length - 1);
    const chunk = this.chunks.at(-1);
    if (chunk?.log === log && chunk.bytes < this.chunkBytes) {
      chunk.lastLsn = lastLsn;
      chunk.bytes += bytes;
    } else this.chunks.push({ log, lastLsn, bytes });
  }

  /** Drops the entries from `from` on, because they are being replaced. */
  cut(log: CachedLog, from: Lsn): void {
    this.recentBytes -= log.window.cut(from);
    for (const range of this.loaded) {
      if (range.log === log && range.first + range.entries.length > from) this.forget(range);
    }
  }

  /**
   * Drops the loaded ranges that end at or below `through`. Otherwise the entries loaded for a follower's catch-up
   * would stay until later loads fill the cache.
   */
  dropLoadedThrough(log: CachedLog, through: Lsn): void {
    for (const range of this.loaded) {
      if (range.log === log && range.first + range.entries.length - 1 <= through) this.forget(range);
    }
  }

  /** Evicts recent entries above the limit, but only durable ones. */
  evict(): void {
    while (this.recentBytes > this.recentBytesMax && this.chunksHead < this.chunks.length) {
      const chunk = this.chunks[this.chunksHead] as RecentChunk;
      // A truncation may have removed the chunk's last entries. Their replacements are in a later chunk.
      const through = asLsn(Math.min(chunk.lastLsn, chunk.log.lastLsn));
      // Do not wait for an emptied log, such as a removed replica's: its entries will never become durable.
      if (chunk.log.window.length > 0 && through > chunk.log.durableLsn) break;
      this.recentBytes -= chunk.log.window.dropThrough(through);
      this.chunksHead++;
    }
    if (this.chunksHead > 64 && this.chunksHead > this.chunks.length / 2) {
      this.chunks = this.chunks.slice(this.chunksHead);
      this.chunksHead = 0;
    }
  }

  /** Returns the cached entries of [from, to), or undefined if `from` is not cached. */
  get(log: CachedLog, from: Lsn, to: Lsn, maxBytes: number): RaftEntry[] | undefined {
    if (log.window.has(from)) return log.window.slice(from, to, maxBytes);
    for (const range of this.loaded) {
      const start = from - range.first;
      if (range.log !== log || start < 0 || start >= range.entries.length) continue;
      this.loaded.delete(range);
      this.loaded.add(range);
      return sliceEntries(range.entries, start, to - from, maxBytes);
    }
    return undefined;
  }

  addLoaded(log: CachedLog, entries: readonly RaftEntry[]): void {
    const [first] = entries;
    if (first === undefined) return;
    let bytes = 0;
    for (const entry of entries) bytes += costOf(entry);
    const range = { log, first: first.lsn, entries, bytes };
    this.loaded.add(range);
    this.loadedBytes += bytes;
    for (const oldest of this.loaded) {
      // Keep the newest range, however large: the caller that loaded it is about to read it.
      if (this.loadedBytes <= this.loadedBytesMax || oldest === range) break;
      this.forget(oldest);
    }
  }

  private forget(range: LoadedRange): void {
    if (this.loaded.delete(range)) this.loadedBytes -= range.bytes;
  }
}
