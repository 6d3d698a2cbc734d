import { expect, test } from 'vitest';
import { asSeq } from '../../../../src/lib/base/ids.js';
import { decodeStreamValue, encodeStreamValue } from '../../../../src/core/streams/format/index-values.js';
import { decodeCommand } from '../../../../src/core/streams/commands/codec.js';
import { encodeCommand, requireStream } from '../../../../src/core/streams/index.js';
import type { Sharding, StreamsCommand, StreamsResult } from '../../../../src/core/streams/index.js';
import { TestPartition } from '../support/partition.js';

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const reasonOf = (result: StreamsResult): string => (result.type === 'refused' ? result.reason : result.type);

const config = { retentionAgeMs: 1, retentionBytes: 2 };
const sharding: Sharding = { topicId: 9, revision: 1, shardCount: 3, plannedShards: 4, isDeleting: false };
const creation = { name: 'w', epoch: 7, config, fencingToken: '', ifNotExists: true, streamsMax: 5 };
const createShard: StreamsCommand = { type: 'create-shard', ...creation, sharding };
const updateShard = (streamId: number, expectedRevision: number, changes: Partial<Sharding>): StreamsCommand => ({
  type: 'update-shard',
  streamId,
  expectedRevision,
  retentionAgeMs: undefined,
  retentionBytes: 6,
  sharding: { ...sharding, ...changes },
});

test.each<[StreamsCommand, string, string]>([
  [createShard, '50', '9e0100 a177 07 01 02 a0 c3 05 09010304c2'],
  [updateShard(8, 0, { isDeleting: true }), '51', '9b0100 08 00 c0 06 09010304c3'],
  [{ type: 'delete-shard', streamId: 8 }, '52', '930100 08'],
])('$type has its bytes, and needs feature level 2', (command, type, spaced) => {
  const header = spaced.replaceAll(' ', '');
  const length = (header.length / 2).toString(16).padStart(8, '0');
  expect(hex(encodeCommand(command, { timeMs: 0, featureLevel: 2 }))).toBe(`01${type}${length}${header}`);
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 1 })).toThrow(/needs feature level 2/);
});

test('the value of a shard is that of a restored stream, and the sharding behind it', () => {
  const numbers = { createdMs: 1, firstSeq: 2, nextSeq: 3, bytesBefore: 4, bytesThrough: 5, lastAppendMs: 6 };
  const forks = [{ epoch: 5, seq: asSeq(2) }];
  const restored = { name: 'w', epoch: 7, config, fencingToken: '', producerCount: 0, ...numbers, forks };
  const shard = { ...restored, sharding: { ...sharding, isDeleting: true } };
  const behind = ['0000000000000009', '0000000000000001', '00000003', '00000004', '01'].join('');
  expect(hex(encodeStreamValue(shard))).toBe(`03${hex(encodeStreamValue(restored)).slice(2)}${behind}`);
  for (const value of [shard, { ...shard, forks: [] }])
    expect(decodeStreamValue(encodeStreamValue(value))).toEqual(value);
});

const unindexed = { ...config, indexDisabled: true };
const unfenced = { fencingToken: undefined, expectedFencingToken: undefined };

test.each<[StreamsCommand, string]>([
  [{ type: 'create-stream', ...creation, config: unindexed }, '9a0100 a177 07 01 02 a0 c3 05 c3'],
  [{ type: 'update-stream', streamId: 8, indexDisabled: false, ...unfenced }, '980100 08 c0 c0 c0 c0 c2'],
  [{ type: 'create-shard', ...creation, config: unindexed, sharding }, '9f0100 a177 07 01 02 a0 c3 05 09010304c2 c3'],
  [
    { type: 'update-shard', streamId: 8, expectedRevision: 0, indexDisabled: true, sharding },
    '9c0100 08 00 c0 c0 09010304c2 c3',
  ],
])('$type ends with the switch of the index, from feature level 2 on', (command, header) => {
  const entry = encodeCommand(command, { timeMs: 0, featureLevel: 2 });
  expect(hex(entry.subarray(6))).toBe(header.replaceAll(' ', ''));
  expect(decodeCommand(entry).command).toEqual(command);
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 1 })).toThrow(/needs feature level 2/);
});

