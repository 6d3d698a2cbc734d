import { asLsn, noReplica, type Lsn, type ReplicaId } from '../../lib/base/ids.js';
import { changeConf, decodeConfChange, isJoint, isVoter } from './conf-change.js';
import type { PendingWrite } from './durability.js';
import type { ReplicaProgress } from './progress.js';
import { leaderMayQuiesce } from './quiet.js';
import { Replication } from './replication.js';
import type { RaftState } from './raft-state.js';
import {
  EntryKind,
  type AppendEntriesResponse,
  type ConfChange,
  type HeartbeatResponse,
  type QuietResponse,
  type ProposeResult,
  type RefusalReason,
  type RequestResult,
} from './types.js';

const noData = new Uint8Array(0);
const accepted: RequestResult = { ok: true };

/**
 * The leader's logic: it appends, replicates, commits, confirms reads and transfers leadership. Other roles do not use
 * it.
 */
export class Leader {
  readonly #state: RaftState;
  readonly #replication: Replication;
  readonly #stepDown: () => void;
  #heartbeatElapsed = 0;
  /** The LSN of the empty entry that began the term: entries from here on are of this term. */
  #termStart: Lsn = asLsn(0);
  #transferee: ReplicaId = noReplica;
  /** A successor was told to campaign in this term. It may be elected at any time, so the lease is no longer valid. */
  #timeoutNowSent = false;
  /** A configuration entry may be pending up to here; no further change is accepted until this LSN is applied. */
  #pendingConfLsn: Lsn = asLsn(0);
  /** Consecutive idle ticks, and the log's last LSN during them. */
  #idleTicks = 0;
  #idleLsn: Lsn = asLsn(0);
  /**
   * The first round in which `quiet` was sent. A follower counts as quiesced once it has sent a `quiet-response` for
   * this round or a later one. The value is undefined while the leader is not trying to quiesce.
   */
  #quietFromRound: number | undefined;
  /** This many entries were proposed since the last output, and have not been offered to the followers. */
  #unsentCount = 0;

  constructor(state: RaftState, stepDown: () => void) {
    this.#state = state;
    const { id, log, tracker, outbox, limits, options } = state;
    this.#replication = new Replication(id, log, tracker, outbox, limits, options);
    this.#stepDown = stepDown;
  }

  get transferee(): ReplicaId {
    return this.#transferee;
  }

