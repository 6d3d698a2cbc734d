/** Groups of a node that fall quiet and wake, as they do: counted, and checked. */
import { asPartitionId } from '../../src/lib/base/ids.js';
import { noMetrics, type Metrics } from '../../src/lib/base/ports/metrics.js';
import type { Manager, Surroundings } from './surroundings.js';

/** Carries out what a message of a partition has to do, and looks at what that did to its replica. */
export function watchQuiet(
  cluster: Surroundings,
  { nodeId, manager, partitionId }: { nodeId: number; manager: Manager; partitionId: number },
  deliver: () => void,
): void {
  const replica = manager.findReplica(asPartitionId(partitionId));
  const wasQuiet = replica?.group.isQuiet === true;
  deliver();
  if (replica === undefined || replica.group.isQuiet === wasQuiet) return;
  cluster.tell(nodeId, partitionId, wasQuiet ? 'is quiet no longer' : 'falls quiet');
  if (wasQuiet) return cluster.count('quiet replicas woken by messages');
  if (!replica.isLeader) return cluster.count('followers fallen quiet');
  cluster.count('groups fallen quiet');
  cluster.checker.fellQuiet(partitionId, replica.replicaId);
}

const countOf: ReadonlyMap<string, string> = new Map([
  ['logboom_partition_woken_by_silence_total', 'quiet replicas woken by silence'],
  ['logboom_state_comparisons_total', 'comparisons of states without a snapshot'],
  ['logboom_retention_records_total', 'records let go by retention'],
  ['logboom_retention_deleted_batches_total', 'batches deleted physically'],
]);

/** What the server counts itself. `swept` gets the deletions that sweeps have executed, by partition. */
export function quietMetrics(cluster: Surroundings, swept: Map<number, number>): Metrics {
  return {
    ...noMetrics,
    counter: (name, help) => {
      if (name === 'logboom_state_store_physical_deletions_total') {
        return {
          add: (value, labels) => {
            const partitionId = Number(labels?.['partition']);
            swept.set(partitionId, (swept.get(partitionId) ?? 0) + value);
          },
        };
      }
      const counted = countOf.get(name);
      return counted === undefined ? noMetrics.counter(name, help) : { add: (value) => cluster.count(counted, value) };
    },
  };
}
