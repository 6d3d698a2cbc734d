import { assert } from '../../../lib/base/assert.js';
import { totalBytes } from '../../../lib/base/bytes.js';
import { asError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { Clock, Timer } from '../../../lib/base/ports/clock.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import type { Semaphore } from '../../../lib/async/semaphore.js';
import type { IndexWrite } from '../../../lib/base/state-machine.js';
import { type IndexGeneration, type HeldBatch, HeldWrites } from './held-writes.js';
import type { OrderedStore, StoreOperation } from '../common/ordered-store.js';
import type { RecordsStore } from '../records/records-store.js';
import {
  type DatabaseName,
  deletionKey,
  encodeMark,
  indexKey,
  markKey,
  storedRecordsBytes,
  seal,
} from '../common/sealed-values.js';

interface WriteBehindOptions {
  /** Bytes that may be buffered for the databases. Above this limit, writers wait. */
  readonly heldBytesMax: number;
  /** How long buffered writes wait to be grouped with later ones. Default: one second. */
  readonly heldMsMax?: number;
  /**
   * The index is flushed before its memtable exceeds this size. Must be below its write buffer size, so that LevelDB
   * never flushes it on its own.
   */
  readonly indexMemtableBytesMax: number;
}

/**
 * The delay is long because one database write costs the JavaScript thread and a pool thread about as much as an append
 * (docs/decisions/0013-state-written-behind.md). The buffer's size is bounded separately: by {@link groupBytes} per
 * database, and by `heldBytesMax` during a flush.
 */
const heldMsDefault = 1000;
/** Once this many bytes are buffered for a database, they are written without waiting for the timer. */
const groupBytes = 1 << 20;
/**
 * The size of one database write, so that it blocks a pool thread and the JavaScript thread for only a few
 * milliseconds.
 */
const portionBytes = 1 << 20;
const portionOperations = 1024;

/**
 * Writes applied effects from memory ({@link HeldWrites}) to the replica's two databases, in groups, one write at a
 * time.
 *
 * Invariant: the index is never durable ahead of the records.
 *
 * A group writes its records first, and then its index writes (a {@link IndexGeneration}) with its applied LSN. So the index
 * database never points to a value that the records database lacks. A partly written generation is never visible:
 * readers use its copy in memory until its last write, and views and flushes start only between generations.
 *
 * Let A be the applied LSN in the index database. A flush has four steps:
 *
 * 1. Pause writes to the index database. They stay in memory, while records continue to be written.
 * 2. Flush the records. All records up to A were written earlier, so they are now durable.
 * 3. Flush the index. It is unchanged since step 1, so it is durable at exactly A, the new persisted LSN.
 * 4. Resume writes to the index database.
 *
 * Nothing but step 3 makes index writes durable:
 *
 * - LevelDB flushes a memtable on its own only when it is full. This class flushes before any generation that would
 *   take the upper bound `#memtableBytes` above `indexMemtableBytesMax`, which is below the memtable's size.
 * - LevelDB's own compactions only rewrite existing tables. One that is asked for runs between steps 3 and 4.
 * - LevelDB's log is deleted before every open.
 *
 * So an index that survives a crash comes from step 3, and step 2 has made its records durable.
 *
 * If a write or a step fails, no later one runs, and the store instance has failed. The buffer stays readable until the
 * instance is closed.
 */
export class WriteBehind {
  readonly #records: RecordsStore;
  readonly #index: OrderedStore;
  readonly #clock: Clock;
  readonly #crc32: Crc32;
  readonly #gate: Semaphore;
  readonly #options: WriteBehindOptions;
  readonly #events: WriteBehindEvents;
  /** Readers check this buffer before the databases. */
  readonly held: HeldWrites;
  #timer: Timer | undefined;
  #isWriting = false;
  #writing: Promise<void> | undefined;
  #flushing: Promise<Lsn> | undefined;
  /** A requested flush. It starts once generation `after` is in the index database. */
  #next: { after: number; readonly promise: Promise<Lsn>; readonly follow: (flush: Promise<Lsn>) => void } | undefined;
  /** Pending views. Each is taken when generation `after` is the last one in the index database. */
  #viewers: { readonly after: number; readonly capture: () => void; readonly reject: (error: Error) => void }[] = [];
  #capacityWaiters: (() => void)[] = [];
  #afterFlush: (() => Promise<void>) | undefined;
  /** An upper bound on the bytes in the index memtable. */
  #memtableBytes = 0;
  /** The applied LSN in the index database. */
  #indexLsn: Lsn;
  #failure: Error | undefined;

  constructor(parts: {
    records: RecordsStore;
    index: OrderedStore;
    clock: Clock;
    crc32: Crc32;
    /** Gives exclusive write access to the records. */
    gate: Semaphore;
    options: WriteBehindOptions;
    appliedLsn: Lsn;
    events: WriteBehindEvents;
  }) {
    this.#records = parts.records;
    this.#index = parts.index;
    this.#clock = parts.clock;
    this.#crc32 = parts.crc32;
    this.#gate = parts.gate;
    this.#options = parts.options;
    this.#indexLsn = parts.appliedLsn;
    this.#events = parts.events;
    this.held = new HeldWrites(parts.options.indexMemtableBytesMax);
  }

  /** Buffers the batch. Readers see it immediately. `dirtyBytes` is its size in the count of unflushed bytes. */
  add(batch: HeldBatch, dirtyBytes: number): void {
    this.#throwFailure();
    this.held.add(batch, dirtyBytes, this.#clock.monotonicMs());
    this.#schedule();
  }

  /**
   * Returns a promise only if the buffer is over its limit. It resolves when the buffer has space or the store has
   * failed.
   */
  awaitCapacity(): Promise<void> | undefined {
    if (this.#hasCapacity()) return undefined;
    return new Promise((resolve) => {
      this.#capacityWaiters.push(resolve);
      this.#schedule();
    });
  }

  #hasCapacity(): boolean {
    return this.#failure !== undefined || this.held.bytes <= this.#options.heldBytesMax;
  }

  /**
   * Makes all earlier writes durable, and returns the persisted LSN. Calls during a flush share the next flush, or the
   * current one if that covers their writes.
   */
  flush(): Promise<Lsn> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure);
    const after = this.held.cut();
    // The index is not written during a flush, so any write that a running flush misses would still be buffered. The
    // buffer is empty, so that flush covers everything.
    if (after === undefined) return this.#flushing ?? this.#flush();
    if (this.#next === undefined) {
      let follow: (flush: Promise<Lsn>) => void = () => {};
      const promise = new Promise<Lsn>((resolve) => (follow = resolve));
      this.#next = { after, promise, follow };
    }
    this.#next.after = after;
    this.#schedule();
    return this.#next.promise;
  }

  /** Flushes, and runs the work before writes to the index database resume. Calls must not overlap. */
  async whileFlushed(work: () => Promise<void>): Promise<void> {
    this.#afterFlush = work;
    // A flush that is running may be past the work already.
    do await this.flush();
    while (this.#afterFlush === work);
  }

  /**
   * Calls `capture` when the index database holds exactly the writes added before this call, and the records database
   * holds at least those.
   */
  view<View>(capture: () => View): Promise<View> {
    return new Promise((resolve, reject) => {
      if (this.#failure !== undefined) return reject(this.#failure);
      const after = this.held.cut();
      if (after === undefined) return resolve(capture());
      const captureNow = (): void => {
        try {
          resolve(capture());
        } catch (error) {
          reject(asError(error));
        }
      };
      this.#viewers.push({ after, capture: captureNow, reject });
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isWriting || this.#failure !== undefined || !this.#hasWork()) return;
    if (this.#isUrgent()) this.#write();
    else this.#timer ??= this.#clock.setTimer(this.#options.heldMsMax ?? heldMsDefault, () => this.#write());
  }

  #hasWork(): boolean {
    return this.#flushing === undefined ? !this.held.isEmpty : this.held.recordsBytes > 0;
  }

  #isUrgent(): boolean {
    if (this.held.recordsBytes >= groupBytes || this.#capacityWaiters.length > 0) return true;
    if (this.#flushing !== undefined) return false;
    return this.#next !== undefined || this.#viewers.length > 0 || this.held.indexCharge >= groupBytes;
  }

  #write(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    if (this.#isWriting || this.#failure !== undefined) return;
    this.#isWriting = true;
    this.#writing = this.#writeGroups();
  }

  async #writeGroups(): Promise<void> {
    try {
      do await this.#writeGroup();
      while (this.#failure === undefined && this.#hasWork() && this.#isUrgent());
    } catch (error) {
      this.#fail(error);
    }
    this.#isWriting = false;
    this.#schedule();
  }

  async #writeGroup(): Promise<void> {
    const startedMs = this.#clock.monotonicMs();
    this.#events.onGroup(this.held.bytes);
    if (this.#flushing !== undefined) {
      await this.#writeRecords(this.held.newestRecordsLsn);
      return;
    }
    const generation = this.held.cutOldest();
    if (generation === undefined) return;
    await this.#writeRecords(generation.mark.appliedLsn);
    // The generation does not fit into the index memtable, so flush first. That flush covers only earlier generations.
    if (this.#memtableBytes + generation.charge > this.#options.indexMemtableBytesMax) return void this.#flush();
    await this.#writeIndex(generation);
    this.#generationWritten(generation);
    this.#events.onGroupWritten((this.#clock.monotonicMs() - startedMs) / 1000);
  }

  /** Writes the buffered records up to `lsn`. Records added meanwhile go into the next group. */
  async #writeRecords(lsn: Lsn): Promise<void> {
    for (;;) {
      const writes = this.held.peekRecords(lsn, portionBytes, portionOperations);
      if (writes.length === 0) return;
      const release = this.#gate.tryAcquire(1) ?? (await this.#gate.acquire(1));
      try {
        this.#throwFailure();
        await this.#records.put(writes);
      } finally {
        release();
      }
      const bytes = writes.reduce((sum, { buffers }) => sum + storedRecordsBytes(totalBytes(buffers)), 0);
      this.#events.onWritten('records', bytes);
      this.held.releaseRecords(writes);
      this.#wakeWaiters();
    }
  }

  async #writeIndex(generation: IndexGeneration): Promise<void> {
    this.#memtableBytes += generation.charge;
    let operations: StoreOperation[] = [];
    let bytes = 0;
    for (const operation of operationsOf(this.#crc32, generation)) {
      operations.push(operation);
      bytes += bytesOf(operation);
      if (bytes < portionBytes && operations.length < portionOperations) continue;
      await this.#writePortion(operations);
      operations = [];
      bytes = 0;
    }
    if (operations.length > 0) await this.#writePortion(operations);
    this.#indexLsn = generation.mark.appliedLsn;
  }

  async #writePortion(operations: readonly StoreOperation[]): Promise<void> {
    this.#throwFailure();
    await this.#index.write(operations);
    let bytes = 0;
    for (const operation of operations) bytes += bytesOf(operation);
    this.#events.onWritten('index', bytes);
  }

  /**
   * The index database now holds a consistent state. This method is synchronous, so waiting views are taken, and a
   * waiting flush starts, before the next generation is written.
   */
  #generationWritten({ number }: IndexGeneration): void {
    this.held.release();
    this.#wakeWaiters();
    const viewers = this.#viewers;
    this.#viewers = viewers.filter(({ after }) => after > number);
    for (const { after, capture } of viewers) if (after <= number) capture();
    if (this.#next !== undefined && this.#next.after <= number) void this.#flush();
  }

  /** Starts a flush of the index database's current state. */
  #flush(): Promise<Lsn> {
    const next = this.#next !== undefined && this.held.holds(this.#next.after) ? undefined : this.#next;
    if (next !== undefined) this.#next = undefined;
    const flushing = this.#persist();
    this.#flushing = flushing;
    next?.follow(flushing);
    flushing.then(
      () => {
        this.#flushing = undefined;
        this.#schedule();
      },
      () => {},
    );
    return flushing;
  }

  async #persist(): Promise<Lsn> {
    try {
      const lsn = this.#indexLsn;
      this.#events.onFlushStart();
      await this.#records.flush();
      await this.#index.flush();
      assert(this.#indexLsn === lsn, () => `the index moved from LSN ${lsn} to ${this.#indexLsn} while it was flushed`);
      this.#throwFailure();
      this.#memtableBytes = 0;
      this.#events.onPersisted(lsn);
      const work = this.#afterFlush;
      this.#afterFlush = undefined;
      if (work !== undefined) await work();
      return lsn;
    } catch (error) {
      throw this.#fail(error);
    }
  }

  /** Stops writing. Waits for the write in progress and, with `settled`, for the flush in progress. */
  async end(error: Error, { settled }: { readonly settled: boolean }): Promise<void> {
    this.stop(error);
    if (settled) await this.#flushing?.catch(() => {});
    await this.#writing;
  }

  #wakeWaiters(): void {
    if (this.#capacityWaiters.length === 0 || !this.#hasCapacity()) return;
    const waiters = this.#capacityWaiters;
    this.#capacityWaiters = [];
    for (const resolve of waiters) resolve();
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure;
  }

  #fail(error: unknown): Error {
    if (this.#failure !== undefined) return this.#failure;
    const failure = asError(error);
    this.stop(failure);
    this.#events.onFailure(failure);
    return failure;
  }

  /** Stops writing. Wakes the waiting writers, and rejects the requested flush and pending views with the error. */
  stop(error: Error): void {
    this.#failure ??= error;
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#wakeWaiters();
    this.#next?.follow(Promise.reject(this.#failure));
    this.#next = undefined;
    for (const { reject } of this.#viewers.splice(0)) reject(this.#failure);
  }
}

interface WriteBehindEvents {
  /** A group is about to be written. `heldBytes` is the size of the buffer. */
  onGroup(heldBytes: number): void;
  onGroupWritten(seconds: number): void;
  onWritten(database: DatabaseName, bytes: number): void;
  /** A flush starts. It covers all writes that are no longer buffered. */
  onFlushStart(): void;
  /** The LSN is durable. */
  onPersisted(lsn: Lsn): void;
  /** This is called once, with the first error. */
  onFailure(error: Error): void;
}

const bytesOf = (operation: StoreOperation): number =>
  operation.key.length + (operation.type === 'put' ? operation.value.length : 0);

function indexOperation(crc32: Crc32, { key: logical, value }: IndexWrite): StoreOperation {
  const key = indexKey(logical);
  return value === undefined ? { type: 'del', key } : { type: 'put', key, value: seal(crc32, key, value) };
}

/** Yields the generation's index operations, with the applied mark last. */
function* operationsOf(crc32: Crc32, { index, requests, mark }: IndexGeneration): Generator<StoreOperation> {
  for (const write of index.values()) yield indexOperation(crc32, write);
  for (const [lsn, what] of requests) {
    const key = deletionKey(lsn);
    yield what === 'done' ? { type: 'del', key } : { type: 'put', key, value: seal(crc32, key, nothing) };
  }
  yield { type: 'put', key: markKey, value: seal(crc32, markKey, encodeMark(mark)) };
}

const nothing = new Uint8Array(0);
