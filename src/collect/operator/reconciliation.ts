/**
 * One reconciliation brings Logboom in line with all resources. It compares whole states, so it needs no finalizer,
 * which would keep a namespace from being deleted while Logboom is down, and it makes up for whatever happened while
 * the operator was away.
 */
import { isDeepStrictEqual } from 'node:util';
import { isLogboomError, messageOf } from '../../lib/base/errors.js';
import type { Logger } from '../../lib/base/ports/logger.js';
import { retentionNames, topicSettings } from '../../lib/base/topic-settings.js';
import type { LogboomClient, PipelineInfo, TopicInfo } from '../../client/index.js';
import { resourceKeyOf, type Resource } from './resources.js';
import { conflictWords, hasLostConflict, type SpecFailure, type SpecOutcome } from './status.js';
import {
  isOperatorPipeline,
  pipelineName,
  restPipeline,
  specSettingNames,
  topicPrefix,
  desiredStateOf,
} from './wanted.js';
import type { TopicSpec, DesiredState } from './wanted.js';

export interface ReconciliationOptions {
  readonly client: LogboomClient;
  readonly logger: Logger;
  readonly signal: AbortSignal;
  /** The group of agents that runs the pipelines. */
  readonly group: string;
  /** The topic for the containers that no resource selects. */
  readonly restTopic?: string | undefined;
  /** The retention of a new topic whose resource names none. */
  readonly retentionAgeMs: number;
  readonly perNamespaceMax: number;
}

const settingNames = ['shards', ...specSettingNames] as const;
const specFieldOf = (name: keyof TopicSpec): string =>
  name === 'shards' ? name : `retention.${topicSettings[name].operatorKey}`;

export class Reconciliation {
  readonly #options: ReconciliationOptions;
  readonly #pipelines = new Map<string, PipelineInfo>();
  readonly #topics = new Map<string, TopicInfo>();
  /** The resources that are in force for each topic, and the settings that they give. */
  readonly #claims = new Map<string, { readonly name: string; readonly settings: TopicSpec }[]>();
  readonly #counts = new Map<string, number>();

  constructor(options: ReconciliationOptions) {
    this.#options = options;
  }

