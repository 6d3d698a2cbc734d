/** Brings one further shard into line with the plan in its topic's first shard. Runs where the further shard is led. */
import { invalidField, isLogboomError } from '../../../lib/base/errors.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import {
  mapSettings,
  optionalSettingNames,
  unsetValueOf,
  type TopicSettingName,
} from '../../../lib/base/topic-settings.js';
import type {
  DeleteStreamRequest,
  DeleteStreamResponse,
  StreamConfig,
} from '../../../lib/proto/generated/logboom/v1/streams.js';
import type { GetShardPlanResponse } from '../../../lib/proto/generated/logboom/v1/topics.js';
import { isSameConfig, requireEpoch, type StreamView } from '../../../core/streams/index.js';
import type { CallContext } from '../common/context.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import { configMessage } from '../streams/stream-message.js';
import type { StreamMethods } from '../streams/stream-service.js';
import { callLeaderOf } from './shard-calls.js';

export const defaultConfig: StreamConfig = configMessage({});

/**
 * Returns whether a command changed nothing because the stream had changed since the proposer read it. The proposer
 * should read again.
 */
export const isOvertaken = (error: unknown): boolean =>
  isLogboomError(error, 'TOPIC_CHANGE_INTERRUPTED') ||
  isLogboomError(error, 'STREAM_NOT_FOUND') ||
  isLogboomError(error, 'STREAM_IS_SHARD');

/** Returns false if a command changed nothing because its stream had changed. */
export async function succeeds(change: Promise<unknown>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (isOvertaken(error)) return false;
    throw error;
  }
}

/** A topic's id is an epoch of its first shard, so its further shards have one of these. */
export const topicIdsOf = ({ epoch, forks, sharding }: Pick<StreamView, 'epoch' | 'forks' | 'sharding'>): number[] => [
  ...new Set([...forks.map((fork) => fork.epoch), epoch, sharding?.topicId ?? epoch]),
];

/** Returns whether a shard whose topic id is not the plan's has restored records that nobody has asked to delete. */
function isSpared({ forks, firstSeq, nextSeq, sharding }: StreamView, plan: GetShardPlanResponse): boolean {
  if (forks.length === 0 || firstSeq === nextSeq) return false;
  if (plan.plannedShards > 0) return true;
  return plan.sparesRestoredShards && !plan.deletedTopicIds.includes(sharding?.topicId ?? 0);
}

const noPlan: GetShardPlanResponse = {
  topicId: 0,
  revision: 0,
  plannedShards: 0,
  shardCount: 0,
  config: defaultConfig,
  sparesRestoredShards: true,
  deletedTopicIds: [],
};

/** Only counted shards share a rate limit, because a growth may never be finished. So a growth ends with another sync. */
function configOfShard(name: string, plan: GetShardPlanResponse): StreamView['config'] {
  const { config = defaultConfig, shardCount, plannedShards } = plan;
  const rateShares = shardIndexOf(name) < shardCount ? shardCount : plannedShards;
  return config.rateLimit ? { ...config, rateShares } : config;
}

export class ShardSync {
  readonly #streams: StreamMethods;
  readonly #forwarding: Forwarding;
  readonly #logger: Logger;
  /** The topic ids that were reported, by shard. Two syncs at once both succeed if the revision stays the same. */
  readonly #takenInBy = new Map<string, number>();

  constructor(streams: StreamMethods, forwarding: Forwarding, logger: Logger) {
    this.#streams = streams;
    this.#forwarding = forwarding;
    this.#logger = logger;
  }

  /** Runs where the first shard is led. */
  async plan(topic: string, { signal }: Pick<CallContext, 'signal'>): Promise<GetShardPlanResponse> {
    const first = await this.#streams.newest(topic, signal);
    if (first?.sharding === undefined) return noPlan;
    const { isDeleting, ...sharding } = first.sharding;
    // Kafka's configs are long, and are read only from the first shard.
    const config = configMessage({ ...first.config, kafkaConfigs: undefined });
    if (!isDeleting) return { ...noPlan, ...sharding, config };
    // The mark has the epoch in which the deletion began. A restore since then may have brought shards of a later topic.
    if (sharding.topicId === first.epoch) return { ...noPlan, sparesRestoredShards: false };
    return { ...noPlan, deletedTopicIds: topicIdsOf(first) };
  }

