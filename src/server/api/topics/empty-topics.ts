/**
 * Deletes the topics that senders have created, when they have been empty for `newTopics.deleteEmptyAfterMs`. The leader of a
 * topic's first shard runs a two-phase commit:
 *
 *     close the further shards at the plan's revision  ▶  mark the topic if it still has that revision  ▶  delete as usual
 *
 * A closed shard refuses appends, and opens when it is synced with another revision. So no shard can take a record while the
 * mark can still succeed. An attempt is called off by raising the revision. The leader of a closed shard asks for that by
 * itself, so a crash leaves no shard closed.
 *
 * No caller lends a token to this work, so it uses the peer connections.
 */
import * as z from 'zod';
import { deletionFactsOf, mayDelete, type DeletionFacts } from '../../../core/retention/deletion-rule.js';
import { isEmptySince, type StreamView } from '../../../core/streams/index.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { trustedWallMs } from '../../../lib/base/ports/clock.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardIndexOf, shardName, topicOfStream } from '../../../lib/base/shards.js';
import { methods } from '../../../lib/proto/methods.js';
import { anyone } from '../../auth/authenticator.js';
import type { AgreedSettings, Partitions } from '../../cluster/index.js';
import type { Configuration } from '../../config/index.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../common/leader-call.js';
import type { Router } from '../common/routing.js';
import type { StreamMethods } from '../streams/stream-service.js';
import type { Audit } from './audit.js';
import { eachFurtherShard } from './shard-calls.js';
import { isOvertaken, type ShardSync } from './shard-sync.js';

export interface EmptyTopicsParts extends LeaderCallParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  readonly settings: AgreedSettings;
  readonly partitions: Partitions;
  readonly router: Router;
  readonly streams: StreamMethods;
  readonly shards: ShardSync;
  readonly audit: Audit;
  /** Returns the topics of all consumer groups and exports. These stay, because a deletion would fail their consumers. */
  readonly consumedTopics: (signal: AbortSignal) => Promise<readonly string[]>;
}

interface LedStream {
  readonly stream: StreamView;
  readonly facts: DeletionFacts;
}

const stepSchema = z.object({
  step: z.enum(['check', 'close', 'sync']),
  name: z.string(),
  topicId: z.int(),
  revision: z.int(),
  emptyMs: z.int(),
});
type ShardStep = z.infer<typeof stepSchema>;

const planRequestSchema = z.object({ topic: z.string(), closedAt: z.int().optional() });
type PlanRequest = z.infer<typeof planRequestSchema>;

const planCodec = methods.GetShardPlan.response;
const attemptMs = 10_000;
const recoveryIntervalMsMax = 10_000;
const searchIntervalMsMax = 600_000;
/** A round that deletes many topics asks again for the consumed ones after this time. */
const consumedFreshMs = 1000;

export class EmptyTopics {
  readonly #parts: EmptyTopicsParts;
  /** Each search takes the agreed value anew, and keeps it to its end. It is never below this node's own. */
  #emptyMs: number;
  readonly #callStep: LeaderCall<ShardStep, boolean>;
  readonly #callPlan: LeaderCall<PlanRequest, string>;
  readonly #tasks: PeriodicTask[];
  /** The topic whose shards this node is closing. */
  #closing: string | undefined;

