import { expect, test } from 'vitest';
import { DiskSpace } from '../../../src/core/disk-space/disk-space.js';
import { floorsOf } from '../../../src/core/disk-space/rule.js';
import type { Disk } from '../../../src/lib/base/ports/disk.js';
import { ManualClock } from '../../support/manual-clock.js';

const mib = 2 ** 20;
const full = { reason: 'DISK_FULL' };

function make(free: number) {
  const disk = { free, freeBytes: async () => disk.free };
  const clock = new ManualClock();
  const floors = { sealing: 10, wal: 20, appends: 80, replica: 100, index: 150, cache: 200 };
  const space = new DiskSpace({ disk: disk as unknown as Disk, clock }, '/data', floors);
  let asked: Record<string, number> = {};
  const heldBytes = (): number => 25;
  for (const use of ['cache', 'index'] as const) space.onShortage(use, (bytes) => (asked[use] = bytes), heldBytes);
  const evictions = async (): Promise<Record<string, number>> => {
    asked = {};
    await space.check();
    return asked;
  };
  return { disk, clock, space, evictions };
}

test.each([
  [512, 64, { sealing: 64, wal: 128, follower: 256, appends: 512, replica: 640, index: 960, cache: 1280 }],
  [4096, 64, { sealing: 64, wal: 128, follower: 256, appends: 4096, replica: 5120, index: 7680, cache: 10240 }],
  [512, 1024, { sealing: 64, wal: 128, follower: 256, appends: 512, replica: 1152, index: 1728, cache: 2304 }],
  [16, 64, { sealing: 4, wal: 128, follower: 8, appends: 16, replica: 192, index: 288, cache: 384 }],
  [0, 4, { sealing: 0, wal: 128, follower: 0, appends: 0, replica: 132, index: 198, cache: 264 }],
])('the floors for a mark of %i MiB and WAL segments of %i MiB', (mark, segment, expected) => {
  const floors = Object.entries({ ...floorsOf(mark * mib, segment * mib) }).map(([use, bytes]) => [use, bytes / mib]);
  expect(Object.fromEntries(floors)).toEqual({ recovery: 0, ...expected });
});

test.each([
  [205, 'cache index replica wal sealing recovery', {}],
  [204, 'index replica wal sealing recovery', {}],
  [150, 'replica wal sealing recovery', {}],
  [100, 'wal sealing recovery', { cache: 50 }],
  [24, 'sealing recovery', { cache: 126, index: 76 }],
  [5, 'recovery', { cache: 145, index: 95 }],
])('with %i bytes free, 5 may be written by: %s', async (free, allowed, evicted) => {
  const { space, evictions } = make(free);
  expect(await evictions()).toEqual(evicted);
  const written: string[] = [];
  for (const use of ['cache', 'index', 'replica', 'wal', 'sealing', 'recovery'] as const)
    await space
      .reserve(use, 5, async () => written.push(use))
      .catch((error: unknown) => expect(error).toMatchObject(full));
  expect(written.join(' ')).toBe(allowed);
});

test('two writers that ask at once do not get the same bytes', async () => {
  const { space } = make(100);
  const outcomes = await Promise.allSettled([space.require('sealing', 50), space.require('wal', 50)]);
  expect(outcomes).toMatchObject([{ status: 'fulfilled' }, { reason: full }]);
});

test('a write that ends during a measurement still counts', async () => {
  const { disk, space } = make(100);
  let answer = (_free: number): void => {};
  const { second } = await space.reserve('recovery', 60, async () => {
    disk.freeBytes = () => new Promise((resolve) => (answer = resolve));
    return { second: space.require('recovery', 60) };
  });
  answer(100);
  await expect(second).rejects.toMatchObject(full);
});

test('written bytes count once, and a failed write gives back the rest', async () => {
  const { disk, space } = make(100);
  const writing = space.reserve('recovery', 60, async (wrote) => {
    disk.free -= 25;
    wrote(25);
    await space.require('recovery', 1000);
  });
  await expect(writing).rejects.toMatchObject({ facts: { free_bytes: 40 } });
  await expect(space.require('recovery', 1000)).rejects.toMatchObject({ facts: { free_bytes: 75 } });
});

test.each(['succeeds', 'is abandoned'])('disposable files make room for a refused write until it %s', async (end) => {
  const { disk, clock, space, evictions } = make(1000);
  await expect(space.require('replica', 950)).rejects.toMatchObject(full);
  await space.require('replica', 1);
  expect(await evictions()).toEqual({ cache: 100, index: 50 });
  disk.free += 50;
  await expect(space.require('index', 1)).rejects.toMatchObject(full);
  await (end === 'succeeds' ? space.require('replica', 950) : clock.advance(120_000));
  expect(await evictions()).toEqual({});
  await space.require('cache', 850);
});

test('disposable files stay, and may grow, if a refused write would not fit without them either', async () => {
  const { space, evictions } = make(1000);
  await expect(space.require('replica', 951)).rejects.toMatchObject(full);
  expect(await evictions()).toEqual({});
  await space.require('index', 1);
});
