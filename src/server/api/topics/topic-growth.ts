/**
 * Gives busy automatic topics more shards, up to `newTopics.maxShards`. The leader of a busy shard asks the leader of the topic's
 * first shard, which takes the steps of topic-changes.ts:
 *
 *     look for obstacles  ▶  write the plan  ▶  sync the further shards  ▶  count them
 *
 * Both writes are conditional, and the request is repeated for as long as the load lasts, which finishes what a crash left.
 */
import * as z from 'zod';
import type { NodeView, PartitionView } from '../../../core/metadata/index.js';
import { isHidden, type Sharding, type StreamView } from '../../../core/streams/index.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { fifthFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { NodeId, PartitionId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardName, topicOfStream } from '../../../lib/base/shards.js';
import { anyone } from '../../auth/authenticator.js';
import { serveJsonCall, type JsonCall } from '../../cluster/index.js';
import type { Configuration } from '../../config/index.js';
import type { CallContext } from '../common/context.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../common/leader-call.js';
import type { Router } from '../common/routing.js';
import { finding, type Finding } from '../diagnosis/finding.js';
import type { StreamMethods } from '../streams/stream-service.js';
import type { Audit } from './audit.js';
import { eachFurtherShard } from './shard-calls.js';
import type { ShardLoad } from './shard-load.js';
import type { ShardReaders } from './shard-readers.js';
import type { ShardSteps } from './shard-steps.js';
import { isOvertaken } from './shard-sync.js';
import { requireShards, shardingOfOne } from './topic-changes.js';
import { formatBytes } from '../../../lib/base/format.js';

export interface TopicGrowthParts extends LeaderCallParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly featureLevel: () => number;
  readonly nodes: {
    /** The other nodes of the cluster. */
    readonly known: readonly NodeView[];
    readonly partitions: readonly PartitionView[];
    isLinked(nodeId: NodeId): boolean;
  };
  readonly router: Router;
  readonly streams: StreamMethods;
  /** The path of an append counts the load. This is undefined unless topics may grow. */
  readonly shardLoad: ShardLoad | undefined;
  readonly shardReaders: ShardReaders | undefined;
  readonly shardSteps: Pick<ShardSteps, 'syncUpTo'>;
  readonly audit: Audit;
  /** Returns the topics of consumer groups. Their members read shard by shard too, but they take in new shards. */
  readonly groupTopics: (signal: AbortSignal) => Promise<readonly string[]>;
  /** Returns the topics that groups of Kafka consumers read. By default these begin a new shard at its end. */
  readonly kafkaTopics: (signal: AbortSignal) => Promise<readonly string[]>;
}

const attemptMs = 10_000;
/** A diagnosis waits equally long for its other reports. */
const findingsTimeoutMs = 1000;

/**
 * Returns the number of shards that a cluster can use. Shards in one partition share their leader. Two for each node let the
 * leaders be balanced although shards differ in load, and more would only make batches smaller.
 */
export function usefulShards(nodes: number, partitions: number): number {
  return nodes === 1 ? 1 : Math.min(partitions, 2 * nodes);
}

export class TopicGrowth {
  readonly #parts: TopicGrowthParts;
  readonly #tasks: PeriodicTask[] = [];
  readonly #callGrow: LeaderCall<string, Obstacle | null>;
  readonly #callIsKeyed: LeaderCall<string, boolean>;
  readonly #callMarkKeyed: LeaderCall<string, null>;
  readonly #callFindings: JsonCall<null, Finding[]>;
  /** The topics that this node is growing. */
  readonly #growing = new Set<string>();
  /** The findings about the busy shards that this node leads, by topic. */
  readonly #findings = new Map<string, Finding>();

