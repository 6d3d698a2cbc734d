import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { Codec, CompressionError } from '../../../src/lib/base/ports/compressor.js';
import { ServerZstd } from '../../../src/lib/zstd/server-zstd.js';
import { contentOfStoredFrame, storedZstdFrame, zstdContentBytes } from '../../../src/lib/zstd/frame.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { readText } from '../../../bench/corpus/corpus.js';
import { loghubFiles } from '../../support/samples/outside-data.js';

const seeded = new SeededRandom(testSeed());

const compressor = new ServerZstd();
afterAll(() => compressor.stop());

const mib = 2 ** 20;
/** Decoders of others: the package's WebAssembly build, and the command where there is one. */
const wasm = await import('@cloudpss/zstd/wasm');
const hasZstd = spawnSync('zstd', ['--version']).status === 0;
const compress = (bytes: Uint8Array): Promise<Uint8Array> => compressor.compress(Codec.zstd, bytes);
const decompress = (bytes: Uint8Array, maxBytes = 64 * mib): Promise<Uint8Array> =>
  compressor.decompress(Codec.zstd, bytes, maxBytes);

describe('what is compressed comes back', () => {
  const text = Buffer.from('2026-11-20 22:33:44 INFO block received from 10.250.1.1\n'.repeat(40_000));
  test.each([0, 1, 100, 8 * 1024, 8 * 1024 + 1, 64 * 1024, 64 * 1024 + 1, mib, 2 * mib])(
    '%d bytes of text and of noise',
    async (size) => {
      for (const bytes of [text.subarray(0, size), seeded.bytes(size)]) {
        const frame = await compress(bytes);
        expect(zstdContentBytes(frame)).toBe(bytes.length);
        expect(Buffer.compare(await decompress(frame, bytes.length), bytes)).toBe(0);
      }
    },
  );

  test('also as a part of a larger buffer, which stays as it is', async () => {
    const frame = await compress(text.subarray(0, mib));
    const padded = Buffer.concat([Buffer.from('head'), frame, Buffer.from('tail')]);
    const view = padded.subarray(4, 4 + frame.length);
    expect((await decompress(view)).length).toBe(mib);
    expect(padded.toString('latin1', 0, 4)).toBe('head');
    expect(view.length).toBe(frame.length);
  });

  test('many at once', async () => {
    const frame = await compress(text.subarray(0, mib));
    const results = await Promise.all(Array.from({ length: 20 }, () => decompress(frame)));
    expect(results.every((result) => result.length === mib)).toBe(true);
  });

  test('codec none passes bytes through, within the limit', async () => {
    const bytes = Uint8Array.of(1, 2, 3);
    expect(await compressor.compress(Codec.none, bytes)).toBe(bytes);
    expect(await compressor.decompress(Codec.none, bytes, 3)).toBe(bytes);
    await expect(compressor.decompress(Codec.none, bytes, 2)).rejects.toThrow(CompressionError);
  });

  test('noise is stored as it is, and what has text between noise is compressed', async () => {
    const noise = seeded.bytes(mib);
    const frame = await compress(noise);
    expect(frame.length).toBeGreaterThan(mib);
    expect(frame.length).toBeLessThan(mib + 64);
    expect(Buffer.compare(frame, storedZstdFrame(noise))).toBe(0);
    const half = Buffer.concat([seeded.bytes(mib / 2), text.subarray(0, mib / 2)]);
    expect((await compress(half)).length).toBeLessThan(0.6 * mib);
  });

  test.each([0, 1, 300, 128 * 1024 - 1, 128 * 1024, 128 * 1024 + 1, 256 * 1024, mib + 5])(
    'a frame that stores %d bytes is one that any decoder reads',
    async (size) => {
      const bytes = seeded.bytes(size);
      const frame = storedZstdFrame(bytes);
      expect(zstdContentBytes(frame)).toBe(size);
      expect(Buffer.compare(await decompress(frame, size), bytes)).toBe(0);
      expect(Buffer.compare(wasm.decompress(frame), bytes)).toBe(0);
      if (hasZstd) expect(execFileSync('zstd', ['-dc'], { input: frame, maxBuffer: 4 * mib }).equals(bytes)).toBe(true);
    },
  );

  const log = loghubFiles().find((file) => file.endsWith('HDFS_2k.log'));
  test('log text shrinks', async () => {
    const bytes = log ? readFileSync(log) : readText().bytes;
    expect((await compress(bytes)).length).toBeLessThan(bytes.length / 4);
  });
});

describe('the JavaScript thread stays free', () => {
  test('while a large frame is decompressed', async () => {
    const frame = await compress(Buffer.alloc(48 * mib, 'abcdefg '));
    let turns = 0;
    const timer = setInterval(() => turns++, 1);
    const startedMs = performance.now();
    await decompress(frame);
    const tookMs = performance.now() - startedMs;
    clearInterval(timer);
    // A synchronous call of this length would let no timer fire at all.
    if (tookMs > 20) expect(turns).toBeGreaterThan(3);
  });
});

