import { LogboomError } from '../../lib/base/errors.js';
import {
  leavesRetentionOpen,
  optionalSettingNames,
  pickSettings,
  publicSettingNames,
  reportedSettings,
  topicSettings,
  type PublicSettingName,
} from '../../lib/base/topic-settings.js';
import type { Init } from '../../lib/proto/codec.js';
import type { CallOptions, Connection, UnaryOptions } from '../routing/connection.js';
import { ClientError, isUnknownMethod } from '../common/errors.js';
import { methods, type Method } from '../../lib/proto/methods.js';
import type { Topic } from '../../lib/proto/generated/logboom/v1/topics.js';
import {
  atLeader,
  bounds,
  infoOf,
  listPageMax,
  requireLocalLimitsStored,
  type LocalLimits,
  type StreamInfo,
} from './streams.js';
import { reportListStaleness, type StaleOptions } from '../wire/staleness.js';
import { leaderNeeded } from '../wire/read-bound.js';

/** A topic as the server describes it. */
export interface TopicInfo {
  readonly name: string;
  readonly shardCount: number;
  /** 0 sets no limit. See also `diskShare` of the shards. */
  readonly retentionAgeMs: number;
  /** The limit for each shard; 0 is no limit. */
  readonly retentionBytes: number;
  /** Search builds no index of it, and scans the records that were not sealed with one. */
  readonly indexDisabled: boolean;
  /** How event times are found in lines that come without one: `auto`, `dmy`, `mdy` or `ymd`. */
  readonly time?: string;
  /** The zone of such times that name none. */
  readonly timeZone?: string;
  /** Sealed history that is older than this is only in the snapshot repository. Undefined sets no limit. */
  readonly localAgeMs?: number;
  /** The same for the oldest history of a shard that would take more on a disk. */
  readonly localBytes?: number;
  /** The bytes per second that senders may append to all shards together, before compression. Undefined sets no limit. */
  readonly rateLimit?: number;
  /** Deleting the topic or its records, and shortening its retention, fail with TOPIC_PROTECTED. */
  readonly protected?: boolean;
  /** The topic keeps every record, and takes no retention. Kafka clients see `cleanup.policy=compact`. */
  readonly keepAll?: boolean;
  /** Whether the topic's deletion has begun; `delete` finishes it. Only `list` shows such a topic. */
  readonly deleting: boolean;
  /** The shards, in order of their index. A shard can be missing only in the result of `list`. */
  readonly shards: readonly StreamInfo[];
}

/** Settings that are not given keep their values. */
export interface UpdateTopicOptions extends CallOptions, LocalLimits {
  /** The number of shards: 1 to 256, and not fewer than the topic has. */
  readonly shards?: number | undefined;
  readonly retentionAgeMs?: number | undefined;
  /** The limit for each shard. */
  readonly retentionBytes?: number | undefined;
  /** Switches the search index off, which needs feature level 2, or on again. */
  readonly indexDisabled?: boolean | undefined;
  /** See TopicInfo. `time` and `timeZone` need feature level 3, and an empty text removes either. */
  readonly time?: string | undefined;
  readonly timeZone?: string | undefined;
  /** See TopicInfo. A rate limit needs feature level 3, and 0 removes it. */
  readonly rateLimit?: number | undefined;
  /** See TopicInfo. Protection needs feature level 5. The call that lifts it cannot also shorten the retention. */
  readonly protected?: boolean | undefined;
  /** See TopicInfo. It needs feature level 5, and a retention of 0. */
  readonly keepAll?: boolean | undefined;
}

/**
 * By default, a topic has one shard and is indexed. Without `retentionAgeMs` and `retentionBytes`, it gets the default of a server with
 * `newTopics.retentionForAll`, and elsewhere keeps its records for ever.
 */
export interface CreateTopicOptions extends UpdateTopicOptions {
  /** Returns the existing topic, whatever its shards and configuration, in place of STREAM_ALREADY_EXISTS. */
  readonly ifNotExists?: boolean | undefined;
}