  constructor(parts: TopicGrowthParts) {
    const { environment, streams, shardLoad, shardReaders } = parts;
    const { clock } = environment;
    this.#parts = parts;
    this.#callGrow = serveLeaderCall(parts, {
      name: 'grow-busy-topic',
      request: z.string(),
      answer: obstacleSchema.nullable(),
      handle: (topic, signal) => this.#growOnce(topic, signal),
    });
    this.#callIsKeyed = serveLeaderCall(parts, {
      name: 'shard-is-keyed',
      request: z.string(),
      answer: z.boolean(),
      handle: async (shard, signal) => (await streams.newest(shard, signal))?.isKeyed === true,
    });
    this.#callMarkKeyed = serveLeaderCall(parts, {
      name: 'mark-topic-keyed',
      request: z.string(),
      answer: z.null(),
      handle: async (topic, signal) => {
        const first = await streams.newest(topic, signal);
        if (first?.isAutomatic && !first.isKeyed)
          await streams.update(topic, { type: 'mark-keyed', streamId: first.id });
        return null;
      },
    });
    this.#callFindings = serveJsonCall(parts.peers, {
      name: 'busy-topic-findings',
      request: z.null(),
      answer: z.array(z.custom<Finding>()),
      timeoutMs: findingsTimeoutMs,
      handle: () => Promise.resolve([...this.#findings.values()]),
    });
    if (shardLoad === undefined || shardReaders === undefined) return;
    const { sampleEveryMs } = shardLoad.rule;
    // The samples have a task of their own, so that a slow growth does not delay them.
    this.#tasks.push(new PeriodicTask(clock, sampleEveryMs, () => shardLoad.sample(clock.monotonicMs())));
    this.#tasks.push(new PeriodicTask(clock, sampleEveryMs, (signal) => this.#reportBusy(shardLoad, signal)));
    this.#tasks.push(new PeriodicTask(clock, sampleEveryMs, (signal) => this.#markRead(shardReaders, signal)));
  }

  run(): void {
    for (const task of this.#tasks) task.run('later');
  }

  async stop(): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.stop()));
  }

  /** Returns one finding for each topic. A node that does not respond yields none, because other findings report that node. */
  async findings({ signal, deadlineUnixMs }: CallContext): Promise<Finding[]> {
    const { environment, featureLevel, nodes } = this.#parts;
    if (this.#tasks.length === 0 || featureLevel() < fifthFeatureLevel) return [];
    const { clock } = environment;
    const ms = Math.min(findingsTimeoutMs, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
    const linked = nodes.known.filter(({ id }) => nodes.isLinked(id));
    const answers = await Promise.all(
      linked.map(({ id }) => ifInTime(clock, { ms, signal }, () => this.#callFindings(id, null))),
    );
    const all = [...answers.flatMap((answer) => answer ?? []), ...this.#findings.values()];
    return [...new Map(all.map((found) => [found.details['topic'], found])).values()];
  }

  async #reportBusy(load: ShardLoad, stopping: AbortSignal): Promise<void> {
    const { environment, featureLevel, router } = this.#parts;
    if (featureLevel() < fifthFeatureLevel) return;
    const busy = new Map([...load.busy()].map(([stream, rate]) => [topicOfStream(stream), rate]));
    for (const topic of this.#findings.keys()) if (!busy.has(topic)) this.#findings.delete(topic);
    for (const [topic, bytesPerSecond] of busy) {
      if (stopping.aborted) return;
      const obstacle = await ifInTime(environment.clock, { ms: attemptMs, signal: stopping }, (signal) =>
        this.#callGrow(router.partitionOf(topic), topic, signal),
      ).catch(() => undefined);
      if (obstacle) this.#findings.set(topic, busyTopicFinding(topic, bytesPerSecond, obstacle));
      else if (obstacle === null) this.#findings.delete(topic);
    }
  }

  /** A topic whose mark fails stays in `waiting`, because a tail does not ask again. */
  async #markRead(readers: ShardReaders, stopping: AbortSignal): Promise<void> {
    const { environment, featureLevel, router, groupTopics } = this.#parts;
    if (readers.waiting.size === 0 || featureLevel() < sixthFeatureLevel) return;
    const attempt = <Result>(work: (signal: AbortSignal) => Promise<Result>): Promise<Result | undefined> =>
      ifInTime(environment.clock, { ms: attemptMs, signal: stopping }, work).catch(() => undefined);
    // The topics are taken first, so that the answer has the group of every consumer among their readers.
    const topics = [...readers.waiting];
    const consumed = await attempt(groupTopics);
    if (consumed === undefined) return;
    const unreachable = new Set<PartitionId>();
    for (const topic of topics) {
      const partition = router.partitionOf(topic);
      if (stopping.aborted || unreachable.has(partition)) continue;
      const mark = (signal: AbortSignal): Promise<null> => this.#callMarkKeyed(partition, topic, signal);
      if (consumed.includes(topic) || (await attempt(mark)) === null) readers.settle(topic);
      else unreachable.add(partition);
    }
  }

  /** Runs where the first shard is led. Several shards of a topic may ask at the same time. */
  async #growOnce(topic: string, signal: AbortSignal): Promise<Obstacle | null> {
    const { streams, configuration, nodes } = this.#parts;
    const first = await streams.newest(topic, signal);
    if (first === undefined || isHidden(first)) return null;
    const shardCount = first.sharding?.shardCount ?? 1;
    const useful = usefulShards(nodes.known.length + 1, nodes.partitions.length);
    const shards = Math.min(configuration.newTopics.maxShards, useful);
    if (shards <= shardCount) return null;
    try {
      const cause = obstacleIn(first) ?? (await this.#obstacleElsewhere(first, signal));
      if (cause !== undefined) return { cause, shardCount, shards };
      if (this.#growing.has(topic)) return null;
      this.#growing.add(topic);
      await this.#grow(first, shards, signal).finally(() => this.#growing.delete(topic));
      return null;
    } catch (error) {
      if (signal.aborted || !isLogboomError(error) || error.retryable || isOvertaken(error)) throw error;
      return { cause: 'failed', shardCount, shards, message: error.message };
    }
  }

  async #obstacleElsewhere(first: StreamView, signal: AbortSignal): Promise<Obstacle['cause'] | undefined> {
    const { router, kafkaTopics } = this.#parts;
    const keyed = await eachFurtherShard(first.sharding?.shardCount ?? 1, { signal }, (index) => {
      const shard = shardName(first.name, index);
      return this.#callIsKeyed(router.partitionOf(shard), shard, signal);
    });
    if (keyed.includes(true)) return 'keyed';
    return (await kafkaTopics(signal)).includes(first.name) ? 'kafka-group' : undefined;
  }

  async #grow(first: StreamView, shards: number, signal: AbortSignal): Promise<void> {
    const { shardSteps, audit } = this.#parts;
    const { name } = first;
    requireShards(name, shards);
    const isPlanned = (first.sharding?.plannedShards ?? 1) >= shards;
    const planned = isPlanned ? first : await this.#write(first, { plannedShards: shards });
    await shardSteps.syncUpTo(name, shards, signal);
    const count = (): Promise<StreamView> => this.#write(planned, { shardCount: shards });
    await audit.update({ name, shards }, { caller: anyone }, count, { cause: 'load' });
  }

  /** Changes the first shard, if it is still automatic, has the revision that `first` shows, and has no keyed writer. */
  #write(first: StreamView, changes: Partial<Sharding>): Promise<StreamView> {
    const before = first.sharding ?? shardingOfOne(first.epoch);
    return this.#parts.streams.update(first.name, {
      type: 'grow-topic',
      streamId: first.id,
      expectedRevision: before.revision,
      sharding: { ...before, ...changes, revision: before.revision + 1 },
    });
  }
}

