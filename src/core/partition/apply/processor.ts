/** Applies committed entries, in order and in groups, to the state machine and the state store. */
import { assert } from '../../../lib/base/assert.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { asError, isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { DiskSpace } from '../../disk-space/disk-space.js';
import { EntryKind, type ConfState, type RaftEntry } from '../../raft/types.js';
import { ApplyTransaction, type StateStore, type StateStoreStats } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/index.js';
import {
  confStateKey,
  encodeConfState,
  encodeHighestReplicaId,
  highestReplicaId,
  highestReplicaKey,
} from '../common/conf-state.js';
import type { PartitionMetrics } from '../common/metrics.js';
import {
  applyPartitionCommand,
  decodePartitionCommand,
  isPartitionCommand,
  type PartitionCommand,
} from '../common/partition-command.js';
import type { Watermarks } from '../common/watermarks.js';

export interface ProcessorOptions {
  /** Limits of one apply group. */
  readonly groupEntriesMax: number;
  readonly groupBytesMax: number;
  /** A group also ends after the entry that reaches this many index bytes: it is one write, and must fit a memtable. */
  readonly groupIndexBytesMax: number;
  /** Backoff between attempts to reopen a failed store, and before reopening an unreadable one. */
  readonly reopenDelayMsMin: number;
  readonly reopenDelayMsMax: number;
  /** The processor stops after more read failures than this at one LSN: that part of the disk is considered lost. */
  readonly readFailuresMax: number;
  /** Free space required to reopen a failed store, in addition to the unflushed bytes that must be written again. */
  readonly reopenFreeBytesMin: number;
  /** How often free space is checked while waiting for it. */
  readonly spaceRetryMs: number;
}

export const defaultProcessorOptions: ProcessorOptions = {
  groupEntriesMax: 1024,
  groupBytesMax: 8 << 20,
  groupIndexBytesMax: 4 << 20,
  reopenDelayMsMin: 50,
  reopenDelayMsMax: 5_000,
  readFailuresMax: 20,
  reopenFreeBytesMin: 4 << 20,
  spaceRetryMs: 500,
};

/** Callbacks to the replica. For each apply group they are called in this order. */
export interface ProcessorEvents<Result> {
  /** Backpressure: returns a promise to await while unflushed state exceeds the memory budget, otherwise undefined. */
  awaitCapacity(): Promise<void> | undefined;
  /** Applies a configuration entry and returns the resulting configuration. A replay returns the same one again. */
  onConfChange(entry: RaftEntry): ConfState;
  /** Effects up to `appliedLsn` are readable. */
  onApplied(appliedLsn: Lsn, topics: Iterable<number>): void;
  onResult(entry: RaftEntry, result: Result): void;
  /**
   * A partition command was applied. For a checkpoint, the store is exactly at `entry.lsn` during the call, on every
   * replica.
   */
  onPartitionCommand(entry: RaftEntry, command: PartitionCommand): void;
  /**
   * Applies are blocked, because the store has failed and cannot be reopened yet. If it is waiting for disk space, the
   * applied state stays readable.
   */
  onHeldUp(error: LogboomError): void;
  /** The store failed and was reopened at this LSN. Later entries are applied again. */
  onStoreReopened(appliedLsn: Lsn): void;
  /** The processor has stopped permanently with this error. */
  onFault(error: Error): void;
}

/**
 * The apply loop. It takes one group of entries at a time: it reads them, applies them in memory, publishes their
 * effects and answers the proposers. The store writes to its databases in the background, so the loop rarely waits. The
 * entries that commit in one turn of the event loop form a group, so groups grow with load.
 *
 * A failed store is closed and reopened at its persisted LSN, and the log is replayed from there (safety rule "A failed
 * write is not retried in place"). Its unflushed writes may have been acknowledged and read. None is lost, because the
 * log keeps all entries above the persisted LSN (safety rule "A replica keeps what it must replay"). No read goes back
 * in time, because the reopened store serves nothing until the replay reaches the LSN of the failed one.
 *
 * On a full disk the store could be closed but not reopened. The failed instance has everything that was applied, so it
 * stays open and serves reads until there is space.
 */
