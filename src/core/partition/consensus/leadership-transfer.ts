/** Transfers a group's leadership to another replica without failing any append in flight. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import type { Leadership, RaftStatus } from '../../raft/types.js';
import { notLeader, partitionStopped } from '../common/errors.js';
import { behindEntriesMax, unfitnessOf, type Unfitness } from './successors.js';

export interface TransferOptions {
  /** Timeout of the whole transfer. */
  readonly timeoutMs: number;
  /** The name of the successor in error messages; `replica <id>` by default. */
  readonly successorName?: string;
  /** The leader's own disk or link may be slow, so each step may take longer. */
  readonly isLeaderSlow?: boolean;
}

export interface GracefulTransferParts {
  readonly partitionId: PartitionId;
  readonly clock: Clock;
  readonly raftStatus: () => RaftStatus;
  readonly leadership: () => Leadership;
  /** The error that stopped the replica; undefined while it runs. */
  readonly fault: () => Error | undefined;
  readonly proposalsInFlight: () => number;
  /** Starts the transfer in the Raft core. @throws LogboomError */
  readonly transferInCore: (to: ReplicaId) => void;
  /** `isRefusing` has changed. */
  readonly onRefusing: () => void;
}

/** How long to wait for a successor that appears silent or behind. Its response may simply not have arrived yet. */
const unfitMsMax = 1000;
/** How long proposals may be rejected. Appends wait meanwhile, so keep it below their 3 s wait for a leader. */
const refusingMsMax = 1000;
/** A slow leader's steps may take this many times as long, which still stays below that wait. */
const slowLeaderFactor = 2.5;
const pollMs = 2;
/** The poll interval grows to this fraction of the time already waited. */
const pollShare = 1 / 8;

/**
 * The core's transfer (dissertation 3.10) tells the successor to campaign as soon as it has the whole log. Appends that
 * are uncommitted at that moment fail with LEADERSHIP_LOST, which only producers with an id can retry safely. To avoid
 * that, a transfer takes three steps:
 *
 * 1. Wait until the successor responds, is close to the end of the log, and has stored all that the log held at the
 *    start. Responding is not enough: a replica with a full or hung disk also responds. Appends continue.
 * 2. Reject new proposals with NOT_LEADER, which clients can always retry. Wait until the proposals in flight are
 *    applied and the successor has the whole log.
 * 3. Start the core's transfer, and wait until there is a leader.
 *
 * Safety does not depend on these steps: they only wait and reject, and an election decides who leads. For liveness,
 * step 2 ends after `refusingMsMax` or with the leadership, and the core abandons the transfer after an election
 * timeout.
 */
export class GracefulTransfer {
  readonly #parts: GracefulTransferParts;
  #inProgress: { readonly to: ReplicaId; readonly done: Promise<void> } | undefined;
  #isRefusing = false;

  constructor(parts: GracefulTransferParts) {
    this.#parts = parts;
  }

  /** Whether new proposals must be rejected: the core would refuse them, or their outcome would be unknown. */
  get isRefusing(): boolean {
    return this.#isRefusing;
  }

