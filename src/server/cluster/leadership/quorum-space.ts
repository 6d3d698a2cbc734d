/**
 * A follower stores whatever its leader sends, also below the low-water mark. A leader with a larger disk would so use
 * up the reserve of a majority, and then not even a deletion could be committed. It therefore rejects appends as soon as
 * it could not commit them without the nodes that are short of space.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { PartitionView } from '../../../core/metadata/index.js';

/** @throws LogboomError DISK_FULL */
export function requireQuorumWithSpace(
  { id, replicas }: Pick<PartitionView, 'id' | 'replicas'>,
  isShortOfSpace: (nodeId: NodeId) => boolean,
): void {
  if (!replicas.some(({ nodeId }) => isShortOfSpace(nodeId))) return;
  // Joining replicas count, because the replicas of a full node are moved to others.
  const voters = replicas.filter(({ role, state }) => role === 'voter' && state !== 'lost');
  const short = voters.map(({ nodeId }) => nodeId).filter(isShortOfSpace);
  if (short.length === 0 || 2 * short.length < voters.length) return;
  throw new LogboomError(
    'DISK_FULL',
    `partition ${id} has no majority with free disk space, which ${short.length === 1 ? 'node' : 'nodes'} ${short.join(', ')} ran out of: ` +
      'appends are refused; reads still work. Delete a topic or shorten its retention to go on',
    { facts: { partition: id }, retryAfterMs: 5000 },
  );
}
