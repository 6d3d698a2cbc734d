/** Chooses which shard of a topic the records of one source go to. */
import { shardName, shardOfKey } from '../../lib/base/shards.js';
import type { CallOptions } from '../routing/connection.js';
import { keyOf } from '../wire/input.js';
import { encodeLabels, type Labels } from './labels.js';

/** The identity of a source. The first field that is given decides the shard. */
export interface RecordSource {
  /** A producer stays in the shard that knows it. A new producer is placed by `key`, or without a key by its id. */
  readonly producerId?: string | undefined;
  readonly key?: string | Uint8Array | undefined;
  readonly labels?: Labels | undefined;
}

export interface ChosenShard {
  readonly shard: number;
  /** The name of the shard. */
  readonly stream: string;
  readonly shardCount: number;
  /** The epoch of the topic's first shard. It changes when the topic is deleted and created again. */
  readonly topicEpoch: number;
}

/** The requests to the cluster that the choice of a shard needs. */
export interface ShardLookup {
  topic(name: string, options: CallOptions): Promise<{ readonly shardCount: number; readonly epoch: number }>;
  knows(stream: string, producerId: string, options: CallOptions): Promise<boolean>;
  /** Returns a number in [0, 1). */
  random(): number;
}

/** Chooses a random shard for a source that has no producer, key or labels. */
export async function chooseShard(
  lookup: ShardLookup,
  topic: string,
  { producerId, key, labels }: RecordSource,
  options: CallOptions,
): Promise<ChosenShard> {
  const hashed = keyOf(key) ?? producerId ?? encodeLabels(labels)?.bytes;
  const { shardCount, epoch: topicEpoch } = await lookup.topic(topic, options);
  const chosen = (shard: number): ChosenShard => ({ shard, stream: shardName(topic, shard), shardCount, topicEpoch });
  if (shardCount === 1) return chosen(0);
  const usual = hashed === undefined ? Math.floor(lookup.random() * shardCount) : shardOfKey(hashed, shardCount);
  if (producerId === undefined) return chosen(usual);
  const knows = (shard: number): Promise<boolean> => lookup.knows(shardName(topic, shard), producerId, options);
  if (await knows(usual)) return chosen(usual);
  // The producer may have begun before the topic grew. Every shard must respond, because a guess would store its
  // records again.
  const found = (await Promise.all(Array.from({ length: shardCount }, (_, shard) => knows(shard)))).indexOf(true);
  return chosen(found < 0 ? usual : found);
}
