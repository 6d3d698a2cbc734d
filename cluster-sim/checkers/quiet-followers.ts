/** Followers that sleep: each has a leader that leads, or notices soon that it has none. */
import { electionTicksMax } from '../node-settings.js';
import type { Plan } from '../plan.js';
import type { ClusterChecker } from './cluster-checker.js';
import type { Verdict } from './verdict.js';

/** For signs of life that are still on their way over slow links, and for those that are missed then; a second is the sampler's. */
const noticeMsMax = 7000;
/** Elections that may come to nothing before one of them is heard. */
const elections = 3;

/**
 * So long a follower may sleep when its leader leads no longer: until its node is missed, takes another epoch, or asks for a vote,
 * for which its election timer must run out first.
 */
export function quietWithoutLeaderMsMax(plan: Pick<Plan, 'electionTicks' | 'tickMs' | 'actions'>): number {
  return noticeMsMax + elections * 2 * electionTicksMax(plan) * plan.tickMs;
}

/** A replica on a node that runs, looked at now and then. */
export interface Sleeper {
  readonly partitionId: number;
  readonly replicaId: number;
  readonly isLeader: boolean;
  /** The leader is the one in which this replica believes. */
  readonly group: { readonly isQuiet: boolean; readonly leadership: { readonly leader: number } };
}

export interface QuietFollowersParts {
  readonly verdict: Verdict;
  readonly checker: ClusterChecker;
  readonly plan: Plan;
}

export class QuietFollowers {
  readonly #parts: QuietFollowersParts;
  readonly #patienceMs: number;
  /** Since when a replica that sleeps has no leader, as far as was seen. */
  readonly #sinceMs = new Map<Sleeper, number>();

  constructor(parts: QuietFollowersParts) {
    this.#parts = parts;
    this.#patienceMs = quietWithoutLeaderMsMax(parts.plan);
  }

  /** @param nodeRuns whether the process of a node is there, and goes on */
  look(nowMs: number, sleepers: Iterable<Sleeper>, nodeRuns: (nodeId: number) => boolean): void {
    const { verdict } = this.#parts;
    const before = new Map(this.#sinceMs);
    this.#sinceMs.clear();
    for (const sleeper of sleepers) {
      if (!sleeper.group.isQuiet || sleeper.isLeader || this.#hasLeader(sleeper, nodeRuns)) continue;
      const sinceMs = before.get(sleeper) ?? nowMs;
      this.#sinceMs.set(sleeper, sinceMs);
      verdict.require(
        nowMs - sinceMs <= this.#patienceMs,
        'quiet-followers-have-a-leader',
        () =>
          `replica ${sleeper.replicaId} of partition ${sleeper.partitionId} is quiet; replica ${sleeper.group.leadership.leader} has not led for ` +
          `${nowMs - sinceMs} ms`,
      );
    }
  }

  /** The leader that it believes in leads, in the term that it knows. */
  #hasLeader({ partitionId, replicaId, group }: Sleeper, nodeRuns: (nodeId: number) => boolean): boolean {
    const { leader } = group.leadership;
    const { checker } = this.#parts;
    const record = checker.record(partitionId, leader);
    if (record === undefined || !record.isLeader || record.discarded || !nodeRuns(record.nodeId)) return false;
    return record.term === checker.record(partitionId, replicaId)?.term;
  }
}
