/** The topic configs that Kafka knows, their values, and the text in which a topic stores those that were set. */
import { kafkaConfigsBytesMax } from '../../../../lib/base/topic-settings.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';

interface ValueKind {
  /** Kafka's number for the type. */
  readonly type: number;
  readonly pattern: RegExp;
  readonly expected: string;
}

export const configTypes = { boolean: 1, string: 2, int: 3, long: 5, double: 6, list: 7 };

const oneOf = (...words: string[]): ValueKind => ({
  type: configTypes.string,
  pattern: new RegExp(`^(${words.join('|')})$`),
  expected: `one of ${words.join(', ')}`,
});
const boolean = { type: configTypes.boolean, pattern: /^(true|false)$/i, expected: 'true or false' };
const long = { type: configTypes.long, pattern: /^[-+]?\d{1,19}$/, expected: 'a whole number' };
const int = { ...long, type: configTypes.int };
const limit = { ...long, pattern: /^(-1|\d{1,19})$/, expected: 'a whole number, or -1' };
const localLimit = { ...long, pattern: /^(-[12]|\d{1,19})$/, expected: 'a whole number, -1 or -2' };
const ratio = { type: configTypes.double, pattern: /^[\d.]+(e-?\d+)?$/i, expected: 'a number' };
const version = { type: configTypes.string, pattern: /^[\w.-]+$/, expected: 'a version of Kafka' };
const replicas = { type: configTypes.list, pattern: /^[\d:,*]*$/, expected: 'a list of PARTITION:BROKER, or *' };
const policies = {
  type: configTypes.list,
  pattern: /^(compact|delete)(,(compact|delete))*$/,
  expected: 'delete, compact or both',
};

const longMax = '9223372036854775807';

/**
 * The configs of Kafka 4.4, and three that Kafka 4 has dropped and MirrorMaker copies from older brokers. A config without a
 * default is described only where it is set, or where a setting gives its value.
 */
export const knownConfigs: ReadonlyMap<string, readonly [kind: ValueKind, byDefault?: string]> = new Map([
  ['cleanup.policy', [policies]],
  ['compression.gzip.level', [int, '-1']],
  ['compression.lz4.level', [int, '9']],
  ['compression.type', [oneOf('producer', 'uncompressed', 'gzip', 'snappy', 'lz4', 'zstd'), 'producer']],
  ['compression.zstd.level', [int, '3']],
  ['delete.retention.ms', [long, '86400000']],
  ['errors.deadletterqueue.group.enable', [boolean]],
  ['file.delete.delay.ms', [long, '60000']],
  ['flush.messages', [long, longMax]],
  ['flush.ms', [long, longMax]],
  ['follower.replication.throttled.replicas', [replicas, '']],
  ['index.interval.bytes', [int, '4096']],
  ['internal.segment.bytes', [int]],
  ['leader.replication.throttled.replicas', [replicas, '']],
  ['local.retention.bytes', [localLimit]],
  ['local.retention.ms', [localLimit]],
  ['max.compaction.lag.ms', [long, longMax]],
  ['max.decompressed.message.bytes', [int]],
  ['max.message.bytes', [int]],
  ['message.downconversion.enable', [boolean]],
  ['message.format.version', [version]],
  ['message.timestamp.after.max.ms', [long, longMax]],
  ['message.timestamp.before.max.ms', [long, longMax]],
  ['message.timestamp.difference.max.ms', [long]],
  ['message.timestamp.type', [oneOf('CreateTime', 'LogAppendTime'), 'CreateTime']],
  ['min.cleanable.dirty.ratio', [ratio, '0.5']],
  ['min.compaction.lag.ms', [long, '0']],
  ['min.insync.replicas', [int]],
  ['preallocate', [boolean, 'false']],
  ['remote.copy.lag.bytes', [long]],
  ['remote.copy.lag.ms', [long]],
  ['remote.log.copy.disable', [boolean, 'false']],
  ['remote.log.delete.on.disable', [boolean, 'false']],
  ['remote.storage.enable', [boolean]],
  ['retention.bytes', [limit]],
  ['retention.ms', [limit]],
  ['segment.bytes', [int, '1073741824']],
  ['segment.index.bytes', [int, '10485760']],
  ['segment.jitter.ms', [long, '0']],
  ['segment.ms', [long, '604800000']],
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
  if (kind.pattern.test(value)) return value;
  throw new KafkaRefusal(ErrorCode.invalidConfig, `${name} is ${kind.expected}`);
}

/** Other protocols can write any text, so what is not a valid config is left out. */
export function parseConfigs(text = ''): Map<string, string> {
  const pairs = [...text.matchAll(/(?:^| )([^ =]+)=([^ ]*)/g)].map(
    ([, name = '', value = '']) => [name, value] as const,
  );
  return new Map(pairs.filter(([name, value]) => knownConfigs.get(name)?.[0].pattern.test(value)));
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
