import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { slotOf } from '../../../src/lib/base/hash-slot.js';
import { shardIndexOf, shardName, shardOfKey, topicOfStream, topicShardsMax } from '../../../src/lib/base/shards.js';
import { slotCount } from '../../../src/core/metadata/common/limits.js';
import { initialSlotPattern, slotsOfPattern } from '../../../src/core/metadata/common/slots.js';

test("a shard's name says its topic and its index", () => {
  expect([0, 1, 255].map((index) => shardName('a/web', index))).toEqual(['a/web', 'a/web#1', 'a/web#255']);
  for (let index = 0; index < topicShardsMax; index++) {
    const name = shardName('a/web', index);
    expect([topicOfStream(name), shardIndexOf(name)]).toEqual(['a/web', index]);
  }
});

test.each(['web#0', 'web#01', 'web#', 'web#-1', 'web#1x', 'web#256', 'web#1000', 'web#1\n'])(
  '%j is no shard',
  (name) => {
    expect([topicOfStream(name), shardIndexOf(name)]).toEqual([name, 0]);
  },
);

// What org.apache.kafka.common.utils.Utils.murmur2 answers.
test.each([
  ['21', -973932308],
  ['foobar', -790332482],
  ['a-little-bit-long-string', -985981536],
  ['a-little-bit-longer-string', -1486304829],
  ['lkjh234lh9fiuh90y23oiuhsafujhadof229phr9h19h89h8', -58897971],
  ['abc', 479470107],
  ['', 275646681],
])('the key %j goes to the shard that Kafka chooses', (key, hash) => {
  for (const count of [1, 7, 2 ** 31]) {
    expect(shardOfKey(key, count)).toBe((hash & 0x7fff_ffff) % count);
    expect(shardOfKey(Buffer.from(key), count)).toBe((hash & 0x7fff_ffff) % count);
  }
});

test('a first shard has the slot that streams always had', () => {
  for (const name of ['web', 'büro/7', 'x']) expect(slotOf(name, slotCount, crc32)).toBe(crc32(name) % slotCount);
});

test.each([3, 7, 8, 12])('%i shards on as many partitions lie in one each, wherever the first lies', (count) => {
  const partitions = slotsOfPattern(initialSlotPattern(count));
  for (const first of [0, 1, slotCount / 2 - 1, slotCount / 2, slotCount - 2, slotCount - 1]) {
    const slots = Array.from({ length: count }, (_, index) => slotOf(shardName('web', index), slotCount, () => first));
    expect(new Set(slots.map((slot) => partitions[slot])).size).toBe(count);
  }
});
