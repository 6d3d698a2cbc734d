/** Describes the settings of topics and nodes as Kafka's configs. */
import {
  isTiered,
  localLimitNames,
  retentionNames,
  topicSettings,
  type TopicSettings,
  type TopicSettingsWith,
} from '../../../../lib/base/topic-settings.js';
import { defaultRetentionOf } from '../../../../server/api/for-protocols.js';
import { configTypeOf, configTypes, itemsOf, knownConfigs, parseConfigs } from './known-configs.js';
import { asRetention, hasRepository, isOn, shownLimit, switchName } from './tier-configs.js';
import type { Configuration } from '../../../../server/config/index.js';

export const configNameOf = (name: TopicSettingsWith<{ kafkaConfig: string }>): string =>
  topicSettings[name].kafkaConfig;

/**
 * Nothing is compacted here. A reader that keeps the last value of each key reaches the same state from all records, so
 * `compact` keeps them all, and `compact,delete` keeps all within the retention, as `delete` does.
 */
export const policyName = 'cleanup.policy';

export const policyOf = ({ keepAll }: TopicSettings): string => (keepAll ? 'compact' : 'delete');

export const isCompactOnly = (policy: string): boolean => !itemsOf(policy).includes('delete');

/** No limit is negative or Long.MAX_VALUE in Kafka, and 0 here. */
export function limitOf(value: string | null | undefined): number {
  const limit = Number(value ?? -1);
  return limit < 0 || !Number.isSafeInteger(limit) ? 0 : Math.max(1, limit);
}

/** Returns the configs that Kafka clients have set, except those whose settings have been changed in another way since. */
export function storedConfigsOf(configuration: Configuration, settings: TopicSettings): Map<string, string> {
  const stored = parseConfigs(settings.kafkaConfigs);
  const keepIf = (name: string, agrees: (value: string) => boolean): void => {
    const value = stored.get(name);
    if (value !== undefined && !agrees(value)) stored.delete(name);
  };
  keepIf(policyName, (value) => isCompactOnly(value) === (settings.keepAll === true));
  for (const name of settings.keepAll ? [] : retentionNames)
    keepIf(configNameOf(name), (value) => limitOf(value) === (settings[name] ?? 0));
  if (!hasRepository(configuration)) return stored;
  keepIf(switchName, (value) => isOn(value) === isTiered(settings));
  const isSwitchedOff = stored.has(switchName) && !isTiered(settings);
  for (const name of isSwitchedOff ? [] : localLimitNames)
    keepIf(configNameOf(name), (value) => limitOf(value) === shownLimit(settings, name));
  return stored;
}

export interface ConfigEntry {
  readonly name: string;
  readonly value: string;
  readonly readOnly: boolean;
  readonly isDefault: boolean;
  readonly configSource: number;
  readonly configType: number;
}

const sources = { topic: 1, staticBroker: 4, default: 5 };

function entry(
  name: string,
  value: string | number | boolean,
  configSource: number,
  configType = configTypeOf(name),
): ConfigEntry {
  return {
    name,
    value: String(value),
    readOnly: configSource === sources.staticBroker,
    isDefault: configSource === sources.default,
    configSource,
    configType,
  };
}

/**
 * Kafka has one limit for a batch and for a record, and programs fill either up to it. Our limits count the stored form,
 * which is larger: a record's headers take up to 32 KiB more, and a batch of the smallest records about eight times as much.
 */
function messageBytesMax({ recordBytes, batchBytes }: Configuration['limits']): number {
  return Math.floor(Math.min(recordBytes - Math.min(32 * 1024, recordBytes / 2), batchBytes / 8));
}

/** No config is marked read-only, because tools send back the configs that they received, and that is accepted. */
export function configsOf(
  configuration: Configuration,
  topic: string,
  replicas: number,
  settings: TopicSettings = {},
): ConfigEntry[] {
  const defaults = defaultRetentionOf(configuration.newTopics, topic, settings);
  const sourceOf = (isOwn: unknown): number => (isOwn ? sources.topic : sources.default);
  // A later entry replaces an earlier one of the same name.
  const entries = [
    ...[...knownConfigs].flatMap(([name, [, value]]) =>
      value === undefined ? [] : entry(name, value, sources.default),
    ),
    entry(policyName, policyOf(settings), sourceOf(settings.keepAll)),
    // Where a new topic would get a limit, having none is an override. A tool that copies only overrides would lose records otherwise.
    ...retentionNames.map((name) =>
      entry(configNameOf(name), settings[name] || -1, sourceOf(settings[name] || defaults[name])),
    ),
    ...localLimitNames.map((name) =>
      entry(configNameOf(name), shownLimit(settings, name) || asRetention, sourceOf(shownLimit(settings, name))),
    ),
    entry(switchName, isTiered(settings), sourceOf(isTiered(settings))),
    entry('max.message.bytes', messageBytesMax(configuration.limits), sources.default),
    // A batch is acknowledged when a majority has it, whatever a client has set.
    entry('min.insync.replicas', Math.floor(replicas / 2) + 1, sources.default),
    ...Array.from(storedConfigsOf(configuration, settings), ([name, value]) => entry(name, value, sources.topic)),
  ];
  const byName = new Map(entries.map((each) => [each.name, each]));
  return [...byName.values()].sort((left, right) => (left.name < right.name ? -1 : 1));
}

/** Returns the node settings that affect a Kafka client, under Kafka's names. */
export function brokerConfigsOf({ limits, newTopics, snapshots }: Configuration): ConfigEntry[] {
  return Object.entries({
    'auto.create.topics.enable': 'true',
    'delete.topic.enable': 'true',
    'log.cleanup.policy': 'delete',
    'log.local.retention.bytes': newTopics.localBytes || asRetention,
    'log.local.retention.ms': newTopics.localAgeMs || asRetention,
    // A topic has these when its own config is deleted. The default of new topics is written into them as their own.
    'log.retention.bytes': -1,
    'log.retention.ms': -1,
    'message.max.bytes': messageBytesMax(limits),
    'num.partitions': newTopics.shards,
    'remote.log.storage.system.enable': snapshots.repository !== '',
  }).map(([name, value]) => entry(name, value, sources.staticBroker, typeOfValue(value)));
}

const typeOfValue = (value: string | number | boolean): number =>
  typeof value === 'number' ? configTypes.long : typeof value === 'boolean' ? configTypes.boolean : configTypes.string;