/** A frame of one RLE block after another: 4 bytes each for 128 KiB. */
function bomb(blocks: number, declaredBytes: number): Buffer {
  const header = Buffer.alloc(4 + 1 + 1 + 8);
  header.writeUInt32LE(0xfd2fb528, 0);
  header[4] = 0xc0;
  header[5] = 0x70;
  header.writeBigUInt64LE(BigInt(declaredBytes), 6);
  const body = Buffer.alloc(4 * blocks);
  for (let index = 0; index < blocks; index++) {
    const last = index === blocks - 1 ? 1 : 0;
    body.writeUIntLE(last | (1 << 1) | ((128 * 1024) << 3), index * 4, 3);
    body[index * 4 + 3] = 0x61;
  }
  return Buffer.concat([header, body]);
}

describe('bombs', () => {
  test('that declare their size are refused before anything is allocated', async () => {
    const frame = bomb(8192, 8192 * 128 * 1024);
    expect(zstdContentBytes(frame)).toBe(1024 * mib);
    const before = process.memoryUsage().arrayBuffers;
    await expect(decompress(frame, 8 * mib)).rejects.toThrow('declares 1073741824 bytes');
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(mib);
  });

  test('that declare less than they hold are cut off at what they declare', async () => {
    for (const declared of [10, 1000, 100_000, mib]) {
      await expect(decompress(bomb(8192, declared), 8 * mib)).rejects.toThrow(CompressionError);
    }
  });

  test('that declare more than they hold', async () => {
    await expect(decompress(bomb(1, 8 * mib), 8 * mib)).rejects.toThrow(CompressionError);
  });

  test('that store their content and declare another size', async () => {
    for (const off of [-200_000, -1, 1, 200_000]) {
      const frame = storedZstdFrame(seeded.bytes(300_000));
      frame.writeUInt32LE(300_000 + off, 5);
      await expect(decompress(frame), `${off} bytes off`).rejects.toThrow(CompressionError);
    }
  });

  test('of one raw block after another, and of a window that no reader has, are for the decoder to judge', async () => {
    const rawBlock = (content: Buffer, isLast: boolean): Buffer => {
      const header = Buffer.alloc(3);
      header.writeUIntLE((content.length << 3) | (isLast ? 1 : 0), 0, 3);
      return Buffer.concat([header, content]);
    };
    const content = seeded.bytes(300);
    const sizeField = Buffer.alloc(2);
    sizeField.writeUInt16LE(content.length - 256);
    const frameOf = (descriptorAndWindow: number[], blocks: Buffer[]): Buffer =>
      Buffer.concat([Buffer.from([0x28, 0xb5, 0x2f, 0xfd, ...descriptorAndWindow]), sizeField, ...blocks]);
    const whole = rawBlock(content, true);
    expect(Buffer.compare(await decompress(frameOf([0x60], [whole])), content)).toBe(0);
    await expect(decompress(frameOf([0x40, 0xf8], [whole]))).rejects.toThrow(CompressionError);
    const empty = Array.from({ length: 1000 }, () => rawBlock(Buffer.alloc(0), false));
    expect(contentOfStoredFrame(frameOf([0x60], [...empty, whole]), content.length)).toBeUndefined();
  });

  test('an honest frame of the same make passes', async () => {
    expect((await decompress(bomb(16, 2 * mib), 2 * mib)).every((byte) => byte === 0x61)).toBe(true);
  });
});