  sync(name: string, context: CallContext): Promise<void> {
    return this.syncWith(name, context.signal, () => this.#planOf(name, context));
  }

  /**
   * The shard is read before the plan, so the plan is at least as new. A shard whose topic id differs from the plan's
   * therefore belongs to a deleted topic, never to a newer one, and a change that is conditional on the shard as read
   * cannot undo a newer plan. Both are read again after every change, which removes a shard that was created while its
   * topic was being deleted.
   *
   * A restore breaks that order, because each partition goes back to another moment. So a restored shard that has
   * records is never replaced: the topic that plans a shard of its name adopts it. It is deleted only with its own
   * topic, or with one whose deletion began after the restore.
   */
  async syncWith(
    name: string,
    signal: AbortSignal,
    fetchPlan: (shard: StreamView | undefined) => Promise<GetShardPlanResponse>,
  ): Promise<void> {
    if (shardIndexOf(name) === 0) {
      throw invalidField('name', `${JSON.stringify(name)} is not the name of a further shard.`);
    }
    for (;;) {
      const shard = await this.#streams.newest(name, signal);
      const plan = await fetchPlan(shard);
      try {
        if (!(await this.#step(name, shard, plan))) return;
      } catch (error) {
        if (!isOvertaken(error)) throw error;
      }
    }
  }

  /** Serves DeleteStream. A further shard is deleted only if its topic has left it behind, which a restore may cause. */
  async deleteStream(request: DeleteStreamRequest, context: CallContext): Promise<DeleteStreamResponse> {
    const { name, expectedEpoch } = request;
    const shard = shardIndexOf(name) === 0 ? undefined : await this.#streams.newest(name, context.signal);
    if (shard !== undefined) {
      requireEpoch(shard, expectedEpoch);
      const { topicId, plannedShards } = await this.#planOf(name, context);
      if (shard.sharding?.topicId !== topicId || shardIndexOf(name) >= plannedShards) {
        return this.#streams.remove(name, { type: 'delete-shard', streamId: shard.id });
      }
    }
    return this.#streams.deleteStream(request, context);
  }

  #planOf(shard: string, context: CallContext): Promise<GetShardPlanResponse> {
    const topic = topicOfStream(shard);
    const call = { method: 'GetShardPlan', request: { name: topic }, context } as const;
    return callLeaderOf(this.#forwarding, call, () => this.plan(topic, context));
  }

  /** Returns whether there was something to change. */
  async #step(name: string, shard: StreamView | undefined, plan: GetShardPlanResponse): Promise<boolean> {
    const { topicId, revision, plannedShards } = plan;
    const config = configOfShard(name, plan);
    const sharding = { topicId, revision, shardCount: 0, plannedShards: 0, isDeleting: false };
    if (shard === undefined) {
      if (shardIndexOf(name) >= plannedShards) return false;
      await this.#streams.createShard(name, config, () => sharding);
    } else if (shard.sharding?.topicId !== topicId && !isSpared(shard, plan)) {
      await this.#streams.remove(name, { type: 'delete-shard', streamId: shard.id });
    } else {
      const expectedRevision = shard.sharding?.revision ?? 0;
      // After a restore, equal revisions need not mean equal configuration.
      const isSame = expectedRevision === revision && isSameConfig(shard.config, config);
      if (shard.sharding?.topicId === topicId ? isSame : shardIndexOf(name) >= plannedShards) return false;
      await this.#streams.update(name, {
        type: 'update-shard',
        streamId: shard.id,
        expectedRevision,
        ...config,
        // A removal is sent only to a shard that has the setting, because even a removal needs the setting's feature level.
        ...mapSettings<TopicSettingName>(
          optionalSettingNames,
          (setting) => config[setting] ?? (shard.config[setting] && unsetValueOf(setting)),
        ),
        sharding,
      });
      if (shard.sharding?.topicId !== topicId) this.#reportTakenIn(shard, topicId);
    }
    return true;
  }

  /** The restore has reported the shard, but a sender or a Kafka client may create its topic long after that. */
  #reportTakenIn({ name, firstSeq, nextSeq }: StreamView, topicId: number): void {
    if (this.#takenInBy.get(name) === topicId) return;
    this.#takenInBy.set(name, topicId);
    const message =
      'a topic has taken in a restored shard with the records of another topic of its name, which was lost or deleted; ' +
      'to be rid of them, save the records that you need, delete the topic and create it again';
    this.#logger.warn(message, { topic: topicOfStream(name), stream: name, firstSeq, records: nextSeq - firstSeq });
  }
}