  /**
   * Resolves when `to` is the leader, at once if it already is.
   *
   * @throws LogboomError NOT_LEADER; NODE_HAS_NO_REPLICA, REPLICA_IS_LEARNER, REPLICA_NOT_ANSWERING, REPLICA_BEHIND;
   * TRANSFER_IN_PROGRESS if a transfer to another replica is running; TRANSFER_FAILED; PARTITION_STOPPED
   */
  run(to: ReplicaId, options: TransferOptions): Promise<void> {
    const { partitionId, leadership } = this.#parts;
    if (this.#inProgress?.to === to) return this.#inProgress.done;
    if (this.#inProgress !== undefined) {
      const message = `leadership of partition ${partitionId} is already being transferred to replica ${this.#inProgress.to}`;
      const facts = { partition: partitionId };
      return Promise.reject(new LogboomError('TRANSFER_IN_PROGRESS', message, { facts, retryAfterMs: 500 }));
    }
    const { role, leader } = leadership();
    if (role !== 'leader') return Promise.reject(notLeader(partitionId, leader));
    if (leader === to) return Promise.resolve();
    const done = this.#transfer(to, options).finally(() => {
      this.#inProgress = undefined;
      this.#refuse(false);
    });
    this.#inProgress = { to, done };
    return done;
  }

  async #transfer(to: ReplicaId, options: TransferOptions): Promise<void> {
    const { clock, leadership, raftStatus, proposalsInFlight, transferInCore } = this.#parts;
    const { term } = leadership();
    const startedMs = clock.monotonicMs();
    const name = options.successorName ?? `replica ${to}`;
    const left = (): number => startedMs + options.timeoutMs - clock.monotonicMs();

    const factor = options.isLeaderSlow === true ? slowLeaderFactor : 1;
    const { lastLsn } = raftStatus();
    const isFit = (): boolean => this.#fitness(to, name) === undefined && this.#matchOf(to) >= lastLsn;
    if (!(await this.#until(isFit, term, Math.min(left(), factor * unfitMsMax)))) throw this.#unfit(to, name);

    this.#refuse(true);
    const isReady = (): boolean => proposalsInFlight() === 0 && this.#matchOf(to) === raftStatus().lastLsn;
    if (!(await this.#until(isReady, term, Math.min(left(), factor * refusingMsMax)))) {
      const why = proposalsInFlight() > 0 ? 'the writes in flight were not applied' : `${name} did not catch up`;
      throw this.#failed(name, `${why} within ${factor * refusingMsMax} ms`);
    }
    transferInCore(to);
    await this.#elected(to, term, name, left);
  }

  /** The core ends a transfer within an election timeout. By then another replica leads, or this one continues to. */
  async #elected(to: ReplicaId, term: number, name: string, left: () => number): Promise<void> {
    const { leadership, raftStatus } = this.#parts;
    const isOver = (): boolean => {
      const { role, leader } = leadership();
      return role === 'leader' ? raftStatus().transferee !== to : leader !== 0;
    };
    await this.#until(isOver, undefined, left());
    const { role, leader, term: newTerm } = leadership();
    if (leader === to && newTerm > term) return;
    if (role === 'leader') throw this.#failed(name, 'it was not elected in time');
    throw this.#failed(name, leader === 0 ? 'no leader has been elected yet' : `replica ${leader} was elected instead`);
  }

  /**
   * Polls until the condition holds or the time is up.
   *
   * @param term the term in which this replica must remain leader
   * @returns whether the condition holds
   * @throws LogboomError if the replica stops or loses its leadership meanwhile
   */
  async #until(holds: () => boolean, term: number | undefined, timeoutMs: number): Promise<boolean> {
    const { clock, partitionId, leadership, fault } = this.#parts;
    const startedMs = clock.monotonicMs();
    for (;;) {
      const stopped = fault();
      if (stopped !== undefined) throw partitionStopped(partitionId, stopped);
      const now = leadership();
      if (term !== undefined && (now.role !== 'leader' || now.term !== term)) throw notLeader(partitionId, now.leader);
      if (holds()) return true;
      const waitedMs = clock.monotonicMs() - startedMs;
      if (waitedMs >= timeoutMs) return false;
      await sleep(clock, Math.max(pollMs, Math.min(waitedMs * pollShare, timeoutMs - waitedMs)));
    }
  }

  #matchOf(to: ReplicaId): number {
    return this.#parts.raftStatus().progress.find(({ replica }) => replica === to)?.match ?? 0;
  }

  /** @throws LogboomError if waiting cannot help: `to` is not a member, or is a learner */
  #fitness(to: ReplicaId, name: string): Unfitness | undefined {
    const why = unfitnessOf(this.#parts.raftStatus(), to);
    if (why === 'no-member' || why === 'learner') throw this.#unfit(to, name);
    return why;
  }

  #unfit(to: ReplicaId, name: string): LogboomError {
    const { partitionId, raftStatus } = this.#parts;
    const status = raftStatus();
    const why = unfitnessOf(status, to);
    const lacks = status.lastLsn - this.#matchOf(to);
    return unfitError(why ?? 'behind', { partitionId, name, lacks });
  }

  #failed(name: string, why: string): LogboomError {
    const { partitionId } = this.#parts;
    return new LogboomError(
      'TRANSFER_FAILED',
      `leadership of partition ${partitionId} was not transferred to ${name}: ${why}`,
      {
        facts: { partition: partitionId },
        retryAfterMs: 1000,
      },
    );
  }

  #refuse(isRefusing: boolean): void {
    if (this.#isRefusing === isRefusing) return;
    this.#isRefusing = isRefusing;
    this.#parts.onRefusing();
  }
}

/** The error for a successor that cannot take over. */
export function unfitError(
  why: Unfitness,
  { partitionId, name, lacks }: { readonly partitionId: PartitionId; readonly name: string; readonly lacks: number },
): LogboomError {
  const facts = { partition: partitionId };
  switch (why) {
    case 'no-member':
      return new LogboomError('NODE_HAS_NO_REPLICA', `${name} has no replica of partition ${partitionId}`, { facts });
    case 'learner':
      return new LogboomError(
        'REPLICA_IS_LEARNER',
        `${name} does not vote in partition ${partitionId} yet, and cannot lead it`,
        { facts },
      );
    case 'silent':
      return new LogboomError(
        'REPLICA_NOT_ANSWERING',
        `${name} does not answer the leader of partition ${partitionId}: it is down, unreachable or hung`,
        { facts, retryAfterMs: 1000 },
      );
    case 'behind': {
      const limit = lacks > behindEntriesMax ? `, and a new leader may be at most ${behindEntriesMax} behind` : '';
      return new LogboomError(
        'REPLICA_BEHIND',
        `${name} is ${lacks} entries behind in partition ${partitionId}${limit}; it catches up automatically ` +
          'unless its disk is full or hung',
        { facts: { ...facts, lacks, lacksMax: behindEntriesMax }, retryAfterMs: 1000 },
      );
    }
  }
}
