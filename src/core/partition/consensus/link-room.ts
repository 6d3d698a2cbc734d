/** Tells a leader's senders to slow down when the links that its entries must cross are full. */
import type { ReplicaId } from '../../../lib/base/ids.js';
import type { LinkBacklog } from '../../../lib/base/link-backlog.js';
import { isQuorum, jointReached } from '../../raft/index.js';
import type { RaftStatus } from '../../raft/types.js';

/**
 * Returns how many more bytes the links to a quorum take, as seen by an append of `bytes`. A slow follower holds up
 * nobody while the others are a quorum.
 */
export function linkRoom(
  { id, role, lastLsn, progress, confState }: RaftStatus,
  backlogTo: (replicaId: ReplicaId) => LinkBacklog | undefined,
  bytes: number,
): number {
  if (role !== 'leader') return Infinity;
  const isInStep = (replica: ReplicaId): boolean =>
    replica === id ||
    progress.some((each) => each.replica === replica && each.state === 'replicate' && each.next > lastLsn);
  // If a link whose node is behind in other partitions counted too, the leader could commit some partitions by one
  // follower and the rest by the other. Both would then fall further behind for as long as the load lasts.
  const isLevel = (replica: ReplicaId): boolean => isInStep(replica) && backlogTo(replica)?.isCatchingUp !== true;
  const counts = isQuorum(confState, isLevel) ? isLevel : isInStep;
  return jointReached(confState.voters, confState.votersOutgoing, (replica) => {
    if (!counts(replica)) return 0;
    const backlog = backlogTo(replica);
    return backlog === undefined || bytes <= backlog.passingBytes ? Infinity : backlog.roomBytes;
  });
}