describe('frames of another make', () => {
  const frame = (): Promise<Uint8Array> => compress(Buffer.from('hello hello hello hello hello hello'));
  test('two frames, or anything behind one', async () => {
    const one = await frame();
    for (const more of [one, Buffer.from([0]), Buffer.from('rest')]) {
      await expect(decompress(Buffer.concat([one, more]))).rejects.toThrow('exactly one frame');
    }
  });

  test('a skippable frame, no frame, nothing', async () => {
    const skippable = Buffer.from([0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9]);
    for (const bytes of [
      skippable,
      Buffer.from('no frame at all'),
      Buffer.alloc(0),
      Buffer.from([0x28, 0xb5, 0x2f, 0xfd]),
    ]) {
      await expect(decompress(bytes)).rejects.toThrow(CompressionError);
    }
  });

  test('without a declared size, with a dictionary, with the reserved bit', async () => {
    const one = Buffer.from(await frame());
    const patched = (descriptor: number): Buffer => {
      const copy = Buffer.from(one);
      copy[4] = descriptor;
      return copy;
    };
    await expect(decompress(patched(0x00))).rejects.toThrow('does not declare');
    await expect(decompress(patched((one[4] ?? 0) | 0x01))).rejects.toThrow('dictionary');
    await expect(decompress(patched((one[4] ?? 0) | 0x08))).rejects.toThrow('reserved bit');
  });

  test('every truncation', async () => {
    const one = await compress(Buffer.from('some words, some words, and other words '.repeat(50)));
    for (let length = 0; length < one.length; length++) {
      await expect(decompress(one.subarray(0, length)), `${length} bytes`).rejects.toThrow(CompressionError);
    }
  });

  test('mutated bytes give what they declare, within the limit, or CompressionError', async () => {
    const limit = 256 * 1024;
    const originals = [
      await compress(Buffer.from('word '.repeat(1000))),
      await compress(Buffer.from('long text '.repeat(20_000))),
    ];
    const flips = fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 })), { minLength: 1, maxLength: 4 });
    await fc.assert(
      fc.asyncProperty(fc.constantFrom(...originals), flips, async (original, changes) => {
        const bytes = Buffer.from(original);
        for (const [at, value] of changes) bytes[at % Math.min(bytes.length, 4096)] = value;
        try {
          const result = await decompress(bytes, limit);
          expect(result.length).toBe(zstdContentBytes(bytes));
          expect(result.length).toBeLessThanOrEqual(limit);
        } catch (error) {
          if (!(error instanceof CompressionError)) throw error;
        }
      }),
      { numRuns: 1000 },
    );
  });

  test('arbitrary bytes', async () => {
    await fc.assert(
      fc.asyncProperty(fc.uint8Array({ maxLength: 200 }), async (tail) => {
        const bytes = Buffer.concat([Buffer.from([0x28, 0xb5, 0x2f, 0xfd]), tail]);
        await decompress(bytes, mib).catch((error: unknown) => {
          if (!(error instanceof CompressionError)) throw error;
        });
      }),
    );
  });
});

test('results that wait while the event loop is busy come a few at a time', async () => {
  // A kilobyte declared a mebibyte, a thousand times over; the loop stood still until the last one was handed over.
  const frame = await compress(Buffer.alloc(mib, 'text '));
  await decompress(frame);
  let inTurn = 0;
  let most = 0;
  const all = Promise.all(
    Array.from({ length: 60 }, async () => {
      await decompress(frame);
      most = Math.max(most, ++inTurn);
    }),
  );
  const untilMs = performance.now() + 300;
  while (performance.now() < untilMs);
  const isDone = all.then(() => true);
  while (!(await Promise.race([isDone, new Promise<false>((resolve) => setImmediate(() => resolve(false)))])))
    inTurn = 0;
  expect(most).toBeLessThanOrEqual(8);
});

test('a stopped compressor rejects large jobs and leaves no thread', async () => {
  const own = new ServerZstd({ threads: 1 });
  const large = await own.compress(Codec.zstd, Buffer.alloc(mib, 'text '));
  const pending = own.decompress(Codec.zstd, large, mib);
  const settled = expect(pending).rejects.toThrow('stopped');
  await own.stop();
  await settled;
  await expect(own.compress(Codec.zstd, Buffer.alloc(mib))).rejects.toThrow('stopped');
});

test('small jobs here and large ones on threads do not get into each other', async () => {
  // The native module crashed, or gave the one the bytes of the other: its contexts are the process's.
  const large = Buffer.from('2026-11-20 22:33:44 INFO a long text for a thread\n'.repeat(20_000));
  let running = true;
  const onThreads = (async () => {
    for (let round = 0; round < 60; round++) {
      const bytes = large.subarray(round * 7);
      expect(Buffer.compare(await decompress(await compress(bytes)), bytes)).toBe(0);
    }
    running = false;
  })();
  while (running) {
    for (let size = 1000; size < 8000; size += 500) {
      const bytes = seeded.bytes(size).fill('x', 0, size / 2);
      expect(Buffer.compare(await decompress(await compress(bytes)), bytes)).toBe(0);
    }
    await new Promise((resolve) => setImmediate(resolve));
  }
  await onThreads;
});

test('a process that waits for nothing but a thread of the compressor lives until the work is done', async () => {
  const module = new URL('../../../src/lib/zstd/server-zstd.ts', import.meta.url).href;
  const program = `
    const { ServerZstd } = await import(${JSON.stringify(module)});
    const compressor = new ServerZstd();
    for (const size of [200_000, 300_000]) {
      const frame = await compressor.compress(1, new Uint8Array(size));
      console.log((await compressor.decompress(1, frame, size)).length);
    }
  `;
  const args = ['--import', 'tsx', '--input-type=module', '--eval', program];
  const { stdout } = await promisify(execFile)(process.execPath, args);
  expect(stdout).toBe('200000\n300000\n');
});
