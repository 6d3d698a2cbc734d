import { assert, InvariantViolation } from '../../lib/base/assert.js';
import { totalBytes } from '../../lib/base/bytes.js';
import { LogboomError } from '../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import type { Clock } from '../../lib/base/ports/clock.js';
import type { Crc32 } from '../../lib/base/ports/environment.js';
import { type Logger, noLogger } from '../../lib/base/ports/logger.js';
import { type MetricLabels, noMetrics } from '../../lib/base/ports/metrics.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import type { IndexEntry, IndexWrite, LogicalView } from '../../lib/base/state-machine.js';
import { type HeldBatch, limitBelow, mergeHeld } from './flush/held-writes.js';
import { IndexCompactor } from './flush/index-compactor.js';
import { type StateStoreMetrics, stateStoreMetrics } from './common/metrics.js';
import type { StateStoreOptions, StateStoreSizes } from './common/options.js';
import { type KeyRange, type OrderedStore, StoreCorruption, StoreFailure } from './common/ordered-store.js';
import { joined } from './common/buffers.js';
import { PhysicalDeletions } from './records/physical-deletions.js';
import type { RecordsStore } from './records/records-store.js';
import {
  type AppliedMark,
  corruptValue,
  type DatabaseName,
  deletionEntryBytes,
  endOfKeys,
  storedIndexBytes,
  indexKey,
  logicalIndexKey,
  lsnOfRecordsKey,
  markEntryBytes,
  storedRecordsBytes,
  recordsKey,
  replaceAdvice,
  startOfKeys,
  unsealed,
} from './common/sealed-values.js';
import { KnownCorruption } from './known-corruption.js';
import { PairSnapshot } from './state-snapshot.js';
import { StorePurge } from './store-purge.js';
import type {
  AppliedBatch,
  PurgeStage,
  StateHash,
  StateSnapshot,
  StateStore,
  StateStoreStats,
  StateStoreVerification,
} from './common/types.js';
import { verifySnapshot } from './verification.js';
import { WriteBehind } from './flush/write-behind.js';

/**
 * A {@link StateStore} of two ordered databases. {@link WriteBehind} writes the effects of applied entries to them, and
 * ensures that their durable state matches one prefix of the log. This class adds checksums, the applied mark, and the
 * life cycle.
 */
export class PairedStateStore implements StateStore {
  readonly #records: RecordsStore;
  readonly #index: OrderedStore;
  readonly #options: StateStoreOptions;
  readonly #crc32: Crc32;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: StateStoreMetrics;
  readonly #labels: MetricLabels;
  readonly #databaseLabels: Readonly<Record<DatabaseName, MetricLabels>>;
  readonly #behind: WriteBehind;
  readonly #deletions: PhysicalDeletions;
  readonly #compactor: IndexCompactor;
  readonly #purge: StorePurge;
  /** The compactor and a purge must not work on the index at the same time. */
  readonly #indexLock = new Semaphore(1);
  readonly #corruption = new KnownCorruption((database, key) => this.#readAgain(database, key));
  #mark: AppliedMark;
  #persistedLsn: Lsn;
  #dirtyBytes = 0;
  #dirtySinceMs: number | undefined;
  /** Bytes of a requested flush that has not started. It starts once the databases have those bytes. */
  #toFlushBytes = 0;
  #flushing: { bytes: number; startedMs: number; newestMs: number | undefined } | undefined;
  #failure: Error | undefined;
  #closing: Promise<void> | undefined;
  #isClosed = false;

