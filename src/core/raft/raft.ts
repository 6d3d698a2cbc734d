import { noReplica, type Lsn, type ReplicaId, type Term } from '../../lib/base/ids.js';
import { assert } from '../../lib/base/assert.js';
import { changeConf, ConfChangeError, encodeConfChange, isVoter, leaveJoint } from './conf-change.js';
import { Durability, type PendingWrite } from './durability.js';
import { RaftProtocol } from './protocol.js';
import { RaftState } from './raft-state.js';
import {
  EntryKind,
  type ConfChange,
  type ConfState,
  type DurabilityToken,
  type HardState,
  type Leadership,
  type LogStart,
  type RaftMessage,
  type Persist,
  type ProgressStatus,
  type ProposeResult,
  type RaftOptions,
  type RaftOutput,
  type RaftStatus,
  type RaftRefusal,
  type RequestResult,
  type Role,
  type StorageFault,
} from './types.js';

const nothing: readonly never[] = [];
const accepted: RequestResult = { ok: true };

/**
 * One replica of a Raft group (Ongaro's dissertation, chapters 3, 4, 6, 9 and 10). It has no I/O, clock or randomness
 * of its own, and never blocks. The host feeds it events (`tick`, `step`, `propose`, the `on...` reports) and then
 * drains its output. {@link RaftOutput} defines the order in which the host must act.
 *
 * Invariants:
 *
 * - applied <= commit <= last entry.
 * - A response that promises durability is sent only after the WAL has reported the write durable.
 * - A leader counts its own copy of an entry toward a quorum only after that report.
 */
export class RaftCore {
  readonly #state: RaftState;
  readonly #protocol: RaftProtocol;
  readonly #durability = new Durability();

  // These fields hold the values of the previous output, so that changes can be detected.
  #handedState: HardState;
  #handedRole: Role = 'follower';
  #handedLeader: ReplicaId = noReplica;
  #handedTerm: Term;
  #handedAppliable: Lsn;

  constructor(options: RaftOptions) {
    this.#state = new RaftState(options);
    this.#protocol = new RaftProtocol(this.#state);
    const { term, vote, log } = this.#state;
    this.#handedTerm = term;
    this.#handedState = { term, vote, commit: log.commit };
    this.#handedAppliable = log.applied;
  }

  // ---- State for the host -------------------------------------------------------------------------------------------

  get id(): ReplicaId {
    return this.#state.id;
  }

  get role(): Role {
    return this.#state.role;
  }

  /** Returns 0 if no leader is known. */
  get leader(): ReplicaId {
    return this.#state.leader;
  }

  get term(): Term {
    return this.#state.term;
  }

  get commit(): Lsn {
    return this.#state.log.commit;
  }

  get applied(): Lsn {
    return this.#state.log.applied;
  }

  /** The last entry of the log, including entries not yet passed to the host. */
  get lastLsn(): Lsn {
    return this.#state.log.lastLsn;
  }

  /** The last entry that is known to be durable on this replica. */
  get durableLsn(): Lsn {
    return this.#state.log.durable;
  }

  get confState(): ConfState {
    return this.#state.tracker.conf;
  }

  /** Whether the replica is a voter or learner. The outgoing half of a joint configuration counts too. */
  isMember(replica: ReplicaId): boolean {
    return this.#state.tracker.get(replica) !== undefined;
  }

  /** Whether this replica is quiesced. The host need not call `tick` until an event wakes it; see quiet.ts. */
  get isQuiet(): boolean {
    return this.#state.quiet;
  }

  /** The snapshot install that the host was asked for and has not reported on yet. */
  get installing(): LogStart | undefined {
    return this.#state.installing;
  }

  /** The uncommitted bytes appended in this term of leadership, which count against `limits.uncommittedBytesMax`. */
  get uncommittedBytes(): number {
    return this.#state.uncommitted.bytes;
  }