  /** See `RaftStatus`. */
  get offeredLsn(): Lsn {
    return asLsn(this.#state.log.lastLsn - this.#unsentCount);
  }

  /** Begins the term after an election. The empty entry lets entries of earlier terms commit (dissertation 3.6.2). */
  start(): void {
    const { log, tracker, term, id } = this.#state;
    this.#heartbeatElapsed = 0;
    this.#transferee = noReplica;
    this.#timeoutNowSent = false;
    this.#unsentCount = 0;
    this.#resetIdle();
    this.#replication.term = term;
    const own = tracker.get(id);
    own?.becomeReplicate();
    if (own !== undefined) own.recentActive = true;
    // Some entry of the inherited log may be a configuration change. Looking for it costs more than waiting until the
    // log is applied up to here.
    this.#pendingConfLsn = log.lastLsn;
    this.#termStart = log.append(term, EntryKind.normal, noData);
    this.#state.ownAppends.add(this.#termStart);
    this.#replication.broadcastAppend();
  }

  // ---- Proposals ---------------------------------------------------------------------------------------------------

  propose(datas: readonly Uint8Array[], kind: EntryKind): ProposeResult {
    const state = this.#state;
    const refused = this.#proposalRefused();
    if (refused !== undefined) return state.refuse(refused, refused === 'transferring' ? this.#transferee : undefined);
    let bytes = 0;
    for (const data of datas) {
      if (data.length > state.limits.entryBytesMax) return state.refuse('too-large');
      bytes += data.length;
    }
    if (this.#exceedsUncommitted(bytes)) return state.refuse('uncommitted-limit');
    const firstLsn = asLsn(state.log.lastLsn + 1);
    for (const data of datas) {
      if (kind === EntryKind.normal) state.log.append(state.term, kind, data);
      else this.#appendConfChange(kind, data);
    }
    const lastLsn = state.log.lastLsn;
    state.ownAppends.add(lastLsn);
    state.uncommitted.add(lastLsn, bytes);
    if (state.options.acknowledgeEachAppend === true) this.#replication.broadcastAppend();
    else this.#unsentCount += datas.length;
    return { ok: true, term: state.term, firstLsn, lastLsn };
  }

  /** Sends all proposals since the last output together, so that a follower gets one append and sends one response. */
  sendProposed(): void {
    if (this.#unsentCount === 0) return;
    this.#unsentCount = 0;
    this.#replication.broadcastAllAppends();
  }

  #proposalRefused(): RefusalReason | undefined {
    if (this.#state.storageFault !== undefined) return 'storage-fault';
    if (this.#state.tracker.get(this.#state.id) === undefined) return 'removed';
    return this.#transferee === noReplica ? undefined : 'transferring';
  }

  /** A proposal of any size is accepted when no data is uncommitted. Empty entries are always accepted. */
  #exceedsUncommitted(bytes: number): boolean {
    const held = this.#state.uncommitted.bytes;
    return held > 0 && bytes > 0 && held + bytes > this.#state.limits.uncommittedBytesMax;
  }

  #appendConfChange(kind: EntryKind, data: Uint8Array): void {
    const { log, term } = this.#state;
    if (this.#confChangeAllowed(decodeConfChange(data))) this.#pendingConfLsn = log.append(term, kind, data);
    else log.append(term, EntryKind.normal, noData);
  }

  #confChangeAllowed(change: ConfChange): boolean {
    const { options, log, tracker } = this.#state;
    if (options.disableConfChangeValidation === true) return true;
    if (this.#pendingConfLsn > log.applied) return false;
    if (isJoint(tracker.conf) !== (change.steps.length === 0)) return false;
    try {
      changeConf(tracker.conf, change);
      return true;
    } catch {
      return false;
    }
  }

  /** See `RaftStatus`. */
  get confChangePending(): boolean {
    const { applied } = this.#state.log;
    return this.#pendingConfLsn > applied || this.#termStart > applied;
  }

  /** A joint configuration with `autoLeave` is left as soon as it is applied and no other change is pending. */
  shouldLeaveJoint(): boolean {
    return this.#state.tracker.conf.autoLeave && this.#state.log.applied >= this.#pendingConfLsn;
  }

  /** The configuration changed and this replica still is a voter in it. */
  onConfChanged(): void {
    // The new quorum may already hold more entries. Also, new members should not wait for the next heartbeat.
    if (!this.advanceCommit()) this.#replication.broadcastMissing();
    if (this.#transferee !== noReplica && !isVoter(this.#state.tracker.conf, this.#transferee))
      this.#transferee = noReplica;
  }

  // ---- Commit ------------------------------------------------------------------------------------------------------

  /**
   * The commit rule (Raft paper, figure 2): the commit LSN rises to the highest LSN that a quorum holds, provided that
   * the entry there is of the current term. Entries of earlier terms are committed only with such an entry, because a
   * later leader may overwrite them even when a quorum holds them (section 5.4.2). Followers are told at once.
   */
  advanceCommit(): boolean {
    const { log, tracker, term, uncommitted, reads } = this.#state;
    const quorumLsn = asLsn(Math.min(tracker.committed(), log.lastLsn));
    if (quorumLsn <= log.commit) return false;
    if (log.termAt(quorumLsn) !== term) return false;
    log.commitTo(quorumLsn);
    uncommitted.committedTo(log.commit);
    for (const { origin, context } of reads.takeEarly()) this.addRead(origin, context);
    this.#replication.broadcastAppend();
    return true;
  }

  /** Entries of this leader are durable in its own WAL. */
  onOwnDurable(write: PendingWrite): void {
    const own = this.#state.tracker.get(this.#state.id);
    // The leader was removed from the configuration, so its own copy no longer counts toward a quorum.
    if (own === undefined) return;
    for (const lsn of write.ownAppends) {
      own.recentActive = true;
      if (own.advance(lsn)) this.advanceCommit();
    }
  }

  // ---- Responses of followers --------------------------------------------------------------------------------------

  onAppendResponse(message: AppendEntriesResponse): void {
    const progress = this.#state.tracker.get(message.from);
    if (progress === undefined) return;
    progress.recentActive = true;
    if (message.rejected) this.#onRejected(message, progress);
    else this.#onAccepted(message, progress);
  }

  /**
   * The follower's hint skips its entries with terms above the probe's term. The leader then skips its own entries with
   * terms above the hint's term. So each probe rules out at least one term of either log (dissertation 5.3, footnote on
   * fewer round trips).
   */
  #onRejected(message: AppendEntriesResponse, progress: ReplicaProgress): void {
    const { log } = this.#state;
    const hint = message.hintTerm > 0 ? log.lastAtOrBelowTerm(message.hintLsn, message.hintTerm).lsn : message.hintLsn;
    if (!progress.retreat(message.lsn, hint)) return;
    if (progress.state === 'replicate') progress.becomeProbe();
    this.#replication.sendAppend(message.from, true);
  }

  #onAccepted(message: AppendEntriesResponse, progress: ReplicaProgress): void {
    const { log } = this.#state;
    const { from, lsn } = message;
    // A response that does not advance `match` still tells a probing leader that the logs match at that LSN.
    if (!progress.advance(lsn) && !(progress.match === lsn && progress.state === 'probe')) return;
    if (progress.state === 'probe') {
      progress.becomeReplicate();
    } else if (progress.state === 'replicate') {
      progress.inflights.freeUpTo(lsn);
    } else if (progress.match + 1 >= log.firstLsn) {
      // The leader's log continues from the follower's match LSN, so it does not matter whether the follower installed
      // the requested snapshot or another one.
      progress.becomeProbe();
      progress.becomeReplicate();
    }
    if (!this.advanceCommit() && progress.canBumpCommit(log.commit)) this.#replication.sendAppend(from, true);
    this.#replication.sendAllAppends(from);
    if (from === this.#transferee && progress.match === log.lastLsn) this.#sendTimeoutNow(from);
  }

  onHeartbeatResponse(message: HeartbeatResponse | QuietResponse): void {
    const { log, tracker } = this.#state;
    const progress = tracker.get(message.from);
    if (progress === undefined) return;
    progress.recentActive = true;
    progress.paused = false;
    // The follower is awake, so its earlier `quiet-response` no longer counts.
    if (message.type === 'heartbeat-response') progress.quietRound = 0;
    if (progress.match < log.lastLsn || progress.state === 'probe') this.#replication.sendAppend(message.from, true);
    if (message.round <= progress.ackedRound) return;
    progress.ackedRound = message.round;
    this.#confirmReads();
  }

  onQuietResponse(message: QuietResponse): void {
    const progress = this.#state.tracker.get(message.from);
    if (progress === undefined) return;
    progress.quietRound = Math.max(progress.quietRound, message.round);
    this.onHeartbeatResponse(message);
    this.#tryQuiesce();
  }

  /** Messages are being lost: stop pipelining appends to this follower. */
  onUnreachable(replica: ReplicaId): void {
    const progress = this.#state.tracker.get(replica);
    if (progress?.state === 'replicate') progress.becomeProbe();
  }

  onLogLoaded(): void {
    this.#replication.resumeAwaiting();
  }

  // ---- Reads -------------------------------------------------------------------------------------------------------

  /** @returns false when too many reads are pending */
  addRead(origin: ReplicaId, context: number): boolean {
    const { log, tracker, reads, limits, leases, id } = this.#state;
    if (reads.waiting >= limits.pendingReadsMax) return false;
    this.#resetIdle();
    if (log.commit < this.#termStart) {
      // The commit LSN may lag behind an earlier leader's until an entry of this term commits, so the read waits for
      // that (dissertation 6.4, step 1).
      reads.addEarly(origin, context);
      return true;
    }
    const alone = tracker.isSingleVoter && isVoter(tracker.conf, id);
    const lease = leases && !this.#timeoutNowSent && reads.leaseHolds(this.#state.leaseTick);
    if (alone || (lease && this.#state.options.mayUseLeases?.() !== false)) {
      this.#completeRead(origin, context, log.commit);
      return true;
    }
    if (!reads.roundIsOpen) this.#replication.broadcastHeartbeat(reads.startRound(this.#state.leaseTick));
    reads.add(origin, context, log.commit);
    return true;
  }

  /** Confirms the reads whose heartbeat round a quorum has acknowledged. */
  #confirmReads(): void {
    const { reads, tracker } = this.#state;
    for (const read of reads.confirm(tracker.confirmedRound())) this.#completeRead(read.origin, read.context, read.lsn);
  }

  #completeRead(origin: ReplicaId, context: number, lsn: Lsn): void {
    if (origin === this.#state.id) this.#state.confirmRead(lsn, context);
    else this.#state.outbox.readIndexResponse(origin, this.#state.term, lsn, context);
  }

  // ---- Leadership transfer -----------------------------------------------------------------------------------------

  /** Stops taking proposals, catches the successor up, and tells it to campaign (dissertation 3.10). */
  transferTo(replica: ReplicaId): RequestResult {
    const state = this.#state;
    const progress = state.tracker.get(replica);
    if (progress === undefined || progress.learner) return state.refuse('not-a-voter');
    if (this.#transferee === replica) return accepted;
    this.#transferee = noReplica;
    if (replica === state.id) return accepted;
    // The transfer has one election timeout to complete.
    state.electionElapsed = 0;
    this.#transferee = replica;
    if (progress.match === state.log.lastLsn) this.#sendTimeoutNow(replica);
    else this.#replication.sendAppend(replica, true);
    return accepted;
  }

  /**
   * Tells the recently active voter with the highest match LSN to campaign immediately. A leader does this before it
   * steps down voluntarily.
   */
  nominateSuccessor(): void {
    const { tracker, id } = this.#state;
    let best: ReplicaId | undefined;
    let bestMatch = -1;
    for (const replica of tracker.conf.voters) {
      const progress = tracker.get(replica);
      if (replica === id || !progress?.recentActive || progress.match <= bestMatch) continue;
      best = replica;
      bestMatch = progress.match;
    }
    if (best !== undefined) this.#sendTimeoutNow(best);
  }

  #sendTimeoutNow(replica: ReplicaId): void {
    this.#timeoutNowSent = true;
    this.#state.outbox.timeoutNow(replica, this.#state.term);
  }

  // ---- Time --------------------------------------------------------------------------------------------------------

  tick(): void {
    const state = this.#state;
    this.#heartbeatElapsed += 1;
    if (state.electionElapsed >= state.options.electionTicks) {
      state.electionElapsed = 0;
      if (state.checkQuorum && !this.#quorumActive()) {
        this.#stepDown();
        return;
      }
      this.#transferee = noReplica;
      this.#replication.repeatSnapshotRequests();
    }
    this.#countIdle();
    if (this.#heartbeatElapsed >= state.options.heartbeatTicks) {
      this.#heartbeatElapsed = 0;
      this.#beat(state.reads.startRound(state.leaseTick));
      // If the leader alone is a quorum, as after the other voters were removed, no response will come to confirm
      // reads.
      this.#confirmReads();
    }
  }

  // ---- Quiescence --------------------------------------------------------------------------------------------------

  /** Leaves quiescence. The next tick sends heartbeats, which wake the followers. */
  wake(): void {
    this.#state.electionElapsed = 0;
    this.#heartbeatElapsed = this.#state.options.heartbeatTicks;
    this.#resetIdle();
  }

  /** Marks the followers on silent nodes as inactive. Returns whether there are any. */
  onSilence(isSilent: (replica: ReplicaId) => boolean): boolean {
    let found = false;
    for (const [replica, progress] of this.#state.tracker.progress) {
      if (replica === this.#state.id || !isSilent(replica)) continue;
      progress.recentActive = false;
      found = true;
    }
    return found;
  }

  /** Restarts the idle count and cancels any attempt to quiesce, because there may be work. */
  #resetIdle(): void {
    this.#idleTicks = 0;
    this.#quietFromRound = undefined;
  }

  #countIdle(): void {
    const { log } = this.#state;
    if (log.lastLsn === this.#idleLsn && this.#isIdle()) {
      this.#idleTicks += 1;
      return;
    }
    this.#idleLsn = log.lastLsn;
    this.#resetIdle();
  }

  #isIdle(): boolean {
    const { applied } = this.#state.log;
    return this.#transferee === noReplica && this.#pendingConfLsn <= applied && leaderMayQuiesce(this.#state);
  }

  #beat(round: number): void {
    const { quiet } = this.#state.options;
    if (quiet === undefined || this.#idleTicks < quiet.afterTicks) return this.#replication.broadcastHeartbeat(round);
    this.#quietFromRound ??= round;
    this.#replication.broadcastQuiet(round, quiet.epoch());
    // A leader without followers has no response to wait for.
    this.#tryQuiesce();
  }

  #tryQuiesce(): void {
    const { tracker, id } = this.#state;
    const fromRound = this.#quietFromRound;
    if (fromRound === undefined || !this.#isIdle()) return;
    for (const [replica, progress] of tracker.progress) {
      if (replica !== id && progress.quietRound < fromRound) return;
    }
    // All followers have just responded, and their nodes are sending heartbeats.
    for (const progress of tracker.progress.values()) progress.recentActive = true;
    this.#state.quiet = true;
  }

  // ---- Check of the quorum -----------------------------------------------------------------------------------------

  /** Whether a quorum has responded since the previous call (dissertation 6.2). */
  #quorumActive(): boolean {
    const { tracker, id } = this.#state;
    const active = tracker.quorumActive();
    for (const [replica, progress] of tracker.progress) if (replica !== id) progress.recentActive = false;
    return active;
  }
}
