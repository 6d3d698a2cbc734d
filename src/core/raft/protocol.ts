import { assert } from '../../lib/base/assert.js';
import { asLsn, asTerm, noReplica, type ReplicaId, type Term } from '../../lib/base/ids.js';
import { Leader } from './leader.js';
import { isFromLeader, isResponse } from './messages.js';
import { followerMayQuiesce } from './quiet.js';
import type { RaftState } from './raft-state.js';
import type {
  AppendEntriesRequest,
  EntryKind,
  HeartbeatRequest,
  LogStart,
  RaftMessage,
  Proposal,
  ProposeRequest,
  ProposeResult,
  QuietRequest,
  ReadIndexResponse,
  RaftRefusal,
  SnapshotRequest,
  VoteRequest,
  VoteResponse,
} from './types.js';

/** A transfer skips the pre-vote: the leader itself asked for it, so it disturbs nobody. */
type CampaignKind = 'pre-vote' | 'election' | 'transfer';

/**
 * Roles, elections and messages: applies Raft's rules to each incoming message (dissertation, figure 3.1 and chapters
 * 4, 9).
 */
export class RaftProtocol {
  readonly #state: RaftState;
  readonly leader: Leader;
  /**
   * With lease reads, the replica neither votes nor campaigns before this tick, because a leader may be serving reads
   * under a lease that this replica's response granted. The promise is not stored, so a restarted replica waits a full
   * election timeout.
   */
  #leaseBoundUntilTick: number;

  constructor(state: RaftState) {
    this.#state = state;
    this.leader = new Leader(state, () => this.becomeFollower(state.term, noReplica));
    this.#leaseBoundUntilTick = state.leases && state.term > 0 ? state.options.electionTicks : 0;
    this.becomeFollower(state.term, noReplica);
  }

  // ---- Roles -------------------------------------------------------------------------------------------------------

  becomeFollower(term: Term, leader: ReplicaId): void {
    this.#state.reset(term);
    this.#state.leader = leader;
    this.#state.role = 'follower';
  }

