/** Applies the settings `newTopics.*`, above all in EnsureTopic, which creates a topic when a sender names it. */
import { mayDelete } from '../../../core/retention/deletion-rule.js';
import type { StreamPermission } from '../../auth/permissions.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { pickSettings, retentionNames, type TopicSettings } from '../../../lib/base/topic-settings.js';
import type { AgreedSettings } from '../../cluster/index.js';
import type { Configuration } from '../../config/index.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/topics.js';
import type { CallContext } from '../common/context.js';
import { configMessage } from '../streams/stream-message.js';
import { systemTopics } from '../../../lib/base/system-topics.js';
import type { TopicCatalog } from './topic-catalog.js';
import type { TopicChanges } from './topic-changes.js';

type Topics = Pick<TopicCatalog, 'get'> & Pick<TopicChanges, 'create'>;

type Creation = Pick<messages.CreateTopicRequest, 'name' | 'config' | 'defaultRetention'>;

/** Returns the limits for a topic that is created by hand, and whose creator has left the retention open. */
export function defaultRetentionOf(
  settings: Configuration['newTopics'],
  name: string,
  config?: TopicSettings,
): TopicSettings {
  const applies = settings.retentionForAll && mayDelete('default-retention', { name, config });
  return applies ? pickSettings(settings, retentionNames) : {};
}

export class NewTopics {
  readonly #topics: Topics;
  readonly #cluster: AgreedSettings;

  constructor(topics: Topics, cluster: AgreedSettings) {
    this.#topics = topics;
    this.#cluster = cluster;
  }

  get #settings(): Configuration['newTopics'] {
    return this.#cluster.agreed.newTopics;
  }

  get rightsToCreate(): readonly StreamPermission[] {
    return this.#settings.right === 'append' ? ['append', 'admin'] : ['admin'];
  }

  /**
   * A limit of 0 looks like a missing one on the wire, and released clients send it to mean "for ever". So a request with a
   * configuration gets the default only if it asks for it. In the result, `defaultRetention` says whether the server has chosen.
   */
  async withDefaultRetention<Request extends Creation>(request: Request): Promise<Request> {
    const { name, config, defaultRetention = config === undefined } = request;
    const isChosen = !defaultRetention || retentionNames.some((limit) => config?.[limit]);
    if (!isChosen && !systemTopics.has(name)) await this.#cluster.compare();
    if (isChosen || !this.#settings.retentionForAll) return { ...request, defaultRetention: false };
    const limits = defaultRetentionOf(this.#settings, name, config);
    return { ...request, config: { ...configMessage({}), ...config, ...limits }, defaultRetention };
  }

  /** @throws LogboomError STREAM_NOT_FOUND when the topic is missing and the caller may not create it */
  async ensure(
    { name }: messages.EnsureTopicRequest,
    context: CallContext,
    topics = this.#topics,
  ): Promise<messages.EnsureTopicResponse> {
    try {
      return { ...(await topics.get({ name }, context)), created: false };
    } catch (error) {
      if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    }
    // System topics are few and of bounded size, and nothing should go unrecorded for lack of one.
    if (!systemTopics.has(name) && !context.caller.mayOn(name, this.rightsToCreate))
      throw mayNotCreate(name, 'newTopics.right');
    if (!systemTopics.has(name)) await this.#cluster.compare();
    const { shards, retentionAgeMs, retentionBytes } = systemTopics.get(name) ?? this.#settings;
    const config = configMessage({ retentionAgeMs, retentionBytes });
    const origin = { isAutomatic: !systemTopics.has(name) };
    const create = async (count: number): Promise<messages.EnsureTopicResponse> => {
      try {
        return await topics.create({ name, shards: count, config, ifNotExists: true }, context, origin);
      } catch (error) {
        // During an upgrade, one shard is better than a refusal: the topic can grow later, whereas senders discard
        // refused records.
        if (count > 1 && isLogboomError(error, 'FEATURE_LEVEL_UNSUPPORTED')) return create(1);
        const isDenied = isLogboomError(error, 'PERMISSION_DENIED') && 'token' in error.facts;
        throw isDenied ? mayNotCreate(name, 'on another node') : error;
      }
    };
    return create(shards);
  }
}

function mayNotCreate(name: string, demandedBy: string): LogboomError {
  return new LogboomError(
    'STREAM_NOT_FOUND',
    `there is no topic ${JSON.stringify(name)}, and creating it needs the admin right (${demandedBy}), ` +
      `which the token lacks: run \`logboom topic create ${name}\``,
    { facts: { stream: name } },
  );
}
