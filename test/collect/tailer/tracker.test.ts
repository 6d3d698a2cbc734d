import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import { hostFiles } from '../../../src/collect/tailer/file-system.js';
import { LogFile } from '../../../src/collect/tailer/log-file.js';
import { findByInode, listFiles } from '../../../src/collect/tailer/paths.js';
import { Tracker } from '../../../src/collect/tailer/tracker.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('an archive that rotations hid from both listings of a scan was taken for a new generation', async () => {
  const live = path.join(fs.realpathSync(await temporaryDirectory()), 'x.log');
  const outdatedNames: string[][] = [];
  const tracker = new Tracker({
    paths: [live],
    history: undefined,
    decompress: true,
    lingerMs: 0,
    onEvent: () => {},
    access: {
      list: (sources) => {
        const names = outdatedNames.shift();
        return listFiles(sources, hostFiles, names && (() => Promise.resolve(names)));
      },
      open: async (at, mayDecompress) => LogFile.of(await hostFiles.open(at), { mayDecompress }),
      findByInode,
    },
  });
  onTestFinished(() => tracker.close());
  fs.writeFileSync(live, 'one\n');
  await tracker.scan();
  const [first] = tracker.generations;

  fs.writeFileSync(`${live}.3.gz`, gzipSync('one\n'));
  fs.writeFileSync(`${live}.1`, 'two\n');
  fs.writeFileSync(live, 'three\n');
  outdatedNames.push(['x.log.1', 'x.log.1.gz'], ['x.log.1', 'x.log.2.gz']);
  expect([await tracker.scan(), await tracker.scan()]).toEqual([false, true]);
  expect(first?.entry?.path).toBe(`${live}.3.gz`);
});
