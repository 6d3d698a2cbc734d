/** The bytes that Kafka's consumers exchange through their group. Every version begins with these fields; the rest is ignored. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { isSystemStream, topicOfStream, topicShardsMax } from '../../../../lib/base/shards.js';
import type { Shard } from '../../../groups/external-groups.js';
import { KafkaReader, KafkaWriter } from '../wire/bytes.js';
import { array, bytes, int16, int32, string, struct, type KafkaField } from '../wire/schema.js';

export const consumerProtocolType = 'consumer';

/** Members of any other type exchange bytes that name no topics, so their group is reserved by its name. */
export const isReserving = (protocolType = consumerProtocolType): boolean => protocolType !== consumerProtocolType;

export type { Shard };

const subscription = struct({ version: int16, topics: array(string) });
const assignment = struct({ version: int16, topics: array({ name: string, partitions: array(int32) }) });
const encoding = { version: 0, isFlexible: false };

function decode<Value, Init>(field: KafkaField<Value, Init>, encoded: Buffer): Value | undefined {
  try {
    return field.read(
      new KafkaReader(encoded, { elementsMax: encoded.length, textBytesMax: encoded.length }),
      encoding,
    );
  } catch (error) {
    if (isLogboomError(error)) return undefined;
    throw error;
  }
}

function encode<Value, Init>(field: KafkaField<Value, Init>, value: Init): Buffer {
  const writer = new KafkaWriter();
  field.write(writer, value, encoding);
  // Version 0 ends with the user data, which is left empty.
  bytes.write(writer, undefined, encoding);
  return Buffer.concat(writer.finish());
}

/**
 * Returns the subscribed topics, or undefined if the bytes are not a subscription. Names of shards and system streams
 * are omitted, because they are not topics.
 */
export function decodeSubscription(metadata: Buffer): readonly string[] | undefined {
  return decode(subscription, metadata)?.topics.filter((name) => topicOfStream(name) === name && !isSystemStream(name));
}

/** The leader may send anything, so this keeps only the shards that can exist in the member's own topics. */
export function decodeAssignment(encoded: Buffer, subscribed: readonly string[]): Shard[] {
  const topics = new Set(subscribed);
  return (decode(assignment, encoded)?.topics ?? [])
    .filter(({ name }) => topics.has(name))
    .flatMap(({ name, partitions }) => partitions.map((shard) => ({ topic: name, shard })))
    .filter(({ shard }) => shard >= 0 && shard < topicShardsMax);
}

export function encodeSubscription(topics: readonly string[]): Buffer {
  return encode(subscription, { topics });
}

export function encodeAssignment(shards: readonly Shard[]): Buffer {
  const topics = byTopic(shards).map(([name, own]) => ({ name, partitions: own.map(({ shard }) => shard) }));
  return encode(assignment, { topics });
}

export function byTopic<Item extends Shard>(items: readonly Item[]): [string, Item[]][] {
  const topics = new Map<string, Item[]>();
  for (const item of items) {
    const own = topics.get(item.topic) ?? [];
    own.push(item);
    topics.set(item.topic, own);
  }
  return [...topics];
}
