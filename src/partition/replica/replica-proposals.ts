/** The part of a replica that has to do with proposals: which it takes, and which are under way. */
import { assert } from '../../base/assert.js';
import type { LogboomError } from '../../base/errors.js';
import type { Lsn, PartitionId, Term } from '../../base/ids.js';
import type { Clock } from '../../base/ports/clock.js';
import type { ConfChange } from '../../raft/types.js';
import type { PartitionMetrics } from '../common/metrics.js';
import { PendingProposals } from '../apply/proposals.js';
import { notLeader, shuttingDown } from '../common/errors.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import type { ReplicaOptions } from './replica-options.js';
import type { Applied } from '../common/types.js';

export interface ReplicaProposalsParts {
  readonly partitionId: PartitionId;
  readonly options: Pick<ReplicaOptions, 'proposalsMax' | 'proposalBytesMax'>;
  readonly clock: Clock;
  readonly metrics: Pick<PartitionMetrics, 'proposalApplied'>;
  readonly group: ReplicaGroup;
  /** Why the replica has stopped; undefined when it has not. */
  readonly stopped: () => LogboomError | undefined;
  /** Why nothing more is applied for now. */
  readonly heldUp: () => LogboomError | undefined;
  /** Why the node takes no appends. */
  readonly appendsRefused: () => LogboomError | undefined;
}

export class ReplicaProposals<Result> {
  /** Those of this leader that are not applied yet. */
  readonly pending: PendingProposals<Result>;
  readonly #parts: ReplicaProposalsParts;
  #takesNone = false;

  constructor(parts: ReplicaProposalsParts) {
    this.#parts = parts;
    const { proposalsMax: itemsMax, proposalBytesMax: bytesMax } = parts.options;
    this.pending = new PendingProposals({ itemsMax, bytesMax });
  }

  /** See {@link PartitionReplica.propose}. */
  async propose(command: Uint8Array): Promise<Applied<Result>> {
    const { partitionId, clock, metrics, group, heldUp, appendsRefused } = this.#parts;
    // An empty entry is no command: it has no result to wait for.
    assert(command.length > 0, () => `an empty command for partition ${partitionId}`);
    this.requireTaking();
    const { role, leader } = group.leadership;
    // What holds up this node is no reason not to append where the leader is.
    const leadsElsewhere = role !== 'leader' && leader !== 0;
    const refusedBy = leadsElsewhere ? undefined : (heldUp() ?? appendsRefused());
    if (refusedBy !== undefined) throw refusedBy;
    if (group.isHandingOver) throw notLeader(partitionId, leader);
    this.pending.admit(command.length);
    const startedMs = clock.monotonicMs();
    const { lsn, term } = group.propose(command);
    const applied = await this.pending.wait(lsn, term, command.length);
    metrics.proposalApplied(clock.monotonicMs() - startedMs);
    return applied;
  }

  /**
   * A command of the partition itself: who proposes it waits for its entry by other means.
   *
   * @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, STATE_STORE_FAILED, PARTITION_STOPPED, SHUTTING_DOWN
   */
  proposeOwn(command: Uint8Array): { readonly lsn: Lsn; readonly term: Term } {
    const { partitionId, group, heldUp } = this.#parts;
    this.requireTaking();
    if (group.isHandingOver) throw notLeader(partitionId, group.leadership.leader);
    // Nobody would hear of it before the store goes on.
    const cause = heldUp();
    if (cause !== undefined) throw cause;
    return group.propose(command);
  }

  /** @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, PARTITION_STOPPED, SHUTTING_DOWN */
  proposeConfChange(change: ConfChange): Lsn {
    this.requireTaking();
    return this.#parts.group.proposeConfChange(change);
  }

  /** @throws LogboomError PARTITION_STOPPED, SHUTTING_DOWN */
  requireTaking(): void {
    const stopped = this.#parts.stopped();
    if (stopped !== undefined) throw stopped;
    if (this.#takesNone) throw shuttingDown();
  }

  takeNoMore(): void {
    this.#takesNone = true;
  }

  /** Takes no more, and waits for those under way, at most `timeoutMs`. */
  async drain(timeoutMs: number): Promise<void> {
    this.takeNoMore();
    const { clock, stopped } = this.#parts;
    await this.pending.drained(clock, timeoutMs, () => stopped() !== undefined);
  }
}
