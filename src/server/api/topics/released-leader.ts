/**
 * The topic methods for a first shard that a node of release 0.1.0 leads, as during an upgrade. That node knows only the stream
 * methods. It also holds the cluster at feature level 1, so every topic is one stream.
 */
import { GrpcStatus } from '../../../lib/base/errors.js';
import { firstFeatureLevel } from '../../../lib/base/feature-level.js';
import { requireSettingLevels, topicSettingNames } from '../../../lib/base/topic-settings.js';
import type { Stream } from '../../../lib/proto/generated/logboom/v1/streams.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/topics.js';
import type { CallContext } from '../common/context.js';
import { ForwardedError } from '../common/error-reporter.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import { requireShardsLevel, type StreamMethods } from '../streams/stream-service.js';
import { callLeaderOf } from './shard-calls.js';
import { requireShards } from './topic-changes.js';

export const isUnknownMethod = (error: unknown): boolean =>
  error instanceof ForwardedError && error.remoteStatus.code === GrpcStatus.unimplemented;

export class ReleasedLeader {
  readonly #streams: StreamMethods;
  readonly #forwarding: Forwarding;

  constructor(streams: StreamMethods, forwarding: Forwarding) {
    this.#streams = streams;
    this.#forwarding = forwarding;
  }

  async create(asked: messages.CreateTopicRequest, context: CallContext): Promise<messages.CreateTopicResponse> {
    const { name, shards, config, ifNotExists } = asked;
    requireOneShard(name, shards === 0 ? 1 : shards);
    requireSettingLevels(config, topicSettingNames, firstFeatureLevel);
    const request = { name, config, fencingToken: '', ifNotExists };
    const call = { method: 'CreateStream', request, context } as const;
    const { stream, created } = await callLeaderOf(this.#forwarding, call, () => this.#streams.createStream(request));
    return { topic: topicOf(stream), created };
  }

  async get({ name }: messages.GetTopicRequest, context: CallContext): Promise<messages.GetTopicResponse> {
    const request = { name, bound: undefined };
    const call = { method: 'GetStream', request, context } as const;
    const { stream } = await callLeaderOf(this.#forwarding, call, () => this.#streams.getStream(request, context));
    return { topic: topicOf(stream) };
  }

  async update(asked: messages.UpdateTopicRequest, context: CallContext): Promise<messages.UpdateTopicResponse> {
    const { shards = 1, ...request } = asked;
    requireOneShard(request.name, shards);
    requireSettingLevels(request, topicSettingNames, firstFeatureLevel);
    const call = { method: 'UpdateStream', request, context } as const;
    const { stream } = await callLeaderOf(this.#forwarding, call, () => this.#streams.updateStream(request, context));
    return { topic: topicOf(stream) };
  }

  async delete(request: messages.DeleteTopicRequest, context: CallContext): Promise<messages.DeleteTopicResponse> {
    const call = { method: 'DeleteStream', request, context } as const;
    await callLeaderOf(this.#forwarding, call, () => this.#streams.deleteStream(request, context));
    return {};
  }
}

function requireOneShard(name: string, shards: number): void {
  requireShards(name, shards);
  if (shards > 1) requireShardsLevel(firstFeatureLevel);
}

function topicOf(stream: Stream | undefined): messages.Topic | undefined {
  if (stream === undefined) return undefined;
  const { name, config } = stream;
  return { name, config, shardCount: 1, deleting: false, shards: [{ ...stream, shardCount: 1 }] };
}
