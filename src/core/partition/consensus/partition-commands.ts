/** Proposes the commands that belong to the partition and not to its state machine, and waits until they are applied. */
import { assert } from '../../../lib/base/assert.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, Term } from '../../../lib/base/ids.js';
import type { ConfState, RaftEntry } from '../../raft/types.js';
import type { StateSnapshot } from '../../state-store/index.js';
import type { PartitionLog } from '../../wal/index.js';
import type { ApplyProcessor } from '../apply/processor.js';
import { encodePartitionCommand, type PartitionCommand } from '../common/partition-command.js';
import { PendingProposals, type ReplicaProposals } from './proposals.js';
import type { ReplicaGroup } from './replica-group.js';

/** A view of the state at exactly one LSN. The receiver must close `state`. */
export interface PinnedCheckpoint {
  readonly state: StateSnapshot;
  readonly lsn: Lsn;
  readonly term: Term;
  readonly confState: ConfState;
}

export interface PartitionCommandsParts {
  readonly log: Pick<PartitionLog, 'termAt'>;
  readonly group: Pick<ReplicaGroup, 'confHistory'>;
  readonly processor: Pick<ApplyProcessor<unknown>, 'lastStore'>;
  readonly proposals: Pick<ReplicaProposals<unknown>, 'proposeOwn'>;
  readonly replica: { fail(error: unknown): void };
}

export class PartitionCommands {
  readonly #parts: PartitionCommandsParts;
  readonly #checkpoints = new PendingProposals<PinnedCheckpoint>({ itemsMax: 16, bytesMax: 1 << 20 });
  readonly #others = new PendingProposals<undefined>({ itemsMax: 16, bytesMax: 1 << 20 });
  /** The callbacks of the pending checkpoints. */
  readonly #watchers = new Set<(lsn: Lsn) => void>();

  constructor(parts: PartitionCommandsParts) {
    this.#parts = parts;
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

  /** Like `checkpoint`, for a group that cannot commit one. The view is of whatever this replica has applied. */
  async pinWithoutCheckpoint(): Promise<PinnedCheckpoint> {
    const { processor, log, group } = this.#parts;
    const state = await processor.lastStore.snapshot();
    const lsn = state.appliedLsn;
    const term = log.termAt(lsn);
    assert(term !== undefined, () => `the log does not know the term of LSN ${lsn}, which is applied`);
    return { state, lsn, term, confState: group.confHistory.at(lsn) };
  }

  /** Proposes a checkpoint at which no view is needed, and returns its LSN at once. @throws LogboomError NOT_LEADER, ... */
  markCheckpoint(): Lsn {
    return this.#parts.proposals.proposeOwn(encodePartitionCommand({ type: 'checkpoint' })).lsn;
  }

  /** Resolves when the entry is applied. @throws LogboomError NOT_LEADER, LEADERSHIP_LOST, ... */
  propose(command: Exclude<PartitionCommand, { readonly type: 'checkpoint' }>): Promise<void> {
    return this.#propose(command, this.#others);
  }

  /** A checkpoint is always the last entry of its apply group. */
  onApplied({ lsn, term }: RaftEntry, command: PartitionCommand): void {
    if (command.type !== 'checkpoint') this.#others.applied(lsn, term, undefined);
    else if (this.#checkpoints.awaits(lsn, term))
      this.#resolveCheckpoint(lsn, term).catch((error: unknown) => this.#parts.replica.fail(error));
  }

  rejectAll(error: LogboomError): void {
    this.#checkpoints.rejectAll(error);
    this.#others.rejectAll(error);
  }

  /** Resolves the proposal with a view of the store as of this call, even if more is applied before it is ready. */
  async #resolveCheckpoint(lsn: Lsn, term: Term): Promise<void> {
    const confState = this.#parts.group.confHistory.at(lsn);
    try {
      for (const watcher of this.#watchers) watcher(lsn);
      const state = await this.#parts.processor.lastStore.snapshot();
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
    const { lsn, term } = this.#parts.proposals.proposeOwn(bytes);
    onProposed?.(lsn);
    const { result } = await pending.wait(lsn, term, bytes.length);
    return result;
  }
}
