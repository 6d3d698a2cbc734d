/**
 * Removes from one replica's files all data that its state had hidden (logically deleted) at some LSN. A purge lets
 * physical deletion catch up, rewrites the state store, and waits until the files of retired segments are deleted. Its
 * progress is kept only in memory.
 */
import { orAborted } from '../../lib/async/abort.js';
import { SingleFlight } from '../../lib/async/background-jobs.js';
import { backoffMs } from '../../lib/async/backoff.js';
import type { Semaphore } from '../../lib/async/semaphore.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { firstIndexWhere } from '../../lib/base/binary-search.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { isDiskError } from '../../lib/base/ports/disk.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { Replica } from '../partition/index.js';
import type { PurgeStage, StateStore } from '../state-store/index.js';
import type { StreamsResult, StreamsStateMachine } from '../streams/index.js';

export type PurgedReplica = Pick<
  Replica<StreamsResult, StreamsStateMachine>,
  'partitionId' | 'machine' | 'store' | 'segments' | 'stopped' | 'fail' | 'snapshotImport'
>;

export interface ReplicaPurgeParts {
  readonly environment: Pick<Environment, 'clock'>;
  readonly replica: PurgedReplica;
  /** Deletes every batch that the persisted state no longer needs. */
  readonly deletePhysically: () => Promise<void>;
  /**
   * The node's one permit. Stores are purged one at a time, because each purge occupies a thread that WAL writes need
   * too.
   */
  readonly permits: Semaphore;
}

/** The target of one purge, as of the applied LSN at which it began. */
interface Goal {
  readonly lsn: number;
  /**
   * The goal holds only for this instance. A store that replaces it may have other files, and has its own physical
   * deletion.
   */
  readonly store: StateStore;
  /**
   * The ascending ids that were live at `lsn`. Their files may stay even if they are retired later, so that a busy stream
   * cannot keep the purge from ending.
   */
  readonly segmentIds: Float64Array;
  readonly unclearedStream: () => number | undefined;
  isStorePurged: boolean;
  isReached: boolean;
}

const retry = { minMs: 250, maxMs: 10_000 };
export const waitsForPermit = 'waits for its turn to rewrite its state store';
const stages: Readonly<Record<PurgeStage, string>> = {
  readers: 'waits for a snapshot or a verification that reads its state store',
  rewriting: 'is rewriting its state store',
};

export class ReplicaPurge {
  readonly #parts: ReplicaPurgeParts;
  readonly #stopping = new AbortController();
  readonly #runs = new SingleFlight();
  #goal: Goal | undefined;
  #waitsFor = '';

  constructor(parts: ReplicaPurgeParts) {
    this.#parts = parts;
  }

  /**
   * Starts or continues the purge. Returns the reason for waiting, worded to follow "the replica"; undefined if the
   * purge is done.
   */
  purge(lsn: number): string | undefined {
    const { replica } = this.#parts;
    if (replica.stopped !== undefined) return `has stopped: repair or replace it (${replica.stopped.message})`;
    try {
      const { store } = replica;
      if (store.appliedLsn < lsn) return `has applied LSN ${store.appliedLsn}, and not yet ${lsn}`;
      if (this.#goal?.store !== store || this.#goal.lsn < lsn) this.#goal = this.#goalNow(store);
      // A fetch that began earlier may have brought a file since.
      if (this.#goal.isReached && this.#straySegment(this.#goal) === undefined) return undefined;
      this.#goal.isReached = false;
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return `cannot be read: ${error.message}`;
    }
    void this.#runs.run(() => this.#run());
    return this.#waitsFor;
  }

  /** Whether the bytes of this segment may stay. Call only after `purge` has reported that it is done. */
  keepsSegment(id: number): boolean {
    return this.#goal === undefined || this.#keeps(this.#goal, id);
  }

  /** Does not wait for a rewrite of the store, which ends when the store is closed. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#runs.running;
  }

  #goalNow(store: StateStore): Goal {
    const { segments, clearing } = this.#parts.replica.machine;
    const segmentIds = segments.ids();
    const unclearedStream = clearing.watch();
    return { lsn: store.appliedLsn, store, segmentIds, unclearedStream, isStorePurged: false, isReached: false };
  }

  async #run(): Promise<void> {
    const { environment, replica } = this.#parts;
    const { signal } = this.#stopping;
    this.#waitsFor = 'is deleting hidden data';
    for (let attempts = 1; !signal.aborted && replica.stopped === undefined; attempts += 1) {
      const goal = this.#goal as Goal;
      try {
        if (replica.store !== goal.store) return;
        const waitsFor = await orAborted(this.#attempt(goal), signal);
        goal.isReached = waitsFor === undefined;
        if (waitsFor !== undefined) this.#waitsFor = waitsFor;
        else if (goal === this.#goal) return;
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof InvariantViolation) return replica.fail(error);
        const remedy = isDiskError(error, 'ENOSPC') ? '; free some disk space' : '';
        this.#waitsFor = `cannot rewrite its files yet: ${(error as Error).message}${remedy}`;
      }
      await sleep(environment.clock, backoffMs(retry, attempts), signal);
    }
  }

  async #attempt(goal: Goal): Promise<string | undefined> {
    const { replica } = this.#parts;
    // Batches and files are deleted only once the entry that hid them is persisted.
    await this.#withPermit(() => goal.store.flush());
    if (!goal.isStorePurged) {
      await this.#parts.deletePhysically();
      const streamId = goal.unclearedStream();
      if (streamId !== undefined) return this.#whyUncleared(streamId);
      await this.#withPermit(() => goal.store.purge((stage) => (this.#waitsFor = stages[stage])));
      goal.isStorePurged = true;
    }
    if (!(await replica.snapshotImport.discard())) return 'has a snapshot that it is importing, or has begun to delete';
    const id = this.#straySegment(goal);
    if (id !== undefined) return `still has the file of segment ${id}, which a snapshot or the sealing may be using`;
    await replica.segments.files.dropUnfinished();
    return undefined;
  }

  async #withPermit(work: () => Promise<unknown>): Promise<void> {
    const { permits } = this.#parts;
    const waitsFor = this.#waitsFor;
    if (permits.used > 0) this.#waitsFor = waitsForPermit;
    const release = await permits.acquire(1, this.#stopping.signal);
    this.#waitsFor = waitsFor;
    try {
      await orAborted(work(), this.#stopping.signal);
    } finally {
      release();
    }
  }

  #straySegment(goal: Goal): number | undefined {
    return this.#parts.replica.segments.files.ids().find((id) => !this.#keeps(goal, id));
  }

  #keeps({ lsn, segmentIds }: Goal, id: number): boolean {
    const at = firstIndexWhere(segmentIds.length, (index) => (segmentIds[index] as number) >= id);
    return id > lsn || segmentIds[at] === id || this.#parts.replica.machine.segments.byId(id) !== undefined;
  }

  #whyUncleared(streamId: number): string {
    const { machine, segments } = this.#parts.replica;
    const fromSeq = machine.clearing.storedFrom(streamId);
    const next = machine.segments.of(streamId).above(fromSeq);
    return next === undefined || segments.files.has(next)
      ? `is deleting the hidden batches of stream ${streamId}`
      : `needs the file of segment ${next.id} before it can delete the batches in it`;
  }
}
