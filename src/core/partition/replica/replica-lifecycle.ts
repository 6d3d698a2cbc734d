/**
 * Stops a replica, in an orderly way or after a fault.
 *
 * Any failure of a component, other than that of a request, means a broken invariant or a failed WAL, and stops the
 * replica. A stopped replica no longer drives the core, applies, sends or acknowledges. Requests fail with the cause.
 */
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { partitionStopped, shuttingDown } from '../common/errors.js';
import type { ReplicaComponents } from './replica-components.js';
import type { ReplicaEvents } from './replica-events.js';

export class ReplicaLifecycle<Result, Machine extends StateMachine<Result>> {
  readonly #components: ReplicaComponents<Result, Machine>;
  readonly #events: ReplicaEvents<Result, Machine>;
  #fault: Error | undefined;

  constructor(components: ReplicaComponents<Result, Machine>, events: ReplicaEvents<Result, Machine>) {
    this.#components = components;
    this.#events = events;
  }

  /** The error that stopped the replica; undefined while it runs. */
  get fault(): Error | undefined {
    return this.#fault;
  }

  /** The error that requests get after the replica has stopped; undefined while it runs. */
  get stopped(): LogboomError | undefined {
    return this.#fault === undefined ? undefined : partitionStopped(this.#components.partitionId, this.#fault);
  }

  throwIfStopped(): void {
    if (this.stopped !== undefined) throw this.stopped;
  }

  /**
   * Flushes the state store, then trims the log as far as the safety rules allow. After a failed flush the store is
   * reopened. A broken invariant stops the replica.
   */
  async flush(): Promise<Lsn> {
    this.throwIfStopped();
    return this.#components.processor.lastStore.flush();
  }

  onStoreFailed(error: Error): void {
    const { processor } = this.#components;
    const store = processor.lastStore;
    // Not awaited, because reopening can take as long as the disk stays full.
    if (isLogboomError(error, 'STATE_STORE_FAILED')) void processor.reopenStore(store, error);
    else this.fail(error);
  }

  /** Rejects new proposals, and waits up to `timeoutMs` for those in flight. The rest fail with an unknown outcome. */
  async drain(timeoutMs: number): Promise<void> {
    await this.#components.proposals.drain(timeoutMs);
    this.#events.rejectProposals(shuttingDown());
  }

  /**
   * Flushes, unless the replica is being removed, and closes the store. Requests in flight fail with SHUTTING_DOWN. The
   * log stays open.
   */
  async stop({ flush }: { readonly flush: boolean }): Promise<void> {
    const { observer, proposals, snapshots, segments, processor, parts } = this.#components;
    if (!flush) observer?.onDiscarded();
    proposals.takeNoMore();
    snapshots.halt(shuttingDown());
    segments.cold.stop(shuttingDown());
    // Halt the processor first, because an import may be waiting for a store that cannot be opened.
    processor.halt();
    await snapshots.ended();
    await segments.files.settled();
    await processor.stop();
    if (flush && this.#fault === undefined) {
      await this.flush().catch((error: unknown) => {
        const facts = { error: String(error) };
        parts.environment.logger.warn('final state store flush failed; the next start replays more of the WAL', facts);
      });
    }
    this.#fault ??= shuttingDown();
    this.#events.onStopped(shuttingDown());
    await processor.lastStore.close({ flush: false });
  }

  /**
   * Stops the replica after a fault. Waiting requests are rejected. Reads stop too, because after a broken invariant
   * even the applied state may be wrong.
   */
  fail(error: unknown): void {
    const { processor, snapshots, partitionId, observer, parts } = this.#components;
    if (this.#fault !== undefined) return;
    const fault = error instanceof Error ? error : new Error(String(error));
    this.#fault = fault;
    processor.halt();
    snapshots.halt(partitionStopped(partitionId, fault));
    observer?.onFault(fault);
    parts.environment.logger.error('partition stopped after a fault', { error: fault.message, stack: fault.stack });
    this.#events.onStopped(partitionStopped(partitionId, fault));
    parts.host.onFault(partitionId, fault);
  }
}
