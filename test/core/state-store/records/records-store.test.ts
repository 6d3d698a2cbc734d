/** Records in blob files, on a simulated disk. On a real one: leveldb-power-loss.test.ts and the tests with processes. */
import { expect, test } from 'vitest';

import { NodeStores } from '../../../../cluster-sim/nodes/node-stores.js';
import { SimulatedDisk } from '../../../../cluster-sim/simulated-disk.js';
import { noStoreFaults, SimulatedStoreProvider } from '../../../../cluster-sim/simulated-ordered-store.js';
import { asLsn, type Lsn } from '../../../../src/lib/base/ids.js';
import { DiskSpace } from '../../../../src/core/disk-space/disk-space.js';
import { StoreFailure } from '../../../../src/core/state-store/index.js';
import { blobLsnsMax, parseBlobName } from '../../../../src/core/state-store/records/blob-format.js';
import { RecordsStore } from '../../../../src/core/state-store/records/records-store.js';
import { recordsKey, unsealed } from '../../../../src/core/state-store/common/sealed-values.js';
import { smallSizes } from '../small-sizes.js';
import { crc32, seededRandom, VirtualClock } from '../support.js';

const range = (from: number, to: number): Lsn[] => Array.from({ length: to + 1 - from }, (_, at) => asLsn(from + at));
/** Every fifth stays in the database. */
const valueOf = (lsn: number): Buffer => Buffer.alloc(lsn % 5 === 0 ? 20 : 1000, `value ${lsn} `);
const firstFile = '/p/records/0000000000000001.blob';

class Machine {
  readonly clock = new VirtualClock();
  readonly disk: SimulatedDisk;
  readonly databases: SimulatedStoreProvider;

  constructor(seed = 1) {
    const random = seededRandom(seed);
    this.disk = new SimulatedDisk(this.clock, random, { tornSectorsPerMille: 500 });
    this.databases = new SimulatedStoreProvider({ clock: this.clock, random, faults: noStoreFaults });
  }

  /** Files take ten LSNs. */
  open(valueBytesMin = 100): Promise<RecordsStore> {
    const disk = this.disk.mount();
    const space = new DiskSpace({ disk, clock: this.clock }, '/');
    const provider = new NodeStores({ provider: this.databases, disk, mutant: undefined });
    const sizes = { ...smallSizes, blobs: { valueBytesMin, fileBytes: 8192, blockBytes: 512 } };
    return RecordsStore.open({ directory: '/p', provider, crc32, sizes, space });
  }

  /** Until nothing is left to do, also in the background. */
  rest(): Promise<void> {
    return this.clock.run(new Promise(() => {}));
  }

  async do<Result>(work: Promise<Result>): Promise<Result> {
    work.catch(() => {});
    await this.rest();
    return work;
  }

  async filled(last: number): Promise<RecordsStore> {
    const store = await this.do(this.open());
    await this.do(put(store, range(1, last)).then(() => store.flush()));
    return store;
  }

  crash(kind: 'powerLoss' | 'processCrash'): void {
    this.disk[kind]();
    this.databases.crash();
  }

  get files(): string[] {
    const names = this.disk.paths().flatMap((path) => parseBlobName(path.slice(path.lastIndexOf('/') + 1)) ?? []);
    return names.map(({ firstLsn, kind }) => `${firstLsn}.${kind}`);
  }

  /** Those of them that are read as they were written. */
  async sound(store: RecordsStore, lsns: readonly Lsn[]): Promise<Lsn[]> {
    const values = await this.do(store.getMany(lsns));
    return lsns.filter((lsn, at) => isSound(lsn, values[at]));
  }
}

const isSound = (lsn: Lsn, sealed: Uint8Array | undefined): boolean =>
  valueOf(lsn).equals((sealed && unsealed(crc32, recordsKey(lsn), sealed)) ?? Buffer.of());

async function put(store: RecordsStore, lsns: readonly Lsn[]): Promise<void> {
  for (let at = 0; at < lsns.length; at += 5)
    await store.put(lsns.slice(at, at + 5).map((lsn) => ({ lsn, buffers: [valueOf(lsn)] })));
}

test('large and small values are read alike, in any order, and a scan counts the bytes of blobs', async () => {
  const machine = new Machine();
  const store = await machine.filled(30);
  expect(machine.files).toEqual(['1.blob', '11.blob', '21.blob']);
  expect(store.blobBytes()).toBe(3 * 8192);
  expect(await machine.sound(store, range(1, 31).reverse())).toEqual(range(1, 30).reverse());
  const page = await machine.do(store.snapshot().scan({ from: asLsn(9), to: asLsn(99), limit: 99, maxBytes: 2500 }));
  expect(page.map(({ value }, at) => isSound(asLsn(9 + at), value))).toEqual([true, true, true, true]);
});

test('values whose LSNs lie far apart get files of their own, and are found after a restart', async () => {
  const machine = new Machine();
  const store = await machine.filled(0);
  const lsns = [1, blobLsnsMax, blobLsnsMax + 1].map(asLsn);
  await machine.do(put(store, lsns).then(() => store.flush()));
  machine.crash('powerLoss');
  expect(machine.files).toEqual(['1.blob', `${blobLsnsMax + 1}.blob`]);
  expect(await machine.sound(await machine.do(machine.open()), lsns)).toEqual(lsns);
});

test('an empty file goes at once; others are copied only when a quarter of all is garbage, again and again', async () => {
  const machine = new Machine();
  const store = await machine.filled(30);
  await machine.do(store.delete(range(1, 12)));
  expect(machine.files).toEqual(['11.blob', '11.thinned', '21.blob']);
  expect(store.blobBytes()).toBe(2 * 8192);
  await machine.do(store.delete(range(14, 18)));
  expect(store.blobBytes()).toBeLessThan(8192 + 2100);
  await machine.do(store.delete([asLsn(13), ...range(21, 30)]));
  expect(store.blobBytes()).toBeLessThan(1100);
  expect(await machine.sound(store, range(1, 30))).toEqual([19, 20]);
});

