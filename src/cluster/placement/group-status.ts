/** What the leader of a group knows of its members, from what its core says at one moment after another. */
import { asLsn, type Lsn, type ReplicaId } from '../../base/ids.js';
import type { ActualConfiguration, GroupStatus } from '../../metadata/index.js';
import type { ProgressStatus, RaftStatus } from '../../raft/types.js';

/** Entries by which a replica may be behind and still not hold up a commit that waits for it. */
const lagMax = 1000;
/** A group that was not looked at for so long is looked at anew. */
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
    // What an earlier leadership had heard says nothing of this one.
    if (term !== this.#term) this.#lastMs.clear();
    // Nor does what was committed when a group was looked at long ago.
    const isNewPeriod = term !== this.#term || nowMs - this.#observedMs > Math.max(this.#forMs, forgottenAfterMs);
    const { nextLsn, sinceMs } = this.#due;
    if (isNewPeriod) this.#testLsn = undefined;
    if (isNewPeriod) this.#due = { lsn: commit, nextLsn: commit, sinceMs: nowMs };
    else if (nowMs - sinceMs >= this.#electionTimeoutMs) this.#due = { lsn: nextLsn, nextLsn: commit, sinceMs: nowMs };
    this.#term = term;
    this.#observedMs = nowMs;
    for (const { replica, recentActive } of progress) if (recentActive) this.#lastMs.set(replica, nowMs);
  }

  /** Whoever can store has it: it was committed long enough ago, or is a test. */
  get dueLsn(): Lsn {
    const testLsn = this.#testLsn ?? asLsn(0);
    return testLsn > this.#due.lsn ? testLsn : this.#due.lsn;
  }

  /** From now on only who has stored this entry counts as one that can. */
  beginTest(lsn: Lsn): void {
    this.#testLsn = lsn;
  }

  /** Whether there was a test; it is good for one time. */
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
 * The group's status at the leader's applied LSN. A replica with a full or hung disk still answers heartbeats, so a
 * voter counts as healthy only if it also stores entries.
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
  // One that learns may still be far behind.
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
