import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import type { TailerEvent } from '../../../src/collect/tailer/common/events.js';
import { hostFiles } from '../../../src/collect/tailer/common/file-system.js';
import { TailedFile } from '../../../src/collect/tailer/common/tailed-file.js';
import { findByInode, listFiles } from '../../../src/collect/tailer/common/paths.js';
import { LogReader } from '../../../src/collect/tailer/log-reader.js';
import { FileTracker } from '../../../src/collect/tailer/tracking/tracker.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';

test('an archive that rotations hid from both listings of a scan was taken for a new generation', async () => {
  const live = path.join(fs.realpathSync(await temporaryDirectory()), 'x.log');
  const outdatedNames: string[][] = [];
  const tracker = new FileTracker({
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
      open: async (at, mayDecompress) => TailedFile.of(await hostFiles.open(at), { mayDecompress }),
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

/** A log of numbered lines, its tracker, and what was read of it. */
async function numberedLog() {
  const live = path.join(fs.realpathSync(await temporaryDirectory()), 'x.log');
  const losses: TailerEvent[] = [];
  const taken: number[] = [];
  const afterListing: (() => void)[] = [];
  const tracker = new FileTracker({
    paths: [live],
    history: undefined,
    decompress: true,
    lingerMs: 0,
    onEvent: (event) => event.type === 'loss' && losses.push(event),
    access: {
      list: (sources) => listFiles(sources).finally(afterListing.shift()),
      open: async (at, mayDecompress) => TailedFile.of(await hostFiles.open(at), { mayDecompress }),
      findByInode,
    },
  });
  onTestFinished(() => tracker.close());
  const reading = new LogReader({
    lineBytesMax: 1024,
    halfLineMs: 1000,
    isComplete: () => false,
    onDamage: (loss) => losses.push(loss),
  });
  const write = (first: number, end: number): void => {
    for (let number = first; number < end; number += 1) fs.appendFileSync(live, `${`${number} `.padEnd(99, '.')}\n`);
  };
  const copyAndTruncate = (): void => {
    fs.copyFileSync(live, `${live}.1`);
    fs.truncateSync(live);
  };
  const read = (count = Infinity): Promise<unknown> =>
    reading.readAll(tracker, {
      get isFull() {
        return taken.length >= count;
      },
      take: ({ buffer, start, end }) => void taken.push(Number.parseInt(buffer.toString('utf8', start, end))),
    });
  const scanAndRead = async (count?: number): Promise<void> => {
    while (!(await tracker.scan()));
    await read(count);
  };
  const expectLines = (count: number): void => {
    expect(taken.join()).toBe(Array.from({ length: count }, (_, number) => number).join());
    expect(losses).toEqual([]);
  };
  return { live, taken, tracker, reading, afterListing, write, copyAndTruncate, read, scanAndRead, expectLines };
}

test.each([0, 10, 100, 200])(
  'lines written after `copytruncate` do not continue a file that had grown, of which %i lines were read',
  async (readCount) => {
    const { tracker, reading, write, copyAndTruncate, read, scanAndRead, expectLines } = await numberedLog();
    write(0, 200);
    await scanAndRead(readCount);
    reading.forget(tracker.generations[0]!);
    write(200, 300);
    expect(await tracker.scanGrowth()).toBe(true);
    copyAndTruncate();
    write(300, 600);
    await read();
    await scanAndRead();
    expectLines(600);
  },
);

test('the growth of a file that was read to its end comes from memory, also after its sum was compared', async () => {
  const { tracker, write, copyAndTruncate, read, scanAndRead, expectLines } = await numberedLog();
  write(0, 200);
  await scanAndRead();
  write(200, 210);
  expect(await tracker.scanGrowth()).toBe(true);
  copyAndTruncate();
  await read();
  expectLines(210);
});

test('a copy that is not past its header yet belongs to the live file, and not to a deleted one with that header', async () => {
  const { live, taken, tracker, write, copyAndTruncate, scanAndRead } = await numberedLog();
  write(0, 3);
  await scanAndRead();
  copyAndTruncate();
  write(0, 1);
  write(3, 5);
  while (!(await tracker.scan()));

  fs.writeFileSync(`${live}.2.gz`, gzipSync(fs.readFileSync(`${live}.1`)));
  fs.unlinkSync(`${live}.1`);
  const content = fs.readFileSync(live);
  fs.writeFileSync(`${live}.1`, content.subarray(0, 50));
  await scanAndRead();
  await scanAndRead();
  fs.appendFileSync(`${live}.1`, content.subarray(50));
  fs.truncateSync(live);
  await scanAndRead();
  expect(taken).toEqual([0, 1, 2, 0, 3, 4]);
});

test('a copy that overwrites a finished rotation during a scan is found', async () => {
  const { afterListing, write, copyAndTruncate, scanAndRead, expectLines } = await numberedLog();
  write(0, 100);
  await scanAndRead();
  copyAndTruncate();
  write(100, 200);
  await scanAndRead();
  await scanAndRead();
  afterListing.push(() => {
    write(200, 210);
    copyAndTruncate();
    write(210, 250);
  });
  await scanAndRead();
  await scanAndRead();
  expectLines(250);
});
