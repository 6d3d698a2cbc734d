/** Kafka's configs, and the retention and the settings that they stand for. */
import { ErrorCode, Refusal } from '../wire/error-codes.js';
import { asRetention, isOn, limitNames, noLimits, shownLimit, switched, switchName } from './tier-configs.js';
import type { LocalLimits } from './tier-configs.js';
import type { Configuration } from '../../../../server/config/index.js';
import type { StreamConfig } from '../../../../lib/proto/generated/logboom/v1/streams.js';

export type Retention = Pick<StreamConfig, 'retentionAgeMs' | 'retentionBytes'> & LocalLimits;

/** They tune how Kafka stores and replicates, and tools set them out of habit. */
const ignored = new Set([
  'compression.type',
  'delete.retention.ms',
  'file.delete.delay.ms',
  'flush.messages',
  'flush.ms',
  'index.interval.bytes',
  'max.message.bytes',
  'min.insync.replicas',
  'preallocate',
  'segment.bytes',
  'segment.index.bytes',
  'segment.jitter.ms',
  'segment.ms',
  'unclean.leader.election.enable',
]);

/** Each has this value and no other. */
const fixed = new Map([
  ['cleanup.policy', 'delete'],
  ['message.timestamp.type', 'CreateTime'],
]);

const retentionNames = new Map<string, 'retentionAgeMs' | 'retentionBytes'>([
  ['retention.bytes', 'retentionBytes'],
  ['retention.ms', 'retentionAgeMs'],
]);

const operations = { set: 0, delete: 1, append: 2, subtract: 3 };

export interface ConfigChange {
  readonly name: string;
  /** Null stands for the default. */
  readonly value: string | null;
  /** The default is to set it. */
  readonly configOperation?: number;
}

/** What the configs leave out has no limit. @throws Refusal */
export function retentionOf(configs: readonly ConfigChange[]): Retention {
  return { ...noLimits, ...newRetentionOf(configs, noLimits) };
}

/** The same for a new topic, whose local limits are left to the server's `defaults`. @throws Refusal */
export function newRetentionOf(configs: readonly ConfigChange[], defaults: LocalLimits): Retention {
  return { retentionAgeMs: 0, retentionBytes: 0, ...retentionChangeOf(configs, defaults) };
}

/** Only what the configs name. @throws Refusal */
export function retentionChangeOf(configs: readonly ConfigChange[], present: LocalLimits): Partial<Retention> {
  const change: { retentionAgeMs?: number; retentionBytes?: number } = {};
  const local: { localAgeMs?: number; localBytes?: number } = {};
  let switchValue: string | null | undefined;
  for (const config of configs) {
    const { name } = config;
    const value = valueAfter(config);
    const field = retentionNames.get(name);
    const localField = limitNames.get(name);
    if (field !== undefined) change[field] = limitOf(name, value);
    else if (localField !== undefined) local[localField] = value === `${asRetention}` ? 0 : limitOf(name, value);
    else if (name === switchName) switchValue = value;
    else if (value !== null && !ignored.has(name) && fixed.get(name) !== value) throw unsupported(name);
  }
  return { ...change, ...switched(switchValue, local, present) };
}

/** The only list is `cleanup.policy`, which stays `delete`. */
function valueAfter({ name, value, configOperation = operations.set }: ConfigChange): string | null {
  if (configOperation === operations.set) return value;
  if (configOperation === operations.delete) return null;
  if (configOperation !== operations.append && configOperation !== operations.subtract) {
    throw new Refusal(ErrorCode.invalidRequest, `there is no operation ${configOperation} on a config`);
  }
  if (name !== 'cleanup.policy') {
    throw new Refusal(ErrorCode.invalidConfig, `${JSON.stringify(name.slice(0, 100))} is not a list; set or delete it`);
  }
  if (configOperation === operations.append) return value;
  return value?.includes('delete') ? '' : null;
}

function unsupported(name: string): Refusal {
  const only = fixed.get(name);
  const problem =
    only === undefined
      ? `the config ${JSON.stringify(name.slice(0, 100))} is not supported; leave it out`
      : `${name} can only be ${only}`;
  return new Refusal(ErrorCode.invalidConfig, problem);
}

/** No limit is -1 or Long.MAX_VALUE in Kafka, and 0 here. */
function limitOf(name: string, value: string | null): number {
  if (value === null) return 0;
  if (!/^(-1|\d{1,19})$/.test(value)) throw new Refusal(ErrorCode.invalidConfig, `${name} is a whole number, or -1`);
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

/** None is read-only: tools send back what they were told, and that is accepted. */
export function configsOf({ limits }: Configuration, retention: Partial<Retention> = {}): ConfigEntry[] {
  return [
    ...[...fixed].map(([name, value]) => entry(name, value, sources.default)),
    ...[...limitNames].map(([name, field]) => {
      const limit = shownLimit(retention, field);
      return limit === 0 ? entry(name, asRetention, sources.default) : entry(name, limit, sources.topic);
    }),
    entry('max.message.bytes', limits.batchBytes, sources.default),
    entry(switchName, isOn(retention), isOn(retention) ? sources.topic : sources.default),
    ...[...retentionNames].map(([name, field]) => {
      const limit = retention[field] ?? 0;
      return limit === 0 ? entry(name, -1, sources.default) : entry(name, limit, sources.topic);
    }),
  ];
}

/** The settings that a Kafka client meets, under Kafka's names. */
export function brokerConfigsOf({ limits, newTopics, snapshots }: Configuration): ConfigEntry[] {
  return Object.entries({
    'auto.create.topics.enable': 'true',
    'delete.topic.enable': 'true',
    'log.cleanup.policy': 'delete',
    'log.local.retention.bytes': newTopics.localBytes || asRetention,
    'log.local.retention.ms': newTopics.localAgeMs || asRetention,
    'log.retention.bytes': -1,
    'log.retention.ms': -1,
    'message.max.bytes': limits.batchBytes,
    'num.partitions': newTopics.shards,
    'remote.log.storage.system.enable': snapshots.repository !== '',
  }).map(([name, value]) => entry(name, value, sources.staticBroker));
}
