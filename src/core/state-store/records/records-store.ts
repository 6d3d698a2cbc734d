import { totalBytes } from '../../../lib/base/bytes.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { type Logger, noLogger } from '../../../lib/base/ports/logger.js';
import { noReservations, type Reservations } from '../../disk-space/disk-space.js';
import { defaultBlobSizes, defaultStateStoreSizes, type StateStoreOptions } from '../common/options.js';
import {
  type OrderedStore,
  StoreCorruption,
  type StoreEntry,
  StoreFailure,
  type StoreOperation,
} from '../common/ordered-store.js';
import { crc32OfAll } from '../common/buffers.js';
import { lsnOfRecordsKey, recordsKey, sealAll, unsealed } from '../common/sealed-values.js';
import type { PurgeStage, RecordsWrite } from '../common/types.js';
import { BlobCollector } from './blob-collector.js';
import { type BlobFile, BlobFiles } from './blob-files.js';
import { decodePointer, encodePointer, type Extent } from './blob-format.js';
import { type DeletedRun, joinRuns, runsOf } from './deleted-runs.js';

/** A view of the records that later writes and deletions do not change. The caller must close it. */
export interface RecordsSnapshot {
  get(lsn: Lsn): Promise<Uint8Array | undefined>;
  /** Returns at most `limit` entries with `from <= lsn < to`, and stops after the one that reaches `maxBytes`. */
  scan(range: { from: Lsn; to: Lsn; limit: number; maxBytes: number }): Promise<StoreEntry[]>;
  close(): Promise<void>;
}

/**
 * This value is returned instead of a blob that is not where its pointer says. It fails its checksum like any corrupt
 * value.
 */
export const lostValue = new Uint8Array(0);

/** The number of values that are read at a time to find the pointers among them. */
const liveStepLsns = 256;
/**
 * Above this many runs of deleted values, the closest runs are merged, so a purge also rewrites the values between
 * them.
 */
const unpurgedRunsMax = 256;

/**
 * The records values of a replica, by LSN. Small values are in a database. Large ones are in blob files, and the
 * database points to them (key-value separation: Lu and others, WiscKey, FAST 2016). See
 * docs/decisions/0024-large-records-in-blob-files.md.
 *
 * A flush syncs the blobs before the database, so every pointer that it covers has its blob. A crash may leave a later
 * pointer without its blob. That pointer is never followed: it is above the persisted LSN, so replay overwrites it
 * first.
 *
 * Values are passed in without a checksum and returned with one (sealed). Call `put` or `delete` one at a time, and not
 * after a failure. All methods reject with StoreFailure.
 */
export class RecordsStore {
  readonly space: Reservations;
  readonly #database: OrderedStore;
  readonly #crc32: Crc32;
  readonly #blobs: { readonly files: BlobFiles; readonly collector: BlobCollector } | undefined;
  readonly #blobBytesMin: number;
  /** One promise per open read or snapshot, resolved when it ends. */
  readonly #readers = new Set<Promise<void>>();
  /** The LSN ranges where the database's files may still hold deleted values. */
  #unpurged: readonly DeletedRun[] = [];
  #openedLsn = 0;
  /** The `endLsn` with which a blob file was found to end with its last live value. */
  readonly #checkedEnds = new WeakMap<BlobFile, Lsn>();
  #isClosed = false;

  private constructor(parts: {
    database: OrderedStore;
    space: Reservations;
    files: BlobFiles | undefined;
    blobBytesMin: number;
    crc32: Crc32;
    logger: Logger;
  }) {
    const { files, logger } = parts;
    this.space = parts.space;
    this.#database = parts.database;
    this.#crc32 = parts.crc32;
    this.#blobBytesMin = parts.blobBytesMin;
    const liveExtents = (file: BlobFile): Promise<Extent[]> => this.#liveExtents(file);
    this.#blobs = files && { files, collector: new BlobCollector({ files, liveExtents, logger }) };
  }

