import { beforeAll, describe, expect, it } from 'vitest';
import { CompressionError } from '../../../src/lib/base/ports/compressor.js';
import { level, loadWasm } from '../../../src/lib/zstd/bindings.js';
import { zstdBytesMax } from '../../../src/lib/zstd/frame.js';
import { compressZstd, compressZstdInto, decompressZstdInto, preferNativeZstd } from '../../../src/lib/zstd/sync.js';
import { isLinux } from '../../support/linux.js';

const wasm = await loadWasm();
const lineOf = (_: unknown, at: number): string => `GET /orders/${(at * 7919) % 10_007} took ${Math.sin(at)} s\n`;
const text = Buffer.from(Array.from({ length: 30_000 }, lineOf).join(''));

describe.runIf(isLinux)('native zstd in a worker', () => {
  beforeAll(() => void expect(preferNativeZstd()).toBe(true));

  // A lost segment is rebuilt to its hash, perhaps by a node that has only WebAssembly.
  it.each([100, 2 ** 14, 100_000, 200_000, 2 ** 20])('makes the same frame of %i bytes as WebAssembly', (size) => {
    const content = text.subarray(3, 3 + size);
    const frame = Buffer.from(wasm.compress(content, level));
    expect(frame.equals(compressZstd(content))).toBe(true);
    const target = Buffer.alloc(5 + zstdBytesMax(size));
    expect(frame.equals(target.subarray(5, compressZstdInto(target, 5, content, level)))).toBe(true);
    const shared = Buffer.from(new SharedArrayBuffer(7 + size), 7);
    decompressZstdInto(frame, shared);
    expect(shared.equals(content)).toBe(true);
  });

  it('refuses a frame that is cut or has another size, and stays within its buffer', () => {
    const frame = compressZstd(text);
    const target = Buffer.alloc(text.length + 1);
    expect(() => decompressZstdInto(frame, target.subarray(0, 50_000))).toThrow(/too small/);
    expect(target.subarray(50_000).some((byte) => byte !== 0)).toBe(false);
    expect(() => decompressZstdInto(frame, target)).toThrow(`it has ${text.length} bytes`);
    for (const end of [0, 9, -1])
      expect(() => decompressZstdInto(frame.subarray(0, end), target.subarray(1))).toThrow(CompressionError);
  });
});
