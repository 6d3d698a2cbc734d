/** Serves DescribeLogDirs, with the stored bytes of the shards that have a replica on this node. */
import { shardIndexOf } from '../../../../lib/base/shards.js';
import { errorCodeOf } from '../wire/error-codes.js';
import { handler, type Handler } from '../wire/handler.js';
import { describeLogDirs } from './messages.js';
import { listTopics, type KafkaClusterParts } from './topics.js';
import type { Stream } from '../../../../lib/proto/generated/logboom/v1/streams.js';

/** This name replaces the path of the data directory, which a token for topics must not learn. */
const logDir = 'logboom';

/** As in Kafka, data that is only in remote storage does not count. */
const sizeOf = ({ storedBytes, diskBytes, remoteBytes }: Stream): number => (remoteBytes > 0 ? diskBytes : storedBytes);

export function logDirsHandler(parts: KafkaClusterParts): Handler {
  const { cluster, configuration } = parts;
  return handler(describeLogDirs, async (request, { context }) => {
    const asked =
      request.topics && new Map(request.topics.map(({ topic, partitions }) => [topic, new Set(partitions)]));
    try {
      const topics = (await listTopics(parts, context)).map(({ name, shards }) => ({
        name,
        partitions: shards
          .filter((shard) => cluster.placementOf(shard.name).replicas.includes(configuration.nodeId))
          .map((shard) => ({ partitionIndex: shardIndexOf(shard.name), partitionSize: sizeOf(shard) }))
          .filter(({ partitionIndex }) => asked === null || asked.get(name)?.has(partitionIndex)),
      }));
      return { results: [{ logDir, topics: topics.filter(({ partitions }) => partitions.length > 0) }] };
    } catch (error) {
      parts.faults.note(error, 'topic');
      return { results: [{ logDir, errorCode: errorCodeOf(error, 'topic') }] };
    }
  });
}
