/** The simulated disk's faults: what may be lost is lost sometimes, and what was synced never is. */
import { describe, expect, test } from 'vitest';
import { RandomStream } from '../../cluster-sim/engine/random.js';
import { World } from '../../cluster-sim/engine/world.js';
import { SimulatedClock, settleLater } from '../../cluster-sim/simulated-clock.js';
import { SimulatedDisk } from '../../cluster-sim/simulated-disk.js';
import { isDiskError } from '../../src/lib/base/ports/disk.js';

const path = '/data/file';

/** Runs `work` on disks of 100 seeds; answers what each made of it. */
async function outcomes<Outcome>(work: (disk: SimulatedDisk, world: World) => Promise<Outcome>): Promise<Outcome[]> {
  const list: Outcome[] = [];
  for (let seed = 1; seed <= 100; seed++) {
    const world = new World();
    const disk = new SimulatedDisk(new SimulatedClock(world), new RandomStream(seed, 'disk'));
    list.push(
      await settleLater(world, async () => {
        await disk.mount().makeDirectory('/data');
        await disk.mount().syncDirectory('/');
        return work(disk, world);
      }),
    );
  }
  return list;
}

const kinds = (list: readonly unknown[]): number => new Set(list.map((one) => JSON.stringify(one))).size;

test('writes are pending until the sync of their own file has ended', async () => {
  const list = await outcomes(async (disk, world) => {
    const [file, other] = [await disk.mount().open(path, 'create'), await disk.mount().open('/data/other', 'create')];
    await other.datasync();
    const before = disk.hasPendingWrites;
    const written = file.write([new Uint8Array(512)], 0);
    const pending = [disk.hasPendingWrites];
    await written;
    await other.datasync();
    pending.push(disk.hasPendingWrites);
    const synced = file.datasync();
    // As whoever is asked before an operation sees it.
    await new Promise<void>((resolve) => void world.after(0, resolve));
    pending.push(disk.hasPendingWrites);
    await synced;
    const after = disk.hasPendingWrites;
    await other.write([new Uint8Array(512)], 0);
    await disk.mount().removeFile('/data/other');
    return { before, pending, after, removed: disk.hasPendingWrites };
  });
  const expected = { before: false, pending: [true, true, true], after: false, removed: false };
  for (const found of list) expect(found).toEqual(expected);
});

