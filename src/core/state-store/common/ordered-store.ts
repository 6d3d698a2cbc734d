import type { Disk } from '../../../lib/base/ports/disk.js';
import type { Reservations } from '../../disk-space/disk-space.js';

/**
 * One ordered key-value database: LevelDB, or a simulated one with disk faults. Every implementation passes
 * test/contracts/ordered-store.ts.
 *
 * Only a flush guarantees durability. After a crash or power loss, `open` shows a prefix of the written batches, each
 * one whole. The prefix includes all batches that the last completed flush covered.
 *
 * The database may make a longer prefix durable in only two cases:
 *
 * - The total {@link memtableEntryCharge} of the writes since the open, or since the start of the last completed flush,
 *   exceeds `writeBufferBytes`.
 * - A flush is in progress. It may also persist writes that arrive while it runs.
 *
 * The state store avoids both cases for its index, and so controls exactly which prefix is durable (write-behind.ts).
 *
 * Keys are not empty, and begin with a byte above 0x00.
 */
export interface OrderedStore {
  /**
   * Writes in the order of the calls, each call atomically visible; resolves when readers see it. A write is not
   * durable before a flush. After a rejection every later call rejects too: a later write would leave a gap in the
   * prefix.
   */
  write(operations: readonly StoreOperation[]): Promise<void>;
  /** Reads one key synchronously. Returns undefined if the key is absent. */
  get(key: Uint8Array): Uint8Array | undefined;
  getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  /** Returns the entries with `from <= key < to` from a consistent view as of the call; see {@link StoreRange}. */
  scan(range: StoreRange): Promise<StoreEntry[]>;
  /** Returns a consistent view that later writes do not change. The caller must close it. */
  snapshot(): StoreSnapshot;
  /**
   * Makes every write that resolved before the call durable. Writes go on meanwhile. Rejects with StoreFailure when the
   * database has failed; it is then of no more use, and must be closed and reopened.
   */
  flush(): Promise<void>;
  /** Compacts a range that deletions have emptied, so that its space is reclaimed. Also persists earlier writes. */
  compactRange(from: Uint8Array, to: Uint8Array): Promise<void>;
  /**
   * Plans the removal of deleted and replaced values in the ranges from the database's files. After the steps have run
   * in order, the files hold no value that was deleted before the call, unless a snapshot that could see it was open
   * then. The call and each step also persist earlier writes. Only a StoreFailure makes the database unusable. A
   * database without files needs no purge.
   */
  planPurge?(ranges: readonly InclusiveKeyRange[], space: Reservations): Promise<PurgeStep[]>;
  /** Estimates the bytes that a range takes on disk. Unflushed writes do not count. */
  approximateBytes(from: Uint8Array, to: Uint8Array): Promise<number>;
  /** Closes without a flush, so unflushed writes are lost as in a crash. Closing twice is harmless. */
  close(): Promise<void>;
}

/** Both ends are included. */
export interface InclusiveKeyRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
}

export type PurgeStep = () => Promise<void>;

export type StoreOperation =
  | { readonly type: 'put'; readonly key: Uint8Array; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: Uint8Array };

export interface StoreEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

/**
 * A scan returns at most `limit` entries, ascending unless `reverse`, and ends with the entry that reaches `maxBytes`.
 */
export interface StoreRange {
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  readonly limit: number;
  readonly reverse?: boolean;
  readonly maxBytes?: number;
}

export type KeyRange = Omit<StoreRange, 'maxBytes'>;

export interface StoreSnapshot {
  get(key: Uint8Array): Uint8Array | undefined;
  scan(range: StoreRange): Promise<StoreEntry[]>;
  close(): Promise<void>;
}

/** Opens databases. A node uses LevelDB, and the simulator has its own provider. */
export interface OrderedStoreProvider {
  /**
   * The file system that holds the databases' directories. Callers may keep their own files there. Undefined if the
   * databases have no directories.
   */
  readonly fileSystem?: Disk;
  /**
   * Opens the database in `directory`, creating it if absent (in a way that survives power loss: staged, flushed,
   * renamed, parent synced). Deletes the database's own log first, so that it opens in the state of its last flush.
   *
   * @throws StoreFailure when it is corrupt or cannot be opened, or is open already
   */
  open(directory: string, options: OrderedStoreOptions): Promise<OrderedStore>;
}

export interface OrderedStoreOptions {
  /** The memtable's size. Below it the database persists nothing by itself. */
  readonly writeBufferBytes: number;
  /** The size of a table file that compaction writes. */
  readonly tableBytes: number;
  readonly blockCacheBytes: number;
  /** LevelDB's manifest is replaced when it has grown by this much. Default: 4 MiB. */
  readonly manifestGrowthBytesMax?: number;
}

/** The database failed; its contents beyond the last flush cannot be trusted. */
export class StoreFailure extends Error {
  override readonly name: string = 'StoreFailure';
}

/** The database itself detected corrupt files. Most corruption is detected only by the values' checksums. */
export class StoreCorruption extends StoreFailure {
  override readonly name = 'StoreCorruption';
}

/**
 * Returns an upper bound on the memtable bytes of one operation whose key and value total `bytes`. The sum over all
 * writes shows how near a database is to persisting something by itself.
 *
 * LevelDB's memtable is a skip list in an arena of 4 KiB blocks. An entry takes its key and value, 8 bytes of sequence,
 * at most 10 of lengths, and an aligned node of at most 12 pointers (1.33 on average). If a new entry does not fit into
 * a block, the rest of that block is lost, at most a quarter of it. Each block also has a pointer of its own.
 */
export function memtableEntryCharge(bytes: number): number {
  return Math.ceil(((bytes + memtableEntryOverheadBytes) * 4) / 3);
}
export const memtableEntryOverheadBytes = 64;