export class ApplyProcessor<Result> {
  readonly #environment: Environment;
  readonly #options: ProcessorOptions;
  readonly #log: PartitionLog;
  readonly #machine: StateMachine<Result>;
  readonly #watermarks: Watermarks;
  readonly #metrics: PartitionMetrics;
  readonly #events: ProcessorEvents<Result>;
  readonly #openStore: () => Promise<StateStore>;
  readonly #space: DiskSpace;
  #store: StateStore;
  #reopening = false;
  /** The store is being closed, or is not open yet. */
  #closed = false;
  #heldUp: LogboomError | undefined;
  /**
   * The highest LSN whose state readers may have seen before the store was reopened. The reopened store serves no reads
   * below it.
   */
  #shownLsn = asLsn(0);
  /** The number of read failures while applying the entries after this LSN. */
  #unreadable = { afterLsn: asLsn(0), failures: 0 };
  #target: Lsn;
  #appliedBytes = 0;
  /** The most recently queued task; undefined when idle. */
  #running: Promise<void> | undefined;
  /** Numbers the tasks, so that a finishing task can tell whether it is the last one queued. */
  #works = 0;
  /** Once set, no further group is applied. */
  #stopping = false;
  /** Aborted when a failed store no longer needs reopening: the processor stops, or a snapshot replaces the store. */
  #reopeningEnds = new AbortController();

  /** `store` must be open, and `machine` loaded from it. */
  constructor(parts: {
    environment: Environment;
    options: ProcessorOptions;
    log: PartitionLog;
    machine: StateMachine<Result>;
    store: StateStore;
    openStore: () => Promise<StateStore>;
    space: DiskSpace;
    watermarks: Watermarks;
    metrics: PartitionMetrics;
    events: ProcessorEvents<Result>;
  }) {
    this.#environment = parts.environment;
    this.#options = parts.options;
    this.#log = parts.log;
    this.#machine = parts.machine;
    this.#store = parts.store;
    this.#openStore = parts.openStore;
    this.#space = parts.space;
    this.#watermarks = parts.watermarks;
    this.#metrics = parts.metrics;
    this.#events = parts.events;
    this.#target = parts.store.appliedLsn;
  }

  /**
   * The store for readers. A reopened store is withheld until its replay catches up, because it would show an older
   * state than earlier reads did.
   *
   * @throws LogboomError STATE_STORE_FAILED while a failed store is being reopened and replayed
   */
  get store(): StateStore {
    this.throwIfBehind();
    return this.#store;
  }

  /** Throws as `store` does, for callers that read the state machine's memory. */
  throwIfBehind(): void {
    if (!this.#closed && this.#watermarks.applied >= this.#shownLsn) return;
    throw new LogboomError('STATE_STORE_FAILED', 'the state store of the partition is being reopened', {
      retryAfterMs: 200,
    });
  }

  /** The error that blocks applies while a failed store cannot be reopened; otherwise undefined. */
  get heldUp(): LogboomError | undefined {
    return this.#heldUp;
  }

  /** The current or most recent store instance, which may be closed. Use it only for statistics, flushing and closing. */
  get lastStore(): StateStore {
    return this.#store;
  }

  /**
   * A failed store's unflushed bytes will never be flushed, so they do not count against the node's budget. Otherwise
   * they would block the applies of other partitions, and deadlock this one: reopening waits for its apply to finish.
   */
  get storeStats(): StateStoreStats {
    return this.#reopening ? nothingUnflushed : this.#store.stats;
  }

  /** Bytes of the entries applied since startup. Includes replays, and excludes partition commands. */
  get appliedBytes(): number {
    return this.#appliedBytes;
  }

  /** Entries up to `lsn` are committed and durable here. */
  advanceTo(lsn: Lsn): void {
    assert(lsn >= this.#target, () => `processor target goes back from ${this.#target} to ${lsn}`);
    this.#target = lsn;
    if (this.#running === undefined) void this.#run(() => this.#applyGroups());
  }

  /** Applies no further group. */
  halt(): void {
    this.#stopping = true;
    this.#reopeningEnds.abort();
  }

  /** Finishes the current group and applies no further one. The store stays open. */
  async stop(): Promise<void> {
    this.halt();
    await this.#running;
  }

  /** Reopens a store that failed outside an apply (in a flush), before the next group is applied. */
  async reopenStore(failed: StateStore, cause: Error): Promise<void> {
    if (this.#store !== failed || this.#reopening || this.#stopping) return;
    // Stops the apply loop after the current group.
    this.#reopening = true;
    await this.#run(async () => {
      // A concurrent write failure may have reopened the store already.
      if (this.#store === failed) await this.#reopen(cause);
    });
  }

  /**
   * Replaces the state and the log with an imported snapshot. It closes the store after the current group of entries,
   * calls `swap`, and continues with the new store at that store's LSN. `read` sees the new store before any other
   * reader.
   *
   * If `swap` fails, the processor stops. A new store that cannot be read yet is reopened like a failed one. This does
   * not wait for a failed old store to reopen, which may never happen. Resolves with false if the processor was stopped
   * before the new store came into use.
   */
  async replaceStore(swap: () => Promise<void>, read: (store: StateStore) => void): Promise<boolean> {
    let isInUse = false;
    this.#reopening = true;
    this.#reopeningEnds.abort();
    await this.#run(async () => {
      if (!this.#stopping) this.#reopeningEnds = new AbortController();
      this.#closed = true;
      await this.#store.close({ flush: false }).catch((error: unknown) => {
        this.#environment.logger.warn('replaced state store failed to close', { error: String(error) });
      });
      await swap();
      const store = await this.#openWithRetries(read);
      if (store === undefined) return;
      this.#store = store;
      this.#watermarks.installed(store.appliedLsn);
      this.#target = store.appliedLsn;
      this.#shownLsn = store.appliedLsn;
      this.#reopening = false;
      this.#closed = false;
      this.#heldUp = undefined;
      isInUse = true;
    });
    return isInUse;
  }

