import fs from 'node:fs';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, onTestFinished, test } from 'vitest';
import type { TailerEvent } from '../../../src/collect/tailer/events.js';
import { hostFiles } from '../../../src/collect/tailer/file-system.js';
import { LogFile } from '../../../src/collect/tailer/log-file.js';
import { findByInode, listFiles } from '../../../src/collect/tailer/paths.js';
import { Reading } from '../../../src/collect/tailer/reading.js';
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

test.each([0, 10, 100, 200])(
  'lines written after `copytruncate` do not continue a file that had grown, of which %i lines were read',
  async (readCount) => {
    const live = path.join(fs.realpathSync(await temporaryDirectory()), 'x.log');
    const lines = Array.from({ length: 600 }, (_, number) => `line ${number} `.padEnd(99, '.'));
    const write = (first: number, end: number): void =>
      fs.appendFileSync(live, `${lines.slice(first, end).join('\n')}\n`);
    const losses: TailerEvent[] = [];
    const tracker = new Tracker({
      paths: [live],
      history: undefined,
      decompress: true,
      lingerMs: 0,
      onEvent: (event) => event.type === 'loss' && losses.push(event),
    });
    onTestFinished(() => tracker.close());
    const reading = new Reading({
      lineBytesMax: 1024,
      halfLineMs: 1000,
      isComplete: () => false,
      onDamage: (loss) => losses.push(loss),
    });
    const taken: string[] = [];
    const readUpTo = (count: number): Promise<unknown> =>
      reading.readAll(tracker, {
        get isFull() {
          return taken.length >= count;
        },
        take: ({ buffer, start, end }) => void taken.push(buffer.toString('utf8', start, end)),
      });
    write(0, 200);
    await tracker.scan();
    await readUpTo(readCount);
    reading.forget(tracker.generations[0]!);
    write(200, 300);
    expect(await tracker.scanGrowth()).toBe(true);

    fs.copyFileSync(live, `${live}.1`);
    fs.truncateSync(live);
    write(300, 600);
    await readUpTo(Infinity);
    await tracker.scan();
    await readUpTo(Infinity);
    expect(taken.map((line) => line.split(' ')[1]).join()).toBe(lines.map((_, number) => number).join());
    expect(losses).toEqual([]);
  },
);
