/** The cache and the budget of reads from the repository. */
import { mkdir, rm, truncate, writeFile } from 'node:fs/promises';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { DiskError } from '../../../../src/lib/base/ports/disk.js';
import type { PlacedSegment } from '../../../../src/lib/base/ports/segment-codec.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { ColdBench, signal } from './cold-bench.js';

const block = 4096;
const patience = { interval: 2 };
const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const never = (): Promise<never> => new Promise(() => {});

/** For pieces of whole blocks. */
const written = (bench: ColdBench): Promise<void> =>
  expect.poll(() => bench.bytesOnDisk - bench.countedBytes, patience).toBe(0);

async function stored(bench: ColdBench, segment: PlacedSegment): Promise<void> {
  await bench.read(segment, 0, segment.fileBytes);
  await expect.poll(() => bench.cold.pathOf(segment), patience).toBeDefined();
}

test('neighbours share a request, readers share a download, and the second time costs none', async () => {
  const bench = await ColdBench.open({ cacheBytes: 2 ** 20 });
  const segment = bench.put(1, 500_000);
  const ranges = [
    { offset: 400_000, length: 100 },
    { offset: 1000, length: 500 },
    { offset: 7, length: 0 },
    { offset: 0, length: 1200 },
    { offset: 9000, length: 1000 },
  ];
  const right = ranges.map(({ offset, length }) => bench.objects.get(1)!.toString('hex', offset, offset + length));
  const read = async () => {
    const usage = { requests: 0, bytes: 0, cachedBytes: 0 };
    const answers = await bench.cold.ranges(segment, ranges, { isIndex: false, signal, usage });
    expect(answers.map((bytes) => Buffer.from(bytes).toString('hex'))).toEqual(right);
    return usage;
  };
  const cached = { requests: 0, bytes: 0, cachedBytes: 10_100 };
  expect(await Promise.all([read(), read()])).toEqual([{ requests: 2, bytes: 10_100, cachedBytes: 0 }, cached]);
  await expect.poll(() => bench.bytesOnDisk, patience).toBe(10_100);
  expect(await read()).toEqual(cached);
  expect(bench.requests).toHaveLength(2);
});

test('many readers on a tiny cache get their bytes, and neither it nor the budget is ever exceeded', async () => {
  const cacheBytes = 10 * block;
  const bench = await ColdBench.open({ cacheBytes, requests: 5, memoryBytes: 12 * block });
  let bytesMax = 0;
  bench.disk.open = async (path, mode) => {
    const file = await nodeDisk.open(path, mode);
    const close = file.close.bind(file);
    const measured = (): Promise<void> => ((bytesMax = Math.max(bytesMax, bench.bytesOnDisk)), close());
    return Object.assign(file, { close: measured });
  };
  const segments = upTo(30).map((id) => bench.put(id, (1 + (id % 12)) * block));
  await Promise.all(
    upTo(40).map(async (reader) => {
      for (const turn of upTo(15)) {
        const segment = segments[(7 * reader + turn * (1 + (reader % 3))) % segments.length]!;
        await bench.read(segment, 0, turn % 2 === 0 ? segment.fileBytes : block, turn % 4 === 1);
      }
    }),
  );
  expect(bytesMax).toBeGreaterThan(0);
  expect(bytesMax).toBeLessThanOrEqual(cacheBytes);
  expect(bench.inFlightMax).toBeLessThanOrEqual(5);
  await written(bench);
});

test('a file that is leased stays and counts, also when it is dropped', async () => {
  const bench = await ColdBench.open({ cacheBytes: 4 * block });
  const [first, second] = [bench.put(1, 3 * block), bench.put(2, 3 * block)];
  await stored(bench, first);
  await bench.cold.withWhole(first, signal, async (path) => {
    await bench.read(second, 0, second.fileBytes);
    bench.cache.dropWhere(() => true);
    await bench.read(second, 0, second.fileBytes);
    expect(bench.names.map((name) => `${bench.directory}/${name}`)).toEqual([path]);
    expect(bench.countedBytes).toBe(3 * block);
  });
  await expect.poll(() => bench.names, patience).toEqual([]);
  expect(bench.countedBytes).toBe(0);
});

test('no reader waits for an eviction, however many files it takes', async () => {
  const bench = await ColdBench.open({ cacheBytes: 200 * block });
  const [small, large] = [bench.put(1, 400 * block), bench.put(2, 190 * block)];
  await Promise.all(upTo(200).map((at) => bench.read(small, at * block, block)));
  await written(bench);
  let goOn = (): void => {};
  const held = new Promise<void>((resolve) => (goOn = resolve));
  bench.disk.removeTree = (path) => held.then(() => nodeDisk.removeTree(path));
  expect(await bench.read(large, 0, large.fileBytes)).toBe(1);
  expect(await bench.read(large, 5, 5)).toBe(0);
  expect(await bench.read(small, 199 * block, block)).toBe(0);
  expect(await bench.read(small, 300 * block, block)).toBe(1);
  expect(bench.names).toHaveLength(200);
  goOn();
  await expect.poll(() => bench.cold.pathOf(large), patience).toBeDefined();
});