  /** @param options the options of the enclosing state store */
  static async open(
    options: Pick<StateStoreOptions, 'directory' | 'provider' | 'crc32' | 'sizes' | 'logger' | 'space'>,
  ): Promise<RecordsStore> {
    const { provider, crc32, logger = noLogger, space = noReservations } = options;
    const { records, blobs: sizes = defaultBlobSizes } = options.sizes ?? defaultStateStoreSizes;
    const disk = provider.fileSystem;
    const directory = `${options.directory}/records`;
    const database = await provider.open(directory, records);
    try {
      const files = disk && (await onDisk(BlobFiles.open({ disk, space, crc32, directory, sizes })));
      return new RecordsStore({ database, space, files, blobBytesMin: sizes.valueBytesMin, crc32, logger });
    } catch (error) {
      await database.close();
      throw error;
    }
  }

  /** LSNs must ascend across all calls. May discard values that an earlier instance wrote at or above the first LSN. */
  async put(writes: readonly RecordsWrite[]): Promise<void> {
    const crc32 = this.#crc32;
    const files = this.#blobs?.files;
    const operations: StoreOperation[] = [];
    const blobs: RecordsWrite[] = [];
    for (const { lsn, buffers, crc32: valueCrc = crc32OfAll(crc32, buffers) } of writes) {
      const key = recordsKey(lsn);
      if (files === undefined || totalBytes(buffers) < this.#blobBytesMin)
        operations.push({ type: 'put', key, value: sealAll(crc32, key, buffers, valueCrc) });
      // Compute only the checksum prefix, so that the buffers are not copied.
      else blobs.push({ lsn, buffers: [sealAll(crc32, key, [], valueCrc), ...buffers] });
    }
    if (files !== undefined && blobs.length > 0) {
      for (const [at, extent] of (await onDisk(files.append(blobs))).entries()) {
        const key = recordsKey((blobs[at] as RecordsWrite).lsn);
        operations.push({ type: 'put', key, value: encodePointer(crc32, key, extent) });
      }
    }
    await this.#database.write(operations);
  }

  /**
   * The deletion is durable when the promise resolves. Blob space is reclaimed later in the background; the space of
   * other values by
   * {@link compact}.
   */
  async delete(lsns: readonly Lsn[]): Promise<void> {
    const blobs = this.#blobs;
    const files = [...new Set(lsns.flatMap((lsn) => blobs?.files.fileOf(lsn) ?? []))];
    const settle = blobs?.collector.deleting(files);
    if (blobs !== undefined) await onDisk(blobs.files.markThinned(files));
    for (let at = 0; at < lsns.length; at += tombstonesPerWrite) {
      const step = lsns.slice(at, at + tombstonesPerWrite);
      await this.#database.write(step.map((lsn) => ({ type: 'del', key: recordsKey(lsn) })));
    }
    await this.flush();
    this.#noteUnpurged(runsOf(lsns));
    void this.readersEnded().then(settle);
  }

  /** Makes every `put` durable that resolved before the call. Later calls of `put` wait only for the blob sync. */
  async flush(): Promise<void> {
    if (this.#blobs !== undefined) await onDisk(this.#blobs.files.sync());
    await this.#database.flush();
  }

  async getMany(lsns: readonly Lsn[]): Promise<(Uint8Array | undefined)[]> {
    const endRead = this.#beginRead();
    try {
      const keys = lsns.map(recordsKey);
      return await this.#followPointers(keys, await this.#database.getMany(keys));
    } finally {
      endRead();
    }
  }

  snapshot(): RecordsSnapshot {
    const view = this.#database.snapshot();
    const endRead = this.#beginRead();
    return {
      get: async (lsn) => {
        const key = recordsKey(lsn);
        const [value] = await this.#followPointers([key], [view.get(key)]);
        return value;
      },
      scan: async ({ from, to, limit, maxBytes }) => {
        const found = await view.scan({ from: recordsKey(from), to: recordsKey(to), limit, maxBytes });
        const entries = this.#upTo(maxBytes, found);
        const keys = entries.map(({ key }) => key);
        const stored = entries.map(({ value }) => value);
        const values = await this.#followPointers(keys, stored);
        return keys.map((key, at) => ({ key, value: values[at] as Uint8Array }));
      },
      close: () => view.close().finally(endRead),
    };
  }

  /** Resolves when the reads and snapshots that are open now have ended. */
  async readersEnded(): Promise<void> {
    await Promise.all(this.#readers);
  }

  /** Until the returned function is called, no blob that the database now points to is reclaimed. */
  #beginRead(): () => void {
    let end = (): void => {};
    const reader = new Promise<void>((resolve) => (end = resolve));
    this.#readers.add(reader);
    return () => {
      this.#readers.delete(reader);
      end();
    };
  }

  /** Applies `maxBytes` again: the database's scan counted the size of the pointers, not of their blobs. */
  #upTo(maxBytes: number, entries: readonly StoreEntry[]): readonly StoreEntry[] {
    let bytes = 0;
    for (const [at, { key, value }] of entries.entries()) {
      bytes += key.length + (decodePointer(this.#crc32, key, value)?.bytes ?? value.length);
      if (bytes >= maxBytes) return entries.slice(0, at + 1);
    }
    return entries;
  }

  /** Replaces the pointers among `values` with their blobs. */
  async #followPointers(
    keys: readonly Uint8Array[],
    values: (Uint8Array | undefined)[],
  ): Promise<(Uint8Array | undefined)[]> {
    const files = this.#blobs?.files;
    if (files === undefined) return values;
    const wanted = new Map<BlobFile, (Extent & { readonly at: number })[]>();
    for (const [at, key] of keys.entries()) {
      const stored = values[at];
      const extent = stored && decodePointer(this.#crc32, key, stored);
      if (extent === undefined) continue;
      values[at] = lostValue;
      const file = files.fileOf(lsnOf(key));
      if (file === undefined) continue;
      if (!wanted.has(file)) wanted.set(file, []);
      wanted.get(file)?.push({ offset: extent.offset, bytes: extent.bytes, at });
    }
    for (const [file, extents] of wanted) {
      const blobs = await onDisk(files.read(file, extents));
      // After a close, the directory may be gone or belong to another store. Do not report that as corruption.
      if (this.#isClosed) throw new StoreFailure('the records database was closed during a read');
      for (const [index, { at }] of extents.entries()) values[at] = blobs[index] ?? lostValue;
    }
    return values;
  }

  /**
   * Finds a file's live blobs. Any blob that this misses is destroyed, so it uses point reads, which report failures; a
   * LevelDB scan skips a table that it cannot open. It also throws on a corrupt value, which may have been a pointer.
   */
  async #liveExtents({ firstLsn, endLsn }: BlobFile): Promise<Extent[]> {
    const extents: Extent[] = [];
    for (let from: number = firstLsn; from < endLsn; from += liveStepLsns) {
      const keys = Array.from({ length: Math.min(liveStepLsns, endLsn - from) }, (_, at) =>
        recordsKey(asLsn(from + at)),
      );
      const values = await this.#database.getMany(keys);
      for (const [at, key] of keys.entries()) {
        const value = values[at];
        if (value === undefined) continue;
        const extent = decodePointer(this.#crc32, key, value);
        if (extent !== undefined) extents.push(extent);
        else if (unsealed(this.#crc32, key, value) === undefined)
          throw new StoreCorruption(`the records value of LSN ${from + at} fails its checksum`);
      }
    }
    return extents;
  }

  /** Reclaims the space that deleted values with `from <= lsn < to` take in the database. */
  async compact(from: Lsn, to: Lsn): Promise<void> {
    // LevelDB would move the values that a snapshot can see to the last level, where no later compaction reaches them.
    await this.readersEnded();
    await this.#database.compactRange(recordsKey(from), recordsKey(to));
  }

  /** Reclaims the space of deleted blobs in each file that is worth compacting, even if the total garbage is small. */
  async collectBlobs(): Promise<void> {
    await this.readersEnded();
    await this.#blobs?.collector.collectNow();
  }

  /** Earlier instances may have deleted any value up to this LSN, and have not recorded which. */
  openedAt(appliedLsn: Lsn): void {
    this.#openedLsn = appliedLsn;
    if (appliedLsn > 0) this.#noteUnpurged([{ from: 0, to: appliedLsn, count: 0 }]);
  }

  /**
   * Removes all values that were deleted before the call from the files. Calls must not overlap.
   *
   * @throws DiskError, unlike the other methods, when nothing has failed but the purge
   */
  async purge(onStage: (stage: PurgeStage) => void): Promise<void> {
    const runs = this.#unpurged;
    this.#unpurged = [];
    try {
      onStage('readers');
      await this.readersEnded();
      onStage('rewriting');
      const ranges = runs.map(({ from, to }) => ({ from: recordsKey(asLsn(from)), to: recordsKey(asLsn(to)) }));
      const steps = ranges.length === 0 ? [] : await this.#database.planPurge?.(ranges, this.space);
      for (const step of steps ?? []) await step();
    } catch (error) {
      this.#noteUnpurged(runs);
      throw error;
    }
    if (this.#blobs !== undefined) await this.#purgeBlobs(this.#blobs.files, this.#blobs.collector);
  }

  async #purgeBlobs(files: BlobFiles, collector: BlobCollector): Promise<void> {
    // A crash leaves values at the end of a file that replay has written again elsewhere. No deletion thins that file.
    // Replay deletes the files that begin above the LSN at which the store was opened.
    const earlier = files.all.filter(({ firstLsn }) => firstLsn <= this.#openedLsn);
    for (const file of earlier) {
      const { endLsn } = file;
      if (file.isThinned || this.#checkedEnds.get(file) === endLsn) continue;
      if (await files.hasMoreThan(file, await this.#liveExtents(file))) {
        const settle = collector.deleting([file]);
        await onDisk(files.markThinned([file]));
        settle();
      }
      this.#checkedEnds.set(file, endLsn);
    }
    await collector.purge();
    await files.syncNames();
  }

  #noteUnpurged(runs: readonly DeletedRun[]): void {
    this.#unpurged = joinRuns([...this.#unpurged, ...runs], unpurgedRunsMax);
  }

  /** Estimates the database's bytes on disk for `from <= lsn < to`, by default for all LSNs. */
  databaseBytes(from = asLsn(0), to = asLsn(Number.MAX_SAFE_INTEGER)): Promise<number> {
    return this.#database.approximateBytes(recordsKey(from), recordsKey(to));
  }

  /** Works like `databaseBytes`, for the blob files. */
  blobBytes(from = 0, to = Number.POSITIVE_INFINITY): number {
    return this.#blobs?.files.approximateBytes(from, to) ?? 0;
  }

  /** Closes without a flush. Closing twice is harmless. */
  async close(): Promise<void> {
    this.#isClosed = true;
    try {
      if (this.#blobs === undefined) return;
      await this.#blobs.collector.stop();
      await onDisk(this.#blobs.files.close());
    } finally {
      // Close the database last: while it is open, no other store can open the directory.
      await this.#database.close();
    }
  }
}

/** Limits a write's size, so that building it does not block the JavaScript thread for long. */
const tombstonesPerWrite = 2048;

function lsnOf(key: Uint8Array): Lsn {
  const lsn = lsnOfRecordsKey(key);
  if (lsn === undefined)
    throw new StoreCorruption(`${Buffer.from(key).toString('hex')} is not a valid key of the records database`);
  return lsn;
}

const onDisk = <Result>(work: Promise<Result>): Promise<Result> =>
  work.catch((error: unknown) => {
    throw isDiskError(error) ? new StoreFailure(`a blob file failed: ${error.message}`, { cause: error }) : error;
  });
