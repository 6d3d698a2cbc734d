/** A table is synced while it is written, so that the write-ahead log never waits behind all of it. */
import { expect, test } from 'vitest';
import { DiskError, type Disk, type DiskFile } from '../../../../src/lib/base/ports/disk.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { LevelDbProvider } from '../../../../src/core/state-store/index.js';
import { TableSync } from '../../../../src/core/state-store/leveldb/table-sync.js';
import { smallSizes } from '../small-sizes.js';
import { realClock, temporaryDirectory, VirtualClock } from '../support.js';

const mebibyte = 1 << 20;

/** A directory of a database in which a table grows by `growth` with each look; answers its size at each sync. */
function growingTable(growth: number): { disk: Disk; syncedAt: number[]; opened: string[]; closed: () => number } {
  const syncedAt: number[] = [];
  const opened: string[] = [];
  let bytes = 0;
  let closed = 0;
  const file: Partial<DiskFile> = {
    sizeBytes: () => Promise.resolve((bytes += growth)),
    datasync: () => Promise.resolve(void syncedAt.push(bytes)),
    close: () => Promise.resolve(void closed++),
  };
  const disk: Disk = {
    ...nodeDisk,
    list: () => Promise.resolve(['000003.ldb', '000005.log', '000007.log', '000008.ldb', 'CURRENT', 'LOG']),
    open: (path) => Promise.resolve(void opened.push(path)).then(() => file as DiskFile),
  };
  return { disk, syncedAt, opened, closed: () => closed };
}

const never = new Promise(() => {});

test('a table that grows is synced a mebibyte at a time, until LevelDB is done with it', async () => {
  const { disk, syncedAt, opened, closed } = growingTable(mebibyte / 4);
  const clock = new VirtualClock();
  const sync = new TableSync({ disk, clock }, '/records', 7);
  await clock.run(never, 50);
  expect(opened).toEqual(['/records/000008.ldb']);
  expect(syncedAt.slice(0, 3)).toEqual([mebibyte, 2 * mebibyte, 3 * mebibyte]);
  await sync.end();
  await clock.run(never, 100);
  expect(closed()).toBe(1);
});

test('tables that were there before are left alone', async () => {
  const { disk, opened } = growingTable(mebibyte);
  const clock = new VirtualClock();
  const sync = new TableSync({ disk, clock }, '/records', 8);
  await clock.run(never, 50);
  await sync.end();
  expect(opened).toEqual([]);
});

test('a flush does not wait for a descriptor that it could do without', async () => {
  const { disk } = growingTable(mebibyte);
  const clock = new VirtualClock();
  const sync = new TableSync({ disk: { ...disk, open: () => never as Promise<DiskFile> }, clock }, '/records', 7);
  await clock.run(never, 50);
  await sync.end();
});

test('a sync that fails is a failed flush: the system may not report again what the disk has lost', async () => {
  const root = await temporaryDirectory();
  const disk: Disk = {
    ...nodeDisk,
    open: async (path, mode) => {
      const file = await nodeDisk.open(path, mode);
      if (path.endsWith('.ldb')) file.datasync = () => Promise.reject(new DiskError('EIO', path, 'the disk is broken'));
      return file;
    },
  };
  // Looks as often as it can, so that it sees the table grow on a fast machine, too.
  const clock = { ...realClock, setTimer: (_: number, callback: () => void) => realClock.setTimer(0, callback) };
  const store = await new LevelDbProvider({ disk, clock }).open(`${root}/records`, {
    ...smallSizes.records,
    writeBufferBytes: 64 * mebibyte,
    tableBytes: 64 * mebibyte,
  });
  for (let key = 1; key <= 32; key += 1) {
    await store.write([{ type: 'put', key: Uint8Array.of(key), value: new Uint8Array(mebibyte) }]);
  }
  await expect(store.flush()).rejects.toThrow('the disk is broken');
  await expect(store.write([{ type: 'put', key: Uint8Array.of(99), value: new Uint8Array(1) }])).rejects.toThrow();
  await store.close();
});