  constructor(parts: {
    records: RecordsStore;
    index: OrderedStore;
    /** The applied mark in the index, already checked against the records. */
    mark: AppliedMark;
    /** The physical deletion requests stored in the index. */
    deletions: readonly Lsn[];
    sizes: StateStoreSizes;
    options: StateStoreOptions;
  }) {
    const { records, index, mark, sizes, options } = parts;
    this.#records = records;
    this.#index = index;
    this.#mark = mark;
    this.#persistedLsn = mark.appliedLsn;
    this.#options = options;
    this.#crc32 = options.crc32;
    this.#clock = options.clock;
    this.#logger = options.logger ?? noLogger;
    this.#metrics = stateStoreMetrics(options.metrics ?? noMetrics);
    this.#labels = options.labels ?? {};
    this.#databaseLabels = {
      records: { ...this.#labels, database: 'records' },
      index: { ...this.#labels, database: 'index' },
    };
    const gate = new Semaphore(1);
    this.#compactor = this.#makeCompactor(sizes);
    this.#deletions = new PhysicalDeletions({
      records,
      gate,
      clock: options.clock,
      sweepDeletionsMin: sizes.sweepDeletionsMin ?? sweepDeletionsMinDefault,
      reclaimBytesMin: sizes.records.tableBytes,
      requested: parts.deletions,
      onDone: (doneWith) => this.#removeRequests(doneWith),
      onSwept: (count) => this.#metrics.physicalDeletions.add(count, this.#labels),
      // Writes queued behind the failed sweep are never made.
      onFailure: (error) => this.#behind.stop(this.#fail(error)),
    });
    this.#behind = new WriteBehind({
      records,
      index,
      clock: options.clock,
      crc32: options.crc32,
      gate,
      options: sizes,
      appliedLsn: mark.appliedLsn,
      events: {
        onGroup: (heldBytes) => this.#metrics.heldBytes.set(heldBytes, this.#labels),
        onGroupWritten: (seconds) => {
          this.#metrics.writeSeconds.observe(seconds, this.#labels);
          this.#metrics.heldBytes.set(this.#behind.held.bytes, this.#labels);
        },
        onWritten: (database, bytes) => this.#metrics.writtenBytes.add(bytes, this.#databaseLabels[database]),
        onFlushStart: () => this.#flushStarted(),
        onPersisted: (lsn) => this.#flushCompleted(lsn),
        onFailure: (error) => this.#fail(error),
      },
    });
    this.#purge = this.#makePurge();
  }

  #makePurge(): StorePurge {
    this.#records.openedAt(this.appliedLsn);
    const parts = {
      records: this.#records,
      index: this.#index,
      deletions: this.#deletions,
      flush: () => this.flush(),
      whileFlushed: (work: () => Promise<void>) => this.#whileFlushed(work),
    };
    return new StorePurge(parts, { isEmpty: this.appliedLsn === 0 });
  }

  #whileFlushed(work: () => Promise<void>): Promise<void> {
    return this.#indexLock.run(() => this.#behind.whileFlushed(work));
  }

  #makeCompactor(sizes: StateStoreSizes): IndexCompactor {
    return new IndexCompactor({
      index: this.#index,
      tableBytes: sizes.index.tableBytes,
      hasRequests: () => this.#deletions.count > 0,
      flushAcross: async () => {
        // The applied mark is the first key, and this request, which was never made, would be the last.
        const doneWith = [asLsn(Number.MAX_SAFE_INTEGER)];
        this.#add({ records: [], index: [], requested: [], doneWith, mark: this.#mark });
        await this.flush();
      },
      whileFlushed: (work) => this.#whileFlushed(work),
      snapshotsEnded: () => this.#records.readersEnded(),
      onFailure: (error) => this.#behind.stop(this.#fail(error)),
    });
  }

  get appliedLsn(): Lsn {
    return this.#mark.appliedLsn;
  }
  get stateHash(): StateHash {
    return this.#mark.stateHash;
  }
  get persistedLsn(): Lsn {
    return this.#persistedLsn;
  }
  get stats(): StateStoreStats {
    return {
      dirtyBytes: this.#dirtyBytes,
      // After a failure, report no flush in progress, so that the scheduler tries one and learns of the failure.
      flushingBytes: this.#failure === undefined ? (this.#flushing?.bytes ?? this.#toFlushBytes) : 0,
      dirtySinceMs: this.#dirtySinceMs,
      heldBytes: this.#behind.held.bytes,
    };
  }

  write(batch: AppliedBatch): Promise<void> | undefined {
    this.#throwFailure();
    const mark = this.#markAfter(batch);
    const { records, index } = batch;
    this.#add({ records, index, requested: [], doneWith: [], mark });
    return this.#behind.awaitCapacity();
  }

  #markAfter(batch: AppliedBatch): AppliedMark {
    const { appliedLsn, lastRecordsLsn } = this.#mark;
    assert(batch.appliedLsn > appliedLsn, () => `LSN ${batch.appliedLsn} is written after ${appliedLsn}`);
    let last: Lsn = appliedLsn;
    for (const { lsn } of batch.records) {
      assert(
        lsn > last && lsn <= batch.appliedLsn,
        () => `records of LSN ${lsn} are written after ${last}, in a batch up to ${batch.appliedLsn}`,
      );
      last = lsn;
    }
    return {
      appliedLsn: batch.appliedLsn,
      stateHash: batch.stateHash,
      lastRecordsLsn: batch.records.length > 0 ? last : lastRecordsLsn,
    };
  }

  /** Adds the batch to the state. Readers see it immediately. */
  #add(batch: HeldBatch): void {
    const dirtyBytes = entryBytesOf(batch);
    this.#behind.add(batch, dirtyBytes);
    this.#mark = batch.mark;
    this.#dirtyBytes += dirtyBytes;
    const nowMs = this.#clock.monotonicMs();
    this.#dirtySinceMs ??= nowMs;
    if (this.#flushing !== undefined) this.#flushing.newestMs ??= nowMs;
  }

  getIndex(key: Uint8Array): Uint8Array | undefined {
    this.#throwClosed();
    const held = this.#behind.held.index(key);
    if (held !== undefined) return held.value;
    const physical = indexKey(key);
    const sealed = this.#reading(() => this.#index.get(physical));
    return sealed === undefined ? undefined : this.#open('index', physical, sealed);
  }

  recentIndex(key: Uint8Array): Uint8Array | undefined {
    this.#throwClosed();
    return this.#behind.held.index(key)?.value;
  }

  async scanIndex(range: KeyRange): Promise<IndexEntry[]> {
    const { limit, reverse = false } = range;
    // The buffer and the database are both captured here, synchronously, so they are consistent.
    const held = this.#behind.held.range(range);
    const physical = { from: indexKey(range.from), to: indexKey(range.to), reverse, limit: limitBelow(held, limit) };
    const stored = await this.#readingAsync(this.#index.scan(physical));
    return mergeHeld(stored, held, { limit, reverse }, (key, sealed) => this.#open('index', key, sealed));
  }

  async getRecords(lsns: readonly Lsn[]): Promise<(Uint8Array | undefined)[]> {
    this.#throwClosed();
    const values = new Array<Uint8Array | undefined>(lsns.length);
    const stored: { at: number; lsn: Lsn }[] = [];
    for (const [at, lsn] of lsns.entries()) {
      if (this.#deletions.has(lsn)) continue;
      const held = this.#behind.held.records(lsn);
      if (held === undefined) stored.push({ at, lsn });
      else values[at] = joined(held.buffers);
    }
    // The newest records are in memory, so a reader that tails a stream does not wait for the database.
    if (stored.length === 0) return values;
    const sealed = await this.#readingAsync(this.#records.getMany(stored.map(({ lsn }) => lsn)));
    for (const [item, { at, lsn }] of stored.entries()) {
      const value = sealed[item];
      if (value !== undefined && !this.#deletions.has(lsn)) values[at] = this.#open('records', recordsKey(lsn), value);
    }
    return values;
  }

  #open(database: DatabaseName, key: Uint8Array, sealed: Uint8Array): Uint8Array {
    const value = unsealed(this.#crc32, key, sealed);
    if (value !== undefined) return value;
    this.#metrics.corruptValues.add(1, this.#databaseLabels[database]);
    this.#corruption.noteValue(database, key);
    throw corruptValue(database, this.#options.directory, key);
  }

  findCorruption(): Promise<string | undefined> {
    return this.#corruption.find();
  }

  async #readAgain(database: DatabaseName, key: Uint8Array): Promise<unknown> {
    if (database === 'index') return this.getIndex(logicalIndexKey(key));
    const lsn = lsnOfRecordsKey(key);
    return lsn === undefined ? undefined : this.getRecords([lsn]);
  }

  #reading<Value>(read: () => Value): Value {
    try {
      return read();
    } catch (error) {
      throw this.#readError(error);
    }
  }

  async #readingAsync<Value>(read: Promise<Value>): Promise<Value> {
    try {
      return await read;
    } catch (error) {
      throw this.#readError(error);
    }
  }

  #readError(error: unknown): LogboomError {
    const directory = this.#options.directory;
    if (error instanceof StoreCorruption) {
      this.#corruption.noteUnreadable(error.message);
      return new LogboomError('DATA_CORRUPT', `${error.message}. ${replaceAdvice}`, {
        facts: { directory },
        cause: error,
      });
    }
    return new LogboomError('STATE_STORE_FAILED', `reading the state store in ${directory} failed: ${String(error)}`, {
      facts: { directory },
      cause: error,
    });
  }

  async flush(): Promise<Lsn> {
    this.#throwFailure();
    if (this.#dirtyBytes === 0) return this.#persistedLsn;
    // A call that joins the running flush must not set `#toFlushBytes`: no new flush would start and reset it.
    if (this.#flushing === undefined || !this.#behind.held.isEmpty) this.#toFlushBytes = this.#dirtyBytes;
    try {
      return await this.#behind.flush();
    } catch (error) {
      throw this.#fail(error);
    }
  }

  /** A flush does not cover the writes that are still buffered when it starts. */
  #flushStarted(): void {
    const startedMs = this.#clock.monotonicMs();
    const { held } = this.#behind;
    this.#deletions.flushStarted(held.requestsMade);
    this.#toFlushBytes = 0;
    this.#flushing = { bytes: this.#dirtyBytes - held.dirtyBytes, startedMs, newestMs: held.sinceMs };
  }

  #flushCompleted(lsn: Lsn): void {
    const flushing = this.#flushing;
    assert(
      flushing !== undefined && lsn >= this.#persistedLsn,
      () => `persisted LSN ${lsn} after ${this.#persistedLsn}`,
    );
    this.#persistedLsn = lsn;
    this.#dirtyBytes -= flushing.bytes;
    this.#dirtySinceMs = flushing.newestMs;
    this.#flushing = undefined;
    this.#metrics.flushes.add(1, this.#labels);
    this.#metrics.flushedBytes.add(flushing.bytes, this.#labels);
    this.#metrics.flushSeconds.observe((this.#clock.monotonicMs() - flushing.startedMs) / 1000, this.#labels);
    this.#metrics.persistedLsn.set(lsn, this.#labels);
    this.#options.onPersisted?.(lsn);
    this.#deletions.flushCompleted(this.#dirtySinceMs === undefined);
    this.#compactor.flushCompleted();
  }

  async deletePhysically(deletion: { recordLsns: readonly Lsn[]; index: readonly IndexWrite[] }): Promise<void> {
    const { recordLsns, index } = deletion;
    for (let at = 0; at < Math.max(recordLsns.length, index.length); at += deletionStep) {
      const step = { recordLsns: recordLsns.slice(at, at + deletionStep), index: index.slice(at, at + deletionStep) };
      this.#requestDeletion(step.recordLsns, step.index);
      await this.#behind.awaitCapacity();
    }
    // Too many requests are in memory. Flush so that they are durable, then sweep to execute some of them.
    while (this.#deletions.count > deletionsMax) {
      await this.flush();
      await this.#deletions.sweep();
    }
  }

  #requestDeletion(recordLsns: readonly Lsn[], index: readonly IndexWrite[]): void {
    this.#throwFailure();
    const { appliedLsn, lastRecordsLsn } = this.#mark;
    for (const lsn of recordLsns)
      assert(lsn <= appliedLsn, () => `the records of LSN ${lsn} are deleted at applied LSN ${appliedLsn}`);
    // Opening checks that the last records value in the applied mark exists, so the mark must drop it before it is
    // deleted.
    const isLast = recordLsns.includes(lastRecordsLsn);
    const mark = isLast ? { ...this.#mark, lastRecordsLsn: asLsn(0) } : this.#mark;
    this.#add({ records: [], index, requested: recordLsns, doneWith: [], mark });
    this.#deletions.requested(recordLsns);
    this.#compactor.deleted(index.length);
    this.#purge.deleted(index.length);
  }

  #removeRequests(doneWith: readonly Lsn[]): void {
    this.#add({ records: [], index: [], requested: [], doneWith, mark: this.#mark });
    this.#compactor.deleted(doneWith.length);
  }

  async reclaim(): Promise<void> {
    await this.flush();
    await this.#deletions.reclaim();
  }

  async purge(onStage: (stage: PurgeStage) => void = () => {}): Promise<void> {
    try {
      await this.#purge.run(onStage);
    } catch (error) {
      if (error instanceof StoreFailure) this.#behind.stop(this.#fail(error));
      throw this.#failure ?? error;
    }
  }

  snapshot(): Promise<StateSnapshot> {
    return this.#view();
  }

  async #view(): Promise<PairSnapshot> {
    this.#throwFailure();
    const mark = this.#mark;
    try {
      return await this.#behind.view(() => this.#snapshot(mark));
    } catch (error) {
      throw this.#failure ?? error;
    }
  }

  /** The index database has exactly the state of the mark, the records database at least its records. */
  #snapshot(mark: AppliedMark): PairSnapshot {
    this.#throwFailure();
    return new PairSnapshot({
      records: this.#records.snapshot(),
      index: this.#index.snapshot(),
      mark,
      open: (database, key, sealed) => this.#open(database, key, sealed),
      reading: (read) => this.#readingAsync(read),
      readingNow: (read) => this.#reading(read),
    });
  }

  async verify(
    onProgress: (done: { values: number; bytes: number }) => void = () => {},
    signal?: AbortSignal,
    viewOf?: (state: StateSnapshot) => Promise<LogicalView | undefined>,
  ): Promise<StateStoreVerification> {
    const snapshot = await this.#view();
    try {
      const outcome = await verifySnapshot(snapshot, this.#crc32, onProgress, signal, await viewOf?.(snapshot));
      for (const { database, keyHex, problem } of outcome.damaged) {
        if (keyHex === '') this.#corruption.noteUnreadable(problem);
        else this.#corruption.noteValue(database, Buffer.from(keyHex, 'hex'));
      }
      return outcome;
    } catch (error) {
      throw error instanceof StoreFailure ? this.#readError(error) : error;
    } finally {
      await snapshot.close();
    }
  }

  async sizeBytes(): Promise<number> {
    const sizes = [this.#records.databaseBytes(), this.#index.approximateBytes(startOfKeys, endOfKeys)];
    const [records = 0, index = 0] = await this.#readingAsync(Promise.all(sizes));
    return records + this.#records.blobBytes() + index + this.#dirtyBytes;
  }

  close({ flush = true }: { flush?: boolean } = {}): Promise<void> {
    this.#closing ??= this.#close(flush);
    return this.#closing;
  }

  async #close(flush: boolean): Promise<void> {
    this.#compactor.stop();
    try {
      while (flush && this.#failure === undefined && this.#dirtyBytes > 0) await this.flush();
    } finally {
      this.#isClosed = true;
      this.#failure ??= this.#closed();
      await this.#deletions.close();
      await this.#behind.end(this.#failure, { settled: flush });
      await Promise.all([this.#records.close(), this.#index.close()]);
    }
  }

  /** A failed instance still serves reads of the applied state until it is closed. */
  #throwClosed(): void {
    if (this.#isClosed) throw this.#closed();
  }

  #closed(): LogboomError {
    return new LogboomError('STATE_STORE_FAILED', `the state store in ${this.#options.directory} is closed`);
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  /**
   * The first failure ends the instance, and later failures report that same error. An invariant violation is the
   * exception: it is never masked.
   */
  #fail(error: unknown): Error {
    const before = this.#failure;
    const failure = this.#failureOf(error);
    if (failure !== before) this.#options.onFailed?.(failure);
    return failure;
  }

  #failureOf(error: unknown): Error {
    if (error instanceof InvariantViolation) return (this.#failure = error);
    if (this.#failure === undefined) {
      const { directory } = this.#options;
      this.#failure = new LogboomError(
        'STATE_STORE_FAILED',
        `the state store in ${directory} failed: ${String(error)}`,
        {
          facts: { directory, persistedLsn: this.#persistedLsn },
          cause: error,
        },
      );
      this.#metrics.failures.add(1, this.#labels);
      this.#logger.error('state store failed', { directory, persistedLsn: this.#persistedLsn, error: String(error) });
    }
    return this.#failure;
  }
}

/** The number of deletion requests per write. It is limited so that writes of applied entries can run in between. */
const deletionStep = 512;
const sweepDeletionsMinDefault = 1024;
/** Above this many pending deletion requests, `deletePhysically` waits for a sweep. */
const deletionsMax = 65_536;

/** Returns the bytes of the database entries that a batch writes, even if later batches overwrite them. */
function entryBytesOf({ records, index, requested, doneWith }: HeldBatch): number {
  let bytes = markEntryBytes + (requested.length + doneWith.length) * deletionEntryBytes;
  for (const { buffers } of records) bytes += storedRecordsBytes(totalBytes(buffers));
  for (const { key, value } of index) bytes += storedIndexBytes(key, value);
  return bytes;
}
