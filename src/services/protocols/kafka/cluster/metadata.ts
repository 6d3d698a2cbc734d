/**
 * Serves Metadata, DescribeCluster and DescribeLogDirs: the brokers, the topics, and where clients are to send the
 * requests for each partition.
 */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import { shardIndexOf, shardName } from '../../../../lib/base/shards.js';
import type { Stream } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import { isTransient } from '../../../ingest/errors.js';
import { ErrorCode, errorCodeOf } from '../wire/error-codes.js';
import { handler, type Broker, type Handler, type KafkaCall } from '../wire/handler.js';
import { currentEpoch, leaderEpochsOf, noEpoch } from './leader-epochs.js';
import { describeCluster, describeLogDirs, metadata } from './messages.js';
import {
  byName,
  eachTopic,
  findTopicBy,
  idOfTopic,
  listTopics,
  requireKafkaName,
  shardCountOf,
  topicIdOf,
  type KafkaClusterParts,
} from './topics.js';
import type { Topic } from '../../../../lib/proto/generated/logboom/v1/topics.js';
import type { ResponseInit } from '../wire/schema.js';
import type { KafkaCluster } from './brokers.js';

type TopicResponse = NonNullable<ResponseInit<typeof metadata>['topics']>[number];

interface Found {
  readonly name: string;
  readonly topicId?: string;
  readonly shardCount: number;
  readonly errorCode?: ErrorCode;
  /**
   * The epoch of each shard, in the protocol versions that have epochs. An item is undefined if its shard did not
   * respond.
   */
  leaderEpochs?: (number | undefined)[];
}

const foundTopic = (topic: Topic): Found => ({
  name: topic.name,
  topicId: idOfTopic(topic),
  shardCount: topic.shardCount,
});
const foundStream = (first: Stream): Found => ({
  name: first.name,
  topicId: topicIdOf(first),
  shardCount: shardCountOf(first),
});

/** Clients ask most urgently during an election. After this long they get a replica's possibly stale state. */
const leaderWaitMs = 500;
const epochsFromVersion = 7;
const concurrentLookups = 128;

const brokerEndpoints = 1;

export function metadataHandlers(parts: KafkaClusterParts): Handler[] {
  const { brokers, cluster, configuration } = parts;
  const clusterOf = (live: readonly Broker[]): object => ({
    brokers: live.map(({ id, host, port }) => ({ nodeId: id, host, port })),
    clusterId: cluster.id(),
    // Admin clients send their requests to the controller, and any node serves them.
    controllerId: (live.find(({ id }) => id === configuration.nodeId) ?? live[0])?.id,
  });
  return [
    handler(metadata, async ({ topics, allowAutoTopicCreation }, call) => {
      const asksForAll = topics === null || (call.version === 0 && topics.length === 0);
      // Java's client sends an empty name with an id.
      const asked = topics?.map(({ name, topicId }) => ({ name: /[^0]/.test(topicId) ? name || null : name, topicId }));
      const { named, unknown } = await byName(parts, asked ?? [], call.context);
      const found: Found[] = asksForAll
        ? (await listTopics(parts, call.context)).map(foundTopic)
        : await namedTopics(parts, named, allowAutoTopicCreation, call);
      if (call.version >= epochsFromVersion) await addLeaderEpochs(parts, found, call.context);
      const live = await brokers.live();
      return { ...clusterOf(live), topics: [...found.map((topic) => describeTopic(topic, cluster, live)), ...unknown] };
    }),
    handler(describeCluster, async ({ endpointType }) =>
      endpointType === brokerEndpoints
        ? clusterOf(await brokers.live())
        : {
            errorCode: ErrorCode.unsupportedEndpointType,
            errorMessage: 'there are only brokers; use bootstrap.servers',
          },
    ),
  ];
}