  /**
   * One resource's failure never keeps another from being applied.
   *
   * @param resources all of them, the oldest first, which wins a conflict
   * @throws when Logboom cannot be asked
   */
  async apply(resources: readonly Resource[]): Promise<Map<Resource, SpecOutcome>> {
    const { client, logger, signal, group, restTopic } = this.#options;
    for (const pipeline of await client.pipelines.list({ signal })) this.#pipelines.set(pipeline.name, pipeline);
    const kept = new Set(resources.map((resource) => pipelineName(group, resourceKeyOf(resource))));
    if (restTopic !== undefined) kept.add(restPipeline(group, restTopic).definition.name);
    for (const [name, pipeline] of this.#pipelines) {
      if (kept.has(name) || !isOperatorPipeline(group, pipeline)) continue;
      await client.pipelines.delete(name, { signal });
      logger.info('pipeline deleted; its topic is kept', { pipeline: name });
    }
    for await (const topic of client.topics.list({ prefix: topicPrefix, signal }))
      if (!topic.deleting) this.#topics.set(topic.name, topic);

    const outcomes = new Map<Resource, SpecOutcome>();
    for (const resource of resources) {
      const failure = await this.#applyOne(resource).catch(failureOf);
      signal.throwIfAborted();
      outcomes.set(resource, { failure, pipeline: this.#pipelines.get(pipelineName(group, resourceKeyOf(resource))) });
    }
    return outcomes;
  }

  /** Call this after `apply`, so that the catch-all pipeline takes no container from an existing resource. */
  async applyRest(): Promise<void> {
    const { group, restTopic } = this.#options;
    if (restTopic !== undefined) await this.#store(restPipeline(group, restTopic));
  }

  async #applyOne(resource: Resource): Promise<SpecFailure | undefined> {
    const { group, perNamespaceMax } = this.#options;
    const { namespace, name } = resource.metadata;
    const count = (this.#counts.get(namespace) ?? 0) + 1;
    this.#counts.set(namespace, count);
    // A pipeline that already runs stays in force, even if the limit is lowered or creation times are equal.
    if (count > perNamespaceMax && !this.#pipelines.has(pipelineName(group, resourceKeyOf(resource)))) {
      const message = `a namespace has at most ${perNamespaceMax} LogPipelines; merge or delete some`;
      return { reason: 'LimitReached', message };
    }
    const wanted = desiredStateOf(resource, group);
    const { topic, settings } = wanted;
    const claims = this.#claims.get(topic) ?? [];
    for (const other of claims) {
      const differing = settingNames.find(
        (key) => (other.settings[key] ?? settings[key]) !== (settings[key] ?? other.settings[key]),
      );
      if (differing === undefined) continue;
      const message = `spec.${specFieldOf(differing)}: the LogPipeline ${other.name} has ${conflictWords}; make them equal, or leave it out here`;
      return { reason: 'TopicConflict', message };
    }
    // Whoever deletes the resource that won a conflict does not mean to apply the retention of the one that lost.
    const lowered = hasLostConflict(resource) ? loweredLimit(settings, this.#topics.get(topic)) : undefined;
    if (lowered !== undefined) {
      const message = `spec.${specFieldOf(lowered)}: another LogPipeline had ${conflictWords}, and this one would delete records; to accept that, change the spec, or create the resource again`;
      return { reason: 'TopicConflict', message };
    }
    this.#claims.set(topic, [...claims, { name, settings }]);
    await this.#store(wanted);
    return undefined;
  }

  async #store(wanted: DesiredState): Promise<void> {
    const { client, logger, signal } = this.#options;
    const { definition } = wanted;
    const isChanged = !isDeepStrictEqual(this.#pipelines.get(definition.name)?.definition, definition);
    // A refused spec must leave no topic behind, and agents must find the topic when they get the pipeline.
    if (isChanged) await client.pipelines.apply([definition], { dryRun: true, signal });
    await this.#storeTopic(wanted);
    await this.#storeConsumerGroup(wanted);
    if (!isChanged) return;
    for (const stored of await client.pipelines.apply([definition], { signal })) {
      this.#pipelines.set(stored.name, stored);
      logger.info('pipeline applied', { pipeline: stored.name, version: stored.version });
    }
  }

  async #storeTopic({ topic: name, settings }: DesiredState): Promise<void> {
    const { client, logger, signal } = this.#options;
    const retentionAgeMs = settings.retentionAgeMs ?? this.#options.retentionAgeMs;
    let topic =
      this.#topics.get(name) ??
      (await client.topics.create(name, { ...settings, retentionAgeMs, ifNotExists: true, signal }));
    // Shards cannot be removed, so the spec's number is a minimum.
    const next = { ...settings, shards: Math.max(settings.shards ?? 1, topic.shardCount) };
    const present = { ...topic, shards: topic.shardCount };
    if (settingNames.some((key) => next[key] !== undefined && next[key] !== (present[key] ?? 0))) {
      topic = await client.topics.update(name, { ...next, signal });
      logger.info('topic updated', { topic: name, ...next });
    }
    this.#topics.set(name, topic);
  }

  async #storeConsumerGroup({ topic, consumerGroup }: DesiredState): Promise<void> {
    const { client, signal } = this.#options;
    if (consumerGroup === undefined) return;
    // A group that has the topic, by a checkpoint or a member, is never moved.
    for await (const { name } of client.groups.list({ topic, signal })) if (name === consumerGroup) return;
    await client.groups.reset(consumerGroup, { topic, to: 'oldest', signal });
  }
}

function loweredLimit(settings: TopicSpec, topic: TopicInfo | undefined): keyof TopicSpec | undefined {
  return topic && retentionNames.find((name) => (settings[name] || Infinity) < (topic[name] || Infinity));
}

function failureOf(error: unknown): SpecFailure {
  const message = messageOf(error);
  if (isLogboomError(error, 'CONFIGURATION_INVALID'))
    return { reason: 'Invalid', message: message.replace(/^pipelines\[0\]/, 'spec') };
  if (isLogboomError(error, 'TOPIC_PROTECTED') || (isLogboomError(error) && error.facts['field'] === 'keep_all'))
    return { reason: 'TopicConflict', message: `spec.retention: ${message}` };
  const isLimit = isLogboomError(error) && error.reason.endsWith('LIMIT_REACHED');
  return { reason: isLimit ? 'LimitReached' : 'ServerError', message };
}
