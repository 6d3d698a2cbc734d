/**
 * The steps that the leader of a topic's first shard asks of the further shards. They use the peer connections, so they need
 * no caller and no token. Nodes serve them from feature level 4 on, when only the deletion of empty topics used them.
 */
import * as z from 'zod';
import { isEmptySince, type StreamView } from '../../../core/streams/index.js';
import { trustedWallMs } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { shardName, topicOfStream } from '../../../lib/base/shards.js';
import { methods } from '../../../lib/proto/methods.js';
import { serveLeaderCall, type LeaderCall, type LeaderCallParts } from '../common/leader-call.js';
import type { Router } from '../common/routing.js';
import type { StreamMethods } from '../streams/stream-service.js';
import { eachFurtherShard } from './shard-calls.js';
import { succeeds, type ShardSync } from './shard-sync.js';

export interface ShardStepsParts extends LeaderCallParts {
  readonly environment: Environment;
  readonly router: Router;
  readonly streams: StreamMethods;
  readonly shards: ShardSync;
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

export class ShardSteps {
  readonly #parts: ShardStepsParts;
  readonly #callStep: LeaderCall<ShardStep, boolean>;
  readonly #callPlan: LeaderCall<PlanRequest, string>;
  /** The empty topics whose shards this node is closing. */
  readonly #closing = new Set<string>();

  constructor(parts: ShardStepsParts) {
    this.#parts = parts;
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
  }

  /** Brings the further shards below `count` into line with the topic's plan. */
  async syncUpTo(topic: string, count: number, signal: AbortSignal): Promise<void> {
    // A sync reads the plan itself, and ignores the numbers of its request.
    await this.#onFurtherShards(topic, count, { step: 'sync', topicId: 0, revision: 0, emptyMs: 0 }, signal);
  }

  /** Returns whether all further shards have been empty for `emptyMs`, and have taken the step. */
  async ifEmpty(step: 'check' | 'close', first: StreamView, emptyMs: number, signal: AbortSignal): Promise<boolean> {
    if (first.sharding === undefined) return true;
    const { topicId, revision, plannedShards } = first.sharding;
    return this.#onFurtherShards(first.name, plannedShards, { step, topicId, revision, emptyMs }, signal);
  }

  /** While `work` runs, the topic's closed shards cannot call off its deletion. */
  whileClosing<Result>(topic: string, work: () => Promise<Result>): Promise<Result> {
    this.#closing.add(topic);
    return work().finally(() => this.#closing.delete(topic));
  }

  async #onFurtherShards(
    topic: string,
    count: number,
    step: Omit<ShardStep, 'name'>,
    signal: AbortSignal,
  ): Promise<boolean> {
    const results = await eachFurtherShard(count, { signal }, (index) => {
      const name = shardName(topic, index);
      return this.#callStep(this.#parts.router.partitionOf(name), { ...step, name }, signal);
    });
    return results.every(Boolean);
  }

  /** Runs where the further shard is led. */
  async #step({ step, name, topicId, revision, emptyMs }: ShardStep, signal: AbortSignal): Promise<boolean> {
    const { router, streams, environment } = this.#parts;
    const find = (): StreamView | undefined => router.replicaOfStream(name).machine.ownerOfName(name);
    // A shard that an interrupted creation has left out may appear at any time, so it is created and then closed.
    if (step === 'sync' || find() === undefined) await this.sync(name, signal);
    const shard = find();
    if (step === 'sync') return true;
    if (shard?.sharding?.topicId !== topicId) return false;
    const nowMs = trustedWallMs(environment.clock);
    if (nowMs === undefined) return false;
    if (step === 'check') return isEmptySince(shard, nowMs - emptyMs);
    return succeeds(streams.update(name, { type: 'close-empty-shard', streamId: shard.id, revision, emptyMs }));
  }

  /** Runs where the further shard is led. */
  sync(name: string, signal: AbortSignal): Promise<void> {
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
    if (first?.sharding?.isDeleting === false && first.sharding.revision === closedAt && !this.#closing.has(topic)) {
      const change = { expectedRevision: closedAt, sharding: { ...first.sharding, revision: closedAt + 1 } };
      await succeeds(streams.update(topic, { type: 'update-shard', streamId: first.id, ...change }));
    }
    return Buffer.from(planCodec.encode(await shards.plan(topic, { signal }))).toString('base64');
  }
}