/** The reasons why a busy topic does not grow unasked, and the finding that names the command which grows it. */
const obstacleSchema = z.object({
  cause: z.enum(['configured', 'byte-limit', 'keyed', 'kafka-group', 'failed']),
  shardCount: z.int(),
  /** The number of shards that the topic would get. */
  shards: z.int(),
  /** The error of a failed growth. */
  message: z.string().optional(),
});
type Obstacle = z.infer<typeof obstacleSchema>;

/** Returns the obstacle that the topic's first shard shows by itself. */
function obstacleIn({ config, isKeyed, isAutomatic }: StreamView): Obstacle['cause'] | undefined {
  if (config.retentionBytes || config.localBytes) return 'byte-limit';
  if (isKeyed) return 'keyed';
  return isAutomatic ? undefined : 'configured';
}

const obstacleTexts: Readonly<Record<Obstacle['cause'], { readonly why: string; readonly advice: string }>> = {
  configured: {
    why: 'it was created or changed by hand',
    advice: 'If no reader depends on the order of its keys, run',
  },
  'byte-limit': {
    why: 'its limit in bytes holds for each shard',
    advice: 'If the disks can hold that limit for every new shard too, run',
  },
  keyed: {
    why: 'it has writers that give keys or choose their shards, or readers of single shards',
    advice: 'Growth changes the shard of most keys. If no reader depends on their order or would miss new shards, run',
  },
  'kafka-group': {
    why: 'a group of Kafka consumers reads it',
    advice: 'Set auto.offset.reset=earliest, or they skip the first records of new shards. Then run',
  },
  failed: { why: 'the attempt has failed', advice: 'Remove the cause, or run' },
};

function busyTopicFinding(topic: string, bytesPerSecond: number, obstacle: Obstacle): Finding {
  const { cause, shardCount, shards, message } = obstacle;
  const { why, advice } = obstacleTexts[cause];
  const load = `${formatBytes(Math.round(bytesPerSecond))}/s in one shard`;
  return finding({
    code: 'TOPIC_BUSY',
    severity: 'note',
    what: `topic ${topic} takes ${load}, and does not grow by itself: ${why}${message ? ` (${message})` : ''}`,
    action: `${advice} \`logboom topic update ${topic} --shards ${shards}\`.`,
    details: { topic, cause, shard_count: String(shardCount), shards: String(shards) },
  });
}