  constructor(parts: EmptyTopicsParts) {
    this.#parts = parts;
    this.#emptyMs = parts.configuration.newTopics.deleteEmptyAfterMs;
    this.#callStep = serveLeaderCall(parts, {
      name: 'empty-topic-step',
      request: stepSchema,
      answer: z.boolean(),
      handle: (step, signal) => this.#step(step, signal),
    });
    this.#callPlan = serveLeaderCall(parts, {
      name: 'empty-topic-plan',
      request: planRequestSchema,
      answer: z.string(),
      handle: (request, signal) => this.#plan(request, signal),
    });
    const { clock } = parts.environment;
    const { checkIntervalMs } = parts.configuration.retention;
    const recoveryMs = Math.min(checkIntervalMs, recoveryIntervalMsMax);
    const searchMs = Math.max(checkIntervalMs, Math.min(Math.ceil(this.#emptyMs / 10), searchIntervalMsMax));
    // Recovery runs without the setting too, because another node or an earlier run may have had it.
    this.#tasks = [new PeriodicTask(clock, recoveryMs, (signal) => this.#recover(signal))];
    if (this.#emptyMs > 0) this.#tasks.push(new PeriodicTask(clock, searchMs, (signal) => this.#deleteDue(signal)));
  }

  run(): void {
    for (const task of this.#tasks) task.run('later');
  }

  async stop(): Promise<void> {
    await Promise.all(this.#tasks.map((task) => task.stop()));
  }

  /** Brings the planned shards of a topic into line with its plan, without a token. It runs where the first shard is led. */
  async syncShards(first: StreamView, signal: AbortSignal): Promise<void> {
    await this.#onFurtherShards('sync', first, signal);
  }

  async #deleteDue(stopping: AbortSignal): Promise<void> {
    const { clock } = this.#parts.environment;
    const nowMs = trustedWallMs(clock);
    const { deleteEmptyAfterMs } = this.#parts.settings.agreed.newTopics;
    if (nowMs === undefined || deleteEmptyAfterMs === 0) return;
    this.#emptyMs = deleteEmptyAfterMs;
    const sinceMs = nowMs - this.#emptyMs;
    const isDue = (stream: StreamView): boolean =>
      stream.isAutomatic === true && stream.sharding?.isDeleting !== true && isEmptySince(stream, sinceMs);
    let consumed = new Set<string>();
    let askedMs = Number.NEGATIVE_INFINITY;
    for (const { stream: first, facts } of this.#ledStreams(isDue)) {
      if (clock.monotonicMs() - askedMs > consumedFreshMs) {
        const topics = await this.#attempt(first, stopping, this.#parts.consumedTopics);
        if (topics === undefined) return;
        [consumed, askedMs] = [new Set(topics), clock.monotonicMs()];
      }
      if (mayDelete('empty-topic', { ...facts, isConsumed: consumed.has(first.name) }))
        await this.#delete(first, stopping);
    }
  }

  async #delete(first: StreamView, stopping: AbortSignal): Promise<void> {
    // The check changes nothing, so a topic with one busy shard never has its other shards closed.
    if (!(await this.#attempt(first, stopping, (signal) => this.#onFurtherShards('check', first, signal)))) return;
    this.#closing = first.name;
    const isMarked = await this.#attempt(first, stopping, (signal) => this.#closeAndMark(first, signal));
    this.#closing = undefined;
    if (first.sharding === undefined) return;
    await this.#attempt<unknown>(first, stopping, (signal) =>
      isMarked ? this.#finish(first, signal) : this.#onFurtherShards('sync', first, signal),
    );
  }

  async #closeAndMark(first: StreamView, signal: AbortSignal): Promise<boolean> {
    const { streams, audit } = this.#parts;
    const { name, id: streamId, sharding } = first;
    if (!(await this.#onFurtherShards('close', first, signal))) return false;
    const revision = sharding?.revision ?? 0;
    const command = { type: 'delete-empty-topic', streamId, revision, emptyMs: this.#emptyMs } as const;
    const mark = (): Promise<unknown> => (sharding ? streams.update(name, command) : streams.remove(name, command));
    return succeeds(audit.deletion(name, { caller: anyone }, mark, { cause: 'empty' }));
  }

  async #finish(marked: StreamView, signal: AbortSignal): Promise<void> {
    await this.#onFurtherShards('sync', marked, signal);
    await succeeds(this.#parts.streams.remove(marked.name, { type: 'delete-shard', streamId: marked.id }));
  }

  async #recover(stopping: AbortSignal): Promise<void> {
    for (const { stream } of this.#ledStreams(({ isClosed }) => isClosed === true)) {
      await this.#attempt(stream, stopping, (signal) =>
        shardIndexOf(stream.name) === 0 ? this.#finish(stream, signal) : this.#sync(stream.name, signal),
      );
    }
  }

  /** Returns whether the step succeeded on all of them. */
  async #onFurtherShards(step: ShardStep['step'], first: StreamView, signal: AbortSignal): Promise<boolean> {
    if (first.sharding === undefined) return true;
    const { topicId, revision, plannedShards } = first.sharding;
    const results = await eachFurtherShard(plannedShards, { signal }, (index) => {
      const name = shardName(first.name, index);
      const request = { step, name, topicId, revision, emptyMs: this.#emptyMs };
      return this.#callStep(this.#parts.router.partitionOf(name), request, signal);
    });
    return results.every(Boolean);
  }

  /** Runs where the further shard is led. */
  async #step({ step, name, topicId, revision, emptyMs }: ShardStep, signal: AbortSignal): Promise<boolean> {
    const { router, streams, environment } = this.#parts;
    const find = (): StreamView | undefined => router.replicaOfStream(name).machine.streamByName(name);
    // A shard that an interrupted creation has left out may appear at any time, so it is created and then closed.
    if (step === 'sync' || find() === undefined) await this.#sync(name, signal);
    const shard = find();
    if (step === 'sync') return true;
    if (shard?.sharding?.topicId !== topicId) return false;
    const nowMs = trustedWallMs(environment.clock);
    if (nowMs === undefined) return false;
    if (step === 'check') return isEmptySince(shard, nowMs - emptyMs);
    return succeeds(streams.update(name, { type: 'close-empty-shard', streamId: shard.id, revision, emptyMs }));
  }

  #sync(name: string, signal: AbortSignal): Promise<void> {
    const { shards, router } = this.#parts;
    const topic = topicOfStream(name);
    return shards.syncWith(name, signal, async (shard) => {
      const closedAt = shard?.isClosed ? shard.sharding?.revision : undefined;
      const plan = await this.#callPlan(router.partitionOf(topic), { topic, closedAt }, signal);
      return planCodec.decode(Buffer.from(plan, 'base64'));
    });
  }

  /** Runs where the first shard is led. It first calls off the attempt that closed the asking shard, unless that is still running. */
  async #plan({ topic, closedAt }: PlanRequest, signal: AbortSignal): Promise<string> {
    const { streams, shards } = this.#parts;
    const first = closedAt === undefined ? undefined : await streams.newest(topic, signal);
    if (first?.sharding?.isDeleting === false && first.sharding.revision === closedAt && this.#closing !== topic) {
      const change = { expectedRevision: closedAt, sharding: { ...first.sharding, revision: closedAt + 1 } };
      await succeeds(streams.update(topic, { type: 'update-shard', streamId: first.id, ...change }));
    }
    return Buffer.from(planCodec.encode(await shards.plan(topic, { signal }))).toString('base64');
  }

  #ledStreams(matches: (stream: StreamView) => boolean): LedStream[] {
    const { partitions } = this.#parts;
    const found: LedStream[] = [];
    for (const partitionId of partitions.partitionIds) {
      try {
        const replica = partitions.replicaOf(partitionId);
        if (!replica?.isLeader) continue;
        for (const stream of replica.machine.streams())
          if (matches(stream)) found.push({ stream, facts: deletionFactsOf(replica.machine, stream) });
      } catch (error) {
        // The replica has stopped, or its store is being reopened.
        if (!isLogboomError(error)) throw error;
      }
    }
    return found;
  }

  /** Returns undefined after a failure. A later round tries again. */
  async #attempt<Result>(
    { name }: StreamView,
    stopping: AbortSignal,
    work: (signal: AbortSignal) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { clock, logger } = this.#parts.environment;
    if (stopping.aborted) return undefined;
    return ifInTime(clock, { ms: attemptMs, signal: stopping }, (signal) =>
      work(signal).catch((error: unknown) => {
        const isPassing = signal.aborted || (isLogboomError(error) && error.retryable);
        if (!isPassing) logger.warn('an empty topic cannot be deleted now', { stream: name, error });
        return undefined;
      }),
    ).catch(() => undefined);
  }
}

/** Returns false if a command changed nothing because its stream had changed. */
async function succeeds(change: Promise<unknown>): Promise<boolean> {
  try {
    await change;
    return true;
  } catch (error) {
    if (isOvertaken(error)) return false;
    throw error;
  }
}
