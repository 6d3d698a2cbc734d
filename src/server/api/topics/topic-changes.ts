/**
 * Creates, changes and deletes topics. Runs where the first shard is led, whose state orders all changes of its topic:
 *
 *     create:                           write the plan  ▶  sync the further shards, hidden  ▶  sync them again  ▶  count them
 *     grow, configure:                  write the plan  ▶  sync the further shards  ▶  count them
 *     delete:                           mark the topic  ▶  sync the further shards  ▶  delete the first
 *
 * A shard is counted only after it exists, a new topic is hidden until its shards are counted, and the name is free again only
 * after all shards are gone. Every step may be repeated, so the same request, or topic-finisher.ts, finishes what a crash left.
 * docs/decisions has the reasons.
 */
import { isLogboomError, LogboomError, outcomeUnknown } from '../../../lib/base/errors.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import { shardName, topicShardsMax } from '../../../lib/base/shards.js';
import { pickSettings, retentionNames, topicSettingNames } from '../../../lib/base/topic-settings.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/topics.js';
import {
  isCreating,
  isHidden,
  isRecovering,
  isSameConfig,
  requireEpoch,
  validateTopicName,
} from '../../../core/streams/index.js';
import type { ConfigChange, Sharding, StreamView } from '../../../core/streams/index.js';
import type { CallContext } from '../common/context.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import type { StreamMethods } from '../streams/stream-service.js';
import { withLimitsOf, type LocalLimitPolicy } from './local-limits.js';
import { callLeaderOf, eachFurtherShard } from './shard-calls.js';
import type { ShardSteps } from './shard-steps.js';
import { defaultConfig, isOvertaken, succeeds, type ShardSync } from './shard-sync.js';
import { refuseShardName, topicNotFound, type TopicCatalog } from './topic-catalog.js';

export interface TopicChangesParts {
  readonly streams: StreamMethods;
  readonly shards: ShardSync;
  readonly shardSteps: Pick<ShardSteps, 'syncUpTo'>;
  readonly featureLevel: () => number;
  readonly catalog: TopicCatalog;
  readonly forwarding: Forwarding;
  readonly localLimits: Pick<LocalLimitPolicy, 'defaultOf'>;
}

/** Work in the background has only a signal. */
type StepContext = CallContext | Pick<CallContext, 'signal'>;

export class TopicChanges {
  readonly #parts: TopicChangesParts;

  constructor(parts: TopicChangesParts) {
    this.#parts = parts;
  }

  async create(
    request: messages.CreateTopicRequest,
    context: CallContext,
    origin: { readonly isAutomatic?: boolean } = {},
  ): Promise<messages.CreateTopicResponse> {
    const { name, config = defaultConfig, ifNotExists } = request;
    const shards = request.shards === 0 ? 1 : request.shards;
    requireShards(name, shards);
    // A node of an earlier release would show a topic that counts no shard, and the shards of revision 0.
    const counted = this.#isAtSixthLevel ? 0 : 1;
    const shardingOf = (epoch: number): Sharding | undefined =>
      shards === 1
        ? undefined
        : { ...shardingOfOne(epoch), revision: counted, shardCount: counted, plannedShards: shards };
    const withDefault = withLimitsOf(config, this.#parts.localLimits.defaultOf(name));
    for (;;) {
      const { stream, created } = await this.#parts.streams.createShard(name, withDefault, shardingOf, origin);
      if (stream.sharding?.isDeleting === true) {
        await this.#finishDeletion(stream, context);
        continue;
      }
      // The creation may be another caller's. It is finished first, so that every answer is about a topic that can be seen.
      const first = isCreating(stream) ? await this.#finishCreation(stream, context) : stream;
      const { shardCount, plannedShards } = first.sharding ?? shardingOfOne(first.epoch);
      // The default may have changed since the topic was created, so a limit that is not named matches any.
      const retention = pickSettings(request.defaultRetention ? first.config : config, retentionNames);
      const hasConfig = isSameConfig(first.config, withLimitsOf({ ...config, ...retention }, first.config));
      const isSame = (plannedShards === shards || shardCount === shards) && hasConfig;
      if (!isSame && !ifNotExists) {
        throw new LogboomError(
          'STREAM_ALREADY_EXISTS',
          `Topic ${JSON.stringify(name)} exists with another number of shards or another configuration.`,
          { facts: { stream_epoch: first.epoch, shard_count: shardCount } },
        );
      }
      const lacksShards = plannedShards === shards && shardCount < shards;
      return afterFirstStep(name, async () => {
        const finished = lacksShards ? await this.#spread(first, () => shards, context) : first;
        return { topic: await this.#parts.catalog.describe(finished, context), created };
      });
    }
  }

  async update(request: messages.UpdateTopicRequest, context: CallContext): Promise<messages.UpdateTopicResponse> {
    const { name, shards = 1 } = request;
    refuseShardName(name);
    if (request.shards !== undefined) requireShards(name, shards);
    const first = await this.#change(name, context, (seen) => this.#writePlan(seen, request));
    return afterFirstStep(name, async () => {
      const finished = await this.#spread(first, () => shards, context);
      return { topic: await this.#parts.catalog.describe(finished, context) };
    });
  }

  async delete({ name, expectedEpoch }: messages.DeleteTopicRequest, context: CallContext): Promise<object> {
    refuseShardName(name);
    const marked = await this.#change(name, context, async (first) => {
      requireEpoch(first, expectedEpoch);
      if (first.sharding === undefined) {
        await this.#parts.streams.remove(name, { type: 'delete-stream', streamId: first.id, expectedEpoch });
        return undefined;
      }
      // The epoch lets `ShardSync.plan` tell whether a restore has come after the mark.
      return first.sharding.isDeleting ? first : this.#write(first, { isDeleting: true, topicId: first.epoch });
    });
    if (marked !== undefined) await this.#finishDeletion(marked, context);
    return {};
  }

  /** Takes the steps that are left of a change. It needs feature level 4. */
  async finish(name: string, signal: AbortSignal): Promise<void> {
    const first = await this.#parts.streams.newest(name, signal);
    if (first === undefined || !isUnfinished(first)) return;
    if (first.sharding?.isDeleting === true) await this.#finishDeletion(first, { signal });
    else await succeeds(this.#spread(first, askedShardsOf, { signal }));
  }

  get #isAtSixthLevel(): boolean {
    return this.#parts.featureLevel() >= sixthFeatureLevel;
  }

  /** Tries `attempt` on the newest state of the first shard until no other change comes between. */
  async #change<Result>(
    name: string,
    { signal }: CallContext,
    attempt: (first: StreamView) => Promise<Result>,
  ): Promise<Result> {
    for (;;) {
      const first = await this.#parts.streams.newest(name, signal);
      if (first === undefined) throw topicNotFound(name);
      try {
        return await attempt(first);
      } catch (error) {
        const isFinal =
          first.sharding?.isDeleting === true || (isHidden(first) && isLogboomError(error, 'STREAM_NOT_FOUND'));
        if (isFinal || !isOvertaken(error)) throw error;
      }
    }
  }