/** Management of topics; `client.topics`. A change that failed halfway is finished by making the same call again. */
export class Topics {
  readonly #connection: Connection;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  async create(name: string, options: CreateTopicOptions = {}): Promise<TopicInfo & { readonly created: boolean }> {
    const { shards, ifNotExists = false } = options;
    const config = pickSettings(options, publicSettingNames);
    const value = { name, shards, config, ifNotExists, defaultRetention: leavesRetentionOpen(config) };
    const response = await this.#unary(methods.CreateTopic, value, atLeader(name, options));
    const info = topicInfoOf(response.topic);
    if (response.created || !ifNotExists) requireStored(info, options);
    return { ...info, created: response.created };
  }

  /**
   * Returns the topic, which the server creates from its `newTopics.*` settings if it is missing. The call is meant for
   * senders, and needs only the `append` permission.
   *
   * @throws LogboomError STREAM_NOT_FOUND if those settings require a permission that the token lacks
   */
  async ensure(name: string, options: CallOptions = {}): Promise<TopicInfo & { readonly created: boolean }> {
    const call = atLeader(name, options);
    const { topic, created } = await this.#unary(methods.EnsureTopic, { name }, call);
    return { ...topicInfoOf(topic), created };
  }

  async get(name: string, options: CallOptions & StaleOptions = {}): Promise<TopicInfo> {
    const staleOptions = this.#connection.staleOptions(options);
    const call = { ...bounds(options), stream: leaderNeeded(name, staleOptions), idempotent: true };
    const { topic, staleness } = await this.#unary(methods.GetTopic, { name, stale: staleOptions.stale }, call);
    reportListStaleness(staleness, staleOptions);
    return topicInfoOf(topic);
  }

  /** Yields all topics, sorted by name. */
  async *list(
    options: CallOptions & StaleOptions & { readonly prefix?: string | undefined } = {},
  ): AsyncIterableIterator<TopicInfo> {
    const staleOptions = this.#connection.staleOptions(options);
    let pageToken = '';
    do {
      const value = { prefix: options.prefix, limit: listPageMax, pageToken, stale: staleOptions.stale };
      const response = await this.#unary(methods.ListTopics, value, {
        ...bounds(options),
        idempotent: true,
      });
      reportListStaleness(response.staleness, staleOptions);
      yield* response.topics.map(topicInfoOf);
      pageToken = response.nextPageToken;
    } while (pageToken !== '');
  }

  async update(name: string, options: UpdateTopicOptions): Promise<TopicInfo> {
    const value = { name, shards: options.shards, ...pickSettings(options, publicSettingNames) };
    const call = atLeader(name, options);
    const info = topicInfoOf((await this.#unary(methods.UpdateTopic, value, call)).topic);
    requireStored(info, options);
    return info;
  }

  /**
   * Deletes the topic with all its shards and records.
   *
   * @param options.expectedEpoch the epoch of the first shard. With it a call whose outcome is unknown is sent again,
   *   because it cannot meet a newer topic of the same name; STREAM_NOT_FOUND may then mean that an earlier attempt
   *   deleted it.
   */
  async delete(
    name: string,
    options: CallOptions & { readonly expectedEpoch?: number | undefined } = {},
  ): Promise<void> {
    const { expectedEpoch } = options;
    const call = atLeader(name, options, expectedEpoch !== undefined);
    await this.#unary(methods.DeleteTopic, { name, expectedEpoch }, call);
  }

  /** During an upgrade the leader may know no topics. A newer node then serves the call through the stream methods. */
  async #unary<Request, Response>(
    method: Method<Request, Response>,
    request: Init<Request>,
    options: UnaryOptions,
  ): Promise<Response> {
    try {
      return await this.#connection.unary(method, request, options);
    } catch (error) {
      if (!isUnknownMethod(error)) throw error;
      if (options.stream !== undefined) return this.#unary(method, request, { ...options, stream: undefined });
      throw new LogboomError('UNIMPLEMENTED', `the server has no method ${method.name}: upgrade it`, { cause: error });
    }
  }
}

/** A node of release 0.2.0 ignores the fields that it does not know. */
function requireStored(info: TopicInfo, asked: UpdateTopicOptions): void {
  requireLocalLimitsStored(info, asked);
  const missing = optionalSettingNames.find(
    (name) => name !== 'kafkaConfigs' && asked[name] && info[name] === undefined,
  );
  if (missing === undefined) return;
  const { noun, level } = topicSettings[missing].feature;
  throw new LogboomError(
    'FEATURE_LEVEL_UNSUPPORTED',
    `topic ${info.name} did not take the ${noun}, which needs feature level ${level}: upgrade every node, then update the topic`,
  );
}

function topicInfoOf(topic: Topic | undefined): TopicInfo {
  if (!topic) throw new ClientError('PROTOCOL', 'an answer without the topic');
  const { name, shardCount, config, deleting, shards } = topic;
  const settings: Pick<TopicInfo, PublicSettingName> = reportedSettings(config);
  return { name, shardCount, ...settings, deleting, shards: shards.map(infoOf) };
}
