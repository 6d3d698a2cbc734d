import { asLsn, asTerm, type Lsn, type ReplicaId, type Term } from '../../lib/base/ids.js';
import type { RaftOutbox } from './messages.js';
import type { ReplicaProgress } from './progress.js';
import type { RaftLog } from './raft-log.js';
import type { ProgressTracker } from './tracker.js';
import type { RaftEntry, LogStart, RaftLimits, RaftOptions } from './types.js';

const noEntries: readonly RaftEntry[] = [];

/** A leader's sending side: decides which entries each follower gets, within the limits of flow control. */
export class Replication {
  readonly #id: ReplicaId;
  readonly #log: RaftLog;
  readonly #tracker: ProgressTracker;
  readonly #outbox: RaftOutbox;
  readonly #limits: RaftLimits;
  readonly #snapshotPoint: () => LogStart | undefined;
  readonly #linkTakes: RaftOptions['linkTakes'];
  /** The leader's term; set when it is elected. */
  term: Term = asTerm(0);

  constructor(
    id: ReplicaId,
    log: RaftLog,
    tracker: ProgressTracker,
    outbox: RaftOutbox,
    limits: RaftLimits,
    { snapshotPoint, linkTakes }: Pick<RaftOptions, 'snapshotPoint' | 'linkTakes'>,
  ) {
    this.#id = id;
    this.#log = log;
    this.#tracker = tracker;
    this.#outbox = outbox;
    this.#limits = limits;
    this.#snapshotPoint = snapshotPoint ?? (() => this.#trimPoint());
    this.#linkTakes = linkTakes;
  }

  /** Sends an append to every follower that is not blocked. An empty append still carries the commit LSN. */
  broadcastAppend(): void {
    for (const replica of this.#tracker.progress.keys()) if (replica !== this.#id) this.sendAppend(replica, true);
  }

  /** Sends appends only to followers with entries left to send, such as new members. */
  broadcastMissing(): void {
    for (const replica of this.#tracker.progress.keys()) if (replica !== this.#id) this.sendAppend(replica, false);
  }

  /** Sends every follower as many messages as flow control allows. */
  broadcastAllAppends(): void {
    for (const replica of this.#tracker.progress.keys()) if (replica !== this.#id) this.sendAllAppends(replica);
  }

  /** Sends as many messages as flow control allows. */
  sendAllAppends(to: ReplicaId): void {
    while (this.sendAppend(to, false));
  }

  /** Sends at most one message, and an append without entries only if `evenIfEmpty`. Returns whether one was sent. */
  sendAppend(to: ReplicaId, evenIfEmpty: boolean): boolean {
    const progress = this.#tracker.get(to);
    if (progress === undefined || progress.blocked) return false;
    if (this.#linkTakes?.(to, progress.next <= this.#log.commit) === false) return false;
    const previousLsn = asLsn(progress.next - 1);
    const previousTerm = this.#log.termAt(previousLsn);
    if (previousTerm === undefined) return this.#sendSnapshot(to, progress);
    // With a full window, an empty append is still sent after each heartbeat response. If all messages in flight were
    // lost, the follower rejects that append, which resets the window.
    let entries: readonly RaftEntry[] | undefined = noEntries;
    const { messageBytesMax, probeBytesMax } = this.#limits;
    const isProbe = progress.state === 'probe';
    if (isProbe || !progress.isWindowFull) {
      entries = this.#log.entriesFrom(progress.next, Math.min(messageBytesMax, isProbe ? probeBytesMax : Infinity));
    }
    if (entries === undefined) {
      progress.awaitingLog = true;
      return false;
    }
    if (entries.length === 0 && !evenIfEmpty) return false;
    let bytes = 0;
    for (const entry of entries) bytes += entry.data.length;
    const isBare = isProbe && bytes > probeBytesMax;
    this.#outbox.append(to, this.term, previousLsn, previousTerm, this.#log.commit, isBare ? noEntries : entries);
    if (isBare) progress.sentBareProbe();
    else progress.sentEntries(entries.length, bytes);
    progress.sentCommit(this.#log.commit);
    return true;
  }

  /** Entries that the host had to load from disk are in memory now. */
  resumeAwaiting(): void {
    for (const [replica, progress] of this.#tracker.progress) {
      if (!progress.awaitingLog) continue;
      progress.awaitingLog = false;
      this.sendAllAppends(replica);
    }
  }

  /** A heartbeat's commit LSN is capped at the follower's match LSN, because its log may differ beyond that. */
  broadcastHeartbeat(round: number): void {
    this.#broadcast(round, (replica, known) => this.#outbox.heartbeat(replica, this.term, known, round));
  }

  /** Sends `quiet` instead of heartbeats. All followers are known to hold the whole log. */
  broadcastQuiet(round: number, epoch: number): void {
    this.#broadcast(round, (replica, known) => this.#outbox.quiet(replica, this.term, known, round, epoch));
  }

  #broadcast(round: number, send: (replica: ReplicaId, known: Lsn) => void): void {
    const commit = this.#log.commit;
    for (const [replica, progress] of this.#tracker.progress) {
      if (replica === this.#id) {
        progress.ackedRound = round;
        continue;
      }
      const known = progress.match < commit ? progress.match : commit;
      send(replica, known);
      progress.sentCommit(known);
    }
  }

  /**
   * Repeats the snapshot request to followers in the `snapshot` state, in case the request or its response was lost.
   */
  repeatSnapshotRequests(): void {
    for (const [replica, progress] of this.#tracker.progress) {
      if (progress.state !== 'snapshot') continue;
      const start = this.#snapshotPoint();
      if (start !== undefined && start.lsn >= progress.pendingSnapshot)
        this.#outbox.snapshot(replica, this.term, start);
    }
  }

  #sendSnapshot(to: ReplicaId, progress: ReplicaProgress): boolean {
    // Skip an unresponsive follower: the request would only be repeated over and over.
    if (!progress.recentActive) return false;
    const start = this.#snapshotPoint();
    if (start === undefined) return false;
    progress.becomeSnapshot(start.lsn);
    this.#outbox.snapshot(to, this.term, start);
    return true;
  }

  #trimPoint(): LogStart | undefined {
    const lsn = asLsn(this.#log.firstLsn - 1);
    const term = this.#log.termAt(lsn);
    return term === undefined ? undefined : { lsn, term, confState: this.#tracker.conf };
  }
}
