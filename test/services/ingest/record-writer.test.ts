import { deflateRawSync, deflateSync, gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Codec } from '../../../src/lib/base/ports/compressor.js';
import type { Compressor } from '../../../src/lib/base/ports/compressor.js';
import { shardOfKey } from '../../../src/lib/base/shards.js';
import type { Format } from '../../../src/services/ingest/format.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { compressZstd, decompressZstd } from '../../../src/lib/zstd/sync.js';
import { defaultStreamsLimits } from '../../../src/core/streams/common/limits.js';
import { verifyBatch } from '../../../src/core/streams/format/record-batch.js';
import { decodeRecords } from '../../support/ingest.js';
import { rounds } from '../../support/rounds.js';

interface Given {
  readonly text: string;
  readonly timestamp?: bigint | undefined;
  readonly attributes?: [string, string][];
  readonly labels?: Record<string, string> | undefined;
  readonly key?: string;
}

const given: Format<Given[]> = {
  name: 'given',
  decode(_body, out, records) {
    for (const { text, timestamp, attributes = [], labels, key } of records) {
      out.begin();
      out.text(text);
      if (timestamp !== undefined) out.timestamp(timestamp);
      for (const [name, value] of attributes) out.attribute(name, value);
      out.end(labels && out.labels(Object.entries(labels)), key);
    }
  },
};

const whole: Format = {
  name: 'whole',
  decode(body, out) {
    out.begin();
    out.value(body);
    out.end();
  },
};

const compressor: Compressor = {
  compress: (_codec, bytes) => Promise.resolve(compressZstd(bytes)),
  decompress: (_codec, bytes, max) => Promise.resolve(decompressZstd(bytes, max)!),
};

const word = (maxLength: number) => fc.string({ unit: 'binary', maxLength, size: 'max' });
const anyRecord = fc.record({
  text: word(200),
  timestamp: fc.option(fc.bigInt({ min: -(2n ** 63n), max: 2n ** 63n - 1n }), { nil: undefined }),
  attributes: fc.array(fc.tuple(word(6), word(40)), { maxLength: 6 }),
  labels: fc.option(fc.dictionary(fc.constantFrom('host', 'app', 'é', 'zone'), word(30)), { nil: undefined }),
});

