/** The leader's side of sending its state to a replica: it decides which state may be sent. */
import { assert } from '../../../lib/base/assert.js';
import { LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import { isQuorum } from '../../raft/index.js';
import type { RaftStatus } from '../../raft/types.js';
import type { PinnedCheckpoint } from '../archive/archiver.js';
import { isFencing } from '../common/state-errors.js';
import { SnapshotSender } from '../install/snapshot-sender.js';
import type { ReplicaArchiving } from './replica-archiving.js';
import type { SnapshotContext } from './snapshot-context.js';

export class SnapshotOffers<Result, Machine extends StateMachine<Result>> {
  readonly sender: SnapshotSender;
  readonly #context: SnapshotContext<Result, Machine>;

  constructor(
    context: SnapshotContext<Result, Machine>,
    { committed }: Pick<ReplicaArchiving<Result, Machine>, 'committed'>,
  ) {
    this.#context = context;
    const { parts, replica, segments } = context;
    const { environment, options, log, machine } = parts;
    this.sender = new SnapshotSender({
      partitionId: log.partitionId,
      clusterId: parts.clusterId,
      environment,
      facts: { replicaId: replica.replicaId, nodeId: parts.nodeId, softwareVersion: parts.softwareVersion },
      isLeader: () => replica.isLeader,
      pin: (signal) => this.#pin(signal),
      logicalView: (state) => machine.logicalView(state),
      pinSegments: () => segments.files.pin(replica.raftStatus.applied),
      remoteLsn: () => committed.remoteLsn,
      slots: parts.offerSlots,
      sizes: parts.snapshotSizes,
      bytesPerSecondMax: options.archiving.bytesPerSecondMax,
      idleMs: options.archiving.offerIdleMs,
      maxAgeMs: options.archiving.offerMaxAgeMs,
    });
  }

  /** Pins a state and checks it against the other replicas, to send it to a replica that needs it. */
  async #pin(signal: AbortSignal): Promise<PinnedCheckpoint> {
    const { replica, agreement } = this.#context;
    const asOfCheckpoint = this.#canCommit(() => true) ? await this.#pinCheckpoint(signal) : undefined;
    signal.throwIfAborted();
    // No checkpoint was committed. Fail if the responding replicas could commit one. Otherwise the others may be gone
    // permanently, and the group needs the replica that waits for this state, so pin the state without a checkpoint.
    if (asOfCheckpoint === undefined && this.#canCommit(({ recentActive }) => recentActive)) throw this.#notCommitted();
    const checkpoint = asOfCheckpoint ?? (await this.#pinAsItIs());
    try {
      if (asOfCheckpoint === undefined) await agreement.requireNoOther(signal);
      else await agreement.confirmState(checkpoint.lsn, signal);
      return checkpoint;
    } catch (error) {
      await checkpoint.state.close();
      if (isFencing(error)) replica.fail(error);
      throw error;
    }
  }

  /** Whether there is a quorum without the replicas that wait for a snapshot, which accept no entries until then. */
  #canCommit(isThere: (progress: RaftStatus['progress'][number]) => boolean): boolean {
    const { replicaId, confState, raftStatus } = this.#context.replica;
    const able = raftStatus.progress.filter((each) => each.state !== 'snapshot' && isThere(each));
    const ids = new Set([replicaId, ...able.map(({ replica }) => replica)]);
    return isQuorum(confState, (each) => ids.has(each));
  }

  async #pinAsItIs(): Promise<PinnedCheckpoint> {
    const state = await this.#context.replica.store.snapshot();
    const lsn = state.appliedLsn;
    const term = this.#context.parts.log.termAt(lsn);
    assert(term !== undefined, () => `the log does not know the term of LSN ${lsn}, which is applied`);
    return { state, lsn, term, confState: this.#context.replica.confStateAt(lsn) };
  }

  /** Returns undefined if the checkpoint is not committed in time. */
  async #pinCheckpoint(signal: AbortSignal): Promise<PinnedCheckpoint | undefined> {
    const { environment, options } = this.#context.parts;
    const checkpoint = this.#context.commands.checkpoint();
    const isThere = new AbortController();
    const limit = AbortSignal.any([signal, isThere.signal]);
    const late = sleep(environment.clock, options.archiving.agreementMs, limit).then(() => undefined);
    const first = await Promise.race([checkpoint, late]).finally(() => isThere.abort());
    // The checkpoint may still commit later. Its view must then be closed.
    if (first === undefined) checkpoint.then(({ state }) => state.close()).catch(() => {});
    return first;
  }

  #notCommitted(): LogboomError {
    const { log, options } = this.#context.parts;
    return new LogboomError(
      'SNAPSHOT_NOT_CONFIRMED',
      `nothing was committed in partition ${log.partitionId} within ${options.archiving.agreementMs} ms: the ` +
        'leader needs a quorum before it can send a snapshot',
      { facts: { partition: log.partitionId }, retryAfterMs: 1000 },
    );
  }
}
