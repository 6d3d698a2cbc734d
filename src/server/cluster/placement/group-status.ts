/** The leader's knowledge of its group's members, from repeated samples of the Raft core's status. */
import { asLsn, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { ActualConfiguration, GroupStatus } from '../../../core/metadata/index.js';
import type { ProgressStatus, RaftStatus } from '../../../core/raft/types.js';

/** A replica may lag by this many entries without delaying a commit that needs it. */
const lagMax = 1000;
/** After a longer gap between samples, tracking of the due LSN starts over. */
const forgottenAfterMs = 1000;

/**
 * Tracks which members have responded recently, and what they should have stored. The core resets its own record at
 * every quorum check, once per election timeout. So this samples it more often, and keeps a response for two timeouts.
 */
export class MemberActivity {
  readonly #electionTimeoutMs: number;
  readonly #forMs: number;
  readonly #lastMs = new Map<ReplicaId, number>();
  #term = -1;
  #observedMs = Number.NEGATIVE_INFINITY;
  /** `nextLsn` was committed at `sinceMs`, and is due an election timeout later. */
  #due = { lsn: asLsn(0), nextLsn: asLsn(0), sinceMs: 0 };
  #testLsn: Lsn | undefined;

  constructor(electionTimeoutMs: number) {
    this.#electionTimeoutMs = electionTimeoutMs;
    this.#forMs = 2 * electionTimeoutMs;
  }

  observe({ term, progress, commit }: Pick<RaftStatus, 'term' | 'progress' | 'commit'>, nowMs: number): void {
    // Responses from an earlier term say nothing about this one.
    if (term !== this.#term) this.#lastMs.clear();
    // A commit LSN from an earlier term or from a much older sample is discarded too.
    const isNewPeriod = term !== this.#term || nowMs - this.#observedMs > Math.max(this.#forMs, forgottenAfterMs);
    const { nextLsn, sinceMs } = this.#due;
    if (isNewPeriod) this.#testLsn = undefined;
    if (isNewPeriod) this.#due = { lsn: commit, nextLsn: commit, sinceMs: nowMs };
    else if (nowMs - sinceMs >= this.#electionTimeoutMs) this.#due = { lsn: nextLsn, nextLsn: commit, sinceMs: nowMs };
    this.#term = term;
    this.#observedMs = nowMs;
    for (const { replica, recentActive } of progress) if (recentActive) this.#lastMs.set(replica, nowMs);
  }

  /** Every voter that can write has stored this LSN: it was committed long enough ago, or is the test entry. */
  get dueLsn(): Lsn {
    const testLsn = this.#testLsn ?? asLsn(0);
    return testLsn > this.#due.lsn ? testLsn : this.#due.lsn;
  }

  /** From now on, only voters that have stored this entry count as able to write. */
  beginTest(lsn: Lsn): void {
    this.#testLsn = lsn;
  }

  /** Returns whether a test was started. Each test is valid only once. */
  endTest(): boolean {
    const wasTested = this.#testLsn !== undefined;
    this.#testLsn = undefined;
    return wasTested;
  }

  active(nowMs: number): ReadonlySet<ReplicaId> {
    const active = [...this.#lastMs].filter(([, lastMs]) => nowMs - lastMs <= this.#forMs);
    return new Set(active.map(([replica]) => replica));
  }
}

/**
 * Returns the group's status at the leader's applied LSN. A replica with a full or hung disk still answers heartbeats,
 * so a voter counts as healthy only if it also stores entries.
 */
export function groupStatus(
  status: RaftStatus,
  activity: MemberActivity,
  nowMs: number,
): Omit<GroupStatus, 'declined'> {
  const { id, progress, lastLsn, confChangePending } = status;
  const active = activity.active(nowMs);
  const others = progress.filter(({ replica }) => replica !== id);
  const stores = ({ match }: ProgressStatus): boolean => match >= activity.dueLsn;
  // A learner may still be far behind, so it only has to respond.
  const healthy = others.filter((one) => active.has(one.replica) && (one.learner || stores(one)));
  const caughtUp = others.filter((one) => {
    return one.state === 'replicate' && one.match + lagMax >= lastLsn && stores(one);
  });
  return {
    leader: id,
    changePending: confChangePending,
    healthy: new Set([id, ...healthy.map(({ replica }) => replica)]),
    caughtUp: new Set([id, ...caughtUp.map(({ replica }) => replica)]),
  };
}

export function actualConfiguration(
  { confState }: Pick<RaftStatus, 'confState'>,
  highestReplicaId: number,
): ActualConfiguration {
  return { ...confState, highestReplicaId };
}
