/** Proposes the commands that belong to the partition and not to its state machine, and waits until they are applied. */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, Term } from '../../../lib/base/ids.js';
import type { RaftEntry } from '../../raft/types.js';
import type { PinnedCheckpoint } from '../archive/archiver.js';
import { encodePartitionCommand, type PartitionCommand } from '../common/partition-command.js';
import { PendingProposals } from './replica-proposals.js';
import type { SnapshotHost } from './snapshot-host.js';

export class PartitionCommands {
  readonly #replica: SnapshotHost;
  readonly #checkpoints = new PendingProposals<PinnedCheckpoint>({ itemsMax: 16, bytesMax: 1 << 20 });
  readonly #others = new PendingProposals<undefined>({ itemsMax: 16, bytesMax: 1 << 20 });
  /** The callbacks of the pending checkpoints. */
  readonly #watchers = new Set<(lsn: Lsn) => void>();

  constructor(replica: SnapshotHost) {
    this.#replica = replica;
  }

  /**
   * Resolves with a view of the state at the checkpoint, which the caller must close.
   *
   * @param onApplied is called while the published state is that of the checkpoint
   */
  async checkpoint(onApplied?: () => void): Promise<PinnedCheckpoint> {
    let ownLsn: Lsn | undefined;
    const watcher = (lsn: Lsn): void => (lsn === ownLsn ? onApplied?.() : undefined);
    this.#watchers.add(watcher);
    try {
      return await this.#propose({ type: 'checkpoint' }, this.#checkpoints, (lsn) => (ownLsn = lsn));
    } finally {
      this.#watchers.delete(watcher);
    }
  }

  propose(command: Exclude<PartitionCommand, { readonly type: 'checkpoint' }>): Promise<void> {
    return this.#propose(command, this.#others);
  }

  /** A checkpoint is always the last entry of its apply group. */
  onApplied({ lsn, term }: RaftEntry, command: PartitionCommand): void {
    if (command.type !== 'checkpoint') this.#others.applied(lsn, term, undefined);
    else if (this.#checkpoints.awaits(lsn, term))
      this.#resolveCheckpoint(lsn, term).catch((error: unknown) => this.#replica.fail(error));
  }

  rejectAll(error: LogboomError): void {
    this.#checkpoints.rejectAll(error);
    this.#others.rejectAll(error);
  }

  /** Resolves the proposal with a view of the store as of this call, even if more is applied before it is ready. */
  async #resolveCheckpoint(lsn: Lsn, term: Term): Promise<void> {
    const confState = this.#replica.confStateAt(lsn);
    try {
      for (const watcher of this.#watchers) watcher(lsn);
      const state = await this.#replica.store.snapshot();
      assert(state.appliedLsn === lsn, () => `a checkpoint of LSN ${lsn} got the state of ${state.appliedLsn}`);
      // Leadership may have been lost meanwhile.
      if (!this.#checkpoints.awaits(lsn, term)) return await state.close();
      this.#checkpoints.applied(lsn, term, { state, lsn, term, confState });
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      this.#checkpoints.rejectAll(error);
    }
  }

  async #propose<Value>(
    command: PartitionCommand,
    pending: PendingProposals<Value>,
    onProposed?: (lsn: Lsn) => void,
  ): Promise<Value> {
    const bytes = encodePartitionCommand(command);
    pending.admit(bytes.length);
    const { lsn, term } = this.#replica.propose(bytes);
    onProposed?.(lsn);
    const { result } = await pending.wait(lsn, term, bytes.length);
    return result;
  }
}
