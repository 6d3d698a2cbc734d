/** `read`, `tail` and `context` take either a whole topic or one of its shards. */
import { Option } from 'commander';
import type { LogboomClient } from '../../client/index.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { shardIndexOf, shardName, topicShardsMax } from '../../lib/base/shards.js';
import { countArgument, withClient } from './context.js';
import { setHint, UsageError } from './failure.js';
import { staleOffer, type StaleCommandOptions } from './stale.js';
import { suggestName } from './stream-names.js';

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

/** Works like `withClient`, but reports a missing first shard as a missing topic, as `search` does. */
export function withReadingClient(
  options: StaleCommandOptions,
  action: (client: LogboomClient) => Promise<void>,
): Promise<void> {
  return withClient(options, async (client) => {
    try {
      await action(client);
    } catch (error) {
      if (isLogboomError(error) && 'no_majority' in error.facts && !options.stale) setHint(error, staleOffer);
      if (!isLogboomError(error, 'STREAM_NOT_FOUND') || shardIndexOf(String(error.facts['stream'])) > 0) throw error;
      const { reason, message, facts } = error;
      const told = new LogboomError(reason, message.replace('is no stream', 'is no topic'), { facts, cause: error });
      setHint(told, (await suggestName(client, error, 'topic')) ?? 'See `logboom topic list`.');
      throw told;
    }
  });
}

export function needsOneShard(what: string, topic: string, shardCount: number): UsageError {
  return new UsageError(
    `${what} is ambiguous: topic ${topic} has ${shardCount} shards, and each numbers its own records`,
    `Choose one with --shard N, from 0 to ${shardCount - 1}. In the output of read and search, it follows the #.`,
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