function namedTopics(
  parts: KafkaClusterParts,
  topics: readonly { readonly name: string }[],
  mayCreate: boolean,
  call: KafkaCall,
): Promise<Found[]> {
  const { context } = call;
  const deadlineUnixMs = parts.environment.clock.wallMs() + leaderWaitMs;
  const findOrCreate = (name: string): Promise<Found> =>
    findTopicBy(parts, name, context, deadlineUnixMs).then(foundStream, async (missing: unknown) => {
      if (!mayCreate || !isLogboomError(missing, 'STREAM_NOT_FOUND')) throw missing;
      requireKafkaName(name);
      try {
        const { topic } = await parts.api.call('EnsureTopic', { name }, context);
        if (topic === undefined) throw missing;
        return foundTopic(topic);
      } catch (error) {
        // A consumer waits for a missing topic, but gives up if it is denied one.
        throw isLogboomError(error, 'PERMISSION_DENIED') ? missing : error;
      }
    });
  return eachTopic(
    topics,
    ({ name }) => name,
    call,
    async ({ name }) => {
      try {
        return await findOrCreate(name);
      } catch (error) {
        parts.faults.note(error, 'topic');
        const errorCode = isTransient(error) ? ErrorCode.leaderNotAvailable : errorCodeOf(error, 'topic');
        return { name, shardCount: 0, errorCode };
      }
    },
  );
}

/**
 * Any replica may respond, so that the epochs are known during an election too. A restore changes them before any
 * replica runs.
 */
async function addLeaderEpochs(
  { api, environment }: KafkaClusterParts,
  topics: readonly Found[],
  context: KafkaCall['context'],
): Promise<void> {
  const epochOf = async (name: string, bound?: { stale: true }): Promise<number> => {
    const deadlineUnixMs = environment.clock.wallMs() + leaderWaitMs;
    const { epochs } = await api.call('GetStream', { name, bound }, { ...context, deadlineUnixMs });
    return currentEpoch(leaderEpochsOf(epochs));
  };
  const streams = topics.flatMap(({ name, shardCount }) =>
    Array.from({ length: shardCount }, (_, index) => shardName(name, index)),
  );
  const epochs = await inParallel(
    streams,
    { width: concurrentLookups, signal: context.signal, pause: nextTurn },
    (name) =>
      epochOf(name, { stale: true })
        .catch((error: unknown) => (isLogboomError(error, 'STREAM_NOT_FOUND') ? epochOf(name) : undefined))
        .catch(() => undefined),
  );
  let next = 0;
  for (const topic of topics) topic.leaderEpochs = epochs.slice(next, (next += topic.shardCount));
}

/**
 * Any broker serves any partition, and forwards to the leader. So if the leader is unknown or no live broker, another
 * broker is named. But a partition whose epoch is unknown has no leader: a client that gets no epoch stops checking its
 * position.
 */
export function describeTopic(
  { name, topicId, shardCount, errorCode, leaderEpochs }: Found,
  cluster: Pick<KafkaCluster, 'placementOf' | 'silentNodes'>,
  live: readonly Broker[],
): TopicResponse {
  const silent = cluster.silentNodes();
  const partitions = Array.from({ length: shardCount }, (_, partitionIndex) => {
    const { leader, replicas } = cluster.placementOf(shardName(name, partitionIndex));
    const leaderId = (live.find(({ id }) => id === leader) ?? live[partitionIndex % live.length])?.id ?? -1;
    const replicaNodes = replicas.includes(leaderId) ? replicas : [leaderId, ...replicas];
    const leaderEpoch = leaderEpochs === undefined ? noEpoch : leaderEpochs[partitionIndex];
    return {
      partitionIndex,
      ...(leaderEpoch === undefined
        ? { errorCode: ErrorCode.leaderNotAvailable, leaderId: -1 }
        : { leaderId, leaderEpoch }),
      replicaNodes,
      isrNodes: replicaNodes.filter((id) => !silent.includes(id)),
      offlineReplicas: replicaNodes.filter((id) => silent.includes(id)),
    };
  });
  return { name, topicId, errorCode, partitions };
}

/** This name replaces the path of the data directory, which a token for topics must not learn. */
const logDir = 'logboom';

/** As in Kafka, data that is only in remote storage does not count. */
const sizeOf = ({ storedBytes, diskBytes, remoteBytes }: Stream): number => (remoteBytes > 0 ? diskBytes : storedBytes);

/** Serves DescribeLogDirs, with the stored bytes of the shards that have a replica on this node. */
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
