/** {@link OrderedStore} on LevelDB, through classic-level. */
import { ClassicLevel } from 'classic-level';

import { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { assert } from '../../../lib/base/assert.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { parentOf, type Disk } from '../../../lib/base/ports/disk.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import type { Reservations } from '../../disk-space/disk-space.js';
import {
  type InclusiveKeyRange,
  type OrderedStore,
  type OrderedStoreOptions,
  type OrderedStoreProvider,
  type PurgeStep,
  type StoreEntry,
  StoreCorruption,
  StoreFailure,
  type StoreOperation,
  type StoreRange,
  type StoreSnapshot,
} from '../common/ordered-store.js';
import { linkCopy, ManifestGrowth } from './manifest.js';
import { dropMessages, lastLoggedError } from './messages.js';
import type { TableCheck } from './table-check.js';
import { planTablePurge } from './table-purge.js';
import { fileNumber, TableSync } from './table-sync.js';

type Database = ClassicLevel<Uint8Array, Uint8Array>;
type DatabaseSnapshot = ReturnType<Database['snapshot']>;

/** These must be the real disk and clock, because LevelDB itself bypasses the ports. */
interface StoreEnvironment {
  readonly disk: Disk;
  readonly clock: Clock;
  readonly logger?: Logger;
}

/**
 * A snapshot that a caller holds. LevelDB's snapshots end with their database, so a view that begins during a reopening gets its
 * own only afterwards. Until then it reads the current state, which does not change because writes wait.
 */
interface View {
  snapshot: DatabaseSnapshot | undefined;
}

/** This key sorts before all others, which begin with a byte above 0x00. It gives `compactRange` an empty range. */
const belowEveryKey = Uint8Array.of(0);
/**
 * Bytes that one step of a scan copies out of LevelDB, so that a step blocks a pool thread for only a few milliseconds.
 */
const scanStepBytes = 1 << 20;
const scanStepEntries = 1024;
/** A table is mapped, and its file descriptor closed at once: this bounds mappings, not descriptors. */
const openTablesMax = 500;
/** LevelDB's messages are kept for this many flushes. A busy database writes 100 MB of them a day. */
const messageFlushesMax = 100;
/** A database that is flushed every ten seconds reaches this in a few days. */
const manifestGrowthBytesDefault = 4 << 20;

/**
 * Directories that this process has open. LevelDB's own lock is not enough: `open` deletes the logs before LevelDB
 * takes that lock.
 */
const openDirectories = new Set<string>();

export class LevelDbProvider implements OrderedStoreProvider {
  readonly #environment: StoreEnvironment;
  readonly #tableCheck: TableCheck | undefined;

  constructor(environment: StoreEnvironment, tableCheck?: TableCheck) {
    this.#environment = environment;
    this.#tableCheck = tableCheck;
  }

  get fileSystem(): Disk {
    return this.#environment.disk;
  }

  /** @param directory an absolute path */
  async open(directory: string, options: OrderedStoreOptions): Promise<OrderedStore> {
    assert(directory.startsWith('/'), () => `the directory of a database is absolute, this one is ${directory}`);
    const { disk } = this.#environment;
    if (openDirectories.has(directory)) throw new StoreFailure(`${directory} is open already in this process`);
    openDirectories.add(directory);
    const close = (): void => void openDirectories.delete(directory);
    try {
      await disk.removeTree(stagingOf(directory));
      if (!(await disk.exists(directory))) await create(this.#environment, directory, options);
      await syncName(disk, directory);
      await deleteLogs(disk, directory);
      const check = await this.#tableCheck?.begin(directory);
      const database = await openDatabase(directory, options, false);
      try {
        await check?.opened(database.getProperty('leveldb.sstables'));
      } catch (error) {
        // Close the database directly. Closing the store would remove the marker file, and the next start must repeat
        // the check.
        await database.close();
        throw error;
      }
      const store = new LevelDbStore(this.#environment, database, directory, options, async () => {
        await check?.closed();
        close();
      });
      // Opening switched LevelDB to a new manifest, and the end of the old one may be unsynced. Without this sync, a
      // power loss could revert to the old manifest and lose data that was already reported as persisted.
      await disk.syncDirectory(directory).catch(async (error: unknown) => {
        await store.close();
        throw error;
      });
      return store;
    } catch (error) {
      close();
      throw failure(`cannot open the database ${directory}`, error);
    }
  }
}

const stagingOf = (path: string): string => `${path}.creating`;

/**
 * LevelDB does not sync the first manifest of a new database, so a power loss can leave that database missing or
 * corrupt. The first flush does sync a manifest. The database is therefore created in a staging directory, flushed, and
 * then renamed. The final path holds either a complete database or none.
 */
async function create(environment: StoreEnvironment, path: string, options: OrderedStoreOptions): Promise<void> {
  const { disk } = environment;
  const staging = stagingOf(path);
  await makeDirectoryDurably(disk, parentOf(path));
  const store = new LevelDbStore(environment, await openDatabase(staging, options, true), staging, options);
  try {
    await store.flush();
  } finally {
    await store.close();
  }
  await disk.rename(staging, path);
}

/**
 * Syncs the directory entries of the database and its parent, even for an existing database: the process that created
 * them may have died before syncing. A power loss would then lose the entry, and with it everything flushed into the
 * database since.
 */
async function syncName(disk: Disk, path: string): Promise<void> {
  await disk.syncDirectory(parentOf(path));
  await disk.syncDirectory(parentOf(parentOf(path)));
}

/** Makes a directory and any missing ancestors, and syncs each new directory entry. */
async function makeDirectoryDurably(disk: Disk, path: string): Promise<void> {
  if (await disk.exists(path)) return;
  await makeDirectoryDurably(disk, parentOf(path));
  await disk.makeDirectory(path);
  await disk.syncDirectory(parentOf(path));
}

/**
 * Only the Raft log is trusted. LevelDB's own log is never synced, and its recovery skips corrupt records. After a
 * power loss it could therefore restore a write without an earlier one. Without that log, the database opens at its
 * last synced manifest, which holds a prefix of the writes.
 */
async function deleteLogs(disk: Disk, path: string): Promise<void> {
  for (const name of await disk.list(path)) {
    if (isLog(name)) await disk.removeFile(`${path}/${name}`);
  }
}

async function openDatabase(path: string, options: OrderedStoreOptions, create: boolean): Promise<Database> {
  const database: Database = new ClassicLevel<Uint8Array, Uint8Array>(path, {
    keyEncoding: 'view',
    valueEncoding: 'view',
    createIfMissing: create,
    errorIfExists: create,
    compression: false,
    writeBufferSize: options.writeBufferBytes,
    maxFileSize: options.tableBytes,
    cacheSize: options.blockCacheBytes,
    maxOpenFiles: openTablesMax,
  });
  await database.open();
  return database;
}

/**
 * After a crash the database holds a prefix of the writes that includes the last flush, as the port requires:
 *
 * - Writes reach LevelDB one at a time and in order. None follows a failed write, because LevelDB would accept it and
 *   leave a gap.
 * - LevelDB syncs a table, and the manifest that lists it, before it deletes the log that they replace.
 * - The remaining logs are deleted before LevelDB can replay them.
 */
class LevelDbStore implements OrderedStore {
  readonly #environment: StoreEnvironment;
  readonly #disk: Disk;
  /** During a reopening, and after a failed one, this is the copy that serves the reads. */
  #database: Database;
  readonly #path: string;
  readonly #options: OrderedStoreOptions;
  readonly #manifest: ManifestGrowth;
  readonly #views = new Set<View>();
  /** The number of flushes, compactions and purge steps in progress. None of them overlaps a reopening. */
  #tableWorkCount = 0;
  /** This promise never rejects. */
  #reopening: Promise<void> | undefined;
  readonly #onClose: (() => Promise<void>) | undefined;
  readonly #scans = new BackgroundJobs();
  #flushCount = 0;
  #lastWrite: Promise<void> | undefined;
  #failed: StoreFailure | undefined;
  #closing: Promise<void> | undefined;

  constructor(
    environment: StoreEnvironment,
    database: Database,
    path: string,
    options: OrderedStoreOptions,
    onClose?: () => Promise<void>,
  ) {
    this.#environment = environment;
    this.#disk = environment.disk;
    this.#database = database;
    this.#path = path;
    this.#options = options;
    this.#manifest = new ManifestGrowth(this.#disk, path, options.manifestGrowthBytesMax ?? manifestGrowthBytesDefault);
    this.#onClose = onClose;
  }

  write(operations: readonly StoreOperation[]): Promise<void> {
    for (const { key } of operations) {
      assert(key.length > 0 && key[0] !== 0, () => `a key begins with a byte above 0x00, this one is ${hex(key)}`);
    }
    return this.#inOrder(() => this.#writeNow(operations));
  }

  /** LevelDB would run two batches on two pool threads in either order. */
  #inOrder(work: () => Promise<void>): Promise<void> {
    const previous = this.#lastWrite;
    const write = previous === undefined ? work() : previous.then(work);
    this.#lastWrite = write;
    return write.finally(() => {
      if (this.#lastWrite === write) this.#lastWrite = undefined;
    });
  }

  async #writeNow(operations: readonly StoreOperation[]): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    try {
      if (areSmall(operations)) await chained(this.#database, operations);
      else await this.#database.batch(operations as StoreOperation[]);
    } catch (error) {
      throw this.#fail('a write failed', error);
    }
  }

  get(key: Uint8Array): Uint8Array | undefined {
    return this.#read(() => this.#database.getSync(key));
  }

  async getMany(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]> {
    try {
      return await this.#database.getMany(keys as Uint8Array[]);
    } catch (error) {
      throw failure(`cannot read from ${this.#path}`, error);
    }
  }

  scan(range: StoreRange): Promise<StoreEntry[]> {
    return this.#scan(range, undefined);
  }

  snapshot(): StoreSnapshot {
    const view: View = { snapshot: this.#reopening === undefined ? this.#database.snapshot() : undefined };
    this.#views.add(view);
    return {
      get: (key) => this.#read(() => this.#database.getSync(key, { snapshot: view.snapshot })),
      scan: (range) => this.#scan(range, view.snapshot),
      close: () =>
        this.#pin(view)
          .close()
          .finally(() => this.#views.delete(view)),
    };
  }

  #pin(view: View): DatabaseSnapshot {
    return (view.snapshot ??= this.#database.snapshot());
  }

  /**
   * `close` waits for scans: a scan's last step bypasses classic-level's checks, and on a closed iterator it aborts the
   * process.
   */
  #scan(range: StoreRange, snapshot: DatabaseSnapshot | undefined): Promise<StoreEntry[]> {
    if (this.#closing !== undefined) return Promise.reject(new StoreFailure(`cannot scan ${this.#path}: it is closed`));
    return this.#scans.track(this.#scanNow(range, snapshot));
  }

  async #scanNow(range: StoreRange, snapshot: DatabaseSnapshot | undefined): Promise<StoreEntry[]> {
    const maxBytes = range.maxBytes ?? Number.POSITIVE_INFINITY;
    const entries: StoreEntry[] = [];
    let bytes = 0;
    try {
      // `ref` throws if the snapshot is closed. Otherwise classic-level would pass its freed memory to LevelDB for the
      // iterator.
      snapshot?.ref();
      snapshot?.unref();
      // The iterator pins its view here, synchronously.
      const iterator = this.#database.iterator({
        gte: range.from,
        lt: range.to,
        reverse: range.reverse ?? false,
        limit: range.limit,
        highWaterMarkBytes: Math.min(maxBytes, scanStepBytes),
        ...(snapshot === undefined ? {} : { snapshot }),
      });
      try {
        while (entries.length < range.limit && bytes < maxBytes) {
          const step = await iterator.nextv(Math.min(range.limit - entries.length, scanStepEntries));
          if (step.length === 0) return entries;
          for (const [key, value] of step) {
            entries.push({ key, value });
            bytes += key.length + value.length;
            if (bytes >= maxBytes) break;
          }
        }
        // LevelDB skips a table that it cannot read, and classic-level reports the error only when an iterator reaches
        // the end of its range or its limit. At the limit, the public `nextv` no longer calls LevelDB. So move the
        // iterator to its end and call the private `_nextv`. An iterator without a limit would need `seek` in every
        // scan, which blocks this thread while it passes deleted keys.
        if (entries.length < range.limit) iterator.seek(range.to);
        await (iterator as unknown as { _nextv(size: number, options: object): Promise<unknown> })._nextv(1, {});
      } finally {
        await iterator.close();
      }
    } catch (error) {
      throw failure(`cannot scan ${this.#path}`, error);
    }
    return entries;
  }

  #read<Value>(read: () => Value): Value {
    try {
      return read();
    } catch (error) {
      throw failure(`cannot read from ${this.#path}`, error);
    }
  }

  async flush(): Promise<void> {
    await this.#workOnTables(() => this.#flushNow());
    // A purge flushes from within the queue of writes, and would wait for itself there. So `#mayReopen` is also checked outside.
    if (this.#mayReopen && (await this.#manifest.isExcessive())) {
      await this.#inOrder(async () => {
        if (!this.#mayReopen) return;
        this.#reopening = this.#reopen();
        await this.#reopening;
      });
    }
    if (this.#failed !== undefined) throw this.#failed;
  }

  async #workOnTables<Result>(work: () => Promise<Result>): Promise<Result> {
    while (this.#reopening !== undefined) await this.#reopening;
    this.#tableWorkCount += 1;
    try {
      return await work();
    } finally {
      this.#tableWorkCount -= 1;
    }
  }

  /** A snapshot cannot outlive its database, so the reopening waits for a flush that ends while none is open. */
  get #mayReopen(): boolean {
    return this.#views.size === 0 && this.#tableWorkCount === 0 && this.#failed === undefined;
  }

  /**
   * Closes and opens the database, which makes LevelDB write a short manifest. Writes wait. Reads cannot, because `get` is
   * synchronous, so a copy serves them meanwhile. Everything is flushed first, and a start deletes the copy: a crash finds what
   * it would find during any other close or open.
   */
  async #reopen(): Promise<void> {
    try {
      await this.#flushNow();
      const copy = await this.#openCopy();
      if (copy !== undefined) {
        await this.#switchTo(copy);
        await deleteLogs(this.#disk, this.#path);
        await this.#switchTo(await openDatabase(this.#path, this.#options, false));
        // See `LevelDbProvider.open`.
        await this.#disk.syncDirectory(this.#path);
        this.#manifest.replaced();
      }
      // A leftover copy would keep values that a purge removes.
      await this.#disk.removeTree(stagingOf(this.#path));
    } catch (error) {
      this.#fail('a reopening failed', error);
    } finally {
      for (const view of this.#views) this.#pin(view);
      this.#reopening = undefined;
    }
  }

  /** Returns undefined after a failure, which has not touched the database. */
  async #openCopy(): Promise<Database | undefined> {
    const copy = stagingOf(this.#path);
    try {
      await linkCopy(this.#disk, this.#path, copy, () => this.#database.getProperty('leveldb.sstables'));
      return await openDatabase(copy, this.#options, false);
    } catch (error) {
      this.#manifest.postpone();
      const facts = { path: this.#path, error: failure('its copy failed', error).message };
      this.#environment.logger?.info('LevelDB manifest rewrite postponed', facts);
      return undefined;
    }
  }

  /** Sends new reads to `database`, and closes the previous one. LevelDB's `close` waits for all its reads except scans. */
  async #switchTo(database: Database): Promise<void> {
    const before = this.#database;
    this.#database = database;
    await this.#scans.settled();
    await before.close();
  }

  /**
   * `compactRange` reports no errors. It also returns normally if LevelDB could not create a new log or write the
   * table. So the flush checks the files instead:
   *
   * 1. Every write that completed before the flush is in the log that was newest then, or in an older one.
   * 2. LevelDB deletes a log only after it has synced a manifest whose tables replace that log.
   * 3. So all those writes are durable once that log is gone. If it remains, or the check fails, the database has
   *    failed.
   *
   * At each open, LevelDB switches to a new manifest by renaming CURRENT, without a sync. That rename is durable by
   * now: opening the store syncs the directory, and so does LevelDB before it syncs a manifest.
   */
  async #flushNow(): Promise<void> {
    if (this.#failed !== undefined) throw this.#failed;
    try {
      const names = await this.#disk.list(this.#path);
      const log = newestLog(this.#path, names);
      // A file with a higher number was created by this flush or later.
      await this.#writeTable(names.reduce((highest, name) => Math.max(highest, fileNumber(name)), 0));
      if (await this.#disk.exists(`${this.#path}/${log}`)) throw new StoreFailure(`${log} was not replaced by a table`);
    } catch (error) {
      throw this.#fail(`a flush failed${await lastLoggedError(this.#disk, this.#path)}`, error);
    }
    this.#flushCount += 1;
    if (this.#flushCount % messageFlushesMax === 0) await dropMessages(this.#disk, this.#path);
    // A write that failed during the flush may have left a gap in the flushed data.
    if (this.#failed !== undefined) throw this.#failed as StoreFailure;
  }

  async #writeTable(newestBefore: number): Promise<void> {
    const sync = new TableSync(this.#environment, this.#path, newestBefore);
    try {
      await this.#database.compactRange(belowEveryKey, belowEveryKey);
    } finally {
      await sync.end();
    }
  }

  compactRange(from: Uint8Array, to: Uint8Array): Promise<void> {
    return this.#workOnTables(async () => {
      if (this.#failed !== undefined) throw this.#failed;
      try {
        await this.#database.compactRange(from, to);
      } catch (error) {
        throw this.#fail('a compaction failed', error);
      }
    });
  }

  async planPurge(ranges: readonly InclusiveKeyRange[], space: Reservations): Promise<PurgeStep[]> {
    const database = {
      space,
      disk: this.#disk,
      path: this.#path,
      flush: () => this.flush(),
      compactRange: (from: Uint8Array, to: Uint8Array) => this.compactRange(from, to),
      listTables: () => this.#read(() => this.#database.getProperty('leveldb.sstables')),
      writeAgain: (keys: readonly Uint8Array[]) => this.#writeAgain(keys),
      scansEnded: () => this.#scans.settled(),
    };
    const steps = await this.#workOnTables(() => planTablePurge(database, ranges));
    return steps.map((step) => () => this.#workOnTables(step));
  }

  /** Other writes wait, because a table with them would overlap all tables in between. The first flush keeps that wait short. */
  async #writeAgain(keys: readonly Uint8Array[]): Promise<void> {
    await this.flush();
    await this.#inOrder(async () => {
      await this.flush();
      const values = await this.getMany(keys).catch((error: unknown) => {
        throw this.#fail('a purge failed', error);
      });
      const operations = keys.map((key, at): StoreOperation => {
        const value = values[at];
        return value === undefined ? { type: 'del', key } : { type: 'put', key, value };
      });
      await this.#writeNow(operations);
      await this.flush();
    });
  }

  async approximateBytes(from: Uint8Array, to: Uint8Array): Promise<number> {
    try {
      return await this.#database.approximateSize(from, to);
    } catch (error) {
      throw failure(`cannot read from ${this.#path}`, error);
    }
  }

  close(): Promise<void> {
    this.#closing ??= this.#closeNow();
    return this.#closing;
  }

  async #closeNow(): Promise<void> {
    this.#failed ??= new StoreFailure(`${this.#path} is closed`);
    try {
      await Promise.allSettled([this.#lastWrite, this.#scans.settled()]);
      await this.#database.close();
    } catch (error) {
      throw failure(`cannot close ${this.#path}`, error);
    } finally {
      await this.#onClose?.();
    }
  }

  #fail(what: string, cause: unknown): StoreFailure {
    this.#failed ??= failure(`${what} (${this.#path})`, cause);
    return this.#failed;
  }
}

function failure(what: string, cause: unknown): StoreFailure {
  const reasons: string[] = [];
  let corrupt = false;
  for (let error = cause; error instanceof Error && reasons.length < 4; error = error.cause) {
    reasons.push(error.message);
    corrupt ||= error instanceof StoreCorruption || (error as { code?: unknown }).code === 'LEVEL_CORRUPTION';
  }
  return new (corrupt ? StoreCorruption : StoreFailure)([what, ...reasons].join(': '), { cause });
}

/** Matches names such as 000012.log. LevelDB's human-readable `LOG` does not count. */
const isLog = (name: string): boolean => name.endsWith('.log') && fileNumber(name) > 0;

function newestLog(path: string, names: readonly string[]): string {
  const [newest] = names.filter(isLog).sort((a, b) => fileNumber(b) - fileNumber(a));
  if (newest === undefined) throw new StoreFailure(`${path} has no log: another process deleted it`);
  return newest;
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('hex');

const smallBytes = 512;

/** Whether the values are small on average. Index entries are; records mostly are not. */
function areSmall(operations: readonly StoreOperation[]): boolean {
  let bytes = 0;
  for (const operation of operations) bytes += operation.type === 'put' ? operation.value.length : 0;
  return bytes <= smallBytes * operations.length;
}

/**
 * A chained batch is still one atomic write, but passed to the binding one operation at a time. That costs the
 * JavaScript thread 0.3 microseconds per operation, against 1.3 in an array. The binding's copy lives until the next
 * minor GC, so this is not for large values: they produce too little garbage per byte to trigger one soon.
 */
function chained(database: Database, operations: readonly StoreOperation[]): Promise<void> {
  const batch = database.batch();
  for (const operation of operations) {
    if (operation.type === 'put') batch.put(operation.key, operation.value);
    else batch.del(operation.key);
  }
  return batch.write();
}