  /** Runs tasks one at a time, in order; `stop` waits for all of them. After one fails, no further task runs. */
  #run(work: () => Promise<void>): Promise<void> {
    this.#works += 1;
    this.#running = this.#runAfter(this.#running, work, this.#works);
    return this.#running;
  }

  /** The returned promise never rejects. */
  async #runAfter(before: Promise<void> | undefined, work: () => Promise<void>, number: number): Promise<void> {
    // Yields even if `before` is undefined, so that entries committed in this event loop turn join the first group.
    await before;
    try {
      if (!this.#stopping) await work();
    } catch (error) {
      this.halt();
      this.#events.onFault(asError(error));
    }
    if (this.#works !== number) return;
    this.#running = undefined;
    // The target may have advanced since the loop last checked it.
    if (!this.#stopping && this.#target > this.#watermarks.applied) this.advanceTo(this.#target);
  }

  async #applyGroups(): Promise<void> {
    const { clock } = this.#environment;
    let sliceStartedMs = clock.monotonicMs();
    while (this.#watermarks.applied < this.#target && !this.#stopping && !this.#reopening) {
      await this.#applyGroup();
      // This loop may never wait for I/O, so it yields periodically to let other work run.
      if (this.#watermarks.applied === this.#target || clock.monotonicMs() - sliceStartedMs < sliceMsMax) continue;
      await sleep(clock, 0);
      sliceStartedMs = clock.monotonicMs();
    }
  }

  async #applyGroup(): Promise<void> {
    const from = asLsn(this.#watermarks.applied + 1);
    // A replay ends a group at the LSN that readers have seen, so a later entry that fails to apply cannot block them.
    const last = from <= this.#shownLsn ? this.#shownLsn : this.#target;
    const to = asLsn(Math.min(last + 1, from + this.#options.groupEntriesMax));
    const entries =
      this.#log.entriesInMemory(from, to, this.#options.groupBytesMax) ??
      (await this.#log.read(from, to, this.#options.groupBytesMax));
    assert(entries[0]?.lsn === from, () => `asked the log for entry ${from}, got ${entries[0]?.lsn}`);
    const capacity = this.#events.awaitCapacity();
    if (capacity !== undefined) await capacity;
    if (this.#reopening || this.#stopping) return;

    const startedMs = this.#environment.clock.monotonicMs();
    const transaction = new ApplyTransaction(this.#store, this.#environment.crc32);
    let applied: AppliedEntry<Result>[];
    try {
      applied = this.#applyEntries(entries, transaction);
    } catch (error) {
      if (!isLogboomError(error, 'STATE_STORE_FAILED')) throw error;
      await this.#reopenUnreadable(error);
      return;
    }
    const batch = transaction.finish(this.#machine.localWrites?.(transaction.appliedLsn));
    let storeCapacity: Promise<void> | undefined;
    try {
      storeCapacity = this.#store.write(batch);
    } catch (error) {
      if (!isLogboomError(error, 'STATE_STORE_FAILED')) throw error;
      this.#reopening = true;
      await this.#reopen(error);
      return;
    }
    this.#watermarks.appliedAdvanced(batch.appliedLsn);
    this.#events.onApplied(batch.appliedLsn, this.#machine.publish());
    for (const { entry, result, command } of applied) {
      if (result !== undefined) this.#events.onResult(entry, result);
      if (command !== undefined) this.#events.onPartitionCommand(entry, command);
    }
    this.#metrics.groupApplied(applied.length, this.#environment.clock.monotonicMs() - startedMs);
    if (storeCapacity !== undefined) await storeCapacity;
  }

  /** Applies as many of the entries as fit in one group. A checkpoint ends the group. */
  #applyEntries(entries: readonly RaftEntry[], transaction: ApplyTransaction): AppliedEntry<Result>[] {
    const applied = [];
    for (const entry of entries) {
      const outcome = this.#applyEntry(entry, transaction);
      applied.push(outcome);
      if (outcome.command === undefined) this.#appliedBytes += entry.data.length;
      if (outcome.command?.type === 'checkpoint') break;
      if (transaction.indexBytes >= this.#options.groupIndexBytesMax || transaction.lookups >= groupLookupsMax) break;
    }
    return applied;
  }

  #applyEntry(entry: RaftEntry, transaction: ApplyTransaction): AppliedEntry<Result> {
    transaction.begin(entry.lsn);
    let result: Result | undefined;
    let command: PartitionCommand | undefined;
    if (entry.kind !== EntryKind.normal) {
      const confState = this.#events.onConfChange(entry);
      const highest = highestReplicaId(transaction.getIndex(highestReplicaKey), confState, entry);
      transaction.putIndex(confStateKey, encodeConfState(confState));
      transaction.putIndex(highestReplicaKey, encodeHighestReplicaId(highest));
    } else if (isPartitionCommand(entry.data)) {
      command = decodePartitionCommand(entry.data);
      applyPartitionCommand(command, entry.lsn, transaction);
    } else if (entry.data.length > 0) {
      result = this.#machine.apply(entry.lsn, entry.data, transaction);
    }
    transaction.end();
    return { entry, result, command };
  }

  /**
   * Reopens the store after a read failed during an apply. The state machine's partial effects in memory must be
   * discarded, and the failure may be transient, such as a lack of file descriptors or an outage of a network disk. The
   * old store serves reads until it is reopened.
   */
  async #reopenUnreadable(cause: LogboomError): Promise<void> {
    const { reopenDelayMsMin, reopenDelayMsMax, readFailuresMax } = this.#options;
    // A replay that only reaches the previous LSN does not count as progress.
    const afterLsn = asLsn(Math.max(this.#shownLsn, this.#watermarks.applied));
    const failures = afterLsn === this.#unreadable.afterLsn ? this.#unreadable.failures + 1 : 1;
    this.#unreadable = { afterLsn, failures };
    if (failures > readFailuresMax) throw cause;
    this.#reopening = true;
    const delayMs = backoffMs({ minMs: reopenDelayMsMin, maxMs: reopenDelayMsMax }, failures);
    if (failures > 1) this.#holdUp(cause);
    await sleep(this.#environment.clock, delayMs, this.#reopeningEnds.signal);
    await this.#reopen(cause);
  }

  async #reopen(cause: Error): Promise<void> {
    const { logger } = this.#environment;
    logger.error('state store failed; reopening it at its persisted LSN and replaying the Raft log', {
      persistedLsn: this.#watermarks.persisted,
      appliedLsn: this.#watermarks.applied,
      error: cause.message,
    });
    await this.#awaitSpace();
    if (this.#reopeningEnds.signal.aborted) return;
    this.#closed = true;
    this.#metrics.storeReopened();
    await this.#store.close({ flush: false }).catch((error: unknown) => {
      logger.warn('failed state store could not be closed', { error: String(error) });
    });
    const store = await this.#openWithRetries();
    if (store !== undefined) this.#adopt(store);
  }

  /** Retries for as long as the failure may be transient. Returns undefined if the store is no longer needed. */
  async #openWithRetries(read?: (store: StateStore) => void): Promise<StateStore | undefined> {
    const { logger, clock } = this.#environment;
    const limits = { minMs: this.#options.reopenDelayMsMin, maxMs: this.#options.reopenDelayMsMax };
    for (let attempt = 1; !this.#reopeningEnds.signal.aborted; attempt += 1) {
      try {
        return await this.#openAndLoad(read);
      } catch (error) {
        // A full disk is transient. Corruption is not, and a broken invariant must stop the replica.
        if (!isLogboomError(error, 'STATE_STORE_FAILED')) throw error;
        const delayMs = backoffMs(limits, attempt);
        logger.error('the state store cannot be reopened yet', { error: error.message, retryInMs: delayMs });
        this.#holdUp(
          new LogboomError(error.reason, `the state store cannot be reopened yet: ${error.message}`, {
            facts: error.facts,
            retryAfterMs: delayMs,
          }),
        );
        await sleep(clock, delayMs, this.#reopeningEnds.signal);
      }
    }
    return undefined;
  }

  /** Opens the store at its last flush, and loads the state machine from it. */
  async #openAndLoad(read: (store: StateStore) => void = () => {}): Promise<StateStore> {
    const store = await this.#openStore();
    try {
      await this.#machine.load(store);
      read(store);
      return store;
    } catch (error) {
      // An open store would make the next attempt to open it fail.
      await store.close({ flush: false }).catch((failure: unknown) => {
        this.#environment.logger.warn('state store failed to load, and could not be closed', {
          error: String(failure),
        });
      });
      throw error;
    }
  }

  #adopt(store: StateStore): void {
    this.#store = store;
    this.#shownLsn = asLsn(Math.max(this.#shownLsn, this.#watermarks.applied));
    this.#watermarks.storeReopened(store.appliedLsn);
    this.#events.onStoreReopened(store.appliedLsn);
    // If a snapshot is about to replace this store, apply nothing more to it.
    this.#reopening = this.#reopeningEnds.signal.aborted;
    this.#closed = false;
    this.#heldUp = undefined;
    this.#environment.logger.info('state store reopened', { appliedLsn: store.appliedLsn, target: this.#target });
  }

  /** Resolves when there is enough disk space to reopen the store and to rewrite its unflushed data. */
  async #awaitSpace(): Promise<void> {
    const { reopenFreeBytesMin, spaceRetryMs } = this.#options;
    while (!this.#reopeningEnds.signal.aborted) {
      const needed = reopenFreeBytesMin + this.#store.stats.dirtyBytes;
      const refusal = await this.#space.require('recovery', needed).catch((error: unknown) => error);
      // If the free space is unknown, try to reopen anyway.
      if (!isLogboomError(refusal, 'DISK_FULL')) return;
      const free = Number(refusal.facts['free_bytes']);
      this.#holdUp(
        new LogboomError(
          'DISK_FULL',
          `the partition's state store failed and needs ${needed} bytes of free disk space to reopen, but ` +
            `${free} are free. Appends are rejected until there is space; reads continue`,
          { facts: { free_bytes: free, needed_bytes: needed }, retryAfterMs: 1000 },
        ),
      );
      await sleep(this.#environment.clock, spaceRetryMs, this.#reopeningEnds.signal);
    }
  }

  #holdUp(error: LogboomError): void {
    const isNew = this.#heldUp?.reason !== error.reason;
    this.#heldUp = error;
    if (!isNew) return;
    this.#environment.logger.error('apply paused until the state store recovers', { error: error.message });
    this.#events.onHeldUp(error);
  }
}

interface AppliedEntry<Result> {
  readonly entry: RaftEntry;
  /** This is undefined for entries that are not state machine commands. */
  readonly result: Result | undefined;
  readonly command: PartitionCommand | undefined;
}

/** Bounds how long a group blocks the event loop: a small entry may look up thousands of keys without writing any. */
const groupLookupsMax = 4096;

/** Approximate time for which a replay may block the event loop before it yields. */
const sliceMsMax = 10;

const nothingUnflushed: StateStoreStats = { dirtyBytes: 0, flushingBytes: 0, dirtySinceMs: undefined, heldBytes: 0 };
