/** Serves CreateTopics, CreatePartitions and DeleteTopics. Each is answered when it is done; its timeout only ends the repeats. */
import { backoffMs } from '../../../../lib/async/backoff.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../../lib/base/ports/clock.js';
import { topicShardsMax } from '../../../../lib/base/shards.js';
import { leavesRetentionOpen, localLimitNames, pickSettings } from '../../../../lib/base/topic-settings.js';
import { defaultRetentionOf, type RequestContext } from '../../../../server/api/for-protocols.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall } from '../wire/handler.js';
import { changedSettingsOf, warnOfSurprises } from './config-changes.js';
import { createPartitions, createTopics, deleteTopics } from './messages.js';
import { warnOfIncompleteCopy } from './mirror-sync.js';
import { configsOf } from './topic-configs.js';
import {
  byName,
  eachTopic,
  findTopic,
  idOfTopic,
  requireAdmin,
  requireKafkaName,
  shardCountOf,
  topicErrorOf,
  topicIdOf,
  type KafkaClusterParts,
} from './topics.js';
import type { KafkaRequestOf } from '../wire/schema.js';

interface ChangeOptions {
  readonly context: RequestContext;
  readonly validateOnly: boolean;
  /** Each change first looks at the topic, so that a repeat can tell its own effect from what was there before. */
  readonly repeat: Repeat;
}

export function topicAdminHandlers(parts: KafkaClusterParts): Handler[] {
  return [
    handler(createTopics, async (request, call) => ({ topics: await outcomes(parts, request, call, create) })),
    handler(createPartitions, async (request, call) => ({ results: await outcomes(parts, request, call, grow) })),
    handler(deleteTopics, async (request, call) => {
      const { named, unknown } = await byName(parts, request.topics, call.context, { withHalfDeleted: true });
      const topics = [...named, ...request.topicNames.map((name) => ({ name }))];
      const deleted = await outcomes(parts, { ...request, topics, validateOnly: false }, call, remove);
      const ids = new Map(named.map(({ name, topicId }) => [name, topicId]));
      return { responses: [...deleted.map((each) => ({ topicId: ids.get(each.name), ...each })), ...unknown] };
    }),
  ];
}

function outcomes<Topic extends { readonly name: string }>(
  parts: KafkaClusterParts,
  request: { readonly topics: readonly Topic[]; readonly timeoutMs: number; readonly validateOnly: boolean },
  call: KafkaCall,
  change: (parts: KafkaClusterParts, topic: Topic, options: ChangeOptions) => Promise<object>,
): Promise<{ name: string }[]> {
  const { topics, timeoutMs, validateOnly } = request;
  const { context } = call;
  const repeat = throughElections(parts.environment.clock, context.signal, timeoutMs);
  return eachTopic(
    topics,
    ({ name }) => name,
    call,
    async (topic) => {
      const changing = change(parts, topic, { context, validateOnly, repeat });
      return { name: topic.name, ...(await changing.catch((error: unknown) => topicErrorOf(parts, error))) };
    },
  );
}

/** Any replication factor is accepted: that of the cluster holds for all topics. */
async function create(
  parts: KafkaClusterParts,
  {
    name,
    numPartitions,
    replicationFactor,
    assignments,
    configs,
  }: KafkaRequestOf<typeof createTopics>['topics'][number],
  { context, validateOnly, repeat }: ChangeOptions,
): Promise<object> {
  requireKafkaName(name);
  requireAdmin(parts, 'CreateTopic', name, context);
  const shards = numPartitions === -1 ? assignments.length || parts.configuration.newTopics.shards : numPartitions;
  requireShardCount(shards, 1);
  requireAssigned(new Set(assignments.map(({ partitionIndex }) => partitionIndex)).size, shards);
  if (replicationFactor < 1 && replicationFactor !== -1) {
    throw new KafkaRefusal(ErrorCode.invalidReplicationFactor, 'the replication factor is at least 1, or -1');
  }
  await parts.cluster.settings.compare();
  const { newTopics } = parts.cluster.settings.agreed;
  const defaults = pickSettings(newTopics, localLimitNames);
  const named = changedSettingsOf(parts, configs, defaults);
  // The default is filled in here, because a request that only validates must report it too.
  const retention = leavesRetentionOpen(named) ? defaultRetentionOf(newTopics, name) : {};
  const config = { ...named, ...retention };
  const wasMissing = await repeat(() => isMissing(parts, name, context));
  // The call is made for an existing topic too, because it finishes a creation that a crash has interrupted.
  const answer = validateOnly
    ? undefined
    : await repeat(async (mayBeApplied) => {
        const { topic, created } = await parts.api.call('CreateTopic', { name, shards, config }, context);
        return { topic, isNew: created || (mayBeApplied && wasMissing) };
      });
  const isNew = answer?.isNew ?? wasMissing;
  if (!isNew) throw new KafkaRefusal(ErrorCode.topicAlreadyExists, `topic ${name} already exists`);
  if (!validateOnly) {
    warnOfSurprises(parts, name, { configs, present: {}, change: config });
    warnOfIncompleteCopy(parts, name, configs);
  }
  // MirrorMaker leaves out a retention that the source has from its broker, and shows nobody the answer.
  if (!validateOnly && (retention.retentionAgeMs || retention.retentionBytes)) {
    parts.environment.logger.warn(
      'a Kafka client has created a topic without a retention, so the default applies; change it with `logboom topic update`',
      { topic: name, ...retention },
    );
  }
  const replicas = parts.cluster.placementOf(name).replicas.length;
  return {
    topicId: answer?.topic && idOfTopic(answer.topic),
    numPartitions: shards,
    replicationFactor: replicas,
    configs: configsOf(
      parts.cluster.settings.agreed,
      name,
      replicas,
      answer?.topic?.config ?? { ...defaults, ...config },
    ),
  };
}