  async #writePlan(first: StreamView, request: messages.UpdateTopicRequest): Promise<StreamView> {
    const { name } = request;
    const { shardCount, plannedShards } = first.sharding ?? shardingOfOne(first.epoch);
    const { shards = shardCount } = request;
    if (isHidden(first)) throw topicNotFound(name, first);
    if (shards < shardCount) {
      throw new LogboomError(
        'INVALID_ARGUMENT',
        `Topic ${JSON.stringify(name)} has ${shardCount} shards, and cannot shrink to ${shards}: its records stay where they are.`,
        { facts: { field: 'shards', value: shards, min: shardCount, max: topicShardsMax } },
      );
    }
    const { kafkaConfigs = '' } = first.config;
    if ((request.expectedKafkaConfigs ?? kafkaConfigs) !== kafkaConfigs) {
      const message = `Another request has changed the Kafka configs of topic ${JSON.stringify(name)}; read them again.`;
      throw new LogboomError('METADATA_VERSION_MISMATCH', message, { facts: { topic: name } });
    }
    const config = { ...pickSettings(request, topicSettingNames), kafkaConfigs: kafkaConfigsAfter(first, request) };
    if (first.sharding !== undefined || shards > 1) {
      const askedShards = this.#isAtSixthLevel ? (request.shards ?? first.askedShards ?? shardCount) : undefined;
      return this.#write(first, { plannedShards: Math.max(plannedShards, shards) }, { ...config, askedShards });
    }
    // A topic of one shard has no revision that could show another change of its Kafka configs.
    const expectedKafkaConfigs = config.kafkaConfigs === undefined ? undefined : kafkaConfigs;
    const conditions = { fencingToken: undefined, expectedFencingToken: undefined, expectedKafkaConfigs };
    return this.#parts.streams.update(name, { type: 'update-stream', streamId: first.id, ...config, ...conditions });
  }

  /**
   * Syncs the counted shards and those up to the wanted number, and counts the new ones. Counting is conditional on the plan that they were
   * synced with: a new configuration in between has synced only the shards that were counted then.
   */
  async #spread(
    planned: StreamView,
    wantedOf: (first: StreamView) => number,
    context: StepContext,
  ): Promise<StreamView> {
    for (let first = planned; ;) {
      const shards = wantedOf(first);
      const shardCount = first.sharding?.shardCount ?? 1;
      await this.#syncShards(first.name, Math.max(shardCount, shards), context);
      if (shardCount >= shards) return this.#settle(first);
      try {
        const areHidden = first.sharding?.revision === 0;
        first = await this.#write(first, areHidden ? {} : { shardCount: shards });
        // The next round shows the hidden shards, or gives each shard its new share of the limit.
        if (areHidden || first.config.rateLimit) continue;
        return await this.#settle(first);
      } catch (error) {
        if (!isOvertaken(error)) throw error;
      }
      const newest = await this.#parts.streams.newest(first.name, context.signal);
      if (newest?.id !== first.id || newest.sharding?.isDeleting === true) throw topicNotFound(first.name, newest);
      first = newest;
    }
  }

  /** Records that the counted shards have the settings of `first`. A change that has come between is left to its own caller. */
  async #settle(first: StreamView): Promise<StreamView> {
    const { askedShards = Infinity, sharding } = first;
    if (askedShards <= (sharding?.shardCount ?? 1)) await succeeds(this.#write(first, {}, { askedShards: 0 }));
    return first;
  }

  #finishCreation(first: StreamView, context: CallContext): Promise<StreamView> {
    const { name } = first;
    const advice = `it appears when it has all ${askedShardsOf(first)} shards, unless \`logboom topic delete ${name}\` cancels the creation`;
    return afterFirstStep(name, () => this.#spread(first, askedShardsOf, context), advice);
  }

  #finishDeletion(marked: StreamView, context: StepContext): Promise<void> {
    return afterFirstStep(marked.name, async () => {
      await this.#syncShards(marked.name, marked.sharding?.plannedShards ?? 1, context);
      try {
        await this.#parts.streams.remove(marked.name, { type: 'delete-shard', streamId: marked.id });
      } catch (error) {
        if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      }
    });
  }

  async #syncShards(topic: string, count: number, context: StepContext): Promise<void> {
    const { forwarding, shards, shardSteps } = this.#parts;
    if (this.#isAtSixthLevel || !('caller' in context)) return shardSteps.syncUpTo(topic, count, context.signal);
    // During an upgrade, a node may be too old to take the step without the caller's token.
    await eachFurtherShard(count, context, (index) => {
      const stream = shardName(topic, index);
      return callLeaderOf(forwarding, { method: 'SyncShard', request: { name: stream }, context }, async () => {
        await shards.sync(stream, context);
        return {};
      });
    });
  }

  /** Changes the first shard, if it is still as `first` shows it. */
  #write(
    first: StreamView,
    changes: Partial<Sharding>,
    others: ConfigChange & Pick<StreamView, 'askedShards'> = {},
  ): Promise<StreamView> {
    const before = first.sharding ?? shardingOfOne(first.epoch);
    return this.#parts.streams.update(first.name, {
      type: 'update-shard',
      streamId: first.id,
      expectedRevision: before.revision,
      ...others,
      sharding: { ...before, ...changes, revision: before.revision + 1 },
    });
  }
}

