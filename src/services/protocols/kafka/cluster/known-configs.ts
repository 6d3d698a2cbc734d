/** The topic configs that Kafka knows, their values, and the text in which a topic stores those that were set. */
import { kafkaConfigsBytesMax } from '../../../../lib/base/topic-settings.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';

interface ValueKind {
  /** Kafka's number for the type. */
  readonly type: number;
  readonly accepts: (value: string) => boolean;
  readonly expected: string;
}

export const configTypes = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 };

const longMax = '9223372036854775807';

const matching = (type: number, pattern: RegExp, expected: string): ValueKind => ({
  type,
  accepts: (value) => pattern.test(value),
  expected,
});
const whole = (type: number, min: number, max: number | string): ValueKind => ({
  type,
  accepts: (value) => /^[-+]?\d{1,19}$/.test(value) && BigInt(value) >= min && BigInt(value) <= BigInt(max),
  expected: `a whole number from ${min} to ${max}`,
});
const int = (min: number, max = 2 ** 31 - 1): ValueKind => whole(configTypes.int, min, max);
const long = (min: number): ValueKind => whole(configTypes.long, min, longMax);
const oneOf = (...words: string[]): ValueKind =>
  matching(configTypes.string, new RegExp(`^(${words.join('|')})$`), `one of ${words.join(', ')}`);
const boolean = matching(configTypes.boolean, /^(true|false)$/i, 'true or false');
const gzipLevel = matching(configTypes.int, /^(-1|[1-9])$/, 'a level from 1 to 9, or -1');
const version = matching(configTypes.string, /^[\w.-]+$/, 'a version of Kafka');
const replicas = matching(configTypes.list, /^(\*|\d+:\d+(,\d+:\d+)*)?$/, 'a list of PARTITION:BROKER, or *');
const policies = matching(configTypes.list, /^(compact|delete)(,(compact|delete))*$/, 'delete, compact or both');
const ratio: ValueKind = {
  type: configTypes.double,
  accepts: (value) => /^[\d.]+(e-?\d+)?$/i.test(value) && Number(value) <= 1,
  expected: 'a number from 0 to 1',
};

/**
 * The configs of Kafka 4.4, and three that Kafka 4 has dropped and MirrorMaker copies from older brokers. A config without a
 * default is described only where it is set, or where a setting gives its value. The ranges are Kafka's, but `segment.bytes` keeps
 * the minimum of Kafka 3, for MirrorMaker too.
 */
export const knownConfigs: ReadonlyMap<string, readonly [kind: ValueKind, byDefault?: string]> = new Map([
  ['cleanup.policy', [policies]],
  ['compression.gzip.level', [gzipLevel, '-1']],
  ['compression.lz4.level', [int(1, 17), '9']],
  ['compression.type', [oneOf('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'), 'producer']],
  ['compression.zstd.level', [int(-131_072, 22), '3']],
  ['delete.retention.ms', [long(0), '86400000']],
  ['errors.deadletterqueue.group.enable', [boolean]],
  ['file.delete.delay.ms', [long(0), '60000']],
  ['flush.messages', [long(1), longMax]],
  ['flush.ms', [long(0), longMax]],
  ['follower.replication.throttled.replicas', [replicas, '']],
  ['index.interval.bytes', [int(0), '4096']],
  ['internal.segment.bytes', [int(0)]],
  ['leader.replication.throttled.replicas', [replicas, '']],
  ['local.retention.bytes', [long(-2)]],
  ['local.retention.ms', [long(-2)]],
  ['max.compaction.lag.ms', [long(1), longMax]],
  ['max.decompressed.message.bytes', [int(0)]],
  ['max.message.bytes', [int(0)]],
  ['message.downconversion.enable', [boolean]],
  ['message.format.version', [version]],
  ['message.timestamp.after.max.ms', [long(0), longMax]],
  ['message.timestamp.before.max.ms', [long(0), longMax]],
  ['message.timestamp.difference.max.ms', [long(0)]],
  ['message.timestamp.type', [oneOf('CreateTime', 'LogAppendTime'), 'CreateTime']],
  ['min.cleanable.dirty.ratio', [ratio, '0.5']],
  ['min.compaction.lag.ms', [long(0), '0']],
  ['min.insync.replicas', [int(1)]],
  ['preallocate', [boolean, 'false']],
  ['remote.copy.lag.bytes', [long(-1)]],
  ['remote.copy.lag.ms', [long(-1)]],
  ['remote.log.copy.disable', [boolean, 'false']],
  ['remote.log.delete.on.disable', [boolean, 'false']],
  ['remote.storage.enable', [boolean]],
  ['retention.bytes', [long(-1)]],
  ['retention.ms', [long(-1)]],
  ['segment.bytes', [int(14), '1073741824']],
  ['segment.index.bytes', [int(4), '10485760']],
  ['segment.jitter.ms', [long(0), '0']],
  ['segment.ms', [long(1), '604800000']],
  ['unclean.leader.election.enable', [boolean, 'false']],
]);

export const configTypeOf = (name: string): number => knownConfigs.get(name)?.[0].type ?? configTypes.string;

export const itemsOf = (list: string): string[] => list.split(',').flatMap((item) => item.trim() || []);

/** Returns the value without the spaces that Kafka ignores. @throws KafkaRefusal */
export function validValue(name: string, given: string): string {
  const [kind] = knownConfigs.get(name) ?? [];
  if (kind === undefined) {
    const problem = `the config ${JSON.stringify(name.slice(0, 100))} is not supported; leave it out`;
    throw new KafkaRefusal(ErrorCode.invalidConfig, problem);
  }
  const value = kind.type === configTypes.list ? [...new Set(itemsOf(given))].join(',') : given.trim();
  if (kind.accepts(value)) return value;
  throw new KafkaRefusal(ErrorCode.invalidConfig, `${name} is ${kind.expected}`);
}

/** Other protocols can write any text, so what is not a valid config is left out. */
export function parseConfigs(text = ''): Map<string, string> {
  const pairs = [...text.matchAll(/(?:^| )([^ =]+)=([^ ]*)/g)].map(
    ([, name = '', value = '']) => [name, value] as const,
  );
  return new Map(pairs.filter(([name, value]) => knownConfigs.get(name)?.[0].accepts(value)));
}

/** @throws KafkaRefusal */
export function formatConfigs(configs: ReadonlyMap<string, string>): string {
  const text = Array.from(configs, ([name, value]) => `${name}=${value}`)
    .sort()
    .join(' ');
  if (text.length <= kafkaConfigsBytesMax) return text;
  const problem = `a topic's configs have at most ${kafkaConfigsBytesMax} characters together; leave the longest out`;
  throw new KafkaRefusal(ErrorCode.invalidConfig, problem);
}