describe('power loss', () => {
  test('keeps a reservation only after a sync of the whole file', async () => {
    const sizesAfter = (sync: 'range' | 'file'): Promise<number[]> =>
      outcomes(async (disk) => {
        const file = await disk.mount().open(path, 'create');
        await disk.mount().syncDirectory('/data');
        while (!(await file.reserve(4096)));
        await (sync === 'file' ? file.datasync() : file.writeDurably([new Uint8Array(512)], 0));
        disk.powerLoss();
        return disk.contents(path).length;
      });
    expect(new Set(await sizesAfter('file'))).toEqual(new Set([4096]));
    const sizes = await sizesAfter('range');
    expect(Math.min(...sizes)).toBe(512);
    expect(kinds(sizes)).toBeGreaterThan(10);
  });

  test('keeps what was synced, loses any sectors of what was not, and no others', async () => {
    const list = await outcomes(async (disk) => {
      const file = await disk.mount().open(path, 'create');
      await file.write([new Uint8Array(8 * 512).fill(1)], 0);
      await file.datasync();
      await disk.mount().syncDirectory('/data');
      await file.write([new Uint8Array(4 * 512).fill(2)], 512);
      disk.powerLoss();
      return Array.from(await disk.mount().readFile(path));
    });
    expect(kinds(list)).toBeGreaterThan(20);
    for (const bytes of list) {
      expect(bytes).toHaveLength(8 * 512);
      expect(bytes.every((byte, at) => byte === 1 || (byte === 2 && at >= 512 && at < 5 * 512))).toBe(true);
    }
    expect(list.some((bytes) => bytes.every((byte) => byte === 1))).toBe(true);
    expect(list.some((bytes) => bytes.filter((byte) => byte === 2).length === 4 * 512)).toBe(true);
    // A sector that is half new.
    expect(list.some((bytes) => bytes.filter((byte) => byte === 2).length % 512 !== 0)).toBe(true);
  });

  test('keeps what was written durably, and nothing else for its sake', async () => {
    const list = await outcomes(async (disk) => {
      const file = await disk.mount().open(path, 'create');
      await file.writeDurably([new Uint8Array(8 * 512).fill(1)], 0);
      await disk.mount().syncDirectory('/data');
      // Before, over and behind what becomes durable.
      await file.write([new Uint8Array(6 * 512).fill(2)], 512);
      await file.writeDurably([new Uint8Array(1000).fill(3)], 1500);
      await file.write([new Uint8Array(10).fill(4)], 2000);
      expect(disk.unsyncedBytes).toBe(6 * 512 - 1000 + 10);
      disk.powerLoss();
      return Array.from(await disk.mount().readFile(path));
    });
    for (const bytes of list) {
      expect(bytes).toHaveLength(8 * 512);
      const isPossible = (byte: number, at: number): boolean =>
        at >= 1500 && at < 2500
          ? byte === 3 || (byte === 4 && at >= 2000 && at < 2010)
          : byte === 1 || (byte === 2 && at >= 512 && at < 7 * 512);
      expect(bytes.findIndex((byte, at) => !isPossible(byte, at))).toBe(-1);
    }
    expect(list.some((bytes) => !bytes.includes(2))).toBe(true);
    expect(list.some((bytes) => !bytes.includes(4))).toBe(true);
    expect(list.some((bytes) => bytes.includes(2))).toBe(true);
    expect(kinds(list)).toBeGreaterThan(20);
  });

  test('in the middle of a durable write leaves any sectors of it', async () => {
    const list = await outcomes(async (disk, world) => {
      const file = await disk.mount().open(path, 'create');
      await file.writeDurably([new Uint8Array(8 * 512).fill(1)], 0);
      await disk.mount().syncDirectory('/data');
      let done = false;
      void file.writeDurably([new Uint8Array(4 * 512).fill(2)], 512).then(() => (done = true));
      await world.sleep(0.25);
      const wasDone = done;
      disk.powerLoss();
      const after = (await disk.mount().readFile(path)).filter((byte) => byte === 2).length;
      if (wasDone) expect(after).toBe(4 * 512);
      await world.sleep(100);
      expect(done).toBe(wasDone);
      return after;
    });
    expect(kinds(list)).toBeGreaterThan(5);
    expect(list).toContain(0);
  });

  test('loses names that were not synced, and renames', async () => {
    const list = await outcomes(async (disk) => {
      const mount = disk.mount();
      for (const name of ['a', 'b']) {
        const file = await mount.open(`/data/${name}`, 'create');
        await file.datasync();
      }
      await mount.syncDirectory('/data');
      await mount.rename('/data/a', '/data/c');
      await mount.removeFile('/data/b');
      await mount.open('/data/d', 'create');
      disk.powerLoss();
      return disk.mount().list('/data');
    });
    expect(kinds(list)).toBeGreaterThan(5);
    for (const names of list) expect(names.includes('a')).not.toBe(names.includes('c'));
  });

  test('leaves nothing to the processes of before', async () => {
    await outcomes(async (disk, world) => {
      const mount = disk.mount();
      const file = await mount.open(path, 'create');
      let late = 0;
      void file.write([new Uint8Array(10)], 0).then(() => late++);
      disk.powerLoss();
      void file.datasync().then(() => late++);
      void mount.list('/data').then(() => late++);
      await world.sleep(1000);
      expect(late).toBe(0);
    });
  });
});

test('a killed process leaves what it wrote, and parts of what it was writing', async () => {
  const list = await outcomes(async (disk) => {
    const file = await disk.mount().open(path, 'create');
    await file.write([new Uint8Array(100).fill(1)], 0);
    void file.write([new Uint8Array(1000).fill(2)], 100);
    disk.processCrash();
    return (await disk.mount().readFile(path)).length;
  });
  expect(kinds(list)).toBeGreaterThan(20);
  expect(Math.min(...list)).toBeGreaterThanOrEqual(100);
});

