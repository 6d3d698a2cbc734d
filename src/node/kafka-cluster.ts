/** The Kafka listener's view of the cluster. */
import { slotOf } from '../lib/base/hash-slot.js';
import { opened } from './opened.js';
import type { Crc32 } from '../lib/base/ports/environment.js';
import type { ClusterMember } from '../server/cluster/cluster-member.js';
import type { KafkaCluster } from '../services/protocols/kafka/cluster/brokers.js';

export function kafkaCluster({ view, leaders, enrollment, kafkaAddresses }: ClusterMember, crc32: Crc32): KafkaCluster {
  return {
    id: () => enrollment.record?.clusterId ?? '',
    addresses: kafkaAddresses,
    silentNodes: () => view.silentNodes,
    placementOf: (stream) => {
      const { slotPartitions } = view;
      const partitionId = opened(slotPartitions[slotOf(stream, slotPartitions.length, crc32)]);
      const replicas = view.partition(partitionId)?.replicas.map(({ nodeId }) => nodeId) ?? [];
      return { leader: leaders.leaderOf(partitionId), replicas };
    },
  };
}
