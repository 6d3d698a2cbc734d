/** Translates between Kafka's configs and the settings of topics and nodes. */
import {
  isTiered,
  localLimitNames,
  mapSettings,
  retentionNames,
  topicSettingNames,
  topicSettings,
  type LocalLimitSettings,
  type TopicSettings,
  type TopicSettingsWith,
} from '../../../../lib/base/topic-settings.js';
import { defaultRetentionOf } from '../../../../server/api/for-protocols.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { asRetention, noLimits, shownLimit, switched, switchName } from './tier-configs.js';
import type { Configuration } from '../../../../server/config/index.js';

type KafkaSettingName = TopicSettingsWith<{ kafkaConfig: string }>;

/** The settings of a topic that have a Kafka config. */
export type KafkaSettings = TopicSettings<KafkaSettingName | 'keepAll'>;

const kafkaSettingNames = topicSettingNames.filter(
  (name): name is KafkaSettingName => topicSettings[name].kafkaConfig !== undefined,
);

const isLocalLimit = (setting: KafkaSettingName): setting is keyof LocalLimitSettings =>
  localLimitNames.some((name) => name === setting);

/** These configs tune how Kafka stores, compacts and replicates, and tools set them out of habit. */
const ignored = new Set([
  'compression.gzip.level',
  'compression.lz4.level',
  'compression.type',
  'compression.zstd.level',
  'delete.retention.ms',
  'file.delete.delay.ms',
  'flush.messages',
  'flush.ms',
  'index.interval.bytes',
  'max.compaction.lag.ms',
  'max.message.bytes',
  'min.cleanable.dirty.ratio',
  'min.compaction.lag.ms',
  'min.insync.replicas',
  'preallocate',
  'segment.bytes',
  'segment.index.bytes',
  'segment.jitter.ms',
  'segment.ms',
  'unclean.leader.election.enable',
]);

/** Each of these configs can have only the given value. */
const fixed = new Map([['message.timestamp.type', 'CreateTime']]);

const operations = { set: 0, delete: 1, append: 2, subtract: 3 };

export interface KafkaConfigChange {
  readonly name: string;
  /** Null stands for the default. */
  readonly value: string | null;
  /** The default operation is `set`. */
  readonly configOperation?: number;
}

/** Returns all settings, for AlterConfigs. A setting that the configs omit has no limit. @throws KafkaRefusal */
export function allSettingsOf(configs: readonly KafkaConfigChange[], present: KafkaSettings): KafkaSettings {
  return {
    ...noLimits,
    ...changeForPolicy(null, present),
    ...mapSettings(retentionNames, () => 0),
    ...changedSettingsOf(configs, noLimits),
  };
}

/** Returns only the settings that the configs name. @throws KafkaRefusal */
export function changedSettingsOf(configs: readonly KafkaConfigChange[], present: KafkaSettings): KafkaSettings {
  const change: Partial<Record<KafkaSettingName, number>> = {};
  let switchValue: string | null | undefined;
  let policy: string | null | undefined;
  for (const config of configs) {
    const { name } = config;
    const value = valueAfter(config, policy ?? policyOf(present));
    const setting = kafkaSettingNames.find((each) => topicSettings[each].kafkaConfig === name);
    if (setting !== undefined)
      change[setting] = isLocalLimit(setting) && value === `${asRetention}` ? 0 : limitOf(name, value);
    else if (name === switchName) switchValue = value;
    else if (name === policyName) policy = value;
    else if (value !== null && !ignored.has(name) && fixed.get(name) !== value) throw unsupported(name);
  }
  return { ...change, ...switched(switchValue, change, present), ...changeForPolicy(policy, present) };
}

/** @param policy the present `cleanup.policy`, which is the only list */
function valueAfter(
  { name, value, configOperation = operations.set }: KafkaConfigChange,
  policy: string,
): string | null {
  if (configOperation === operations.set) return value;
  if (configOperation === operations.delete) return null;
  if (configOperation !== operations.append && configOperation !== operations.subtract) {
    throw new KafkaRefusal(ErrorCode.invalidRequest, `there is no operation ${configOperation} on a config`);
  }
  if (name !== policyName) {
    throw new KafkaRefusal(
      ErrorCode.invalidConfig,
      `${JSON.stringify(name.slice(0, 100))} is not a list; set or delete it`,
    );
  }
  if (value === null) return policy;
  if (configOperation === operations.append) return `${policy},${value}`;
  return itemsOf(policy)
    .filter((item) => !itemsOf(value).includes(item))
    .join(',');
}