test('a long scan leaves the footers, and the data that queries come back to', async () => {
  const bench = await ColdBench.open({ cacheBytes: 40 * block });
  const hot = upTo(6).map((id) => bench.put(id, 8 * block));
  const query = async (): Promise<number[]> =>
    Promise.all(hot.flatMap((each) => [bench.read(each, 7 * block, block, true), bench.read(each, 0, block)]));
  await query();
  await bench.clock.advance(5000);
  await query();
  for (const id of upTo(100)) {
    const segment = bench.put(100 + id, 4 * block);
    await bench.read(segment, 3 * block, block, true);
    await bench.cold.withWhole(segment, signal, async () => {});
    await bench.clock.advance(1000);
    await bench.cold.withWhole(segment, signal, async () => {});
  }
  await written(bench);
  expect(await query()).toEqual(upTo(12).map(() => 0));
});

test('files that somebody deletes, cuts or adds cost speed only, and the accounts heal', async () => {
  const bench = await ColdBench.open({ cacheBytes: 8 * block });
  const segments = upTo(4).map((id) => bench.put(id, 2 * block));
  for (const segment of segments) await stored(bench, segment);
  await truncate(bench.cold.pathOf(segments[0]!)!, 10);
  expect(await bench.read(segments[0]!, block, block)).toBe(1);
  await written(bench);
  await rm(bench.directory, { recursive: true });
  await stored(bench, segments[1]!);
  await writeFile(`${bench.directory}/stray`, 'x');
  await bench.clock.advance(30_000);
  await expect.poll(() => [bench.countedBytes, bench.bytesOnDisk], patience).toEqual([2 * block, 2 * block]);
  for (const segment of segments) await stored(bench, segment);
  expect(bench.bytesOnDisk).toBe(8 * block);
});

test('a full disk costs speed only, and the cache gives way to one that fills', async () => {
  const bench = await ColdBench.open({ cacheBytes: 8 * block });
  const [first, second, third] = upTo(3).map((id) => bench.put(id, 2 * block));
  bench.disk.open = (path) => Promise.reject(new DiskError('ENOSPC', path, 'no space'));
  await bench.read(first!, 0, 2 * block);
  await expect.poll(() => bench.countedBytes, patience).toBe(0);
  bench.disk.open = (...args) => nodeDisk.open(...args);
  await stored(bench, second!);
  bench.disk.freeBytes = async () => 99 * block;
  await bench.read(third!, 0, 2 * block);
  await expect.poll(() => bench.countedBytes, patience).toBe(2 * block);
  await bench.space.check();
  await expect.poll(() => [bench.countedBytes, bench.bytesOnDisk], patience).toEqual([0, 0]);
});

test('nothing stays of an earlier run, of a replica that stops, or of what nobody reads', async () => {
  const parent = await temporaryDirectory();
  await mkdir(`${parent}/cold-cache`);
  await writeFile(`${parent}/cold-cache/left`, 'x');
  const bench = await ColdBench.open({ cacheBytes: 8 * block }, parent);
  await stored(bench, bench.put(1, block));
  expect(bench.names).toHaveLength(1);
  await bench.clock.advance(6 * 3_600_000);
  await expect.poll(() => bench.names, patience).toEqual([]);
  await stored(bench, bench.put(2, block));
  bench.cold.stop(new LogboomError('SHUTTING_DOWN', 'it is removed'));
  await expect.poll(() => bench.names, patience).toEqual([]);
});

test('what is kept of evicted files stays within the bound, while their segments are live, and until a purge', async () => {
  const bench = await ColdBench.open({ cacheBytes: 4 * block });
  const segments = upTo(7).map((id) => bench.put(id, 20 * block));
  const live = new Set(upTo(6));
  for (const segment of segments) {
    const bytes = bench.objects.get(segment.id)!.subarray(19 * block);
    await bench.cold.keep(segment, { offset: 19 * block, bytes }, () => live.has(segment.id));
    expect(bench.bytesOnDisk).toBeLessThanOrEqual(4 * block);
  }
  const keptIds = (): number[] => bench.names.map((name) => parseInt(name)).sort();
  expect(keptIds()).toEqual([2, 3, 4, 5]);
  live.delete(2);
  await bench.clock.advance(7 * 3_600_000);
  await expect.poll(keptIds, patience).toEqual([3, 4, 5]);
  await expect.poll(() => bench.cache.purge((_, id) => id !== 3), patience).toBe(true);
  expect(keptIds()).toEqual([4, 5]);
  expect(await bench.read(segments[4]!, 19 * block + 5, 100, true)).toBe(0);
  await writeFile(`${bench.directory}/${bench.names.sort()[1]}`, '');
  expect(await bench.read(segments[5]!, 19 * block + 5, 100, true)).toBe(1);
});

