import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { Codec } from '../../../src/base/ports/compressor.js';
import { InlineZstdCompressor } from '../../../src/client/common/inline-zstd.js';

test('frames of any size, made one after the other, declare their content and give it back', async () => {
  const compressor = new InlineZstdCompressor();
  const shared = Buffer.from(new SharedArrayBuffer(600_000)).fill('a line\n').subarray(3);
  for (const content of [Buffer.from('x'), shared, randomBytes(300_000), Buffer.alloc(70_000), Buffer.from('y')])
    for (const frame of [await compressor.compress(Codec.zstd, content), compressor.compressNow(content)])
      expect(content.equals(await compressor.decompress(Codec.zstd, frame as Uint8Array, content.length))).toBe(true);
  compressor.close();
});
