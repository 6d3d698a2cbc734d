/** Which hash slot a stream belongs to; the partition table says which partition has the slot. */
import { encodeUtf8 } from './bytes.js';
import type { Crc32 } from './ports/environment.js';
import { shardIndexOf, topicOfStream } from './shards.js';

/**
 * The hash slot of a stream, 0 to `slotCount` - 1: CRC-32 of the name's UTF-8 bytes, modulo. Never to be changed.
 *
 * The further shards of a topic take the slots next to that of the first. Slots are dealt out to partitions in turn, so no
 * two shards share a partition while there are enough. They count towards the middle of the table, because its last slot
 * and its first may belong to the same partition.
 */
export function slotOf(name: string, slotCount: number, crc32: Crc32): number {
  const first = crc32(encodeUtf8(topicOfStream(name))) % slotCount;
  const distance = shardIndexOf(name) % slotCount;
  return (first + (first < slotCount / 2 ? distance : slotCount - distance)) % slotCount;
}