test('while the replica cannot be read, nothing of an evicted file is added, and what is kept stays', async () => {
  const bench = await ColdBench.open({ cacheBytes: 4 * block });
  let isReadable = true;
  const isLive = (): boolean => {
    if (isReadable) return true;
    throw new LogboomError('STATE_STORE_FAILED', 'the store is being reopened');
  };
  const [first, second] = [bench.put(1, 20 * block), bench.put(2, 20 * block)];
  const keep = (segment: typeof first): Promise<void> =>
    bench.cold.keep(segment, { offset: 0, bytes: bench.objects.get(segment.id)!.subarray(0, block) }, isLive);
  await keep(first);
  isReadable = false;
  await expect(keep(second)).rejects.toThrow('being reopened');
  await bench.clock.advance(60_000);
  expect([await bench.read(first, 0, 100, true), await bench.read(second, 0, 100, true)]).toEqual([0, 1]);
});

test('a purge is done only when a power loss cannot bring back a file', async () => {
  const parent = await temporaryDirectory();
  const bench = await ColdBench.open({ cacheBytes: 8 * block }, parent);
  const synced: [string, number][] = [];
  bench.disk.syncDirectory = async (path) => void synced.push([path, bench.names.length]);
  const purged = async (id: number) => {
    await expect.poll(() => bench.cache.purge((_, each) => each > id), patience).toBe(true);
    return synced.splice(0);
  };
  // The files of an earlier process went with the folder.
  expect(await purged(0)).toContainEqual([parent, 0]);
  for (const id of [1, 2, 3]) await stored(bench, bench.put(id, block));
  expect(await purged(1)).toContainEqual([bench.directory, 2]);

  bench.cache.dropWhere(({ key }) => key.startsWith('2-'));
  await expect.poll(() => bench.names, patience).toHaveLength(1);
  const syncDirectory = bench.disk.syncDirectory.bind(bench.disk);
  bench.disk.syncDirectory = () => {
    bench.disk.syncDirectory = syncDirectory;
    return Promise.reject(new DiskError('EIO', bench.directory, 'the sync has failed'));
  };
  expect(await purged(2)).toContainEqual([bench.directory, 1]);
});

test('a piece that a purge drops just before its write gets no file', async () => {
  const bench = await ColdBench.open({ cacheBytes: 8 * block });
  let goOn: (() => void) | undefined;
  bench.disk.freeBytes = () => new Promise((resolve) => (goOn = () => resolve(2 ** 30)));
  const opened: string[] = [];
  bench.disk.open = (path, mode) => (opened.push(path), nodeDisk.open(path, mode));
  await bench.read(bench.put(1, block), 0, block);
  await expect.poll(() => goOn, patience).toBeDefined();
  bench.cache.purge(() => false);
  goOn!();
  await bench.cache.stop();
  expect(opened).toEqual([]);
});

test.each([0, 2 ** 20])('after a repair the bytes are sound, with a cache of %i bytes', async (cacheBytes) => {
  const bench = await ColdBench.open({ cacheBytes });
  const segment = bench.put(1, 4 * block);
  bench.garble = (bytes) => bytes.fill(0);
  await expect(bench.read(segment, 10, 100)).rejects.toThrow('wrong');
  await bench.cold.repair(segment, signal);
  expect(await bench.read(segment, 10, 100)).toBe(0);
  bench.cache.dropWhere(() => true);
  expect(await bench.read(segment, 10, 100)).toBe(1);
});

test('readers give up on a silent repository, and what nobody waits for is not asked for', async () => {
  const bench = await ColdBench.open({ requests: 1 });
  let answer = (): void => {};
  bench.delay = () => new Promise<void>((resolve) => (answer = resolve));
  const segment = bench.put(1, 100 * block);
  const reads = Promise.allSettled([bench.read(segment, 0, 10), bench.read(segment, 50 * block, 10)]);
  await nextTurn();
  await bench.clock.advance(10_000);
  const failure = { reason: { reason: 'REPOSITORY_UNAVAILABLE', message: 'it has not answered for 10 s' } };
  expect(await reads).toMatchObject([failure, failure]);
  bench.delay = never;
  answer();
  expect(await bench.read(segment, 0, 10)).toBe(0);
  await nextTurn();
  expect(bench.requests).toHaveLength(1);
});
