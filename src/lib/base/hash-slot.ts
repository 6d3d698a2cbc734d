/** Maps a stream to its hash slot. The partition table maps slots to partitions. */
import { encodeUtf8 } from './bytes.js';
import type { Crc32 } from './ports/environment.js';
import { shardIndexOf, topicOfStream } from './shards.js';

/**
 * Returns the hash slot of a stream: the CRC-32 of its name in UTF-8, modulo `slotCount`. This mapping must never
 * change.
 *
 * A topic's other shards take the slots next to the first shard's. Slots are assigned to partitions round-robin, so no
 * two shards share a partition if there are enough partitions. Shards count towards the middle of the table, because
 * its last and first slots may belong to the same partition.
 */
export function slotOf(name: string, slotCount: number, crc32: Crc32): number {
  const first = crc32(encodeUtf8(topicOfStream(name))) % slotCount;
  const distance = shardIndexOf(name) % slotCount;
  return (first + (first < slotCount / 2 ? distance : slotCount - distance)) % slotCount;
}
