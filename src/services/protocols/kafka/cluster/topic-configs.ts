/** Kafka's topic configs, and the retention that they stand for. */
import { ErrorCode, Refusal } from '../wire/error-codes.js';
import type { StreamConfig } from '../../../../lib/proto/generated/logboom/v1/streams.js';

type Retention = Pick<StreamConfig, 'retentionAgeMs' | 'retentionBytes'>;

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

/** @throws Refusal */
export function retentionOf(configs: readonly { readonly name: string; readonly value: string | null }[]): Retention {
  const retention = { retentionAgeMs: 0, retentionBytes: 0 };
  for (const { name, value } of configs) {
    if (value === null || ignored.has(name) || fixed.get(name) === value) continue;
    if (name === 'retention.ms') retention.retentionAgeMs = limitOf(name, value);
    else if (name === 'retention.bytes') retention.retentionBytes = limitOf(name, value);
    else {
      const only = fixed.get(name);
      const problem =
        only === undefined
          ? `the config ${JSON.stringify(name.slice(0, 100))} is not supported; leave it out`
          : `${name} can only be ${only}`;
      throw new Refusal(ErrorCode.invalidConfig, problem);
    }
  }
  return retention;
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

const sources = { topic: 1, default: 5 };
const types = { string: 2, long: 5 };

/** All are read-only, because AlterConfigs is not served. */
export function configsOf({ retentionAgeMs = 0, retentionBytes = 0 }: Partial<Retention> = {}): ConfigEntry[] {
  const entry = (name: string, value: string | number, isDefault: boolean): ConfigEntry => ({
    name,
    value: String(value),
    readOnly: true,
    isDefault,
    configSource: isDefault ? sources.default : sources.topic,
    configType: typeof value === 'number' ? types.long : types.string,
  });
  return [
    ...[...fixed].map(([name, value]) => entry(name, value, true)),
    entry('retention.bytes', retentionBytes || -1, retentionBytes === 0),
    entry('retention.ms', retentionAgeMs || -1, retentionAgeMs === 0),
  ];
}
