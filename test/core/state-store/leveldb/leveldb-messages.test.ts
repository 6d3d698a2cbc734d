/** LevelDB tells why something failed in the background in its own messages only. */
import { appendFile, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import type { Disk } from '../../../../src/lib/base/ports/disk.js';
import { nodeDisk } from '../../../../src/lib/platform/node-disk.js';
import { LevelDbProvider } from '../../../../src/core/state-store/index.js';
import { smallSizes } from '../small-sizes.js';
import { realClock, temporaryDirectory } from '../support.js';

test('a failed flush read all messages into memory, which are gigabytes after weeks: it reads the newest', async () => {
  const directory = `${await temporaryDirectory()}/records`;
  let isBroken = false;
  let bytesRead = 0;
  const disk: Disk = {
    ...nodeDisk,
    list: (path) => (isBroken ? Promise.resolve([]) : nodeDisk.list(path)),
    readFile: async (path) => {
      const content = await nodeDisk.readFile(path);
      bytesRead += content.length;
      return content;
    },
    open: async (path, mode) => {
      const file = await nodeDisk.open(path, mode);
      const read = file.read.bind(file);
      file.read = (target, position) => {
        bytesRead += target.length;
        return read(target, position);
      };
      return file;
    },
  };
  const store = await new LevelDbProvider({ disk, clock: realClock }).open(directory, smallSizes.records);
  const quiet = 'Compacted to: files[ 0 1 ]\n'.repeat(40_000);
  await appendFile(`${directory}/LOG`, `${quiet}Compaction error: No space left on device\nWaiting\n`);
  isBroken = true;
  bytesRead = 0;
  await expect(store.flush()).rejects.toThrow('LevelDB says: Compaction error: No space left on device');
  expect(bytesRead).toBeLessThanOrEqual(64 * 1024);
  await store.close();
});

test('an open database keeps the messages of its last flushes only', async () => {
  const directory = `${await temporaryDirectory()}/records`;
  const store = await new LevelDbProvider({ disk: nodeDisk, clock: realClock }).open(directory, smallSizes.records);
  for (let flushes = 0; flushes < 103; flushes++) await store.flush();
  await store.close();
  const messages = await readFile(`${directory}/LOG`, 'utf8');
  expect(messages.match(/Level-0 table #\d+: started/g)).toHaveLength(3);
});