test('a snapshot keeps the blobs that are deleted after it was taken', async () => {
  const machine = new Machine();
  const store = await machine.filled(20);
  const older = store.snapshot();
  await machine.do(store.delete(range(1, 4)));
  const snapshot = store.snapshot();
  await machine.do(store.delete(range(5, 20)));
  await machine.do(older.close());
  expect(isSound(asLsn(6), await machine.do(snapshot.get(asLsn(6))))).toBe(true);
  await machine.do(snapshot.close());
  expect(machine.files).toEqual([]);
});

test.each<[string, (disk: SimulatedDisk) => void, number[]]>([
  ['a flipped bit', (disk) => disk.flipBit(firstFile, 1500, 0), [1, ...range(3, 11)]],
  ['a damaged header', (disk) => disk.flipBit(firstFile, 7, 0), [5, 10, 11]],
  [
    'a file that is cut short',
    (disk) => disk.putFile(firstFile, disk.contents(firstFile).slice(0, 2500)),
    [1, 2, 5, 10, 11],
  ],
  ['a missing file', (disk) => disk.removeNow(firstFile), [5, 10, 11]],
])('%s shows as damage of the values concerned, not as their absence', async (_what, damage, left) => {
  const machine = new Machine();
  const store = await machine.filled(11);
  damage(machine.disk);
  expect(await machine.sound(store, range(1, 11))).toEqual(left);
  expect(await machine.do(store.getMany(range(1, 11)))).not.toContain(undefined);
});

test('a blob is not destroyed because its pointer cannot be read', async () => {
  const machine = new Machine();
  const store = await machine.filled(10);
  const database = Buffer.from(machine.disk.contents('/p/records/DATABASE')).toString();
  expect(machine.databases.rot(database, recordsKey(asLsn(1)), recordsKey(asLsn(2)))).toBeDefined();
  await machine.do(store.delete(range(2, 10)));
  expect(machine.files).toContain('1.blob');
});

test('a read that a close overtakes fails, and does not take the directory that is gone for damage', async () => {
  const machine = new Machine();
  const store = await machine.filled(10);
  machine.disk.intercept = ({ kind }) => {
    if (kind === 'open') void store.close().then(() => machine.disk.removeNow(firstFile));
    return kind === 'open' ? { kind: 'delay', delayMs: 1000 } : undefined;
  };
  await expect(machine.do(store.getMany(range(1, 2)))).rejects.toThrow(StoreFailure);
});

test('no flush succeeds behind a sync that failed', async () => {
  const machine = new Machine();
  const store = await machine.filled(2);
  await machine.do(put(store, range(3, 4)));
  machine.disk.intercept = ({ kind }) => (kind === 'datasync' ? { kind: 'fail', code: 'EIO' } : undefined);
  await expect(machine.do(store.flush())).rejects.toThrow(StoreFailure);
  machine.disk.intercept = undefined;
  await expect(machine.do(store.flush())).rejects.toThrow(StoreFailure);
});

test('the last free bytes are not used for a copy, which follows when whole files have made room', async () => {
  const machine = new Machine();
  const store = await machine.filled(20);
  machine.disk.capacityBytes = machine.disk.usedBytes + 3000;
  await machine.do(store.delete(range(1, 7)));
  expect(store.blobBytes()).toBe(2 * 8192);
  await machine.do(store.delete(range(11, 20)));
  expect(store.blobBytes()).toBeLessThan(2100);
  expect(await machine.sound(store, range(1, 20))).toEqual([8, 9, 10]);
});

test.each(['powerLoss', 'processCrash'] as const)(
  '%s at each operation of the disk: what was flushed stays, the replay mends the rest, and no file is left behind',
  async (kind) => {
    const deleted = [...range(1, 18), asLsn(22)];
    const alive = (last: number): Lsn[] => range(1, last).filter((lsn) => !deleted.includes(lsn));
    let step = 1;
    for (let hasCrashed = true; hasCrashed; step += 1) {
      const machine = new Machine(step);
      const first = await machine.filled(0);
      const crashAt = machine.disk.operations + step;
      hasCrashed = false;
      machine.disk.intercept = ({ number }) => {
        hasCrashed ||= number === crashAt;
        if (number === crashAt) machine.crash(kind);
        return undefined;
      };
      let persisted = 0;
      const work = async (): Promise<void> => {
        await put(first, range(1, 23));
        await first.flush();
        persisted = 23;
        // Durable with the deletion, and yet replayed.
        await put(first, range(24, 38));
        await first.delete(deleted);
        await put(first, range(39, 45));
      };
      work().catch(() => {});
      await machine.rest();
      machine.disk.intercept = undefined;
      machine.crash(kind);

      const second = await machine.do(machine.open(step % 2 === 0 ? 100 : 1));
      expect(await machine.sound(second, alive(persisted))).toEqual(alive(persisted));
      await machine.do(put(second, range(persisted + 1, 50)).then(() => second.delete(deleted)));
      machine.crash('powerLoss');

      const third = await machine.do(machine.open());
      expect(await machine.sound(third, range(1, 50))).toEqual(alive(50));
      // Keeps the collector from it: the next instance has to remember.
      third.snapshot();
      await machine.do(third.delete(alive(50)));
      machine.crash('powerLoss');
      await machine.do(machine.open());
      expect(machine.files).toEqual([]);
    }
    expect(step).toBeGreaterThan(40);
  },
);