describe('the record writer', () => {
  test('what it writes comes back as it was given', () => {
    const property = fc.property(fc.array(anyRecord, { maxLength: 30 }), (records) => {
      const stored = decodeRecords(given, '', records).records;
      expect(
        stored.map(({ text, timestamp, attributeList, labels }) => [text, timestamp, attributeList, labels]),
      ).toEqual(records.map(({ text, timestamp, attributes, labels }) => [text, timestamp, attributes, { ...labels }]));
    });
    fc.assert(property, { numRuns: rounds(30, 300) });
  });

  test('the append takes every batch, however small the limits, and each record is stored or counted', async () => {
    const limits = {
      ...defaultStreamsLimits,
      recordBytesMax: 700,
      batchBytesMax: 800,
      batchRecordsMax: 3,
      attributesPerRecordMax: 5,
      attributeBytesPerRecordMax: 300,
      labelledAttributesPerRecordMax: 4,
      labelsPerSetMax: 3,
      labelBytesPerSetMax: 150,
    };
    const tools = { compressor, crc32: nodeEnvironmentParts.crc32, limits };
    const property = fc.asyncProperty(
      fc.array(anyRecord, { maxLength: 30 }),
      fc.boolean(),
      async (records, hasLabelCodec) => {
        const routing = { shardCount: 3, hasLabelCodec };
        const written = decodeRecords(given, '', records, { limits: { records: limits }, routing });
        expect(written.records.length + written.rejected).toBe(records.length);
        for (const { compressed, ...sizes } of written.shards.flatMap(({ batches }) => batches)) {
          await verifyBatch(
            { ...sizes, codec: hasLabelCodec ? Codec.zstdLabels : Codec.zstd, payload: compressed },
            tools,
          );
        }
      },
    );
    await fc.assert(property, { numRuns: rounds(60, 600) });
  });

  test('a record over the limit is named, and its neighbours are kept', () => {
    const written = decodeRecords(given, '', [{ text: 'a' }, { text: 'x'.repeat(2 ** 20 + 1) }, { text: 'b' }]);
    expect(written.records.map(({ text }) => text)).toEqual(['a', 'b']);
    expect(written.problems).toEqual([
      { reason: 'RECORD_TOO_LARGE', message: 'record 2: it has 1048577 bytes, limits.recordBytes is 1048576' },
    ]);
  });

  test('labels take their bytes once a batch', () => {
    const labels = { pod: 'p'.repeat(1000) };
    const { shards } = decodeRecords(
      given,
      '',
      Array.from({ length: 500 }, () => ({ text: 'line', labels })),
    );
    expect(shards[0]?.batches.map(({ uncompressedBytes }) => uncompressedBytes < 7000)).toEqual([true]);
  });

  test('below the feature level of labels they come first among the attributes', () => {
    const record = { text: 'a', attributes: [['level', 'info']], labels: { host: 'h' } } satisfies Given;
    const [stored] = decodeRecords(given, '', [record], { routing: { hasLabelCodec: false } }).records;
    expect(stored?.labels).toEqual({});
    expect(stored?.attributeList.flat()).toEqual(['host', 'h', 'level', 'info']);
  });

  test('a key chooses the shard, else the labels in any order, else the request; a producer overrides all', () => {
    const hosts = Array.from({ length: 40 }, (_, index) => `host-${index}`);
    const records = hosts.flatMap((host) => [
      { text: `key ${host}`, key: host, labels: { host: 'same' } },
      { text: `first ${host}`, labels: { host, app: 'a' } },
      { text: `second ${host}`, labels: { app: 'a', host } },
      { text: `plain ${host}` },
    ]);
    const routing = { shardCount: 4, defaultShard: 2 };
    const shards = new Map(
      decodeRecords(given, '', records, { routing }).records.map(({ text, shard }) => [text, shard]),
    );
    for (const host of hosts) {
      expect(shards.get(`key ${host}`)).toBe(shardOfKey(host, 4));
      expect(shards.get(`second ${host}`)).toBe(shards.get(`first ${host}`));
      expect(shards.get(`plain ${host}`)).toBe(2);
    }
    expect(new Set(hosts.map((host) => shards.get(`first ${host}`))).size).toBe(4);
    const pinned = decodeRecords(given, '', records, { routing: { ...routing, isPinned: true } });
    expect(pinned.shards.map(({ shard }) => shard)).toEqual([2]);
  });

  test('an attribute that is not UTF-8 is stored with replacements, and marked', () => {
    const raw: Format = {
      name: 'raw',
      decode(body, out) {
        out.begin();
        out.rawAttribute(body, 0, 1, body, 1, body.length);
        out.end();
      },
    };
    expect(decodeRecords(raw, Buffer.from('kcaf\xe9', 'latin1'), undefined).records[0]?.attributes).toEqual({
      k: 'caf\ufffd',
      parse_error: expect.stringContaining('U+FFFD') as string,
    });
  });

  test('a time beyond 64 bits is kept as an attribute', () => {
    const [stored] = decodeRecords(given, '', [{ text: 'a', timestamp: 2n ** 63n }]).records;
    expect([stored?.timestamp, stored?.attributes]).toEqual([
      undefined,
      { timestamp_unix_nanos: '9223372036854775808' },
    ]);
  });

  test('a body whose records grow far beyond it is refused', () => {
    const records = Array.from({ length: 9 }, () => ({ text: 'x'.repeat(1024) }));
    expect(() => decodeRecords(given, '', records, { limits: { bodyBytes: 1024 } })).toThrow(
      /8 times ingest.bodyBytes/,
    );
  });
});

describe.each([
  ['gzip', (bytes: Buffer) => Buffer.concat([gzipSync(bytes.subarray(0, 5)), gzipSync(bytes.subarray(5))])],
  ['deflate', (bytes: Buffer) => deflateSync(bytes)],
  ['Deflate', (bytes: Buffer) => deflateRawSync(bytes)],
  ['zstd', (bytes: Buffer) => Buffer.concat([compressZstd(bytes.subarray(0, 5)), compressZstd(bytes.subarray(5))])],
])('a body in %s', (name, compress) => {
  const content = Buffer.from('the same line again. '.repeat(200));
  const decode = (body: Buffer, bodyBytes: number) =>
    decodeRecords(whole, body, undefined, { encodings: [name], limits: { bodyBytes } }).records;

  test('is taken up to the limit exactly', () => {
    expect(decode(compress(content), content.length)[0]?.value).toEqual(content);
    expect(() => decode(compress(content), content.length - 1)).toThrow(
      /decompressed body has more than .*ingest.bodyBytes/,
    );
  });

  test('is refused when it is cut short', () => {
    expect(() => decode(compress(content).subarray(0, -3), 2 ** 20)).toThrow(/cannot be decompressed/);
  });
});

test('an unknown encoding is refused by name', () => {
  expect(() => decodeRecords(whole, 'x', undefined, { encodings: ['br'] })).toThrow(/"br" is none of .*gzip/);
});
