import { Readable } from 'node:stream';
import { crc32, gunzipSync, gzipSync } from 'node:zlib';
import { compress } from '@cloudpss/zstd/wasm';
import { describe, expect, test } from 'vitest';
import { decompressed } from '../../../src/lib/content/compression.js';
import type { ContentError } from '../../../src/lib/content/content-error.js';

/** Like a reader of a file, it uses its buffer again. */
async function* chunksOf(bytes: Buffer, size: number): AsyncGenerator<Buffer> {
  const buffer = Buffer.alloc(size);
  for (let at = 0; at < bytes.length; at += size)
    yield await Promise.resolve(buffer.subarray(0, bytes.copy(buffer, 0, at)));
}

async function read(bytes: Buffer, size = 65_536): Promise<{ text: string; code?: string }> {
  let text = '';
  try {
    for await (const chunk of decompressed(chunksOf(bytes, size))) text += chunk.toString('latin1');
    return { text };
  } catch (error) {
    return { text, code: (error as ContentError).code };
  }
}

const zstd = (text: string | Buffer): Buffer => Buffer.from(compress(Buffer.from(text), 1));
const gzip = (text: string | Buffer): Buffer => gzipSync(text);
const longText = Array.from({ length: 60_000 }, (_, index) => `line ${index}\n`).join('');

describe.each([
  ['gzip', gzip],
  ['zstd', zstd],
])('%s', (_name, pack) => {
  test.each([1, 7, 1000])('all members are read, in chunks of %i bytes', async (size) => {
    const archive = Buffer.concat([pack('one\ntw'), pack(''), pack('o\n'.repeat(50))]);
    expect(await read(archive, size)).toEqual({ text: `one\ntw${'o\n'.repeat(50)}` });
  });

  test('a long archive, and one that was compressed again', async () => {
    expect(await read(pack(longText))).toEqual({ text: longText });
    expect(await read(gzip(pack(longText)))).toEqual({ text: longText });
  });

  test('wherever the second member is cut off, the first is read and the cut is reported', async () => {
    const second = pack('two\n');
    for (let bytes = 1; bytes < second.length; bytes += 1) {
      const { text, code } = await read(Buffer.concat([pack('one\n'), second.subarray(0, bytes)]));
      expect([text.slice(0, 4), code]).toEqual(['one\n', 'ARCHIVE_TRUNCATED']);
    }
  });

  test.each(['plain text\n', '\0\0\0\0text\n'])('%j behind the archive is not ignored', async (rest) => {
    for (const size of [1, 1000])
      expect((await read(Buffer.concat([pack('one\n'), Buffer.from(rest)]), size)).code).toBe('ARCHIVE_DAMAGED');
  });

  test('output is made as it is taken, whatever the ratio', async () => {
    const gigabyte = Buffer.concat(new Array<Buffer>(1024).fill(pack(Buffer.alloc(2 ** 20, 'a'))));
    let givenBytes = 0;
    async function* counted(): AsyncGenerator<Buffer> {
      for await (const chunk of chunksOf(gigabyte, 4096)) {
        givenBytes += chunk.length;
        yield chunk;
      }
    }
    const content = decompressed(counted());
    expect(((await content.next()).value as Buffer).length).toBeLessThanOrEqual(128 * 1024);
    expect(givenBytes).toBe(4096);
    await content.return(undefined);
  });
});

test('gzip: padding with zeros is no damage, a wrong checksum is', async () => {
  const archive = gzip('one\n');
  for (const size of [1, 1000])
    expect(await read(Buffer.concat([archive, Buffer.alloc(30)]), size)).toEqual({ text: 'one\n' });
  expect((await read(archive.fill(0, archive.length - 8, archive.length - 4))).code).toBe('ARCHIVE_DAMAGED');
});

test('gzip: all content comes before the error about what follows it', async () => {
  const archive = gzip(longText);
  for (const rest of ['junk\n', '\x1f\x8bjunk and more junk'])
    for (const size of [1000, archive.length - 8, 2 ** 20]) {
      const { text, code } = await read(Buffer.concat([archive, Buffer.from(rest, 'latin1')]), size);
      expect([text.length, code]).toEqual([longText.length, 'ARCHIVE_DAMAGED']);
    }
});

test('gzip: a header with extra data, a name, a comment and a checksum', async () => {
  const header = Buffer.from('\x1f\x8b\x08\x1e\0\0\0\0\0\x03\x04\0ab\0\0app.log\0note\0', 'latin1');
  const checksum = crc32(header);
  const archive = Buffer.concat([header, Buffer.from([checksum, checksum >> 8]), gzip('one\n').subarray(10)]);
  expect(String(gunzipSync(archive))).toBe('one\n');
  for (const size of [1, 3, 1000]) expect(await read(archive, size)).toEqual({ text: 'one\n' });
  expect((await read(archive.fill('A', 16, 17))).code).toBe('ARCHIVE_DAMAGED');
});

test('zstd: skippable frames, and a streamed frame with a checksum as the zstd command writes it', async () => {
  const frame = Buffer.from('28b52ffd04582100006f6e650adf166809', 'hex');
  const archive = Buffer.concat([Buffer.from('502a4d18020000000102', 'hex'), frame]);
  for (const size of [1, 1000]) expect(await read(archive, size)).toEqual({ text: 'one\n' });
  expect(await read(frame.fill(0, frame.length - 4))).toEqual({ text: 'one\n', code: 'ARCHIVE_DAMAGED' });
});

test.each(['', '(', 'BZh9 is text\n', 'PK\n'])('%j is no archive', async (text) => {
  expect(await read(Buffer.from(text), 1)).toEqual({ text });
});

test.each(['\xfd7zXZ\0\0', 'BZh91AY&SY', 'PK\x03\x04'])('the archive %j is refused', async (head) => {
  expect(await read(Buffer.from(head, 'latin1'))).toEqual({ text: '', code: 'FORMAT_UNSUPPORTED' });
});

test('a short line in an open pipe is not held up', async () => {
  const pipe = new Readable({ read: () => undefined });
  pipe.push('B\n');
  expect(String((await decompressed(pipe).next()).value)).toBe('B\n');
});