test('the value of a stream without a search index says whether a sharding follows', () => {
  const numbers = { createdMs: 1, firstSeq: 2, nextSeq: 3, bytesBefore: 4, bytesThrough: 5, lastAppendMs: 6 };
  const plain = { name: 'w', epoch: 7, config, fencingToken: '', producerCount: 0, ...numbers, forks: [] };
  const off = { ...plain, config: unindexed };
  const common = hex(encodeStreamValue(plain)).slice(2);
  const behind = ['0000000000000009', '0000000000000001', '00000003', '00000004', '00'].join('');
  expect(hex(encodeStreamValue({ ...plain, config: { ...config, indexDisabled: false } }))).toBe(`01${common}`);
  expect(hex(encodeStreamValue(off))).toBe(`04${common}0000`);
  expect(hex(encodeStreamValue({ ...off, sharding }))).toBe(`04${common}0001${behind}`);
  for (const value of [off, { ...off, sharding, forks: [{ epoch: 5, seq: asSeq(2) }] }])
    expect(decodeStreamValue(encodeStreamValue(value))).toEqual(value);
});

test.each<[StreamsCommand, string]>([
  [
    { type: 'create-stream', ...creation, config: { ...config, time: 'dmy' } },
    '9c0100 a177 07 01 02 a0 c3 05 c0 a3646d79 c0',
  ],
  [
    { type: 'update-stream', streamId: 8, indexDisabled: true, time: '', timeZone: 'UTC', ...unfenced },
    '9a0100 08 c0 c0 c0 c0 c3 a0 a3555443',
  ],
])('$type ends with the time setting, from feature level 3 on', (command, header) => {
  const entry = encodeCommand(command, { timeMs: 0, featureLevel: 3 });
  expect(hex(entry.subarray(6))).toBe(header.replaceAll(' ', ''));
  expect(decodeCommand(entry).command).toEqual(command);
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 2 })).toThrow(/needs feature level 3/);
});

test('the value of a stream with a time setting ends with the switch of the index and that setting', () => {
  const numbers = { createdMs: 1, firstSeq: 2, nextSeq: 3, bytesBefore: 4, bytesThrough: 5, lastAppendMs: 6 };
  const plain = { name: 'w', epoch: 7, config, fencingToken: '', producerCount: 0, ...numbers, forks: [] };
  const timed = { ...plain, config: { ...config, time: 'dmy' } };
  expect(hex(encodeStreamValue(timed))).toBe(`05${hex(encodeStreamValue(plain)).slice(2)}0000000003646d790000`);
  for (const value of [timed, { ...plain, sharding, config: { ...unindexed, timeZone: 'UTC' } }])
    expect(decodeStreamValue(encodeStreamValue(value))).toStrictEqual(value);
});

test.each<[StreamsCommand, string]>([
  [
    { type: 'create-stream', ...creation, config: { ...config, localBytes: 9 } },
    '9e0100 a177 07 01 02 a0 c3 05 c0 c0 c0 c0 09',
  ],
  [{ type: 'update-stream', streamId: 8, localAgeMs: 0, ...unfenced }, '9c0100 08 c0 c0 c0 c0 c0 c0 c0 00 c0'],
])('$type ends with the local limits, from feature level 3 on', (command, header) => {
  const entry = encodeCommand(command, { timeMs: 0, featureLevel: 3 });
  expect(hex(entry.subarray(6))).toBe(header.replaceAll(' ', ''));
  expect(decodeCommand(entry).command).toEqual(command);
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 2 })).toThrow(/needs feature level 3/);
});

test('the value of a stream with local limits ends with them, and limits of 0 take no bytes', () => {
  const numbers = { createdMs: 1, firstSeq: 2, nextSeq: 3, bytesBefore: 4, bytesThrough: 5, lastAppendMs: 6 };
  const plain = { name: 'w', epoch: 7, config, fencingToken: '', producerCount: 0, ...numbers, forks: [] };
  const tiered = { ...plain, config: { ...config, localBytes: 2 ** 40 } };
  const behind = ['00', '00', '00', '0000', '0000', '0000000000000000', '0000010000000000'].join('');
  expect(hex(encodeStreamValue(tiered))).toBe(`06${hex(encodeStreamValue(plain)).slice(2)}${behind}`);
  expect(encodeStreamValue({ ...plain, config: { ...config, localAgeMs: 0 } })).toEqual(encodeStreamValue(plain));
  for (const value of [tiered, { ...plain, sharding, config: { ...unindexed, time: 'dmy', localAgeMs: 5 } }])
    expect(decodeStreamValue(encodeStreamValue(value))).toStrictEqual(value);
});

