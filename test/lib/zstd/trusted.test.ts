import { expect, test } from 'vitest';
import { CompressionError } from '../../../src/lib/base/ports/compressor.js';
import { compressZstd } from '../../../src/lib/zstd/sync.js';
import { decompressTrustedInto } from '../../../src/lib/zstd/trusted.js';

test.each([10, 20_000])('%i lines come back from one frame or several, and only in their own size', (count) => {
  const text = Buffer.from(Array.from({ length: count }, (_, at) => `line ${at}\n`).join(''));
  const several = Buffer.concat([text.subarray(0, 9), text.subarray(9)].map(compressZstd));
  for (const frames of [compressZstd(text), several]) {
    const content = Buffer.alloc(text.length);
    decompressTrustedInto(frames, content);
    expect(content.equals(text)).toBe(true);
    expect(() => decompressTrustedInto(frames.subarray(0, -3), content)).toThrow(CompressionError);
    for (const size of [text.length - 1, text.length + 1])
      expect(() => decompressTrustedInto(frames, Buffer.alloc(size))).toThrow(CompressionError);
  }
});
