/** Kills a leader between the plan of a growth and its count, which random timing rarely hits. */
import { shardName } from '../../src/lib/base/shards.js';
import { ledStream } from '../led-stream.js';
import type { Cluster } from '../nodes/cluster.js';
import { partitionOfStream } from '../stream-places.js';
import { topicName } from './group-books.js';

const lookEveryMs = 10;

export async function strikeGrowth(cluster: Cluster): Promise<void> {
  const random = cluster.random('strikes at a growth');
  while (cluster.faultsOn) {
    const { shardCount = 0, plannedShards = 0 } = ledStream(cluster, topicName)?.sharding ?? {};
    if (plannedShards > shardCount) {
      const shard = shardName(topicName, random.pick([0, plannedShards - 1]));
      const leader = cluster.leaderOf(partitionOfStream(shard, cluster.plan.partitions));
      if (leader === undefined || random.chance(0.4)) return;
      cluster.count('leaders killed while a topic grew');
      return leader.crash(random.pick(['process', 'power'] as const), random.between(50, 2000));
    }
    await cluster.world.sleep(lookEveryMs);
  }
}
