/**
 * A follower stores every entry that its group needs, even below the low-water mark. A leader with a larger disk could
 * thus use up the reserve of a majority, and then not even a deletion could be committed. So the leader rejects appends
 * as soon as it could not commit them without the nodes that are short of space.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { NodeId } from '../../../lib/base/ids.js';
import type { PartitionView } from '../../../core/metadata/index.js';

export interface NodeStates {
  isShortOfSpace(nodeId: NodeId): boolean;
  isLinked(nodeId: NodeId): boolean;
}

/** @throws LogboomError DISK_FULL */
export function requireQuorumWithSpace(
  { id, replicas }: Pick<PartitionView, 'id' | 'replicas'>,
  nodes: NodeStates,
): void {
  if (!replicas.some(({ nodeId }) => nodes.isShortOfSpace(nodeId))) return;
  const voters = replicas
    .filter(({ role, state }) => role === 'voter' && (state === 'settled' || state === 'leaving'))
    .map(({ nodeId }) => nodeId);
  const short = voters.filter((nodeId) => nodes.isShortOfSpace(nodeId));
  const able = voters.filter((nodeId) => !short.includes(nodeId) && nodes.isLinked(nodeId));
  if (short.length === 0 || 2 * able.length > voters.length) return;
  throw new LogboomError(
    'DISK_FULL',
    `the disk is full on ${short.length === 1 ? 'node' : 'nodes'} ${short.join(', ')}, so partition ${id} has no majority with free space: ` +
      'appends are refused; reads still work. Enlarge the disk, or see `logboom status` for other ways to make room',
    { facts: { partition: id }, retryAfterMs: 5000 },
  );
}
