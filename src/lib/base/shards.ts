/**
 * A topic of N shards is the streams `web`, `web#1` ... `web#N-1`. No name that a user can give has a `#`, so a shard's name
 * says which topic it belongs to, and every other stream is the first shard of a topic.
 */
import { encodeUtf8 } from './bytes.js';
import { shortCrc32 } from './short-crc32.js';

export const topicShardsMax = 256;

/** The topic in which agents record losses. Only its initial retention differs from an ordinary topic's. */
export const ledgerTopic = 'logboom.losses';

/**
 * The topics in which nodes and agents store their own logs if `log.topic` is set. These too differ only in their
 * initial retention.
 */
export const serverLogTopic = 'logboom.server';
export const agentLogTopic = 'logboom.agents';

/** The topic that records the state changes of alerts. Only nodes write to it. */
export const alertTopic = 'logboom.alerts';

/** The topic in which the samples of recording rules wait for remote write. Only nodes write to it. */
export const sampleTopic = 'logboom.samples';

/** The topic that records erasures, deletions and changes of topics. Only nodes write to it. */
export const auditTopic = 'logboom.audit';
/** The topic that records reads, with `security.auditReads`. Only nodes write to it. */
export const readAuditTopic = 'logboom.audit.reads';
export const auditTopics: readonly string[] = [auditTopic, readAuditTopic];

/** Streams that hold the server's own state. No name that a user can give begins with `@`, and no call on streams reaches them. */
export const systemStreams = {
  pipelines: '@pipelines',
  groups: '@groups',
  access: '@access',
  alerts: '@alerts',
  erasures: '@erasures',
  ingestRules: '@ingest-rules',
  dashboards: '@dashboards',
} as const;
export type SystemStream = (typeof systemStreams)[keyof typeof systemStreams];

export const isSystemStream = (name: string): boolean => name.startsWith('@');

/**
 * A shard does not count as knowing a producer whose checkpoint has an entry with this key. An agent that moves to another shard
 * sets it, so that clients of every release find the one shard with its current checkpoint.
 */
export const awayEntry = '@logboom/away';
/** The value of that entry in a complete copy of a checkpoint, from which any client may resume. */
export const completeCopy = 'copied';

/** Each shard has one spelling: no sign, no leading zero, and no `#0`. */
const shardSuffix = /#([1-9][0-9]{0,2})$/;

/** The stream that is shard `index` of a topic; shard 0 has the topic's own name. */
export function shardName(topic: string, index: number): string {
  return index === 0 ? topic : `${topic}#${index}`;
}

/** Returns a stream's shard index. A name that no shard can have, such as `web#01`, gives 0. */
export function shardIndexOf(stream: string): number {
  if (!stream.includes('#')) return 0;
  const index = Number(shardSuffix.exec(stream)?.[1] ?? 0);
  return index < topicShardsMax ? index : 0;
}

export function topicOfStream(stream: string): string {
  return shardIndexOf(stream) === 0 ? stream : stream.slice(0, stream.lastIndexOf('#'));
}

/**
 * Returns the shard that Kafka's default partitioner chooses for a key. Text is hashed as UTF-8. This mapping must
 * never change.
 */
export function shardOfKey(key: string | Uint8Array, count: number): number {
  return (murmur2(typeof key === 'string' ? encodeUtf8(key) : key) & 0x7fff_ffff) % count;
}

/** Computes MurmurHash2 with Kafka's seed, as a signed 32-bit number. */
function murmur2(bytes: Uint8Array): number {
  const multiplier = 0x5bd1_e995;
  const wordAt = (at: number): number =>
    (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16) | ((bytes[at + 3] ?? 0) << 24);
  let hash = 0x9747_b28c ^ bytes.length;
  let at = 0;
  for (; at + 4 <= bytes.length; at += 4) {
    const word = Math.imul(wordAt(at), multiplier);
    hash = Math.imul(hash, multiplier) ^ Math.imul(word ^ (word >>> 24), multiplier);
  }
  if (at < bytes.length) hash = Math.imul(hash ^ wordAt(at), multiplier);
  hash = Math.imul(hash ^ (hash >>> 13), multiplier);
  return hash ^ (hash >>> 15);
}

/**
 * Describes the records that are missing from a result. The seqs are those of the whole gap, of which its message may
 * explain only a part.
 */
export function gapText(gap: {
  topic: string;
  shard: number;
  fromSeq: number;
  toSeq: number;
  message: string;
}): string {
  const { topic, shard, fromSeq, toSeq, message } = gap;
  if (topic === '') return message;
  const what = toSeq > fromSeq ? `records ${fromSeq} to ${toSeq - 1}` : 'records';
  return `${what} of ${topic}#${shard} are missing: ${message}`;
}

/** The fencing token of an audit, alert or sample topic that a node has created. Such a topic has one shard. */
export const ownTopicMark = '@logboom';

/** These topics are created automatically and must not appear unless requested, so lists and counts leave them out. */
export const unlistedTopics: readonly string[] = [...auditTopics, sampleTopic];

export const asksForUnlisted = (prefix: string): boolean => unlistedTopics.some((name) => prefix.startsWith(name));

export const isUnlisted = (stream: { readonly name: string; readonly fencingToken: string } | undefined): boolean =>
  stream?.fencingToken === ownTopicMark && unlistedTopics.includes(stream.name);

/** The client chooses the name of a state's snapshots for this number of hash slots. */
export const stateSlotCount = 4096;

/**
 * Returns the stream of a `replicatedState` if this is a name that the client gives the stream of its snapshots, also in
 * release 0.5.0. Its number puts it into the hash slot of the state, which a name that only looks alike misses.
 */
export function stateStreamOf(name: string): string | undefined {
  const state = /^(.+)\.[^.]+\.snapshots-\d+$/.exec(name)?.[1];
  const slotOf = (stream: string): number => shortCrc32(encodeUtf8(stream), 0) % stateSlotCount;
  return state !== undefined && slotOf(state) === slotOf(name) ? state : undefined;
}
