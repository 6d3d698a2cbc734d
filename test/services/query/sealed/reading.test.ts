/** The node's codec with its tasks on this thread, and its caches. */
import { symlinkSync, writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { beforeAll, describe, expect, it } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { SegmentUnreadable } from '../../../../src/lib/base/ports/segment-codec.js';
import type { Task, Workers } from '../../../../src/lib/platform/worker-pool.js';
import { buildSealedTask } from '../../../../src/services/query/sealed/build-task.js';
import { FileCache } from '../../../../src/services/query/sealed/file-cache.js';
import { indexesOf, payloadsOf } from '../../../../src/services/query/sealed/payloads.js';
import { PayloadPrefetcher, type PrefetchLimits } from '../../../../src/services/query/sealed/payload-prefetcher.js';
import { payloadsTask, spansTask, tableTask } from '../../../../src/services/query/sealed/read-tasks.js';
import { workerSegmentCodec } from '../../../../src/services/query/sealed/worker-codec.js';
import { readContents, type StoredBlock } from '../../../../src/services/query/segment/directory.js';
import { bytesInMemory, PartFile } from '../../../../src/services/query/segment/part-file.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { rounds } from '../../../support/rounds.js';
import { essenceOf, fleetBatches, readAll, sampleBatches, seal, sealedName } from './support.js';

const tasks: Task<never, unknown>[] = [buildSealedTask, tableTask, spansTask, payloadsTask];
const here: Workers = {
  run: async ({ name }, input) =>
    (await tasks.find((task) => task.name === name)!.run(structuredClone(input) as never)) as never,
};
const codec = workerSegmentCodec({ builders: here, readers: here });

async function written(bytes: Uint8Array): Promise<string> {
  const path = `${await temporaryDirectory()}/${sealedName}`;
  writeFileSync(path, bytes);
  return path;
}

const fleet = fleetBatches(400);
let fleetFile: Uint8Array;
let blocks: StoredBlock[];
beforeAll(async () => {
  fleetFile = (await seal(fleet, 2 ** 14)).bytes;
  const file = new PartFile(bytesInMemory(fleetFile));
  blocks = readContents(file.read(file.directoryPart)).groups.flatMap((group) => group.blocks);
});

const range = (from: number, count: number): number[] => Array.from({ length: count }, (_, at) => from + at);

describe("the node's codec", () => {
  it.each([256, undefined])(
    'builds what the in-process one does and reads it, with blocks of %s',
    async (blockBytes) => {
      const { bytes } = await seal(sampleBatches, blockBytes, codec);
      expect(Buffer.compare(bytes, (await seal(sampleBatches, blockBytes)).bytes)).toBe(0);
      const path = await written(bytes);
      for (const isCompact of [false, true])
        expect(essenceOf(await readAll(codec, path, isCompact))).toEqual(essenceOf(sampleBatches));
      expect([...(await codec.producerSpans(path))]).toEqual([40, 1000, 1004, 41, 0, 1]);
    },
  );

  it('compresses only for those who ask for it', async () => {
    const path = await written(fleetFile);
    const sizeOf = (stored: typeof fleet): number => stored.reduce((sum, { payload }) => sum + payload.length, 0);
    expect(sizeOf(await readAll(codec, path, true))).toBeLessThan(1.5 * sizeOf(fleet));
    expect(sizeOf(await readAll(codec, path, false))).toBeGreaterThan(2.5 * sizeOf(fleet));
  });

  it('builds a plain file when the worker fails on the columns', async () => {
    let runs = 0;
    const failing: Workers = {
      run: (...given) =>
        runs++ === 0 ? Promise.reject(new LogboomError('WORKER_FAILED', 'died')) : here.run(...given),
    };
    const { bytes, search } = await seal(sampleBatches, 256, workerSegmentCodec({ builders: failing, readers: here }));
    expect(search).toBeUndefined();
    expect(essenceOf(await readAll(codec, await written(bytes)))).toEqual(essenceOf(sampleBatches));
  });

  it('takes a missing file for damage, and no other refusal of the system', async () => {
    const path = `${await temporaryDirectory()}/${sealedName}`;
    await expect(codec.table(path)).rejects.toThrow(SegmentUnreadable);
    symlinkSync(path, path);
    await expect(codec.table(path)).rejects.toMatchObject({ reason: 'SEGMENT_UNAVAILABLE' });
  });

  it('serves a reader up to the damage that it has read ahead into', async () => {
    const { fromSeq, text } = blocks.reduce((a, b) => (a.fromSeq > b.fromSeq ? a : b));
    const path = await written(Uint8Array.from(fleetFile).with(text.offset, ~fleetFile[text.offset]!));
    const read = (index: number): Promise<Uint8Array[]> => codec.payloads(path, { indexes: [index], isCompact: false });
    const damaged = Math.floor(fromSeq / 10);
    for (const index of range(0, damaged)) expect(await read(index)).toHaveLength(1);
    await expect(read(damaged)).rejects.toThrow(SegmentUnreadable);
  });
});

/** The fleet's file under any path, through both caches. */
function cached(bounds: Partial<PrefetchLimits & ConstructorParameters<typeof FileCache>[0]> = {}) {
  const sizes = { columnBytes: 2 ** 30, textBytes: 2 ** 30, bytes: 2 ** 30, nextFileBytes: 50_000 };
  const all = { ...sizes, readers: 99, idleMs: 60_000, forgetMs: 60_000, ...bounds };
  const counts = { loads: 0, batches: 0, blocks: 0 };
  const file = new PartFile({
    size: fleetFile.length,
    read(target, offset) {
      counts.blocks += Number(blocks.some(({ text }) => text.offset === offset));
      return bytesInMemory(fleetFile).read(target, offset);
    },
  });
  const cache = new FileCache(all);
  const ahead = new PayloadPrefetcher(async (path, wanted) => {
    await Promise.resolve();
    return cache.use(file, path, (opened, textsFor) => {
      const indexes = 'indexes' in wanted ? wanted.indexes : indexesOf(opened, wanted);
      counts.loads += 1;
      counts.batches += indexes.length;
      return payloadsOf(file, opened, { indexes, isCompact: wanted.isCompact }, textsFor);
    });
  }, all);
  const read = async (indexes: number[], folder = 0, next?: string): Promise<void> => {
    const payloads = await ahead.payloads(`/${folder}/${sealedName}`, { indexes, isCompact: false, next });
    const wanted = indexes.map((index) => fleet[index]!);
    expect(essenceOf(wanted.map(({ facts }, at) => ({ facts, payload: payloads[at]! })))).toEqual(essenceOf(wanted));
  };
  return { cache, ahead, counts, read };
}

describe('reading', () => {
  it('decodes only the blocks of the lines around a record', async () => {
    const { counts, read } = cached();
    await read([200]);
    await read([199]);
    await read([201]);
    expect(counts).toEqual({ loads: 3, batches: 3, blocks: 3 });
  });

  it.each(['forward', 'backward'])('decodes each block and batch once for a reader that goes %s', async (way) => {
    const { cache, counts, read } = cached();
    // Each page asks again for the last batch of the page before.
    for (const page of range(0, 99)) await read(range(4 * page, 5).map((at) => (way === 'forward' ? at : 399 - at)));
    expect(counts.loads).toBeLessThan(12);
    expect(counts.batches).toBeLessThan(405);
    expect(counts.blocks).toBeLessThan(blocks.length + 3);
    expect(cache.textBytes).toBe(0);
  });

  it('has the beginning of the next file ready for a reader that reaches the end of one', async () => {
    const { counts, read } = cached();
    for (const page of range(0, 100)) await read(range(4 * page, 4), 0, `/1/${sealedName}`);
    expect(counts.batches).toBeGreaterThan(400);
    for (const page of range(0, 100)) await read(range(4 * page, 4), 1);
    expect(counts.batches).toBe(800);
  });

  it('reads a file to its end although the next cannot be read', async () => {
    const { counts, read } = cached();
    for (const page of range(0, 100)) await read(range(4 * page, 4), 0, '/1/of-another-name.seg');
    expect(counts.batches).toBe(400);
  });

  it('leaves the next file alone for a short read at the end of one', async () => {
    const { counts, read } = cached();
    for (const index of range(390, 10)) await read([index], 0, `/1/${sealedName}`);
    expect(counts.batches).toBe(10);
  });

  it('keeps to its bounds with many readers, and still reads ahead', async () => {
    const bounds = { columnBytes: 500_000, textBytes: 100_000, bytes: 500_000 };
    const { cache, ahead, counts, read } = cached(bounds);
    for (const page of range(0, 50))
      for (const folder of range(0, 6)) {
        await read(range(2 * page, 2), folder);
        expect(cache.columnBytes).toBeLessThanOrEqual(bounds.columnBytes);
        expect(cache.textBytes).toBeLessThanOrEqual(bounds.textBytes);
        expect(ahead.bytes).toBeLessThanOrEqual(bounds.bytes);
      }
    expect(counts.loads).toBeLessThan(60);
  });

  it('forgets a reader that has gone', async () => {
    const { ahead, read } = cached({ idleMs: 200 });
    for (const index of range(0, 9)) await read([index]);
    await expect.poll(() => ahead.bytes).toBe(0);
  });

  it('forgets a file that nobody reads any more', async () => {
    const { cache, read } = cached({ forgetMs: 20 });
    await read([200]);
    expect(Math.min(cache.columnBytes, cache.textBytes)).toBeGreaterThan(0);
    await expect.poll(() => [cache.columnBytes, cache.textBytes]).toEqual([0, 0]);
  });

  it('gives concurrent readers their own batches, wherever they go', async () => {
    const walk = fc.tuple(fc.nat(399), fc.array(fc.integer({ min: -3, max: 3 }), { maxLength: 20 }), fc.nat(2));
    const property = fc.asyncProperty(fc.array(walk, { maxLength: 4 }), async (walks) => {
      const { read } = cached({ bytes: 20_000, textBytes: 40_000, readers: 3 });
      const go = async ([start, steps, way]: (typeof walks)[0]): Promise<void> => {
        let at = start;
        for (const step of steps) {
          at = Math.max(0, Math.min(397, at + [step, Math.abs(step), -Math.abs(step)][way]!));
          await read(range(at, 3));
        }
      };
      await Promise.all(walks.map(go));
    });
    await fc.assert(property, { numRuns: rounds(20, 200) });
  });
});
