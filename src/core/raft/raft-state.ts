import { assert } from '../../lib/base/assert.js';
import { asLsn, noReplica, type Lsn, type ReplicaId, type Term } from '../../lib/base/ids.js';
import { nextInteger } from '../../lib/base/ports/random.js';
import { OwnAppends, UncommittedBytes } from './durability.js';
import { RaftOutbox } from './messages.js';
import { RaftLog } from './raft-log.js';
import { leaseTicksFor, ReadIndex } from './read-index.js';
import { ProgressTracker } from './tracker.js';
import {
  defaultRaftLimits,
  type ConfirmedRead,
  type LogStart,
  type RaftLimits,
  type RaftOptions,
  type RaftRefusal,
  type RefusalReason,
  type Role,
  type StorageFault,
} from './types.js';

/**
 * The replica's state, shared by all parts of the core, and the few updates that must change several fields together.
 */
export class RaftState {
  readonly id: ReplicaId;
  readonly options: RaftOptions;
  readonly limits: RaftLimits;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  readonly leases: boolean;

  readonly log: RaftLog;
  readonly tracker: ProgressTracker;
  readonly outbox: RaftOutbox;
  readonly reads: ReadIndex;
  readonly ownAppends: OwnAppends;
  readonly uncommitted = new UncommittedBytes();

  role: Role = 'follower';
  /** The replica's own vote, not counted yet. A vote counts when it is durable, a pre-vote at the next output. */
  selfVote: 'none' | 'pre-vote' | 'vote' = 'none';
  /** The LSN in this replica's last response that accepted an append from the current leader. */
  acknowledgedLsn: Lsn = asLsn(0);
  storageFault: StorageFault | undefined;
  /** A snapshot install that the host was asked for and has not finished. */
  installing: LogStart | undefined;
  /** The snapshot with which the host is replacing the state and the log. Nothing is appended until it finishes. */
  installBegun: LogStart | undefined;
  /** The leader that requested the install. */
  installFrom: ReplicaId = noReplica;

  /** Whether the replica is quiesced. It then ignores ticks, so its election timer does not run; see quiet.ts. */
  quiet = false;
  /** Whether this follower woke by itself and is asking its leader to wake. The leader's next message clears the flag. */
  asksLeader = false;

  /** See `RaftCore.isMute`. */
  isMute = false;

  /** Ticks since start, excluding the time spent quiesced. */
  ticks = 0;
  electionElapsed = 0;
  electionTimeout = 0;

  snapshotToInstall: LogStart | undefined;
  confirmedReads: ConfirmedRead[] = [];
  droppedReads: number[] = [];
  /** Contexts of reads forwarded to the leader. */
  readonly forwardedReads = new Set<number>();

  /** The term never decreases, and is durable before any vote or acknowledgement is sent in it. */
  #term: Term;
  /** The vote is set at most once per term. */
  #vote: ReplicaId;
  #leader: ReplicaId = noReplica;

  constructor(options: RaftOptions) {
    checkOptions(options);
    this.options = options;
    this.id = options.id;
    this.limits = { ...defaultRaftLimits, ...options.limits };
    this.preVote = options.preVote ?? true;
    this.checkQuorum = options.checkQuorum ?? true;
    this.leases = options.readMode === 'lease';
    assert(!this.leases || this.checkQuorum, () => 'lease reads need checkQuorum');

    const { hardState, applied } = options;
    const commit = hardState.commit > applied ? hardState.commit : applied;
    const { inflightMessagesMax, inflightBytesMax, messageBytesMax } = this.limits;
    this.log = new RaftLog(options.log, commit, applied, messageBytesMax);
    this.tracker = new ProgressTracker(options.confState, this.log.lastLsn, inflightMessagesMax, inflightBytesMax);
    this.outbox = new RaftOutbox(this.id);
    this.reads = new ReadIndex(this.#leaseTicks());
    this.ownAppends = new OwnAppends(options.acknowledgeEachAppend ?? false);
    this.#term = hardState.term;
    this.#vote = hardState.vote;
  }

  #leaseTicks(): number {
    if (!this.leases) return 0;
    return leaseTicksFor(this.options.electionTicks, this.options.clockDriftBound ?? 2);
  }

  /** Votes and entries are not durable while the disk under the log has a fault. */
  get canStore(): boolean {
    return this.storageFault === undefined || this.storageFault === 'stall';
  }

  /**
   * The tick is rounded down, so that the rounds of one tick share one record in `ReadIndex`. Rounding a lease's start
   * down only makes it expire earlier.
   */
  get leaseTick(): number {
    const { leaseClock } = this.options;
    return this.leases && leaseClock !== undefined ? Math.floor(leaseClock()) : this.ticks;
  }

  get term(): Term {
    return this.#term;
  }

  get vote(): ReplicaId {
    return this.#vote;
  }

  /** Returns 0 if no leader is known. */
  get leader(): ReplicaId {
    return this.#leader;
  }

  set leader(leader: ReplicaId) {
    if (leader === this.#leader) return;
    this.#leader = leader;
    // The reads were forwarded to a replica that is no longer the leader, so no response can be expected.
    for (const context of this.forwardedReads) this.droppedReads.push(context);
    this.forwardedReads.clear();
  }

  castVote(candidate: ReplicaId): void {
    assert(
      this.#vote === noReplica || this.#vote === candidate,
      () => `vote for ${candidate} in term ${this.#term} after one for ${this.#vote}`,
    );
    this.#vote = candidate;
  }

  /** Clears the previous role's state when a replica becomes follower, candidate or leader. */
  reset(term: Term): void {
    assert(term >= this.#term, () => `term ${term} after ${this.#term}`);
    if (term !== this.#term) {
      this.#term = term;
      this.#vote = noReplica;
    }
    this.leader = noReplica;
    this.selfVote = 'none';
    this.quiet = false;
    this.asksLeader = false;
    this.acknowledgedLsn = asLsn(0);
    this.electionElapsed = 0;
    this.electionTimeout = this.options.electionTicks + nextInteger(this.options.random, this.options.electionTicks);
    this.tracker.resetVotes();
    this.uncommitted.reset();
    this.ownAppends.take();
    for (const read of this.reads.reset()) if (read.origin === this.id) this.droppedReads.push(read.context);
    const next = asLsn(this.log.lastLsn + 1);
    for (const [replica, progress] of this.tracker.progress) {
      // A replica counts only its own durable entries. The rest count once the WAL reports them synced.
      progress.reset(next, replica === this.id ? this.log.durable : asLsn(0));
    }
  }

  refuse(reason: RefusalReason, leader: ReplicaId = this.#leader): RaftRefusal {
    return { ok: false, reason, leader };
  }

  confirmRead(lsn: Lsn, context: number): void {
    this.confirmedReads.push({ lsn, context });
  }
}

function checkOptions(options: RaftOptions): void {
  const { id, electionTicks, heartbeatTicks, clockDriftBound } = options;
  assert(id > 0, () => `replica id ${id}`);
  assert(heartbeatTicks > 0, () => `heartbeat every ${heartbeatTicks} ticks`);
  assert(
    electionTicks > heartbeatTicks,
    () => `election after ${electionTicks} ticks, heartbeat every ${heartbeatTicks}`,
  );
  assert(clockDriftBound === undefined || clockDriftBound > 1, () => `clock drift bound ${clockDriftBound}`);
}
