import { describe, expect, test } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { Hit } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import type { QueryBatch } from '../../../../src/services/query/common/records.js';
import { BatchReader } from '../../../../src/services/query/records/batch-reader.js';
import { encodeHit } from '../../../../src/services/query/records/hit.js';
import { appendTimeMs, batchOf, batchOfBytes } from './batches.js';

const appendNanos = BigInt(appendTimeMs) * 1_000_000n;

function read(batch: QueryBatch, reader = new BatchReader('app')): unknown[] {
  const records = [];
  for (reader.open(batch); reader.next();) {
    records.push([
      reader.seq,
      reader.bytes.toString('utf8', reader.start, reader.end),
      reader.timeNanos(),
      Object.fromEntries(reader.labels),
      Object.fromEntries(reader.attributes()),
    ]);
  }
  return records;
}

describe('BatchReader', () => {
  test.each(Object.values(Codec))('reads lines and times of codec %i', (codec) => {
    const times = [0n, 1n, -1n, 2n ** 28n, 2n ** 35n - 1n, 1_766_000_000_123_456_789n, 2n ** 63n - 1n, -(2n ** 63n)];
    const records = [...times, undefined].map((timeNanos, index) => ({ line: 'é'.repeat(index ** 5), timeNanos }));
    expect(read(batchOf(2 ** 40, records, codec))).toEqual(
      records.map(({ line, timeNanos }, at) => [2 ** 40 + at, line, timeNanos ?? appendNanos, { topic: 'app' }, {}]),
    );
  });

  test('gives labels and attributes the names of LogQL, each once', () => {
    const labels = { 'a.b': 'first', a_b: 'second', topic: 'own', empty: '' };
    const attributes = { 'a-b': 'x', topic: 'y', '1st': 'z', empty: 'no' };
    const reader = new BatchReader('app');
    read(batchOf(0, [{ line: '', labels: { earlier: 'batch' } }]), reader);
    expect(read(batchOf(0, [{ line: 'l', labels, attributes }]), reader)).toEqual([
      [
        0,
        'l',
        appendNanos,
        { topic: 'app', a_b: 'first', topic_extracted: 'own' },
        { a_b_extracted: 'x', topic_extracted_extracted: 'y', _1st: 'z', empty: 'no' },
      ],
    ]);
  });

  test('takes fields in any order, long tags and unknown fields', () => {
    const record = [0x20, 7, 0x10, 5, 0x0a, 1, 0x78, 0x2d, 0, 0, 0, 0, 0x8a, 0, 0x81, 0, 0x79];
    const bytes = Uint8Array.from([0x12, 1, 0xff, 0x8a, 0, record.length, ...record, 0x18, 0x0a, 0x0a, 0]);
    expect(read(batchOfBytes(3, 2, bytes, Codec.zstd))).toEqual([
      [3, 'y', 5n, { topic: 'app' }, {}],
      [4, '', appendNanos, { topic: 'app' }, {}],
    ]);
  });

  test('jumps to an offset or a seq, past the label sets on the way', () => {
    const records = ['a', 'b', 'c', 'd'].map((name) => ({ line: `line ${name}`, labels: { name } }));
    const reader = new BatchReader('app');
    reader.open(batchOf(10, records));
    expect(reader.nextFrom(reader.bytes.indexOf('line b'), 0)).toBe(true);
    expect([reader.seq, reader.labels.get('name')]).toEqual([11, 'b']);
    expect(reader.nextFrom(0, 13)).toBe(true);
    expect([reader.seq, reader.labels.get('name')]).toEqual([13, 'd']);
    expect([reader.next(), reader.next()]).toEqual([false, false]);
  });

  test('refuses a batch that is not what its header says', () => {
    const batch = batchOf(0, [{ line: 'one' }]);
    for (const change of [{ recordCount: 2 }, { uncompressedBytes: 99 }, { payload: batch.payload.subarray(1) }]) {
      expect(() => read({ ...batch, ...change })).toThrow(expect.objectContaining({ reason: 'DATA_CORRUPT' }));
    }
  });
});

test('encodeHit writes what the generated code reads', () => {
  const record = new BatchReader('app');
  record.open(batchOf(2 ** 40, [{ line: 'x', timeNanos: -5n, attributes: { user: '张'.repeat(50) } }]));
  record.next();
  const line = Buffer.alloc(100_000, 0xff);
  const fields = { labels: new Map([['a', 'b']]), attributes: record.attributes(), parsed: new Map([['p', 'q']]) };
  const hit = encodeHit({ record, line: () => line, lineBytes: () => 0, label: () => '', fields: () => fields }, 300);
  expect(hit).toMatchObject({ timeNanos: -5n, seq: 2 ** 40 });
  const decoded = Hit.decode(hit.bytes);
  expect(line.equals(decoded.line)).toBe(true);
  expect({ ...decoded, line: undefined }).toEqual({
    topic: 'app',
    shard: 300,
    seq: 2 ** 40,
    timeUnixNanos: '-5',
    labels: [{ key: 'a', value: 'b' }],
    attributes: [{ key: 'user', value: '张'.repeat(50) }],
    parsed: [{ key: 'p', value: 'q' }],
  });
});
