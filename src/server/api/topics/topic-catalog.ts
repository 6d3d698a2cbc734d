/** Serves GetTopic and ListTopics, by assembling topics from their shards. */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Crc32 } from '../../../lib/base/ports/environment.js';
import { shardIndexOf, shardName, topicOfStream, topicShardsMax } from '../../../lib/base/shards.js';
import type { Stream } from '../../../lib/proto/generated/logboom/v1/streams.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/topics.js';
import { hiddenError, isHidden, readLimits, validateTopicName, type StreamView } from '../../../core/streams/index.js';
import type { CallContext } from '../common/context.js';
import type { StaleView } from '../common/stale-view.js';
import type { Forwarding } from '../forwarding/forwarding.js';
import { requireListLimit, streamsPageToken, type ListStreams } from '../streams/list-streams.js';
import type { StreamMethods } from '../streams/stream-service.js';
import { callLeaderOf, eachFurtherShard } from './shard-calls.js';

export interface TopicCatalogParts {
  readonly streams: StreamMethods;
  readonly listStreams: ListStreams;
  readonly forwarding: Forwarding;
  readonly crc32: Crc32;
}

export class TopicCatalog {
  readonly #parts: TopicCatalogParts;

  constructor(parts: TopicCatalogParts) {
    this.#parts = parts;
  }

  /** Runs where the first shard is led. */
  async get(
    { name }: Pick<messages.GetTopicRequest, 'name'>,
    context: CallContext,
  ): Promise<messages.GetTopicResponse> {
    refuseShardName(name);
    if (context.staleView) return { topic: await this.#getStale(name, context.staleView, context) };
    const first = await this.#parts.streams.newest(name, context.signal);
    if (first === undefined || isHidden(first)) throw topicNotFound(name, first);
    return { topic: await this.describe(first, context) };
  }

  /** Runs where `first` is led. @throws LogboomError STREAM_NOT_FOUND, TOPIC_SHARD_MISSING */
  async describe(first: StreamView, context: CallContext): Promise<messages.Topic> {
    const { streams } = this.#parts;
    const { name } = first;
    const topic = await this.#topicOf(streams.messageOf(first), new Map(), context).catch(asOfAnotherPartition);
    if (topic.shardCount === 1) return topic;
    // The topic must still exist, or else the shards may be missing, or belong to a new topic of the same name.
    const newest = await streams.newest(name, context.signal);
    if (newest?.id !== first.id || newest.sharding?.isDeleting === true) throw topicNotFound(name, newest);
    if (topic.shards.length === topic.shardCount) return topic;
    const gap = topic.shards.findIndex((shard, index) => shardIndexOf(shard.name) !== index);
    const missing = shardName(name, gap === -1 ? topic.shards.length : gap);
    throw new LogboomError(
      'TOPIC_SHARD_MISSING',
      `Shard ${JSON.stringify(missing)} is missing: its partition was restored from a snapshot that is older than the shard. ` +
        `\`logboom topic update ${name} --shards ${topic.shardCount}\` creates it again, empty.`,
      { facts: { topic: name, stream: missing, shard_count: topic.shardCount } },
    );
  }

  /** `#` sorts before every character of a name, so a topic's further shards follow its first directly. */
  async list(request: messages.ListTopicsRequest, context: CallContext): Promise<messages.ListTopicsResponse> {
    const { listStreams, crc32 } = this.#parts;
    const { limit = readLimits.listDefault } = request;
    const { staleView } = context;
    requireListLimit(limit);
    const ofCluster = { ...context, isForwarded: false };
    for (let { pageToken } = request; ;) {
      const page = await listStreams({ ...request, limit: readLimits.listMax, pageToken }, ofCluster);
      const firsts = staleView
        ? firstsInView(page.streams, staleView)
        : page.streams.filter(({ name }) => shardIndexOf(name) === 0);
      pageToken = page.nextPageToken;
      // The shards of a topic without a count may go on beyond this page, so the next page lists it.
      if (pageToken !== '' && firsts.length > 1 && shardIndexOf(firsts.at(-1)?.name ?? '') > 0) firsts.pop();
      if (firsts.length === 0 && pageToken !== '') continue;
      const listed = new Map(page.streams.map((stream) => [stream.name, stream]));
      const topics: messages.Topic[] = [];
      for (const first of firsts.slice(0, limit)) topics.push(await this.#topicOf(first, listed, context));
      const last = topics.at(-1);
      const more = last !== undefined && (firsts.length > limit || pageToken !== '');
      // `$` is the character after `#`.
      return { topics, nextPageToken: more ? streamsPageToken(`${last.name}$`, crc32) : '' };
    }
  }

  async #getStale(name: string, view: StaleView, context: CallContext): Promise<messages.Topic> {
    if (!view.hasReplicaOf(name)) {
      const { topics } = await this.list({ prefix: `${name}#`, pageToken: '', stale: true }, context);
      if (topics[0] === undefined) throw view.shardMissing(name);
      return topics[0];
    }
    const first = await this.#find(name, context);
    if (first === undefined || first.deleting) throw view.topicMissing(name);
    return this.#topicOf(first, new Map(), context);
  }

  /** Returns the topic with the shards that exist. Shards that are not in `listed` are fetched from their leaders. */
  async #topicOf(first: Stream, listed: ReadonlyMap<string, Stream>, context: CallContext): Promise<messages.Topic> {
    const { config, deleting } = first;
    const name = topicOfStream(first.name);
    const isFirstMissing = name !== first.name;
    // A node of release 0.1.0 sends no count.
    const shardCount = isFirstMissing ? leastShardCount(name, listed) : Math.max(1, first.shardCount);
    const further = await eachFurtherShard(shardCount, context, async (index) => {
      const shard = shardName(name, index);
      return listed.get(shard) ?? this.#find(shard, context);
    });
    const shards = (isFirstMissing ? further : [first, ...further]).filter((shard) => shard !== undefined);
    return { name, config, shardCount, deleting, shards };
  }

