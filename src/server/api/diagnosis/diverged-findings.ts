/** Reports the nodes that keep the data of diverged replicas (safety rule "Committed entries are kept"). */
import type { Node } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';

export function divergedFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, divergedStates }) => {
    const partitions = [...new Set(divergedStates.map(({ partition }) => partition))].toSorted((a, b) => a - b);
    if (partitions.length === 0) return [];
    const which = `${partitions.length === 1 ? 'partition' : 'partitions'} ${partitions.join(', ')}`;
    return finding({
      code: 'DIVERGED_STATE_KEPT',
      severity: 'degraded',
      what: `node ${id} (${name}) may have acknowledged records that the cluster has lost: it keeps a diverged state of ${which}`,
      action: 'Keep its disk. `logboom partition salvage` lists those records, and saves them with --topic or --file.',
      nodes: [id],
      partitions,
    });
  });
}