  #becomeCandidate(): void {
    const state = this.#state;
    assert(state.role !== 'leader', () => `leader of term ${state.term} became candidate`);
    state.reset(asTerm(state.term + 1));
    state.castVote(state.id);
    state.role = 'candidate';
  }

  /** A pre-vote changes neither term nor vote, so it cannot disrupt the group (dissertation 9.6). */
  #becomePreCandidate(): void {
    const state = this.#state;
    assert(state.role !== 'leader', () => `leader of term ${state.term} became pre-candidate`);
    state.tracker.resetVotes();
    state.leader = noReplica;
    state.role = 'pre-candidate';
  }

  #becomeLeader(): void {
    const state = this.#state;
    assert(state.role === 'candidate', () => `${state.role} of term ${state.term} became leader`);
    state.reset(state.term);
    state.leader = state.id;
    state.role = 'leader';
    this.leader.start();
  }

  /**
   * Wakes this replica if it is quiesced.
   *
   * @param elapsed ticks since the leader was last heard from
   */
  wake(elapsed: number): void {
    const state = this.#state;
    if (!state.quiet) return;
    state.quiet = false;
    if (state.role === 'leader') return this.leader.wake();
    state.electionElapsed = elapsed;
    state.asksLeader = true;
  }

  /**
   * A follower that woke without its leader asks the leader to wake too. Otherwise it would mistake the quiesced
   * leader's silence for a failure.
   */
  askLeader(): void {
    const { role, leader, asksLeader, outbox, term } = this.#state;
    // Round 0 acknowledges no real heartbeat: it tells the leader that this replica is alive, but confirms no reads.
    if (asksLeader && role === 'follower' && leader !== noReplica) outbox.heartbeatResponse(leader, term, 0);
  }

  // ---- Elections ---------------------------------------------------------------------------------------------------

  /** Whether this replica is a voter with no snapshot install pending. */
  get promotable(): boolean {
    const own = this.#state.tracker.get(this.#state.id);
    const { installing, installBegun } = this.#state;
    return own !== undefined && !own.learner && installing === undefined && installBegun === undefined;
  }

  campaign(kind: CampaignKind): void {
    const { role, log, storageFault } = this.#state;
    if (role === 'leader' || !this.promotable) return;
    if (kind !== 'transfer' && this.#isBoundByLease) return;
    if (storageFault !== undefined) {
      // This replica cannot campaign, but the host must learn that it no longer hears from a leader.
      if (kind !== 'transfer') this.#state.leader = noReplica;
      return;
    }
    // A campaign would count votes under a configuration that is already superseded.
    if (log.hasUnappliedConfChange) return;
    this.#askForVotes(kind);
  }

  #askForVotes(kind: CampaignKind): void {
    const { id, tracker, log, outbox } = this.#state;
    const preVote = kind === 'pre-vote';
    if (preVote) this.#becomePreCandidate();
    else this.#becomeCandidate();
    const term = preVote ? asTerm(this.#state.term + 1) : this.#state.term;
    for (const voter of tracker.voters()) {
      // The replica's own vote, like any other, counts only once it is durable.
      if (voter === id) this.#state.selfVote = preVote ? 'pre-vote' : 'vote';
      else outbox.voteRequest(voter, term, preVote, log.lastLsn, log.lastTerm, kind === 'transfer');
    }
  }

  onVote(from: ReplicaId, granted: boolean, preVote: boolean): void {
    const state = this.#state;
    if (state.role !== (preVote ? 'pre-candidate' : 'candidate')) return;
    state.tracker.recordVote(from, granted);
    const result = state.tracker.tally();
    if (result === 'lost') this.becomeFollower(state.term, noReplica);
    else if (result === 'won' && preVote) this.#askForVotes('election');
    else if (result === 'won') this.#becomeLeader();
  }

  #onVoteRequest(message: VoteRequest): void {
    const { log, outbox, canStore, term, vote, leader } = this.#state;
    // A vote that cannot be stored cannot be given.
    if (!canStore) return;
    const preVote = message.type === 'pre-vote';
    const free =
      vote === message.from || (vote === noReplica && leader === noReplica) || (preVote && message.term > term);
    // A learner votes when it is asked: the candidate may know of a promotion that this replica does not know yet.
    if (!free || !log.isUpToDate(message.lastTerm, message.lastLsn)) {
      outbox.voteResponse(message.from, term, preVote, true);
      return;
    }
    // Respond in the request's term: a pre-candidate asks in a term above ours, and ignores responses from terms below
    // its own.
    outbox.voteResponse(message.from, message.term, preVote, false);
    if (preVote) return;
    this.#state.electionElapsed = 0;
    this.#state.castVote(message.from);
  }

  // ---- Messages ----------------------------------------------------------------------------------------------------

  /** Returns a refusal if the message was a forwarded proposal that was rejected. */
  step(message: RaftMessage): RaftRefusal | undefined {
    const { id, tracker } = this.#state;
    if (message.to !== id) return undefined;
    if (isResponse(message) && tracker.get(message.from) === undefined) return undefined;
    if (!this.#leavesQuiet(message)) this.wake(0);
    if (message.type === 'propose') return this.#onForwardedProposal(message);
    if (message.type === 'read-index') {
      this.#onForwardedRead(message.from, message.context);
      return undefined;
    }
    if (this.#passesTermCheck(message)) this.#dispatch(message);
    return undefined;
  }

  /**
   * Whether the message leaves a quiesced replica asleep. For a repeated `quiet`, `#onQuiet` decides whether to wake. A
   * late `quiet-response` tells the leader nothing new.
   */
  #leavesQuiet({ type, term }: RaftMessage): boolean {
    const { role, term: own } = this.#state;
    return type === 'quiet' || (type === 'quiet-response' && role === 'leader' && term === own);
  }

  /** Dissertation 3.3: a higher term is adopted, a lower one is answered or ignored. */
  #passesTermCheck(message: RaftMessage): boolean {
    const { term } = this.#state;
    if (this.#isHeldOff(message)) return false;
    if (message.term < term) {
      this.#respondToLowerTerm(message);
      return false;
    }
    if (message.term === term) return true;
    // A pre-vote carries a term that has not started yet, so that term is not adopted.
    if (message.type === 'pre-vote') return true;
    if (message.type === 'pre-vote-response' && !message.rejected) return true;
    this.becomeFollower(message.term, isFromLeader(message) ? message.from : noReplica);
    return true;
  }

  /** While a leader is alive, vote requests are ignored, except in a leadership transfer (dissertation 4.2.3, 6.2). */
  #isHeldOff(message: RaftMessage): boolean {
    if (message.type !== 'vote' && message.type !== 'pre-vote') return false;
    const { checkQuorum, leader, electionElapsed, options, term } = this.#state;
    if (message.leadershipTransfer) return false;
    if (this.#isBoundByLease) return true;
    return message.term > term && checkQuorum && leader !== noReplica && electionElapsed < options.electionTicks;
  }

  get #isBoundByLease(): boolean {
    return this.#state.leases && this.#state.ticks < this.#leaseBoundUntilTick;
  }

  #respondToLowerTerm(message: RaftMessage): void {
    const { checkQuorum, preVote, outbox, term } = this.#state;
    if ((checkQuorum || preVote) && isFromLeader(message) && message.type !== 'snapshot') {
      // A replica whose term is above its leader's cannot rejoin through an election, because its vote requests are
      // ignored while the leader is alive. This response makes the leader adopt the higher term instead.
      outbox.appendAccepted(message.from, term, asLsn(0));
    } else if (message.type === 'pre-vote') {
      // The rejection lets a pre-candidate that is behind learn the current term.
      outbox.voteResponse(message.from, term, true, true);
    }
  }

  #dispatch(message: RaftMessage): void {
    switch (message.type) {
      case 'vote':
      case 'pre-vote':
        this.#onVoteRequest(message);
        break;
      case 'vote-response':
      case 'pre-vote-response':
        this.#onVoteResponse(message);
        break;
      case 'append':
      case 'heartbeat':
      case 'quiet':
      case 'snapshot':
        this.#onLeaderMessage(message);
        break;
      case 'timeout-now':
        if (this.#state.role === 'follower') this.campaign('transfer');
        break;
      case 'transfer-leader':
        this.#onTransferRequest(message.from);
        break;
      case 'read-index-response':
        this.#onReadIndexResponse(message);
        break;
      default:
        if (this.#state.role === 'leader') this.#dispatchToLeader(message);
    }
  }

  #dispatchToLeader(message: RaftMessage): void {
    if (message.type === 'append-response') this.leader.onAppendResponse(message);
    else if (message.type === 'heartbeat-response') this.leader.onHeartbeatResponse(message);
    else if (message.type === 'quiet-response') this.leader.onQuietResponse(message);
  }

  #onVoteResponse(message: VoteResponse): void {
    this.onVote(message.from, !message.rejected, message.type === 'pre-vote-response');
  }

  #onTransferRequest(successor: ReplicaId): void {
    const { role, leader, outbox, term } = this.#state;
    if (role === 'leader') this.leader.transferTo(successor);
    else if (role === 'follower' && leader !== noReplica) outbox.transferLeader(leader, term, successor);
  }

  // ---- Follower ----------------------------------------------------------------------------------------------------

  #onLeaderMessage(message: AppendEntriesRequest | HeartbeatRequest | QuietRequest | SnapshotRequest): void {
    const state = this.#state;
    assert(state.role !== 'leader', () => `replicas ${state.id} and ${message.from} both lead term ${state.term}`);
    if (state.role === 'follower') {
      state.electionElapsed = 0;
      state.leader = message.from;
    } else {
      this.becomeFollower(message.term, message.from);
    }
    state.asksLeader = false;
    this.#leaseBoundUntilTick = state.ticks + state.options.electionTicks;
    if (message.type === 'append') this.#onAppend(message);
    else if (message.type === 'snapshot') this.#onSnapshot(message);
    else if (message.type === 'quiet') this.#onQuiet(message);
    else {
      state.log.commitTo(message.commit);
      state.outbox.heartbeatResponse(message.from, state.term, message.round);
    }
  }

  #onQuiet(message: QuietRequest): void {
    const state = this.#state;
    const { log, outbox, term } = state;
    const { from, commit, round } = message;
    log.commitTo(commit);
    state.quiet = followerMayQuiesce(state, message);
    if (state.quiet) outbox.quietResponse(from, term, round);
    else outbox.heartbeatResponse(from, term, round);
  }

  #onAppend(message: AppendEntriesRequest): void {
    const state = this.#state;
    const { log, outbox, term, canStore, installBegun } = state;
    const { from, previousLsn, previousTerm, entries, commit } = message;
    // Drop the entries, or they would pile up in memory while the disk cannot write. The leader resends them.
    if (!canStore && entries.length > 0) return;
    if (installBegun !== undefined) return;
    if (previousLsn < log.commit) {
      outbox.appendAccepted(from, term, log.commit);
      return;
    }
    const commitBefore = log.commit;
    const matching = log.tryAppend(previousLsn, previousTerm, entries, commit);
    if (matching !== undefined) {
      if (log.commit === commitBefore || !this.#knowsThatItMatches(message)) {
        state.acknowledgedLsn = matching;
        outbox.appendAccepted(from, term, matching);
      }
      return;
    }
    const end = previousLsn < log.lastLsn ? previousLsn : log.lastLsn;
    const hint = log.lastAtOrBelowTerm(end, previousTerm);
    outbox.appendRejected(from, term, previousLsn, hint.lsn, hint.term);
  }

  /**
   * Whether this append has no entries and its response would repeat the previous one, so that it can be omitted. Such
   * responses would be a fifth of the messages of a lightly loaded group. If the previous response was lost, the leader
   * sends another append after its next heartbeat. That one does not advance the commit LSN, and is answered.
   */
  #knowsThatItMatches({ entries, previousLsn }: AppendEntriesRequest): boolean {
    const { acknowledgedLsn, options } = this.#state;
    return entries.length === 0 && previousLsn === acknowledgedLsn && options.acknowledgeEachAppend !== true;
  }

  /**
   * The leader has trimmed entries that this replica needs. The snapshot's configuration need not include this replica.
   */
  #onSnapshot(message: SnapshotRequest): void {
    const state = this.#state;
    const { log, outbox, term } = state;
    const { start, from } = message;
    // The host may have reset the stored log already. A match would then be with the snapshot that it is installing,
    // and would commit the entries that this snapshot replaces. The leader is answered when the installation ends.
    if (state.installBegun !== undefined) {
      state.installFrom = from;
      return;
    }
    if (start.lsn > log.commit && log.matches(start.lsn, start.term)) log.commitTo(start.lsn);
    if (start.lsn <= log.commit) {
      outbox.appendAccepted(from, term, log.commit);
      return;
    }
    state.installFrom = from;
    // The leader repeats its request in case a message was lost. Only a higher LSN is passed to the host: the leader
    // has then trimmed further, and the older snapshot is useless.
    if (state.installing !== undefined && start.lsn <= state.installing.lsn) return;
    state.installing = start;
    state.snapshotToInstall = start;
  }

  /**
   * Whether the host may replace the state and the log with a snapshot at `start`. It may not if the log already
   * contains that entry: the entries after it may have been acknowledged, and installing would discard them. After a
   * true result the log does not change until the installation ends.
   */
  beginInstall(start: LogStart): boolean {
    const state = this.#state;
    const { log, outbox } = state;
    if (log.matches(start.lsn, start.term)) log.commitTo(start.lsn);
    if (start.lsn > log.commit && state.role === 'follower') {
      state.installBegun = start;
      return true;
    }
    state.installing = undefined;
    state.snapshotToInstall = undefined;
    if (state.installFrom !== noReplica) outbox.appendAccepted(state.installFrom, state.term, log.commit);
    return false;
  }

  /** The host replaced state and log. */
  installed(start: LogStart): void {
    const state = this.#state;
    const begun = state.installBegun;
    assert(
      begun?.lsn === start.lsn && begun.term === start.term,
      () => `bootstrap at ${start.lsn} was not begun (${begun?.lsn})`,
    );
    state.installBegun = undefined;
    state.installing = undefined;
    state.snapshotToInstall = undefined;
    // The snapshot may be from a later term than that of the leader that requested the install.
    if (start.term > state.term) this.becomeFollower(start.term, noReplica);
    state.log.restart(start);
    state.tracker.restart(start.confState, start.lsn);
    if (state.installFrom !== noReplica) state.outbox.appendAccepted(state.installFrom, state.term, start.lsn);
  }

  #onForwardedProposal(message: ProposeRequest): RaftRefusal | undefined {
    if (this.#state.role !== 'leader') return this.proposeElsewhere(message.from, message.proposals);
    for (const { kind, data } of message.proposals) {
      const result = this.leader.propose([data], kind);
      if (!result.ok) return result;
    }
    return undefined;
  }

  /** Forwards proposals to the leader, if forwarding is enabled and the leader is known. */
  proposeElsewhere(origin: ReplicaId, proposals: readonly Proposal[]): RaftRefusal {
    const state = this.#state;
    if (state.leader === noReplica || state.role !== 'follower') return state.refuse('no-leader');
    if (state.options.disableProposalForwarding ?? true) return state.refuse('not-leader');
    state.outbox.propose(state.leader, origin, proposals);
    return state.refuse('forwarded');
  }

  propose(datas: readonly Uint8Array[], kind: EntryKind): ProposeResult {
    if (this.#state.role === 'leader') return this.leader.propose(datas, kind);
    return this.proposeElsewhere(
      this.#state.id,
      datas.map((data) => ({ kind, data })),
    );
  }

  #onForwardedRead(origin: ReplicaId, context: number): void {
    const { role, leader, outbox } = this.#state;
    if (role === 'leader') this.leader.addRead(origin, context);
    else if (role === 'follower' && leader !== noReplica) outbox.readIndex(leader, origin, context);
  }

  #onReadIndexResponse(message: ReadIndexResponse): void {
    if (this.#state.forwardedReads.delete(message.context)) this.#state.confirmRead(message.lsn, message.context);
  }
}
