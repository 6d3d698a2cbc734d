/** Looks into a leader's state, for what no call shows. */
import { isLogboomError } from '../src/lib/base/errors.js';
import { asPartitionId } from '../src/lib/base/ids.js';
import type { StreamView } from '../src/core/streams/index.js';
import type { Cluster } from './nodes/cluster.js';
import { partitionOfStream } from './stream-places.js';

/** Returns the stream even if it is hidden, and undefined if it is missing or has no leader. */
export function ledStream(cluster: Cluster, name: string): StreamView | undefined {
  const partitionId = asPartitionId(partitionOfStream(name, cluster.plan.partitions));
  try {
    const replica = cluster.leaderOf(partitionId)?.memberProgram?.member?.partitions.replicaOf(partitionId);
    return replica?.machine.ownerOfName(name);
  } catch (error) {
    // The replica has stopped, or its store is being reopened.
    if (!isLogboomError(error)) throw error;
    return undefined;
  }
}
