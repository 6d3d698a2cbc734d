import { assert } from '../../lib/base/assert.js';
import { asLsn, type Lsn } from '../../lib/base/ids.js';
import { Inflights } from './inflights.js';

/**
 * - `probe`: the match point is unknown, so the leader sends one message at a time.
 * - `replicate`: messages are pipelined, and `next` runs ahead optimistically.
 * - `snapshot`: the follower was told to install a snapshot, and gets no appends until it responds.
 */
export type ReplicationState = 'probe' | 'replicate' | 'snapshot';

const lower = (a: Lsn, b: Lsn): Lsn => (a < b ? a : b);
const higher = (a: Lsn, b: Lsn): Lsn => (a > b ? a : b);

/** The leader's view of one replica's log, and the flow control state for that replica. */
export class ReplicaProgress {
  /** The replica's log is durable and the same as the leader's up to here. The value never decreases within a term. */
  match: Lsn = asLsn(0);
  /** The next LSN to send, which is always above `match`. */
  next: Lsn;
  state: ReplicationState = 'probe';
  /** The LSN of the snapshot that the replica was told to install, or 0 outside the `snapshot` state. */
  pendingSnapshot: Lsn = asLsn(0);
  /** Whether the replica has responded since the last quorum check. */
  recentActive = false;
  /** No further append is sent until the replica responds: a probe is in flight, or the window is full. */
  paused = false;
  learner: boolean;
  /** The highest heartbeat round that the replica has acknowledged; see read-index.ts. */
  ackedRound = 0;
  /** The last round that the replica acknowledged with a `quiet-response`. */
  quietRound = 0;
  /** The host must load the replica's next entries from disk before they can be sent. */
  awaitingLog = false;
  readonly inflights: Inflights;
  /** The highest commit LSN sent to the replica that it can use, which is below `next`. */
  #sentCommit: Lsn = asLsn(0);
  /** A probe without entries does not show that the replica stores any: its disk may be full. So one message follows it. */
  #isOnTrial = false;

  constructor(next: Lsn, learner: boolean, inflightMessagesMax: number, inflightBytesMax: number) {
    this.next = next;
    this.learner = learner;
    this.inflights = new Inflights(inflightMessagesMax, inflightBytesMax);
  }

  /** Forgets everything but membership, at the start of a term. */
  reset(next: Lsn, match: Lsn): void {
    this.match = match;
    this.next = next;
    this.recentActive = false;
    this.ackedRound = 0;
    this.quietRound = 0;
    this.#sentCommit = asLsn(0);
    this.#isOnTrial = false;
    this.#enter('probe');
  }

  get blocked(): boolean {
    return this.paused || this.state === 'snapshot';
  }

  get isWindowFull(): boolean {
    return this.inflights.full || (this.#isOnTrial && this.inflights.count > 0);
  }

  becomeProbe(): void {
    // After a snapshot install that was reported successful, replication continues above the snapshot's LSN.
    const base = this.state === 'snapshot' ? higher(this.match, this.pendingSnapshot) : this.match;
    this.#enter('probe');
    this.#restartAbove(base);
  }

  becomeReplicate(): void {
    this.#enter('replicate');
    this.#restartAbove(this.match);
  }

  becomeSnapshot(lsn: Lsn): void {
    this.#enter('snapshot');
    this.pendingSnapshot = lsn;
    this.next = asLsn(lsn + 1);
    this.#sentCommit = lsn;
  }

  /** Records that an append with `count` entries and `bytes` of data was sent. */
  sentEntries(count: number, bytes: number): void {
    if (this.state === 'replicate') {
      if (count > 0) {
        this.next = asLsn(this.next + count);
        this.inflights.add(asLsn(this.next - 1), bytes);
      }
      // With a full window, pause until the follower responds. Otherwise empty appends would keep being sent.
      this.paused = this.isWindowFull;
    } else if (count > 0) {
      this.paused = true;
    }
  }

  /** Records that a probe was sent without its first entry, which is too large for one. */
  sentBareProbe(): void {
    this.paused = true;
    this.#isOnTrial = true;
  }

  sentCommit(commit: Lsn): void {
    this.#sentCommit = commit;
  }

  /** Whether sending `commit` now could move the follower's commit LSN. */
  canBumpCommit(commit: Lsn): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1;
  }

  /** The follower confirmed its log up to `lsn`. Returns false if the response is stale. */
  advance(lsn: Lsn): boolean {
    if (lsn <= this.match) return false;
    this.match = lsn;
    this.next = higher(this.next, asLsn(lsn + 1));
    this.paused = false;
    if (this.state === 'replicate') this.#isOnTrial = false;
    return true;
  }

  /**
   * The follower rejected an append after `rejected`; its log may match at `hint`. Returns false if the rejection is
   * stale.
   */
  retreat(rejected: Lsn, hint: Lsn): boolean {
    if (this.state === 'replicate') {
      if (rejected <= this.match) return false;
      this.#restartAbove(this.match);
      return true;
    }
    // Only one probe is in flight, so a rejection of any other append is stale.
    if (this.next - 1 !== rejected) return false;
    this.#restartAbove(higher(asLsn(lower(rejected, asLsn(hint + 1)) - 1), this.match));
    this.paused = false;
    return true;
  }

  #enter(state: ReplicationState): void {
    this.state = state;
    this.paused = false;
    this.awaitingLog = false;
    this.pendingSnapshot = asLsn(0);
    this.inflights.reset();
  }

  #restartAbove(base: Lsn): void {
    this.next = asLsn(base + 1);
    this.#sentCommit = lower(this.#sentCommit, base);
    assert(this.match < this.next, () => `progress: match ${this.match} not below next ${this.next}`);
  }
}
