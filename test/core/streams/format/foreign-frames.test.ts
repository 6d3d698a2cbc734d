/** zstd frames as other encoders write them (testdata/README.md), from admission to every reader. */
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { _NapiBindings as native } from '@cloudpss/zstd/napi';
import { afterAll, expect, test } from 'vitest';
import { Codec } from '../../../../src/lib/base/ports/compressor.js';
import { declareContentBytes, zstdContentBytes } from '../../../../src/lib/zstd/frame.js';
import { ClientZstd } from '../../../../src/lib/zstd/client-zstd.js';
import { ServerZstd } from '../../../../src/lib/zstd/server-zstd.js';
import { verifyBatch, type VerifiedBatch } from '../../../../src/core/streams/index.js';
import { SeededRandom } from '../../../integration/support/random.js';
import { TestPartition } from '../support/partition.js';
import { crc, encodeRecordSet, textRecord, tools } from '../support/records.js';

const compressor = new ServerZstd();
const client = new ClientZstd();
afterAll(async () => {
  client.close();
  await compressor.stop();
});

const directory = path.join(import.meta.dirname, 'testdata');
const samples = readdirSync(directory)
  .filter((name) => name.endsWith('.zst'))
  .map((name) => ({ name, count: Number(/\d+/.exec(name)?.[0]), frame: readFileSync(path.join(directory, name)) }));

const recordSetOf = (count: number): Buffer =>
  Buffer.from(
    encodeRecordSet(
      Array.from({ length: count }, (_, index) => textRecord(`line ${index % 50} of a log that repeats itself`)),
    ),
  );

const admit = (payload: Uint8Array, recordCount: number, uncompressedBytes: number): Promise<VerifiedBatch> =>
  verifyBatch({ codec: Codec.zstd, recordCount, uncompressedBytes, payload }, { ...tools, compressor });

/** libzstd's streaming decoder with its default limits, as the client of 0.1.0 and most libraries use it. */
function streamed(frame: Uint8Array): Buffer {
  const decoder = new native.Decompressor();
  const parts: Uint8Array[] = [];
  for (const byte of frame) decoder.data(Buffer.of(byte), (part) => parts.push(part));
  decoder.end((part) => parts.push(part));
  return Buffer.concat(parts);
}

test.each(samples)('$name is accepted, and every reader reads what is stored', async ({ count, frame }) => {
  const content = recordSetOf(count);
  const { payload, contentCrc } = await admit(frame, count, content.length);
  expect(contentCrc).toBe(crc(content));
  expect(zstdContentBytes(payload)).toBe(content.length);
  expect(streamed(payload).equals(content)).toBe(true);
  for (const reader of [compressor, client]) {
    expect(content.equals(await reader.decompress(Codec.zstd, payload, content.length))).toBe(true);
  }
});

test.each(samples)('$name is refused when it holds more or less than the batch says', async ({ count, frame }) => {
  const { length } = recordSetOf(count);
  for (const declared of [1, length - 1, length + 1, 1024 * 1024]) {
    await expect(admit(frame, count, declared)).rejects.toMatchObject({
      reason: 'BATCH_MALFORMED',
      message: expect.stringContaining(`uncompressed_bytes says ${declared}`) as string,
    });
  }
  await expect(admit(frame, count, 2 ** 31)).rejects.toMatchObject({ reason: 'BATCH_TOO_LARGE' });
});

test('a frame that needs no correction is stored without a copy', async () => {
  const content = recordSetOf(4000);
  const frame = await compressor.compress(Codec.zstd, content);
  expect((await admit(frame, 4000, content.length)).payload).toBe(frame);
});

test.each([3, 4000])('%i records that 0.1.0 stored with a window of 2 GiB are readable', async (count) => {
  const content = recordSetOf(count);
  const stored = declareContentBytes(readFileSync(path.join(directory, `cli-long-${count}.zst`)), content.length);
  expect(() => streamed(stored)).toThrow('too much memory');
  // As a node of 0.1.0 sends it.
  expect(content.equals(await client.decompress(Codec.zstd, stored, content.length))).toBe(true);

  const partition = new TestPartition();
  partition.create('s');
  const command = await partition.appendCommand('s', ['replaced'], {}, Codec.zstd);
  partition.run({ ...command, recordCount: count, uncompressedBytes: content.length, payload: stored });
  const request = { start: { type: 'edge' }, direction: 'forward', acceptCodecs: [Codec.zstd] } as const;
  const { slices } = await partition.pages.readPage(partition.store, 's', request);
  expect(streamed(slices[0]!.payload).equals(content)).toBe(true);
});

test('the client reads a frame whose matches reach beyond its window, because the server accepts it', async () => {
  const noise = { value: new SeededRandom(1).bytes(400_000) };
  const content = Buffer.from(encodeRecordSet([noise, noise, noise]));
  const frame = Buffer.from(native.compress(content, 2));
  expect(frame.length).toBeLessThan(content.length / 2);
  expect(frame[4]! & 0x20).toBe(0);
  // 128 KiB.
  frame[5] = 7 << 3;
  const { payload } = await admit(frame, 3, content.length);
  expect(content.equals(await client.decompress(Codec.zstd, payload, content.length))).toBe(true);
});
