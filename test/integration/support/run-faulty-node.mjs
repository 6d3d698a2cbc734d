// A node whose log cannot be synced any more from the moment it gets SIGUSR2: a disk cannot be broken from outside.
// With --slow, each sync of its log takes a quarter of a second.
import { readFileSync } from 'node:fs';
import { clearInterval, setInterval } from 'node:timers';
import { setTimeout as pause } from 'node:timers/promises';
import { DiskError } from '../../../dist/lib/base/ports/disk.js';
import { nodeDisk } from '../../../dist/lib/platform/node-disk.js';
import { loadConfiguration, startNode } from '../../../dist/node/index.js';

let broken = false;
process.on('SIGUSR2', () => {
  broken = true;
});
const disk = {
  ...nodeDisk,
  open: async (path, mode) => {
    const file = await nodeDisk.open(path, mode);
    if (!path.includes('/wal/')) return file;
    const [write, datasync] = [file.write.bind(file), file.datasync.bind(file)];
    file.writeDurably = async (buffers, position) => {
      await write(buffers, position);
      await file.datasync();
    };
    file.datasync = async () => {
      if (broken) throw new DiskError('EIO', path, 'fdatasync: a fault of the test');
      if (process.argv.includes('--slow')) await pause(250);
      await datasync();
    };
    return file;
  },
};
const path = process.argv[process.argv.indexOf('--config') + 1];
const { configuration } = loadConfiguration({ file: { path, text: readFileSync(path, 'utf8') } });
// Listeners keep the process alive once it serves; until then this does.
const alive = setInterval(() => {}, 1000);
await startNode(configuration, { environment: { disk } });
clearInterval(alive);