  async #find(name: string, context: CallContext): Promise<Stream | undefined> {
    const { forwarding, streams } = this.#parts;
    if (context.staleView) {
      const stream = context.staleView.stream(name);
      return stream && streams.messageOf(stream);
    }
    const call = { method: 'GetStream', request: { name }, context } as const;
    try {
      return (await callLeaderOf(forwarding, call, () => streams.getStream({ name, bound: undefined }, context)))
        .stream;
    } catch (error) {
      if (isLogboomError(error, 'STREAM_NOT_FOUND')) return undefined;
      throw error;
    }
  }
}

/** If a topic's first shard is not here, another of its shards stands for the topic. */
function firstsInView(streams: readonly Stream[], view: StaleView): Stream[] {
  return streams.filter(({ name }, at) => {
    const topic = topicOfStream(name);
    return name === topic || (topic !== topicOfStream(streams[at - 1]?.name ?? '') && !view.isTaken(topic));
  });
}

/** Only the first shard stores the count, so without it the highest shard gives a lower bound. */
function leastShardCount(topic: string, listed: ReadonlyMap<string, Stream>): number {
  let count = topicShardsMax;
  while (count > 1 && !listed.has(shardName(topic, count - 1))) count -= 1;
  return count;
}

/** Rethrows NOT_LEADER without the leader's address, which a client would mistake for that of the first shard's leader. */
function asOfAnotherPartition(error: unknown): never {
  if (!isLogboomError(error, 'NOT_LEADER')) throw error;
  throw new LogboomError('NOT_LEADER', `a shard of the topic cannot be reached: ${error.message}`);
}

/** @throws LogboomError STREAM_NAME_INVALID for the name of a further shard; any other is simply looked for */
export function refuseShardName(name: string): void {
  if (topicOfStream(name) !== name) validateTopicName(name, 1);
}

/** @param first the stream that has the name now, if any */
export function topicNotFound(name: string, first?: StreamView): LogboomError {
  if (first !== undefined && isHidden(first)) return hiddenError(first);
  return new LogboomError('STREAM_NOT_FOUND', `There is no topic ${JSON.stringify(name)}; create it first.`, {
    facts: { stream: name },
  });
}
