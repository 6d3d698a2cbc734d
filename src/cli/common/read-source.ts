/** `read`, `tail` and `context` take either a whole topic or one of its shards. */
import { Option } from 'commander';
import { isLogboomError } from '../../lib/base/errors.js';
import { shardIndexOf, shardName, topicShardsMax } from '../../lib/base/shards.js';
import { countArgument } from './context.js';
import { UsageError } from './failure.js';

export interface ShardOptions {
  readonly shard?: number;
}

export interface TopicOrShard {
  /** The name of the topic, or of the shard's stream. */
  readonly name: string;
  readonly isTopic: boolean;
}

export const shardOption = (): Option =>
  new Option('--shard <n>', 'only this shard of the topic; same as the name TOPIC#N').argParser(countArgument);

export function readSourceOf(name: string, { shard }: ShardOptions): TopicOrShard {
  const isShard = name.endsWith('#0') || shardIndexOf(name) > 0;
  if (shard === undefined) return { name: isShard ? name.replace(/#0$/, '') : name, isTopic: !isShard };
  if (isShard)
    throw new UsageError(`${name} names a shard already`, 'Leave --shard out, or give the name of the topic.');
  if (shard >= topicShardsMax) throw new UsageError(`--shard is ${shard}; shards are 0 to ${topicShardsMax - 1}`);
  return { name: shardName(name, shard), isTopic: false };
}

export function needsOneShard(what: string, topic: string, shardCount: number): UsageError {
  return new UsageError(
    `${what} applies to a single shard, and topic ${topic} has ${shardCount}`,
    `Choose one with --shard N, from 0 to ${shardCount - 1}.`,
  );
}

const flagOfField: Readonly<Record<string, string>> = { from_seq: '--from', at_least_lsn: '--min-lsn' };

/**
 * Turns the server's refusal of a single-shard field into a usage error that names the flag. Returns other errors
 * unchanged.
 */
export function inTermsOfFlags(error: unknown): unknown {
  if (!isLogboomError(error, 'INVALID_ARGUMENT') || !('shard_count' in error.facts)) return error;
  const { field, topic, shard_count: shardCount } = error.facts;
  return needsOneShard(flagOfField[String(field)] ?? String(field), String(topic), Number(shardCount));
}
