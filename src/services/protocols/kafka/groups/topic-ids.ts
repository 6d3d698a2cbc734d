/** Translates between shards and the partitions of the consumer protocol, which names topics by their ids. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import type { Shard } from '../../../groups/external-groups.js';
import { findTopicBy, topicIdOf } from '../cluster/topics.js';
import type { KafkaParts } from '../wire/handler.js';
import { byTopic } from './consumer-protocol.js';

export interface TopicPartitions {
  readonly topicId: string;
  readonly partitions: readonly number[];
}

/** The id of each topic, by its name. */
export type TopicIds = ReadonlyMap<string, string>;

/** After this long, a replica's possibly stale state counts, so that an election delays no heartbeat. */
const leaderWaitMs = 500;
const lookupsAtOnce = 128;

/** Returns the ids that Metadata reports for the topics of these shards. */
export async function topicIdsOf(
  parts: KafkaParts,
  shards: readonly Shard[],
  context: RequestContext,
): Promise<TopicIds> {
  const deadlineUnixMs = parts.environment.clock.wallMs() + leaderWaitMs;
  const ids = new Map<string, string>();
  await inParallel(
    byTopic(shards),
    { width: lookupsAtOnce, signal: parts.stopped, pause: nextTurn },
    async ([name]) => {
      const first = await findTopicBy(parts, name, context, deadlineUnixMs).catch((error: unknown) => {
        if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      });
      if (first !== undefined) ids.set(name, topicIdOf(first));
    },
  );
  return ids;
}

/** A topic without an id has been deleted, and is left out. */
export function partitionsOf(shards: readonly Shard[], ids: TopicIds): (TopicPartitions & { topicName: string })[] {
  return byTopic(shards).flatMap(([topicName, own]) => {
    const topicId = ids.get(topicName);
    const partitions = own.map(({ shard }) => shard).sort((one, other) => one - other);
    return topicId === undefined ? [] : [{ topicId, topicName, partitions }];
  });
}

/** Returns those of the shards that are among the partitions. */
export function shardsAmong(shards: readonly Shard[], listed: readonly TopicPartitions[], ids: TopicIds): Shard[] {
  const byId = new Map(listed.map(({ topicId, partitions }) => [topicId, new Set(partitions)]));
  return shards.filter(({ topic, shard }) => byId.get(ids.get(topic) ?? '')?.has(shard));
}