async function grow(
  parts: KafkaClusterParts,
  { name, count, assignments }: KafkaRequestOf<typeof createPartitions>['topics'][number],
  { context, validateOnly, repeat }: ChangeOptions,
): Promise<object> {
  requireAdmin(parts, 'UpdateTopic', name, context);
  const present = shardCountOf(await repeat(() => findTopic(parts, name, context)));
  requireShardCount(count, present + 1);
  requireAssigned(assignments?.length ?? 0, count - present);
  if (!validateOnly) await repeat(() => parts.api.call('UpdateTopic', { name, shards: count }, context));
  return {};
}

async function remove(
  parts: KafkaClusterParts,
  { name, topicId }: { readonly name: string; readonly topicId?: string },
  { context, repeat }: ChangeOptions,
): Promise<object> {
  requireAdmin(parts, 'DeleteTopic', name, context);
  const { epoch: expectedEpoch, id = topicId } = await repeat(() => identityOf(parts, name, context));
  if (topicId !== undefined && id !== topicId)
    throw new KafkaRefusal(ErrorCode.unknownTopicId, `topic ${name} has just been created again`);
  await repeat(async (mayBeApplied) => {
    try {
      // The epoch keeps a repeat from deleting a topic that somebody has created again since.
      await parts.api.call('DeleteTopic', { name, expectedEpoch }, context);
    } catch (error) {
      const isGone = isLogboomError(error, 'STREAM_NOT_FOUND') || isLogboomError(error, 'STREAM_EPOCH_MISMATCH');
      if (!isGone) throw error;
      if (!mayBeApplied)
        throw new KafkaRefusal(ErrorCode.unknownTopicOrPartition, `topic ${name} has just been deleted`);
    }
  });
  return { topicId: id };
}

/** A half-deleted or half-created topic has an epoch too, so that it can be deleted. */
async function identityOf(
  parts: KafkaClusterParts,
  name: string,
  context: RequestContext,
): Promise<{ readonly epoch: number; readonly id?: string }> {
  try {
    const first = await findTopic(parts, name, context);
    return { epoch: first.epoch, id: topicIdOf(first) };
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    const epoch = error.facts['deleting_epoch'] ?? error.facts['creating_epoch'];
    if (epoch === undefined) throw error;
    return { epoch: Number(epoch) };
  }
}

async function isMissing(parts: KafkaClusterParts, name: string, context: RequestContext): Promise<boolean> {
  try {
    await findTopic(parts, name, context);
    return false;
  } catch (error) {
    if (isLogboomError(error, 'STREAM_NOT_FOUND')) return true;
    throw error;
  }
}

/** The cluster places replicas itself, so only the number of partitions in an assignment counts. */
function requireAssigned(assigned: number, added: number): void {
  if (assigned === 0 || assigned === added) return;
  throw new KafkaRefusal(
    ErrorCode.invalidReplicaAssignment,
    `the assignment has ${assigned} partitions, and ${added} are to be added; leave it out, because the cluster places replicas itself`,
  );
}

function requireShardCount(count: number, min: number): void {
  if (count >= min && count <= topicShardsMax) return;
  const problem = count < min ? `must be at least ${min}` : `is limited to ${topicShardsMax}`;
  throw new KafkaRefusal(ErrorCode.invalidPartitions, `the number of partitions ${problem}; ${count} were asked for`);
}

/**
 * A change of a topic touches many partitions, and an election in any of them interrupts it. Kafka's controller has no
 * such failure, so its admin clients do not expect one, and the listener repeats the change for them.
 */
const interruptions: ReadonlySet<string> = new Set(['NOT_LEADER', 'LEADERSHIP_LOST', 'TOPIC_CHANGE_INTERRUPTED']);
const backoff = { minMs: 200, maxMs: 2000 };
/** The last error should reach the client before its own request timeout, which is usually 30 s. */
const patienceMsMax = 20_000;

/** Repeats a step until it succeeds, or the time is up. The step is told whether an earlier attempt may have taken effect. */
type Repeat = <Result>(step: (mayBeApplied: boolean) => Promise<Result>) => Promise<Result>;

/** The timeout begins now, and all steps of the request share it. */
export function throughElections(clock: Clock, signal: AbortSignal, timeoutMs: number): Repeat {
  const deadlineMs = clock.monotonicMs() + Math.min(timeoutMs, patienceMsMax);
  return async (step) => {
    let mayBeApplied = false;
    for (let failures = 1; ; failures += 1) {
      try {
        return await step(mayBeApplied);
      } catch (error) {
        if (!isLogboomError(error) || !interruptions.has(error.reason)) throw error;
        const pauseMs = backoffMs(backoff, failures);
        if (clock.monotonicMs() + pauseMs > deadlineMs) throw error;
        mayBeApplied ||= error.reason !== 'NOT_LEADER';
        await sleep(clock, pauseMs, signal);
        if (signal.aborted) throw error;
      }
    }
  };
}
