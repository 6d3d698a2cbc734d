/** Linearizable reads of one replica (ReadIndex). Reads of the same event loop turn share one confirmation. */
import { orAborted } from '../../../lib/async/abort.js';
import { asError, LogboomError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { Random } from '../../../lib/base/ports/random.js';
import type { ConfirmedRead, RaftRefusal, RequestResult } from '../../raft/types.js';
import { notReadable } from '../common/errors.js';

interface Batch {
  readonly context: number;
  readonly promise: Promise<void>;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  readers: number;
  /** Ticks since the request was sent. Counted only while this replica is not the leader. */
  ticks: number;
  confirmedLsn: Lsn | undefined;
}

export interface LinearizableReadsParts {
  /** The maximum number of reads that wait for their confirmation, or for the confirmed LSN to be applied. */
  readonly readersMax: number;
  /** A request that the leader has not answered within this many ticks is considered lost. */
  readonly answerTicksMax: number;
  readonly random: Random;
  /** Sends a ReadIndex request to the Raft core. Throws if the replica has stopped. */
  readonly request: (context: number) => RequestResult;
  /** Tells the core that this request was abandoned. */
  readonly forget: (context: number) => void;
  readonly appliedLsn: () => Lsn;
  /** The error that currently blocks applies, if any. */
  readonly heldUp: () => LogboomError | undefined;
  readonly refused: (refusal: RaftRefusal) => LogboomError;
  readonly notLeader: () => LogboomError;
}

/** A read waits until it is confirmed and applied, the core rejects or drops it, it times out, or the replica stops. */
export class LinearizableReads {
  readonly #parts: LinearizableReadsParts;
  /**
   * Starts at a random value. The leader's response to a read of this replica's previous process, or a duplicate of it,
   * may still be in flight. It must not confirm a read of this process, which may have to see later writes.
   */
  #nextContext: number;
  #collecting: Batch | undefined;
  /** The batches by context, including the one that is still collecting readers. */
  readonly #batches = new Map<number, Batch>();
  #readers = 0;

  constructor(parts: LinearizableReadsParts) {
    this.#parts = parts;
    this.#nextContext = 1 + parts.random.nextUint32() * contextsOfOneProcess;
  }

  get waiting(): number {
    return this.#readers;
  }

  /**
   * Resolves when all appends that were acknowledged before the call are readable.
   *
   * @throws LogboomError QUEUE_FULL; NOT_LEADER if no leader can confirm the read now; STATE_STORE_FAILED if this
   * replica cannot apply the acknowledged entries now; the signal's reason
   */
  wait(signal?: AbortSignal): Promise<void> {
    const joined = this.#join();
    // `then` delays readers by one microtask. Without it, the simulator's stored seeds take another course.
    return signal === undefined ? joined : orAborted(joined, signal).then();
  }

  #join(): Promise<void> {
    const { readersMax } = this.#parts;
    if (this.#readers >= readersMax) {
      throw new LogboomError('QUEUE_FULL', `the partition has ${this.#readers} reads waiting; retry later`, {
        facts: { items: this.#readers, itemsMax: readersMax },
        retryAfterMs: 50,
      });
    }
    this.#collecting ??= this.#open();
    this.#collecting.readers += 1;
    this.#readers += 1;
    return this.#collecting.promise;
  }

  confirmed(read: ConfirmedRead): void {
    const batch = this.#batches.get(read.context);
    if (batch === undefined) return;
    batch.confirmedLsn = read.lsn;
    this.applied();
  }

  /** Call when the applied LSN advances, or when applies become blocked. */
  applied(): void {
    const appliedLsn = this.#parts.appliedLsn();
    const heldUp = this.#parts.heldUp();
    for (const { context, confirmedLsn } of this.#batches.values()) {
      if (confirmedLsn === undefined) continue;
      if (confirmedLsn <= appliedLsn) this.#take(context)?.resolve();
      else if (heldUp !== undefined) this.#take(context)?.reject(notReadable(heldUp));
    }
  }

  dropped(context: number): void {
    this.#take(context)?.reject(this.#parts.notLeader());
  }

  /** Called on non-leaders. Times out unanswered requests, because the network can silently lose messages. */
  tick(): void {
    for (const batch of this.#batches.values()) {
      if (batch.confirmedLsn !== undefined || batch === this.#collecting) continue;
      batch.ticks += 1;
      if (batch.ticks <= this.#parts.answerTicksMax) continue;
      this.#parts.forget(batch.context);
      this.dropped(batch.context);
    }
  }

  rejectAll(error: Error): void {
    this.#collecting = undefined;
    for (const context of [...this.#batches.keys()]) this.#take(context)?.reject(error);
  }

  #open(): Batch {
    let resolve: () => void = () => {};
    let reject: (error: Error) => void = () => {};
    const promise = new Promise<void>((resolvePromise, rejectPromise) => {
      resolve = resolvePromise;
      reject = rejectPromise;
    });
    const context = this.#nextContext;
    this.#nextContext += 1;
    const batch: Batch = { context, promise, resolve, reject, readers: 0, ticks: 0, confirmedLsn: undefined };
    this.#batches.set(context, batch);
    // Readers of the same event loop turn join this batch. The request must be sent after all of them have arrived.
    queueMicrotask(() => this.#ask(batch));
    return batch;
  }

  #ask(batch: Batch): void {
    // The replica stopped meanwhile and rejected the batch. A request would never be answered.
    if (this.#collecting !== batch) return;
    this.#collecting = undefined;
    try {
      const result = this.#parts.request(batch.context);
      if (!result.ok) this.#take(batch.context)?.reject(this.#parts.refused(result));
    } catch (error) {
      this.#take(batch.context)?.reject(asError(error));
    }
  }

  #take(context: number): Batch | undefined {
    const batch = this.#batches.get(context);
    this.#batches.delete(context);
    this.#readers -= batch?.readers ?? 0;
    return batch;
  }
}

/** Keeps contexts below 2^53, the limit of the message format. */
const contextsOfOneProcess = 2 ** 20;

/**
 * The LSN up to which reads need not wait. Normally this is the applied LSN.
 *
 * While applies are blocked, the only member of a group may use the commit LSN, provided that the unapplied entries are
 * of its own term: it acknowledges and serves an entry only after applying it, so no client has seen them. Entries of
 * an earlier term do not qualify, because an earlier leader or process may have acknowledged them.
 *
 * @param facts `isOfThisTerm`: whether this replica leads in the term of the first entry that is not applied
 */
export function readableLsn(facts: {
  readonly applied: Lsn;
  readonly commit: Lsn;
  readonly isHeldUp: boolean;
  readonly isOnlyMember: boolean;
  readonly isOfThisTerm: () => boolean;
}): Lsn {
  const { applied, commit } = facts;
  if (!facts.isHeldUp || applied === commit) return applied;
  return facts.isOnlyMember && facts.isOfThisTerm() ? commit : applied;
}
