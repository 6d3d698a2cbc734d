/** Tables of a database that was not closed are read with plain reads. bit-rot.test.ts has a real SIGBUS. */
import { readdir, writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DiskError, type Disk } from '../../../../src/lib/base/ports/disk.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { nodeEnvironmentParts } from '../../../../src/lib/platform/node-environment.js';
import {
  LevelDbProvider,
  StoreCorruption,
  TableCheck,
  type OrderedStore,
} from '../../../../src/core/state-store/index.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';

const options = { writeBufferBytes: 1 << 22, tableBytes: 1 << 21, blockCacheBytes: 1 << 16 };
const value = new Uint8Array(1_500_000);

/** A closed database of one table, whose second mebibyte the disk fails to read once `isFailing` is set. */
class Stored {
  isFailing = false;
  table = '';
  readonly logger = { ...noLogger, warn: vi.fn(), error: vi.fn(), info: vi.fn() };
  readonly directory: string;

  private constructor(directory: string) {
    this.directory = directory;
  }

  static async make(): Promise<Stored> {
    const stored = new Stored(`${await temporaryDirectory()}/records`);
    const store = await stored.open();
    await store.write([{ type: 'put', key: Uint8Array.of(1), value }]);
    await store.flush();
    await store.close();
    stored.table = `${stored.directory}/${(await readdir(stored.directory)).find((name) => name.endsWith('.ldb'))}`;
    return stored;
  }

  leaveUnclosed(): Promise<void> {
    return writeFile(`${this.directory}/UNCLOSED`, '');
  }

  async open(waitMsMax = Infinity): Promise<OrderedStore> {
    const open: Disk['open'] = async (path, mode) => {
      const file = await nodeDisk.open(path, mode);
      const read = file.read.bind(file);
      file.read = (target, position) =>
        this.isFailing && position > 0 ? Promise.reject(new DiskError('EIO', path, 'read')) : read(target, position);
      return file;
    };
    const surroundings = { disk: { ...nodeDisk, open }, clock: nodeEnvironmentParts.clock, logger: this.logger };
    const provider = new LevelDbProvider(surroundings, new TableCheck(surroundings, waitMsMax));
    const store = await provider.open(this.directory, options);
    onTestFinished(() => store.close());
    return store;
  }
}

test('an unreadable table is named at every open after an unclean end, and not looked for after a clean one', async () => {
  const stored = await Stored.make();
  stored.isFailing = true;
  await (await stored.open()).close();
  expect(stored.logger.warn).not.toHaveBeenCalled();
  await stored.leaveUnclosed();
  await expect(stored.open()).rejects.toBeInstanceOf(StoreCorruption);
  await expect(stored.open()).rejects.toThrow(stored.table);
});

test('a table that a crash has left unfinished is no damage', async () => {
  const stored = await Stored.make();
  await stored.leaveUnclosed();
  await writeFile(`${stored.directory}/000099.ldb`, 'the beginning of a table');
  expect((await stored.open()).get(Uint8Array.of(1))).toHaveLength(value.length);
});

test('what the start has no time for is read in the background', async () => {
  const stored = await Stored.make();
  stored.isFailing = true;
  await stored.leaveUnclosed();
  await stored.open(0);
  await expect.poll(() => stored.logger.info.mock.lastCall).toEqual(['LevelDB table check finished']);
  expect(stored.logger.info).toHaveBeenCalledWith(expect.any(String), { tablesLeft: 1 });
  expect(stored.logger.error).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('SIGBUS'), {
    path: stored.table,
  });
});
