import { crc32c } from '@node-rs/crc32';
import { compressFrameSync } from 'lz4-napi';
import { compressSync } from 'snappy';
import { expect, test } from 'vitest';
import { decompressZstd } from '../../../src/lib/zstd/sync.js';
import { decompressBody } from '../../../src/services/ingest/content-encoding.js';
import { startTestNode } from '../../support/test-node.js';

const line = 'a line that is sent again and again';
const text = Buffer.from(`${line}\n`.repeat(5000));

function chunk(type: number, data: Buffer): Buffer {
  const head = Buffer.of(type, 0, 0, 0);
  head.writeUIntLE(data.length, 1, 3);
  return Buffer.concat([head, data]);
}

function dataChunk(content: Buffer, isCompressed: boolean): Buffer {
  const crc = crc32c(content);
  const masked = Buffer.alloc(4);
  masked.writeUInt32LE((((crc >>> 15) | (crc << 17)) + 0xa282ead8) >>> 0);
  return chunk(isCompressed ? 0 : 1, Buffer.concat([masked, isCompressed ? compressSync(content) : content]));
}

const identifier = chunk(0xff, Buffer.from('sNaPpY'));
const framed = Buffer.concat([
  identifier,
  dataChunk(text.subarray(0, 60_000), true),
  chunk(0xfe, Buffer.alloc(3)),
  dataChunk(text.subarray(60_000, 120_000), false),
  identifier,
  dataChunk(text.subarray(120_000), true),
]);
const checksums = { contentChecksum: true, blockChecksums: true };

const bodies = [
  ['snappy', compressSync(text)],
  ['snappy', framed],
  ['x-snappy-framed', framed],
  ['lz4', compressFrameSync(text)],
  ['lz4', Buffer.concat([text.subarray(0, 999), text.subarray(999)].map((part) => compressFrameSync(part, checksums)))],
] as const;

test.each(bodies)('%s gives the content up to the limit, and refuses a body that is cut short', (name, body) => {
  expect(decompressBody(body, [name], text.length, decompressZstd).equals(text)).toBe(true);
  expect(() => decompressBody(body, [name], text.length - 1, decompressZstd)).toThrow('ingest.bodyBytes');
  expect(() => decompressBody(body.subarray(0, -5), [name], text.length, decompressZstd)).toThrow(
    'cannot be decompressed',
  );
});

test.each(Object.keys(checksums))('LZ4 with a changed byte is refused by its %s', (name) => {
  const changed = compressFrameSync(text, { [name]: true });
  changed.write('A', changed.indexOf('sent'));
  expect(() => decompressBody(changed, ['lz4'], text.length, decompressZstd)).toThrow('cannot be decompressed');
});

test('framed snappy with a changed byte, or a chunk that may not be skipped, is refused', () => {
  const changed = Buffer.from(framed);
  changed.write('A', 30_000);
  expect(() => decompressBody(changed, ['snappy'], text.length, decompressZstd)).toThrow('checksum');
  const reserved = Buffer.concat([framed, chunk(2, Buffer.alloc(8))]);
  expect(() => decompressBody(reserved, ['snappy'], text.length, decompressZstd)).toThrow('type 2');
});

test("a node takes OTLP in each of the Collector's compressions", async () => {
  const { node, metrics } = await startTestNode({ flags: ['--api-enabled'] });
  const logRecords = Array.from({ length: 4000 }, () => ({ body: { stringValue: line } }));
  const request = Buffer.from(JSON.stringify({ resourceLogs: [{ scopeLogs: [{ logRecords }] }] }));
  const pieces = [0, 1, 2, 3].map((at) => dataChunk(request.subarray(at * 65_536, (at + 1) * 65_536), true));
  const sent = {
    snappy: compressSync(request),
    'x-snappy-framed': Buffer.concat([identifier, ...pieces]),
    lz4: compressFrameSync(request),
  };
  for (const [name, body] of Object.entries(sent)) {
    const headers = { 'content-type': 'application/json', 'content-encoding': name };
    const answer = await fetch(`${node.addresses.api}/v1/logs`, {
      method: 'POST',
      headers,
      body: new Uint8Array(body),
    });
    expect([name, answer.status, await answer.text()]).toEqual([name, 200, expect.stringMatching(/^{}/)]);
  }
  expect(await metrics()).toMatch(/^logboom_ingest_records_total{.*} 12000$/m);
});