test('a change that another one has overtaken changes nothing', async () => {
  const partition = new TestPartition();
  const { id } = partition.create('w');
  const unconditional = {
    retentionAgeMs: 5,
    retentionBytes: 5,
    fencingToken: undefined,
    expectedFencingToken: undefined,
  };
  // All of them were proposed while the stream had one shard.
  const results = partition.group([
    updateShard(id, 0, {}),
    updateShard(id, 0, { shardCount: 2 }),
    { type: 'update-stream', streamId: id, ...unconditional },
    { type: 'delete-stream', streamId: id, expectedEpoch: undefined },
    { ...createShard, sharding: { ...sharding, topicId: 1 } },
  ]);
  expect(results.map(reasonOf)).toEqual([
    'stream-updated',
    'TOPIC_CHANGE_INTERRUPTED',
    'STREAM_IS_SHARD',
    'STREAM_IS_SHARD',
    'stream-created',
  ]);
  await partition.restart();
  expect(partition.view('w')).toMatchObject({ id, sharding, config: { retentionAgeMs: 0, retentionBytes: 6 } });
});

test('a topic that is being deleted is not found, and a late deletion spares a new one of its name', () => {
  const partition = new TestPartition();
  partition.run(createShard);
  const { id } = partition.view('w');
  partition.run(updateShard(id, 1, { revision: 2, isDeleting: true }));
  expect(() => requireStream(partition.machine, 'w')).toThrow(/is being deleted/);
  const deletion: StreamsCommand = { type: 'delete-shard', streamId: id };
  const results = partition.group([deletion, createShard, deletion]);
  expect(results.map(reasonOf)).toEqual(['stream-deleted', 'stream-created', 'STREAM_NOT_FOUND']);
  expect(requireStream(partition.machine, 'w').sharding).toEqual(sharding);
});

const guarded = { retentionAgeMs: 0, retentionBytes: 0, protected: true };

test.each<[StreamsCommand, string]>([
  [{ type: 'create-stream', ...creation, config: guarded }, 'dc0012 0100 a177 07 00 00 a0 c3 05 c0c0c0c0c0c0c0 c2 c3'],
  [
    { type: 'update-stream', streamId: 8, protected: false, ...unfenced },
    'dc0010 0100 08 c0c0c0c0 c0c0c0c0c0c0c0 c2 c2',
  ],
  [{ type: 'set-first-seq', streamId: 8, firstSeq: 3, unlessProtected: true }, '960100 08 03 c0 c3'],
])('$type ends with the protection, from feature level 5 on', (command, header) => {
  const entry = encodeCommand(command, { timeMs: 0, featureLevel: 5 });
  expect(hex(entry.subarray(6))).toBe(header.replaceAll(' ', ''));
  expect(decodeCommand(entry).command).toEqual(command);
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 4 })).toThrow(/needs feature level 5/);
});

test('protection refuses what was proposed before it, but not retention, and a further shard still follows its topic', async () => {
  const partition = new TestPartition();
  partition.featureLevel = 5;
  partition.run({ ...createShard, name: 'w#1', config: guarded });
  const further = partition.view('w#1').id;
  const { id: streamId } = partition.create('w');
  const results = partition.group([
    { type: 'update-stream', streamId, protected: true, ...unfenced },
    { type: 'delete-stream', streamId, expectedEpoch: undefined },
    { type: 'set-first-seq', streamId, firstSeq: 0, unlessProtected: true },
    updateShard(streamId, 0, {}),
    { type: 'set-first-seq', streamId, firstSeq: 0 },
    updateShard(further, 1, { revision: 3 }),
    { type: 'delete-shard', streamId: further },
  ]);
  const refusals = ['TOPIC_PROTECTED', 'TOPIC_PROTECTED', 'TOPIC_PROTECTED'];
  expect(results.map(reasonOf)).toEqual([
    'stream-updated',
    ...refusals,
    'first-seq-set',
    'stream-updated',
    'stream-deleted',
  ]);
  await partition.restart();
  expect(partition.view('w').config).toEqual(guarded);
});
