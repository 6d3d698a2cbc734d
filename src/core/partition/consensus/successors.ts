/** Decides, from the leader's view of the group, which replicas may succeed it. */
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { ProgressStatus, RaftStatus } from '../../raft/types.js';

/**
 * Why a replica cannot be the next leader.
 *
 * - `no-member`: the group has no such replica
 * - `learner`: it does not vote, and cannot be elected
 * - `silent`: it has not responded for about an election timeout
 * - `behind`: it lacks many entries, or its position is unknown
 */
export type Unfitness = 'no-member' | 'learner' | 'silent' | 'behind';

/** The maximum lag of a successor when a transfer begins: slightly more than the entries in flight at full load. */
export const behindEntriesMax = 4096;

type GroupView = Pick<RaftStatus, 'id' | 'lastLsn' | 'progress'>;

/** Returns undefined if the replica is fit to lead. A `silent` or `behind` replica may be fit a moment later. */
export function unfitnessOf({ progress, lastLsn }: Omit<GroupView, 'id'>, replica: ReplicaId): Unfitness | undefined {
  const known = progress.find((of) => of.replica === replica);
  if (known === undefined) return 'no-member';
  if (known.learner) return 'learner';
  if (!known.recentActive) return 'silent';
  return isBehind(known, lastLsn) ? 'behind' : undefined;
}

function isBehind({ state, match }: ProgressStatus, lastLsn: number): boolean {
  return state !== 'replicate' || lastLsn - match > behindEntriesMax;
}

/** The eligible replicas, the most up to date first. */
function successors(group: GroupView): ReplicaId[] {
  return group.progress
    .filter(({ replica }) => replica !== group.id && unfitnessOf(group, replica) === undefined)
    .toSorted((left, right) => right.match - left.match)
    .map(({ replica }) => replica);
}

/**
 * Chooses the most up-to-date eligible replica. Ties are broken by partition id, so that a node's leaderships do not
 * all move to the same node.
 */
export function chooseSuccessor(
  group: GroupView,
  partitionId: PartitionId,
  tried: ReadonlySet<ReplicaId> = new Set(),
): ReplicaId | undefined {
  const fit = successors(group).filter((replica) => !tried.has(replica));
  const matchOf = (replica: ReplicaId | undefined): number | undefined =>
    group.progress.find((progress) => progress.replica === replica)?.match;
  const best = fit.filter((replica) => matchOf(replica) === matchOf(fit[0]));
  return best[partitionId % best.length];
}

/** The voters besides the leader, fit or not. */
export function otherVoters({ id, progress }: Pick<RaftStatus, 'id' | 'progress'>): ReplicaId[] {
  return progress.filter(({ replica, learner }) => replica !== id && !learner).map(({ replica }) => replica);
}
