import { execFile } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { compress, decompress } from '@cloudpss/zstd';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Codec } from '../../../src/lib/base/ports/compressor.js';
import { ClientZstd } from '../../../src/lib/zstd/client-zstd.js';
import { declareContentBytes, zstdContentBytes } from '../../../src/lib/zstd/frame.js';
import { ZstdThreads } from '../../../src/lib/zstd/threads.js';
import { patienceMs } from '../../support/patience.js';
import { rounds } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';

const seeded = new SeededRandom(testSeed());

const compressor = new ClientZstd();
const log = (count: number): Buffer =>
  Buffer.from(Array.from({ length: count }, (_, index) => `line ${index * 7919} of a log that is alike\n`).join(''));
const noise = (bytes: number): Buffer => seeded.bytes(bytes);

describe('frames', () => {
  test('declare their content size, and any decoder takes them', async () => {
    for (const content of [log(1), log(10), log(300), log(50_000), noise(5), noise(300_000), Buffer.alloc(1_000_000)]) {
      const frame = await compressor.compress(Codec.zstd, content);
      expect(zstdContentBytes(frame)).toBe(content.length);
      expect(Buffer.from(decompress(frame)).equals(content)).toBe(true);
      expect(content.equals(await compressor.decompress(Codec.zstd, frame, content.length))).toBe(true);
    }
  });

  test('of other encoders are read', async () => {
    for (const size of [0, 1, 255, 256, 257, 65_791, 65_792, 65_793, 131_071, 131_072, 131_073, 262_144, 400_000]) {
      const content = Buffer.concat([log(20_000)]).subarray(0, size);
      const frame = compress(content);
      expect(zstdContentBytes(frame)).toBe(size);
      expect(content.equals(await compressor.decompress(Codec.zstd, frame, size))).toBe(true);
    }
  });

  test('in shared memory are compressed in place', async () => {
    const content = log(10_000);
    const shared = Buffer.from(new SharedArrayBuffer(content.length + 10));
    shared.set(content, 5);
    const frame = await compressor.compress(Codec.zstd, shared.subarray(5, 5 + content.length));
    expect(Buffer.from(decompress(frame)).equals(content)).toBe(true);
  });
});

/** The frame with another content size in its header. */
function declaring(frame: Buffer, contentBytes: number): Buffer {
  const lying = Buffer.from(frame);
  const descriptor = frame.readUInt8(4);
  const at = (descriptor & 0x20) === 0 ? 6 : 5;
  if (descriptor >> 6 === 1) lying.writeUInt16LE(contentBytes - 256, at);
  else lying.writeUInt32LE(contentBytes, at);
  return lying;
}

describe('damage', () => {
  // One size for each of the two decoders.
  test.each([1000, 5000])(
    'of a frame of %i lines is refused, and the next frame is read all the same',
    async (lines) => {
      const content = log(lines);
      const frame = Buffer.from(await compressor.compress(Codec.zstd, content));
      const refuse = async (bytes: Buffer, maxBytes = content.length): Promise<void> => {
        await expect(compressor.decompress(Codec.zstd, bytes, maxBytes)).rejects.toThrow(/zstd|declares/);
        expect(content.equals(await compressor.decompress(Codec.zstd, frame, content.length))).toBe(true);
      };
      await refuse(frame, content.length - 1);
      for (const length of [0, 4, 9, 11, frame.length - 1]) await refuse(frame.subarray(0, length));
      for (const declared of [content.length - 1, content.length + 1, 256]) {
        const lying = declaring(frame, declared);
        expect(zstdContentBytes(lying)).toBe(declared);
        await refuse(lying, 2 * content.length);
      }
      await refuse(Buffer.concat([frame, frame]), 2 * content.length);
    },
  );

  test.each([200, 5000])('never crashes, wherever it is in a frame of %i lines', async (lines) => {
    const content = log(lines);
    const frame = Buffer.from(await compressor.compress(Codec.zstd, content));
    await fc.assert(
      fc.asyncProperty(fc.nat(frame.length - 1), fc.integer({ min: 1, max: 255 }), async (at, bits) => {
        const damaged = Buffer.from(frame);
        damaged[at] = (damaged[at] as number) ^ bits;
        const outcome = await compressor.decompress(Codec.zstd, damaged, 1 << 20).catch((error: unknown) => error);
        expect(outcome instanceof Uint8Array || (outcome as Error).name === 'CompressionError').toBe(true);
      }),
      { numRuns: rounds(100, 500) },
    );
  });

  test('a size is put only into a header without one', () => {
    const declared = compress(log(3));
    expect(declareContentBytes(Buffer.from(declared), 7)).toEqual(Buffer.from(declared));
  });
});