  status(): RaftStatus {
    const { id, role, leader, term, vote, log, tracker } = this.#state;
    return {
      id,
      role,
      leader,
      term,
      vote,
      commit: log.commit,
      applied: log.applied,
      lastLsn: log.lastLsn,
      offeredLsn: role === 'leader' ? this.#protocol.leader.offeredLsn : log.lastLsn,
      durableLsn: log.durable,
      confState: tracker.conf,
      transferee: role === 'leader' ? this.#protocol.leader.transferee : noReplica,
      confChangePending: role === 'leader' && this.#protocol.leader.confChangePending,
      progress: role === 'leader' ? this.#progressStatus() : nothing,
    };
  }

  #progressStatus(): ProgressStatus[] {
    const all: ProgressStatus[] = [];
    for (const [replica, of] of this.#state.tracker.progress) {
      all.push({
        replica,
        state: of.state,
        match: of.match,
        next: of.next,
        learner: of.learner,
        paused: of.blocked,
        recentActive: of.recentActive,
        pendingSnapshot: of.pendingSnapshot,
        inflightMessages: of.inflights.count,
        inflightBytes: of.inflights.bytes,
        inflightFull: of.inflights.full,
      });
    }
    return all;
  }

  /**
   * The LSN of the last committed, unapplied configuration entry, or an upper bound if the log was not fully scanned; 0
   * when there is none.
   */
  get unappliedConfLsn(): Lsn {
    return this.#state.log.unappliedConfLsn;
  }

  // ---- Output ------------------------------------------------------------------------------------------------------

  /** Whether `takeOutput` would return an output. */
  get hasOutput(): boolean {
    return this.#state.log.appliable > this.#handedAppliable || this.hasOutputBesidesAppliable;
  }

  /** Whether there is any output other than entries that wait to be applied. */
  get hasOutputBesidesAppliable(): boolean {
    const state = this.#state;
    return (
      !state.outbox.empty ||
      state.log.hasUnstable ||
      state.selfVote === 'pre-vote' ||
      state.snapshotToInstall !== undefined ||
      state.confirmedReads.length > 0 ||
      state.droppedReads.length > 0 ||
      this.#leadershipChanged ||
      this.#hardStateChanged
    );
  }

  get #leadershipChanged(): boolean {
    const { role, leader, term } = this.#state;
    return role !== this.#handedRole || leader !== this.#handedLeader || term !== this.#handedTerm;
  }

  get #hardStateChanged(): boolean {
    const { term, vote, log } = this.#state;
    const handed = this.#handedState;
    return log.commit !== handed.commit || term !== handed.term || vote !== handed.vote;
  }

  /** Returns the host's work since the last call, or undefined if there is none. */
  takeOutput(): RaftOutput | undefined {
    if (!this.hasOutput) return undefined;
    const state = this.#state;
    if (state.role === 'leader') this.#protocol.leader.sendProposed();
    const persist = this.#takePersist();
    const output: RaftOutput = {
      messages: state.outbox.takeMessages(),
      persist,
      messagesAfterDurable: state.outbox.takeAfterDurable(),
      durableAfter: this.#durability.lastSyncToken,
      appliable: this.#takeAppliable(),
      confirmedReads: state.confirmedReads.length === 0 ? nothing : state.confirmedReads,
      droppedReads: state.droppedReads.length === 0 ? nothing : state.droppedReads,
      snapshotToInstall: state.snapshotToInstall,
      leadership: this.#takeLeadership(),
    };
    if (output.confirmedReads !== nothing) state.confirmedReads = [];
    if (output.droppedReads !== nothing) state.droppedReads = [];
    state.snapshotToInstall = undefined;
    state.reads.closeRound();
    // The replica's own pre-vote needs no sync, so it counts as soon as the requests to the other voters are output.
    if (state.selfVote === 'pre-vote') {
      state.selfVote = 'none';
      this.#protocol.onVote(state.id, true, true);
    }
    return output;
  }

  #takePersist(): Persist | undefined {
    const { log, term, vote } = this.#state;
    const stateChanged = this.#hardStateChanged;
    if (!stateChanged && !log.hasUnstable) return undefined;
    const mustSync = log.hasUnstable || term !== this.#handedState.term || vote !== this.#handedState.vote;
    const entries = log.takeUnstable();
    const token = this.#durability.nextToken();
    if (stateChanged) this.#handedState = { term, vote, commit: log.commit };
    if (mustSync) this.#notePendingWrite(token);
    return { token, hardState: stateChanged ? this.#handedState : undefined, entries, mustSync };
  }

  #notePendingWrite(token: DurabilityToken): void {
    const { term, log, selfVote, ownAppends } = this.#state;
    const write: PendingWrite = {
      token,
      term,
      lastLsn: log.lastLsn,
      lastTerm: log.lastTerm,
      votesForSelf: selfVote === 'vote',
      ownAppends: ownAppends.take(),
    };
    if (write.votesForSelf) this.#state.selfVote = 'none';
    this.#durability.submitted(write);
  }

  #takeAppliable(): Lsn | undefined {
    const appliable = this.#state.log.appliable;
    if (appliable <= this.#handedAppliable) return undefined;
    this.#handedAppliable = appliable;
    return appliable;
  }

  #takeLeadership(): Leadership | undefined {
    if (!this.#leadershipChanged) return undefined;
    const { role, leader, term } = this.#state;
    this.#handedRole = role;
    this.#handedLeader = leader;
    this.#handedTerm = term;
    return { role, leader, term };
  }

  // ---- Events ------------------------------------------------------------------------------------------------------

  tick(): void {
    const state = this.#state;
    if (state.quiet) return;
    state.ticks += 1;
    state.electionElapsed += 1;
    state.isMute = false;
    if (state.asksLeader && state.electionElapsed % state.options.heartbeatTicks === 0) this.#protocol.askLeader();
    if (state.role === 'leader') {
      this.#protocol.leader.tick();
      this.#leaveJoint();
    } else if (state.electionElapsed >= state.electionTimeout && this.#protocol.promotable) {
      state.electionElapsed = 0;
      this.campaign();
      state.isMute = state.role === 'follower';
    } else if (state.electionElapsed === state.electionTimeout) {
      state.isMute = true;
    }
  }

  /**
   * Whether this replica leads, or has heard from its leader within an election timeout. A quiesced follower expects no
   * messages, so it counts as hearing its leader.
   */
  get hearsLeader(): boolean {
    const { role, leader, quiet, electionElapsed, electionTimeout } = this.#state;
    return role === 'leader' || (leader !== 0 && (quiet || electionElapsed < electionTimeout));
  }

  /**
   * Whether the election timer expired in the last tick and this replica could not request votes. The host must then
   * wake the followers that quiesced while this replica led (quiet.ts).
   */
  get isMute(): boolean {
    return this.#state.isMute;
  }

  /** Handles a received message. Returns a refusal if it was a forwarded proposal that was rejected. */
  step(message: RaftMessage): RaftRefusal | undefined {
    return this.#protocol.step(message);
  }

  /**
   * Reports that the WAL has synced all writes up to and including `token`. Never report a token, even one that needs
   * no sync, while an earlier write is unsynced. A token below one already reported is ignored.
   */
  onWalDurable(token: DurabilityToken): void {
    const { log } = this.#state;
    for (const write of this.#durability.reported(token)) {
      // Ignore a write from an earlier term. Its entries may have been overwritten since, and then appended again by a
      // write that is still in flight (ABA), so they may match the log without being on disk. Every term change is
      // itself written, so a report for the current term follows, and covers the whole log.
      if (write.term !== this.#state.term) continue;
      if (log.matches(write.lastLsn, write.lastTerm)) log.durableTo(write.lastLsn);
      if (write.votesForSelf) this.#protocol.onVote(this.#state.id, true, false);
      if (this.#state.role === 'leader') this.#protocol.leader.onOwnDurable(write);
    }
  }

  /** Everything up to `lsn` is in the state store (not necessarily persisted). */
  onApplied(lsn: Lsn): void {
    assert(lsn <= this.#state.log.appliable, () => `applied ${lsn} above appliable ${this.#state.log.appliable}`);
    this.#state.log.appliedTo(lsn);
    if (lsn > this.#handedAppliable) this.#handedAppliable = lsn;
    this.#leaveJoint();
  }

  /**
   * The proposal is rejected during a leadership transfer. The next leader then leaves the joint configuration, or this
   * leader does on a tick after the transfer has failed.
   */
  #leaveJoint(): void {
    if (this.#state.role === 'leader' && this.#protocol.leader.shouldLeaveJoint()) this.proposeConfChange(leaveJoint);
  }

  /**
   * Asks whether a verified snapshot at `start` may replace this replica's state and log.
   *
   * - False: the log already contains that entry, or has moved past it. The host discards the snapshot.
   * - True: the log is frozen until `onSnapshotDone`. The host waits until its pending writes are durable, and then
   *   replaces the state and the log. If that fails, it stops the replica.
   */
  beginSnapshot(start: LogStart): boolean {
    this.wake();
    return this.#protocol.beginInstall(start);
  }

  /**
   * Reports that the state store, log and configuration now durably start at `start`, and that the LogReader shows
   * this. If `beginSnapshot` was not called, calls it and returns its result. After a successful `beginSnapshot`,
   * always returns true.
   */
  onSnapshotDone(start: LogStart): boolean {
    if (this.#state.installBegun === undefined && !this.beginSnapshot(start)) return false;
    this.#protocol.installed(start);
    this.#durability.forget();
    if (start.lsn > this.#handedAppliable) this.#handedAppliable = start.lsn;
    return true;
  }

  /** Messages to `replica` are being lost. */
  onUnreachable(replica: ReplicaId): void {
    this.onSilence((other) => other === replica, 0);
    if (this.#state.role === 'leader') this.#protocol.leader.onUnreachable(replica);
  }

  /**
   * Some nodes missed their heartbeats or changed their epoch. Wakes this replica if its quiescence depends on one of
   * them.
   *
   * @param isSilent whether a replica is on such a node
   * @param ticks since the last node heartbeat
   */
  onSilence(isSilent: (replica: ReplicaId) => boolean, ticks: number): void {
    const { role, leader, quiet } = this.#state;
    if (!quiet) return;
    const isLeader = role === 'leader';
    if (isLeader ? !this.#protocol.leader.onSilence(isSilent) : !this.#isAnotherSilent(isSilent)) return;
    // Even if the silent node is not the known leader's, leadership may have moved to it unnoticed. So ask the known
    // leader to confirm that it still leads.
    this.#protocol.wake(isLeader || isSilent(leader) ? ticks : 0);
    this.#protocol.askLeader();
  }

  #isAnotherSilent(isSilent: (replica: ReplicaId) => boolean): boolean {
    const { id, tracker } = this.#state;
    for (const replica of tracker.progress.keys()) if (replica !== id && isSilent(replica)) return true;
    return false;
  }

  /** Wakes a quiesced replica, because the host has work for the group. */
  wake(): void {
    this.#protocol.wake(0);
  }

  /**
   * This replica's disk hangs or is full, so it cannot make votes or entries durable. A leader names a successor and
   * steps down. Until the fault is cleared, the replica rejects votes, entries and proposals, and does not campaign.
   * After an election timeout without hearing from a leader it reports that it knows none. With 'stall' the log works,
   * so it still votes and accepts entries.
   */
  onStorageFault(kind: StorageFault): void {
    const state = this.#state;
    this.wake();
    state.storageFault = kind;
    if (state.role === 'follower') return;
    if (state.role === 'leader') this.#protocol.leader.nominateSuccessor();
    this.#protocol.becomeFollower(state.term, noReplica);
  }

  onStorageFaultCleared(): void {
    this.#state.storageFault = undefined;
    this.#state.electionElapsed = 0;
  }

  /** Entries that `log.entriesInMemory` could not return are in memory now. */
  onLogLoaded(): void {
    if (this.#state.role === 'leader') this.#protocol.leader.onLogLoaded();
  }

  // ---- Requests ----------------------------------------------------------------------------------------------------

  /**
   * Appends entries, in order and together, to the group's log. All proposals before the next output share their
   * messages and their sync. Only a leader appends. The caller must not modify `datas` afterwards.
   */
  propose(datas: readonly Uint8Array[], kind: EntryKind = EntryKind.normal): ProposeResult {
    assert(datas.length > 0, () => 'nothing to propose');
    if (this.#state.role === 'leader') this.wake();
    return this.#protocol.propose(datas, kind);
  }

  /**
   * Proposes a configuration change; it takes effect when applied. A change that is not possible now (one is pending,
   * a joint configuration is in force, it would remove all voters) is appended as an empty normal entry instead.
   */
  proposeConfChange(change: ConfChange, kind: EntryKind = EntryKind.confChangeV2): ProposeResult {
    assert(kind !== EntryKind.normal, () => 'a configuration change is no normal entry');
    return this.propose([encodeConfChange(change)], kind);
  }

  /**
   * The host reached a configuration entry while applying. Returns the configuration now in force, to be stored in the
   * same atomic batch as the applied LSN.
   */
  applyConfChange(change: ConfChange): ConfState {
    const { tracker, log, id, options } = this.#state;
    const conf = this.#changedConf(change);
    tracker.switchTo(conf, log.lastLsn);
    if (isVoter(conf, id)) {
      if (this.#state.role === 'leader') this.#protocol.leader.onConfChanged();
    } else if (this.#state.role !== 'leader' || (options.stepDownOnRemoval ?? true)) {
      if (this.#state.role !== 'follower') this.#protocol.becomeFollower(this.#state.term, noReplica);
    }
    return conf;
  }

  /** Changes are validated when proposed, one at a time, so an invalid committed change is a bug. */
  #changedConf(change: ConfChange): ConfState {
    try {
      return changeConf(this.#state.tracker.conf, change);
    } catch (error) {
      assert(!(error instanceof ConfChangeError), () => `committed configuration change: ${(error as Error).message}`);
      throw error;
    }
  }

  /**
   * Transfers leadership to `to` (dissertation 3.10). A follower forwards the request. The transfer is abandoned after
   * an election timeout.
   */
  transferLeader(to: ReplicaId): RequestResult {
    const state = this.#state;
    this.wake();
    if (state.role === 'leader') return this.#protocol.leader.transferTo(to);
    if (state.leader === noReplica || state.role !== 'follower') return state.refuse('no-leader');
    state.outbox.transferLeader(state.leader, state.term, to);
    return state.refuse('forwarded');
  }

  /**
   * Requests an LSN at which a read is linearizable. The result is output as a confirmed or dropped read with the same
   * `context`. A follower's read gets no result if its messages are lost. `context` must be unique among this replica's
   * open reads.
   */
  readIndex(context: number): RequestResult {
    const state = this.#state;
    this.wake();
    if (state.role === 'leader') {
      return this.#protocol.leader.addRead(state.id, context) ? accepted : state.refuse('reads-limit');
    }
    if (state.leader === noReplica || state.role !== 'follower') return state.refuse('no-leader');
    if (state.forwardedReads.size >= state.limits.pendingReadsMax) return state.refuse('reads-limit');
    state.forwardedReads.add(context);
    state.outbox.readIndex(state.leader, state.id, context);
    return accepted;
  }

  /** Abandons a read that was forwarded to the leader. A late response is ignored. */
  forgetRead(context: number): void {
    this.#state.forwardedReads.delete(context);
  }

  /** Starts an election now, if this replica may. */
  campaign(): void {
    this.wake();
    this.#protocol.campaign(this.#state.preVote ? 'pre-vote' : 'election');
  }

  /**
   * Treats the leader as dead, so that this replica may vote immediately. Has no effect with lease reads, because a
   * lease relies on followers waiting out the election timeout.
   */
  forgetLeader(): void {
    this.wake();
    if (this.#state.role === 'follower' && !this.#state.leases) this.#state.leader = noReplica;
  }

  /** Replaces the randomized election timeout until the next change of role or term. Scripted scenarios use this. */
  overrideElectionTimeout(ticks: number): void {
    this.#state.electionTimeout = ticks;
  }
}