test('after a failed sync the data is read back, and gone after a power loss, whatever is synced meanwhile', async () => {
  const list = await outcomes(async (disk) => {
    const file = await disk.mount().open(path, 'create');
    await disk.mount().syncDirectory('/data');
    await file.write([new Uint8Array(512).fill(1)], 0);
    disk.intercept = ({ kind }) => (kind === 'datasync' ? { kind: 'fail', code: 'EIO' } : undefined);
    await expect(file.datasync()).rejects.toSatisfy((error) => isDiskError(error, 'EIO'));
    disk.intercept = undefined;
    expect((await disk.mount().readFile(path))[0]).toBe(1);
    await file.datasync();
    disk.powerLoss();
    return (await disk.mount().readFile(path)).length;
  });
  expect(list).toContain(0);
});

test('after the sync of a durable write failed it is read back, and lost; what was written before can be synced', async () => {
  const list = await outcomes(async (disk) => {
    const file = await disk.mount().open(path, 'create');
    await disk.mount().syncDirectory('/data');
    await file.write([new Uint8Array(512).fill(1)], 0);
    disk.intercept = ({ kind }) => (kind === 'datasync' ? { kind: 'fail', code: 'EIO' } : undefined);
    const failed = file.writeDurably([new Uint8Array(512).fill(2)], 512);
    await expect(failed).rejects.toSatisfy((error) => isDiskError(error, 'EIO'));
    disk.intercept = undefined;
    expect((await disk.mount().readFile(path))[512]).toBe(2);
    await file.datasync();
    disk.powerLoss();
    const bytes = await disk.mount().readFile(path);
    expect(bytes.subarray(0, 512).every((byte) => byte === 1)).toBe(true);
    return bytes.length;
  });
  expect(list).toContain(512);
});

test('lost, misdirected, failed and delayed operations, and flipped bits', async () => {
  await outcomes(async (disk, world) => {
    const mount = disk.mount();
    const file = await mount.open(path, 'create');
    await file.write([new Uint8Array(100)], 0);
    disk.intercept = ({ kind }) => (kind === 'write' ? { kind: 'lose' } : undefined);
    await file.write([Uint8Array.of(7)], 0);
    disk.intercept = ({ kind }) => (kind === 'write' ? { kind: 'misdirect', position: 50 } : undefined);
    await file.write([Uint8Array.of(8)], 10);
    disk.intercept = ({ kind }) => (kind === 'read' ? { kind: 'fail', code: 'EIO' } : undefined);
    await expect(file.read(new Uint8Array(1), 0)).rejects.toSatisfy((error) => isDiskError(error, 'EIO'));
    disk.intercept = () => ({ kind: 'delay', delayMs: 5000 });
    const startMs = world.nowMs;
    await file.datasync();
    expect(world.nowMs - startMs).toBeGreaterThanOrEqual(5000);
    disk.intercept = undefined;
    disk.flipBit(path, 99, 3);
    const bytes = await mount.readFile(path);
    expect([bytes[0], bytes[10], bytes[50], bytes[99]]).toEqual([0, 0, 8, 8]);
  });
});

test('a full disk refuses to grow, and takes writes within files', async () => {
  await outcomes(async (disk) => {
    disk.capacityBytes = 1000;
    const mount = disk.mount();
    const file = await mount.open(path, 'create');
    await file.write([new Uint8Array(900)], 0);
    expect(await mount.freeBytes('/data')).toBe(100);
    await expect(file.write([new Uint8Array(101)], 900)).rejects.toSatisfy((error) => isDiskError(error, 'ENOSPC'));
    await file.write([new Uint8Array(900)], 0);
    disk.capacityBytes = 2000;
    await file.write([new Uint8Array(101)], 900);
  });
});

test('one seed, one outcome', async () => {
  const runs = [1, 2].map(() =>
    outcomes(async (disk, world) => {
      const file = await disk.mount().open(path, 'create');
      for (let at = 0; at < 10; at++) void file.write([new Uint8Array(700).fill(at)], 300 * at);
      await world.sleep(0.1);
      disk.powerLoss();
      const there = await disk.mount().exists(path);
      return [there ? Array.from(await disk.mount().readFile(path)) : 'lost', world.trace.digest];
    }),
  );
  const [first, second] = await Promise.all(runs);
  expect(first).toEqual(second);
});
