/** Admits a replica's proposals, and tracks those in flight. */
import { assert } from '../../../lib/base/assert.js';
import { LogboomError, outcomeUnknown } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId, Term } from '../../../lib/base/ids.js';
import { type Clock, sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { ConfChange } from '../../raft/types.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { PartitionMetrics } from '../common/metrics.js';
import { notLeader, shuttingDown, leadershipLost } from '../common/errors.js';
import type { ReplicaHost } from '../common/replica-host.js';
import type { ReplicaGroup } from './replica-group.js';
import type { Applied, ProposalOptions } from '../common/types.js';

export interface ReplicaProposalsParts {
  readonly partitionId: PartitionId;
  readonly environment: Pick<Environment, 'clock'>;
  readonly options: { readonly proposalsMax: number; readonly proposalBytesMax: number };
  readonly host: Pick<ReplicaHost, 'appendsRefused'>;
  readonly metrics: Pick<PartitionMetrics, 'proposalApplied'>;
  readonly group: ReplicaGroup;
  readonly processor: Pick<ApplyProcessor<unknown>, 'heldUp'>;
  readonly replica: { readonly stopped: LogboomError | undefined };
}

export class ReplicaProposals<Result> {
  /** This leader's unapplied proposals. */
  readonly pending: PendingProposals<Result>;
  readonly #parts: ReplicaProposalsParts;
  #takesNone = false;

  constructor(parts: ReplicaProposalsParts) {
    this.#parts = parts;
    const { proposalsMax: itemsMax, proposalBytesMax: bytesMax } = parts.options;
    this.pending = new PendingProposals({ itemsMax, bytesMax });
  }

  /** See {@link PartitionReplica.propose}. */
  async propose(command: Uint8Array, options?: ProposalOptions): Promise<Applied<Result>> {
    const { partitionId, environment, metrics, group, processor } = this.#parts;
    const { clock } = environment;
    // An empty entry is no command: it has no result to wait for.
    assert(command.length > 0, () => `an empty command for partition ${partitionId}`);
    this.#requireTaking();
    const { role, leader } = group.leadership;
    // If another replica leads, skip this node's own problems: the append can still succeed on the leader.
    const leadsElsewhere = role !== 'leader' && leader !== 0;
    const refusedBy = leadsElsewhere ? undefined : (processor.heldUp ?? this.#refusalOf(options));
    if (refusedBy !== undefined) throw refusedBy;
    if (group.isTransferringLeadership) throw notLeader(partitionId, leader);
    this.pending.admit(command.length);
    const startedMs = clock.monotonicMs();
    const { lsn, term } = group.propose(command);
    const applied = await this.pending.wait(lsn, term, command.length);
    metrics.proposalApplied(clock.monotonicMs() - startedMs);
    return applied;
  }

  #refusalOf(options: ProposalOptions | undefined): LogboomError | undefined {
    const refusal = this.#parts.host.appendsRefused();
    return refusal?.reason === 'DISK_FULL' && options?.freesSpace === true ? undefined : refusal;
  }

  /**
   * Proposes a partition command. The caller must track the entry itself.
   *
   * @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, STATE_STORE_FAILED, PARTITION_STOPPED, SHUTTING_DOWN
   */
  proposeOwn(command: Uint8Array): { readonly lsn: Lsn; readonly term: Term } {
    const { partitionId, group, processor } = this.#parts;
    this.#requireTaking();
    if (group.isTransferringLeadership) throw notLeader(partitionId, group.leadership.leader);
    // The entry would not be applied until the store recovers.
    if (processor.heldUp !== undefined) throw processor.heldUp;
    return group.propose(command);
  }

  /**
   * Returns the LSN of the change. It takes effect when it is applied, unless the core finds it invalid.
   *
   * @throws LogboomError NOT_LEADER, QUEUE_FULL, DISK_FULL, PARTITION_STOPPED, SHUTTING_DOWN
   */
  proposeConfChange(change: ConfChange): Lsn {
    this.#requireTaking();
    return this.#parts.group.proposeConfChange(change);
  }

  /** @throws LogboomError NOT_LEADER, PARTITION_STOPPED, SHUTTING_DOWN */
  requireLeading(): void {
    this.#requireTaking();
    const { role, leader } = this.#parts.group.leadership;
    if (role !== 'leader') throw notLeader(this.#parts.partitionId, leader);
  }

  #requireTaking(): void {
    const { stopped } = this.#parts.replica;
    if (stopped !== undefined) throw stopped;
    if (this.#takesNone) throw shuttingDown();
  }

  takeNoMore(): void {
    this.#takesNone = true;
  }

  /** Rejects new proposals, and waits up to `timeoutMs` for those in flight. */
  async drain(timeoutMs: number): Promise<void> {
    this.takeNoMore();
    const { environment, replica } = this.#parts;
    await this.pending.drained(environment.clock, timeoutMs, () => replica.stopped !== undefined);
  }
}

interface Pending<Result> {
  readonly lsn: Lsn;
  readonly term: Term;
  readonly bytes: number;
  readonly resolve: (applied: Applied<Result>) => void;
  readonly reject: (error: Error) => void;
}

const drainPollMs = 2;

/**
 * This leader's unapplied proposals, in LSN order, bounded in number and bytes. A proposal resolves when its entry is
 * applied. If leadership is lost first, it fails with an unknown outcome, because the next leader may still commit it.
 */
export class PendingProposals<Result> {
  readonly #itemsMax: number;
  readonly #bytesMax: number;
  /** The proposals ascend by LSN; `#head` is the first that still waits. */
  #queue: Pending<Result>[] = [];
  #head = 0;
  #bytes = 0;

  constructor(limits: { itemsMax: number; bytesMax: number }) {
    this.#itemsMax = limits.itemsMax;
    this.#bytesMax = limits.bytesMax;
  }

  get items(): number {
    return this.#queue.length - this.#head;
  }
  get bytes(): number {
    return this.#bytes;
  }

  /** @throws LogboomError QUEUE_FULL. An empty queue admits one proposal of any size. */
  admit(bytes: number): void {
    if (this.items === 0) return;
    if (this.items + 1 > this.#itemsMax || this.#bytes + bytes > this.#bytesMax) {
      throw new LogboomError(
        'QUEUE_FULL',
        `the partition has ${this.items} appends with ${this.#bytes} bytes in flight (limits: ${this.#itemsMax} ` +
          `appends, ${this.#bytesMax} bytes); retry later`,
        {
          facts: { items: this.items, bytes: this.#bytes, itemsMax: this.#itemsMax, bytesMax: this.#bytesMax },
          retryAfterMs: 50,
        },
      );
    }
  }

  /** Resolves when no proposal is pending, when `isOver` returns true, or after `timeoutMs`. */
  async drained(clock: Clock, timeoutMs: number, isOver: () => boolean): Promise<void> {
    const deadlineMs = clock.monotonicMs() + timeoutMs;
    while (this.items > 0 && !isOver() && clock.monotonicMs() < deadlineMs) await sleep(clock, drainPollMs);
  }

  wait(lsn: Lsn, term: Term, bytes: number): Promise<Applied<Result>> {
    const last = this.#queue[this.#queue.length - 1];
    assert(last === undefined || last.lsn < lsn, () => `proposal at ${lsn} comes after one at ${last?.lsn}`);
    this.#bytes += bytes;
    return new Promise((resolve, reject) => {
      this.#queue.push({ lsn, term, bytes, resolve, reject });
    });
  }

  /** Whether a proposal is waiting for this entry. */
  awaits(lsn: Lsn, term: Term): boolean {
    return this.#queue.slice(this.#head).some((pending) => pending.lsn === lsn && pending.term === term);
  }

  /** The entry at `lsn` of `term` is applied with `result`. */
  applied(lsn: Lsn, term: Term, result: Result): void {
    const first = this.#queue[this.#head];
    if (first === undefined || first.lsn > lsn) return;
    assert(first.lsn === lsn, () => `entry ${lsn} is applied while a proposal waits at ${first.lsn}`);
    this.#shift(first);
    if (first.term === term) first.resolve({ lsn, result });
    else first.reject(outcomeUnknown(leadershipLost()));
  }

  /** Rejects all pending proposals with an unknown outcome, because their entries may be in the log. */
  rejectAll(error: LogboomError): void {
    const waiting = this.#queue.slice(this.#head);
    this.#queue = [];
    this.#head = 0;
    this.#bytes = 0;
    for (const proposal of waiting) proposal.reject(outcomeUnknown(error));
  }

  #shift(first: Pending<Result>): void {
    this.#bytes -= first.bytes;
    this.#head += 1;
    // The array is compacted only when half of it is spent, which amortizes the copy.
    if (this.#head > 64 && this.#head * 2 > this.#queue.length) {
      this.#queue = this.#queue.slice(this.#head);
      this.#head = 0;
    }
  }
}
