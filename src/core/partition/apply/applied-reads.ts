/** Bounded reads: each waits until the local replica has applied an LSN. They need no leader. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId } from '../../../lib/base/ids.js';
import { notReadable } from '../common/errors.js';

interface Waiting {
  readonly lsn: Lsn;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

export interface AppliedReadsParts {
  readonly partitionId: PartitionId;
  /** The maximum number of waiting reads. */
  readonly readersMax: number;
  readonly appliedLsn: () => Lsn;
  /** The error that currently blocks applies, if any. */
  readonly heldUp: () => LogboomError | undefined;
  /** Whether the replica is fetching or installing a snapshot, because the entries that it needs were trimmed. */
  readonly isBootstrapping: () => boolean;
}

/** A read ends when its LSN is applied or cannot be reached for now, the caller aborts, or the replica stops. */
export class AppliedReads {
  readonly #parts: AppliedReadsParts;
  readonly #waiting = new Set<Waiting>();

  constructor(parts: AppliedReadsParts) {
    this.#parts = parts;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /**
   * Resolves when the LSN is applied. LSN 0 needs no wait.
   *
   * @throws LogboomError REPLICA_LAGGING while the replica fetches a snapshot; STATE_STORE_FAILED while applies are
   * blocked; QUEUE_FULL; the signal's reason
   */
  async wait(lsn: Lsn, signal?: AbortSignal): Promise<void> {
    const { readersMax, appliedLsn } = this.#parts;
    if (signal?.aborted) throw signal.reason;
    const refusal = this.#refusalOf(lsn);
    if (refusal !== undefined) throw refusal;
    if (lsn <= appliedLsn()) return;
    if (this.#waiting.size >= readersMax) {
      throw new LogboomError('QUEUE_FULL', `the replica has ${this.#waiting.size} reads waiting; retry later`, {
        facts: { items: this.#waiting.size, itemsMax: readersMax },
        retryAfterMs: 50,
      });
    }
    await this.#join(lsn, signal);
  }

  /** Call when the applied LSN advances, or when applies become blocked. */
  applied(): void {
    const appliedLsn = this.#parts.appliedLsn();
    for (const waiting of [...this.#waiting]) {
      if (waiting.lsn <= appliedLsn) this.#take(waiting).resolve();
      else {
        const refusal = this.#refusalOf(waiting.lsn);
        if (refusal !== undefined) this.#take(waiting).reject(refusal);
      }
    }
  }

  rejectAll(error: Error): void {
    for (const waiting of [...this.#waiting]) this.#take(waiting).reject(error);
  }

  #refusalOf(lsn: Lsn): LogboomError | undefined {
    const { partitionId, appliedLsn, heldUp, isBootstrapping } = this.#parts;
    if (isBootstrapping()) {
      return new LogboomError('REPLICA_LAGGING', `this replica of partition ${partitionId} is fetching a snapshot`, {
        facts: { partition: partitionId, applied_lsn: appliedLsn() },
        retryAfterMs: 1000,
      });
    }
    const cause = lsn > appliedLsn() ? heldUp() : undefined;
    return cause && notReadable(cause);
  }

  #join(lsn: Lsn, signal: AbortSignal | undefined): Promise<void> {
    return new Promise((resolve, reject) => {
      const onAbort = (): void => this.#take(waiting).reject(signal?.reason as Error);
      const end = (settle: () => void): void => {
        signal?.removeEventListener('abort', onAbort);
        settle();
      };
      const waiting = { lsn, resolve: () => end(resolve), reject: (error: Error) => end(() => reject(error)) };
      this.#waiting.add(waiting);
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  }

  #take(waiting: Waiting): Waiting {
    this.#waiting.delete(waiting);
    return waiting;
  }
}

/** Promises that resolve when a given LSN is applied. */
export class AppliedWaiters {
  #waiters: { readonly lsn: Lsn; readonly resolve: () => void }[] = [];

  wait(lsn: Lsn): Promise<void> {
    return new Promise((resolve) => void this.#waiters.push({ lsn, resolve }));
  }

  applied(appliedLsn: Lsn): void {
    for (const { resolve } of this.#take((lsn) => lsn <= appliedLsn)) resolve();
  }

  releaseAll(): void {
    for (const { resolve } of this.#take(() => true)) resolve();
  }

  #take(isDone: (lsn: Lsn) => boolean): readonly { readonly resolve: () => void }[] {
    if (this.#waiters.length === 0) return this.#waiters;
    const done = this.#waiters.filter(({ lsn }) => isDone(lsn));
    this.#waiters = this.#waiters.filter(({ lsn }) => !isDone(lsn));
    return done;
  }
}
