/** Kafka's configs, and the retention and the settings that they stand for. */
import { ErrorCode, Refusal } from '../wire/error-codes.js';
import type { Configuration } from '../../../../server/config/index.js';
import type { StreamConfig } from '../../../../lib/proto/generated/logboom/v1/streams.js';

export type Retention = Pick<StreamConfig, 'retentionAgeMs' | 'retentionBytes'>;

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

const retentionNames = new Map<string, keyof Retention>([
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
  return { retentionAgeMs: 0, retentionBytes: 0, ...retentionChangeOf(configs) };
}

/** Only what the configs name. @throws Refusal */
export function retentionChangeOf(configs: readonly ConfigChange[]): Partial<Retention> {
  const change: { -readonly [Name in keyof Retention]?: number } = {};
  for (const config of configs) {
    const { name } = config;
    const value = valueAfter(config);
    const field = retentionNames.get(name);
    if (field !== undefined) change[field] = value === null ? 0 : limitOf(name, value);
    else if (value !== null && !ignored.has(name) && fixed.get(name) !== value) throw unsupported(name);
  }
  return change;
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
function limitOf(name: string, value: string): number {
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
const types = { string: 2, long: 5 };

function entry(name: string, value: string | number, configSource: number): ConfigEntry {
  return {
    name,
    value: String(value),
    readOnly: configSource === sources.staticBroker,
    isDefault: configSource === sources.default,
    configSource,
    configType: typeof value === 'number' ? types.long : types.string,
  };
}

/** None is read-only: tools send back what they were told, and that is accepted. */
export function configsOf({ limits }: Configuration, retention: Partial<Retention> = {}): ConfigEntry[] {
  return [
    ...[...fixed].map(([name, value]) => entry(name, value, sources.default)),
    entry('max.message.bytes', limits.batchBytes, sources.default),
    ...[...retentionNames].map(([name, field]) => {
      const limit = retention[field] ?? 0;
      return limit === 0 ? entry(name, -1, sources.default) : entry(name, limit, sources.topic);
    }),
  ];
}

/** The settings that a Kafka client meets, under Kafka's names. */
export function brokerConfigsOf({ limits, newTopics }: Configuration): ConfigEntry[] {
  return Object.entries({
    'auto.create.topics.enable': 'true',
    'delete.topic.enable': 'true',
    'log.cleanup.policy': 'delete',
    'log.retention.bytes': -1,
    'log.retention.ms': -1,
    'message.max.bytes': limits.batchBytes,
    'num.partitions': newTopics.shards,
  }).map(([name, value]) => entry(name, value, sources.staticBroker));
}