/**
 * A retention that is stored beside keep-all applies when a Kafka client ends that. So when keep-all begins in another way, a stored
 * retention and policy are forgotten: they may have been overruled long ago.
 */
function kafkaConfigsAfter({ config }: StreamView, request: messages.UpdateTopicRequest): string | undefined {
  if (request.kafkaConfigs !== undefined || !request.keepAll || config.keepAll) return request.kafkaConfigs;
  const kept = config.kafkaConfigs?.split(' ').filter((pair) => !/^(retention\.|cleanup\.policy=)/.test(pair));
  return kept?.join(' ');
}

/** Returns the implied sharding of a stream that stores none. */
export function shardingOfOne(epoch: number): Sharding {
  return { topicId: epoch, revision: 0, shardCount: 1, plannedShards: 1, isDeleting: false };
}

/**
 * A plan alone does not say that the shards are wanted. It may be that of an automatic growth which a keyed writer has defeated,
 * and growing then would move keys unasked.
 */
function askedShardsOf(first: StreamView): number {
  return (isCreating(first) ? first.sharding?.plannedShards : first.askedShards) ?? 1;
}

/** Returns whether the stream is the first shard of a topic whose last change has steps left. */
export function isUnfinished(stream: StreamView): boolean {
  const { sharding } = stream;
  if (sharding === undefined || sharding.plannedShards === 0) return false;
  return sharding.isDeleting || (!isRecovering(stream) && (isCreating(stream) || stream.askedShards !== undefined));
}

export function requireShards(name: string, shards: number): void {
  if (shards < 1 || shards > topicShardsMax) {
    throw new LogboomError('INVALID_ARGUMENT', `shards is ${shards}; it must be 1 to ${topicShardsMax}.`, {
      facts: { field: 'shards', value: shards, min: 1, max: topicShardsMax },
    });
  }
  validateTopicName(name, shards);
}

/**
 * Something is changed by now, so no failure of `rest` may look like a refusal. NOT_LEADER would also send the caller to the
 * leader of another shard.
 */
async function afterFirstStep<Result>(
  topic: string,
  rest: () => Promise<Result>,
  advice = 'repeat it to finish it',
): Promise<Result> {
  try {
    return await rest();
  } catch (error) {
    if (!isLogboomError(error) || error.reason === 'STREAM_NOT_FOUND' || error.facts['topic'] === topic) throw error;
    // A node of release 0.2.0 does not find a partition whose replica has moved away while a step waited.
    const mayPass = error.retryable || ['FEATURE_LEVEL_UNSUPPORTED', 'PARTITION_NOT_FOUND'].includes(error.reason);
    const message = `The change of topic ${JSON.stringify(topic)} is not finished; ${advice}. Cause: ${error.message}`;
    const facts = mayPass ? { topic, cause: error.reason } : { ...error.facts, topic };
    throw outcomeUnknown(new LogboomError(mayPass ? 'TOPIC_CHANGE_INTERRUPTED' : error.reason, message, { facts }));
  }
}