// The plain functions of the package share one context between all threads of the process, and crash there.
test('threads that compress at the same time do not damage each other’s frames', async () => {
  const several = [new ClientZstd(), new ClientZstd(), new ClientZstd()];
  const large = log(8000);
  const small = log(100);
  for (const one of several) await one.compress(Codec.zstd, large);
  await new Promise((resolve) => setTimeout(resolve, 300));
  const check = async (one: ClientZstd, content: Buffer): Promise<void> => {
    const frame = await one.compress(Codec.zstd, content);
    expect(content.equals(await one.decompress(Codec.zstd, frame, content.length))).toBe(true);
  };
  for (let round = 0; round < 100; round += 1)
    await Promise.all(several.flatMap((one) => [check(one, large), check(one, large), check(one, small)]));
  for (const one of several) one.close();
  await expect(
    compressor.decompress(Codec.zstd, await several[0]!.compress(Codec.zstd, large), 1 << 24),
  ).resolves.toBeDefined();
});

test('inline frames of any size, made one after the other, declare their content and give it back', async () => {
  const compressor = new ClientZstd({ inline: true });
  const shared = Buffer.from(new SharedArrayBuffer(600_000)).fill('a line\n').subarray(3);
  for (const content of [Buffer.from('x'), shared, noise(300_000), Buffer.alloc(70_000), Buffer.from('y')])
    for (const frame of [await compressor.compress(Codec.zstd, content), compressor.compressNow(content)])
      expect(content.equals(await compressor.decompress(Codec.zstd, frame as Uint8Array, content.length))).toBe(true);
  compressor.close();
});

test('a thread compresses shared, pooled and large input, and leaves it with the caller', async () => {
  const threads = new ZstdThreads('napi', 1);
  threads.warmUp();
  await expect.poll(() => threads.hasLoaded).toBe(true);
  const shared = Buffer.from(new SharedArrayBuffer(600_000)).fill('a line\n').subarray(3);
  const contents = [shared, Buffer.from('pooled'), noise(300_000)];
  const frames = await Promise.all(contents.map((content) => threads.run('compressAsStream', content)));
  expect(frames.map((frame, at) => contents[at]!.equals(decompress(frame)))).toEqual([true, true, true]);
  await threads.stop();
});

async function outputOf(program: string, format: 'esm' | 'cjs', env = process.env): Promise<string> {
  const file = fileURLToPath(new URL('../../../src/lib/zstd/client-zstd.ts', import.meta.url));
  const { outputFiles } = await build({
    stdin: {
      contents: `import { ClientZstd } from ${JSON.stringify(file)};${program}`,
      resolveDir: import.meta.dirname,
    },
    bundle: true,
    minify: true,
    packages: 'external',
    platform: 'node',
    format,
    write: false,
    logLevel: 'error',
  });
  const args = [`--input-type=${format === 'esm' ? 'module' : 'commonjs'}`, '--eval', outputFiles[0]!.text];
  return (await promisify(execFile)(process.execPath, args, { timeout: patienceMs, env })).stdout;
}

// A CommonJS bundle has no `import.meta`, so its worker cannot start.
test.each(['esm', 'cjs'] as const)('a program bundled as %s compresses, and ends without closing', async (format) => {
  const program = `
    const zstd = new ClientZstd();
    zstd.compress(1, new Uint8Array(200_000))
      .then((frame) => zstd.decompress(1, frame, 200_000))
      .then((content) => process.stdout.write(String(content.length)));
  `;
  expect(await outputOf(program, format)).toBe('200000');
});

/** It tells the main thread when a worker begins to load a native library, and draws that out. */
const slowLoading = `
  const { dlopen } = process;
  if (!require('node:worker_threads').isMainThread) process.dlopen = (...call) => {
    new BroadcastChannel('loading').unref().postMessage(0);
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200);
    dlopen(...call);
    require('node:fs').writeSync(1, 'loaded');
  };
`;

// A thread that is ended within the library's initialization aborts the process.
test.each([
  ['', ''],
  ['zstd.close()', ''],
  ['process.exit()', ''],
  ['process.exit(0)', 'process.on("exit", () => process.exit());'],
])('a program that ends with "%s" lets its thread finish loading the library %s', async (ending, earlierListener) => {
  const preload = `${await temporaryDirectory()}/slow-loading.cjs`;
  await writeFile(preload, slowLoading);
  const program = `
      ${earlierListener}
      const zstd = new ClientZstd();
      const channel = new BroadcastChannel('loading');
      channel.onmessage = () => { channel.close(); ${ending} };
      zstd.compress(1, new Uint8Array(200_000));
    `;
  expect(await outputOf(program, 'esm', { ...process.env, NODE_OPTIONS: `--require "${preload}"` })).toBe('loaded');
});