function unsupported(name: string): KafkaRefusal {
  const only = fixed.get(name);
  const problem =
    only === undefined
      ? `the config ${JSON.stringify(name.slice(0, 100))} is not supported; leave it out`
      : `${name} can only be ${only}`;
  return new KafkaRefusal(ErrorCode.invalidConfig, problem);
}

/** No limit is -1 or Long.MAX_VALUE in Kafka, and 0 here. */
function limitOf(name: string, value: string | null): number {
  if (value === null) return 0;
  if (!/^(-1|\d{1,19})$/.test(value))
    throw new KafkaRefusal(ErrorCode.invalidConfig, `${name} is a whole number, or -1`);
  const limit = Number(value);
  return limit < 0 || !Number.isSafeInteger(limit) ? 0 : Math.max(1, limit);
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
const types = { boolean: 1, string: 2, long: 5 };

function entry(name: string, value: string | number | boolean, configSource: number): ConfigEntry {
  return {
    name,
    value: String(value),
    readOnly: configSource === sources.staticBroker,
    isDefault: configSource === sources.default,
    configSource,
    configType: typeof value === 'number' ? types.long : typeof value === 'boolean' ? types.boolean : types.string,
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
  { limits, newTopics }: Configuration,
  topic: string,
  replicas: number,
  settings: KafkaSettings = {},
): ConfigEntry[] {
  const defaults = defaultRetentionOf(newTopics, topic, settings);
  const variable = [
    ...kafkaSettingNames.map((name) => settingEntry(name, settings, defaults)),
    entry('max.message.bytes', messageBytesMax(limits), sources.default),
    // A batch is acknowledged when a majority has it, whatever a client has set.
    entry('min.insync.replicas', Math.floor(replicas / 2) + 1, sources.default),
    entry(switchName, isTiered(settings), isTiered(settings) ? sources.topic : sources.default),
  ].sort((left, right) => (left.name < right.name ? -1 : 1));
  const policy = entry(policyName, policyOf(settings), settings.keepAll ? sources.topic : sources.default);
  return [policy, ...[...fixed].map(([name, value]) => entry(name, value, sources.default)), ...variable];
}

/** Where a new topic would get a limit, having none is an override. A tool that copies only overrides would lose records otherwise. */
function settingEntry(name: KafkaSettingName, settings: KafkaSettings, defaults: KafkaSettings): ConfigEntry {
  const { kafkaConfig } = topicSettings[name];
  const [limit, unlimited] = isLocalLimit(name) ? [shownLimit(settings, name), asRetention] : [settings[name], -1];
  return entry(kafkaConfig, limit || unlimited, limit || defaults[name] ? sources.topic : sources.default);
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
  }).map(([name, value]) => entry(name, value, sources.staticBroker));
}

/**
 * Translates `cleanup.policy`. Nothing is compacted here. A reader that keeps the last value of each key reaches the
 * same state from all records, so `compact` keeps them all, and `compact,delete` keeps all within the retention, as
 * `delete` does.
 */
const policyName = 'cleanup.policy';

const policyOf = ({ keepAll }: TopicSettings): string => (keepAll ? 'compact' : 'delete');

const itemsOf = (list: string): string[] => list.split(',').map((item) => item.trim());

/**
 * Returns the change that gives a topic the policy. As in Kafka, a retention has no effect beside `compact` alone. Refusing it would
 * keep MirrorMaker from copying such a topic.
 *
 * @param value null if the request deletes the policy, and undefined if it does not name it
 * @throws KafkaRefusal
 */
function changeForPolicy(value: string | null | undefined, present: TopicSettings): TopicSettings {
  const items = itemsOf(value === undefined ? policyOf(present) : (value ?? 'delete'));
  if (items.some((item) => item !== 'compact' && item !== 'delete'))
    throw new KafkaRefusal(ErrorCode.invalidConfig, `${policyName} is delete, compact or both`);
  if (!items.includes('delete')) return { ...mapSettings(retentionNames, () => 0), keepAll: true };
  // Even `false` needs feature level 5, so it is sent only to a topic that has the setting.
  return present.keepAll ? { keepAll: false } : {};
}
