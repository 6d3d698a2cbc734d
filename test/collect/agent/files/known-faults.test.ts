/** Ways in which other log agents have lost or repeated lines. */
import fs from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { FileTracker } from '../../../../src/collect/tailer/tracking/tracker.js';
import { rounds } from '../../../support/rounds.js';
import { numbered, scene, textOf } from './scene.js';
import { needsLinux } from '../../../support/linux.js';

test('the rest of a burst was abandoned when its file was rotated', async () => {
  const { write, append, rename, remove, start, stored, registry, until, unread } = await scene({ turnRecords: 100 });
  const burst = numbered('burst', 2000);
  write('app.log', 'first\n');
  await start();
  await stored('first');
  await registry.pause();
  append('app.log', textOf(burst));
  rename('app.log', 'app.log.1');
  write('app.log', 'next\n');
  remove('app.log.1');
  await until(unread).toBe(textOf(burst).length + 5);
  registry.resume();
  await stored('first', ...burst, 'next');
  expect(registry.losses).toEqual([]);
});

test('the new file was never read when it came while many lines were being read', async () => {
  const { write, rename, start, registry, until } = await scene();
  const count = rounds(30_000, 1_000_000);
  write('app.log', textOf(numbered('fast', count)));
  await start();
  rename('app.log', 'app.log.1');
  write('app.log', 'next\n');
  await until(() => registry.records.at(-1)?.text).toBe('next');
  expect(registry.records.length).toBe(count + 1);
});

test('reading began in the middle of a line after a rotation', async () => {
  const { write, rename, start, stored } = await scene();
  write('app.log', 'short\n');
  await start();
  await stored('short');
  rename('app.log', 'app.log.1');
  write('app.log', 'longer than the old offset\n');
  await stored('short', 'longer than the old offset');
});

test('a file that was shorter than its saved offset was ignored', async () => {
  const { write, start, stop, stored, registry } = await scene();
  write('app.log', 'a rather long line\n');
  await start();
  await stored('a rather long line');
  await stop();
  write('app.log', 'new\n');
  await start();
  await stored('a rather long line', 'new');
  expect(registry.losses).toMatchObject([{ cause: 'truncated', offset: 19 }]);
});

test.each([100, 700_000])('%i NULs after a power loss were taken for a long line', async (holeBytes) => {
  const { write, start, stored, registry } = await scene({ limits: { recordBytes: 1000 } });
  write('app.log', `before\nhal${'\0'.repeat(holeBytes)}after\n${'\0'.repeat(holeBytes)}last\n`);
  await start();
  await stored('before', 'hal', 'after', 'last');
  expect(registry.losses).toMatchObject([1, 2].map(() => ({ cause: 'damaged', bytes: holeBytes })));
});

test('files with the same first line got the offset of one another', async () => {
  const { write, start, stop, stored, drained } = await scene();
  write('a.log', 'banner\nof a\n');
  await start();
  await stored('banner', 'of a');
  await stop();
  write('b.log', 'banner\nof b\nmore\n');
  await start();
  expect(await drained()).toEqual(['banner', 'of a', 'banner', 'of b', 'more']);
});

test('the first characters of a CSV file that replaced another were missing', async () => {
  const { write, start, stored } = await scene();
  write('export.csv', 'id,name\n1,a\n');
  await start({ paths: ['*.csv'] });
  await stored('id,name', '1,a');
  write('export.csv', 'id,name\n22,bb\n33,cc\n');
  await stored('id,name', '1,a', 'id,name', '22,bb', '33,cc');
});

test('a file of one tiny line was never read', async () => {
  const { write, remove, start, stored, registry, until, unread } = await scene();
  await start();
  await registry.pause();
  write('job.log', 'x\n');
  await until(unread).toBe(2);
  remove('job.log');
  registry.resume();
  await stored('x');
});

test('files were missed when rotations were faster than scans', async () => {
  const { at, write, rename, start, stored } = await scene();
  write('app.log', '0\n');
  await start();
  await stored('0');
  for (let number = 1; number <= 5; number += 1) {
    fs.utimesSync(at('app.log'), number, number);
    rename('app.log', `app.log.2026010${number}-120000`);
    write('app.log', `${number}\n`);
  }
  await stored('0', '1', '2', '3', '4', '5');
});

test('lines that were written into the padding of a file went unseen', async () => {
  const { at, write, start, stop, stored, registry } = await scene();
  const fill = (text: string, offset: number): void => {
    const descriptor = fs.openSync(at('app.log'), 'r+');
    fs.writeSync(descriptor, text, offset);
    fs.closeSync(descriptor);
  };
  write('app.log', Buffer.alloc(200_000));
  fill('the first line\n', 0);
  await start();
  await stored('the first line');
  fill('two\nth', 15);
  await stored('the first line', 'two');
  await stop();
  fill('ree\n', 21);
  await start();
  await stored('the first line', 'two', 'three');
  expect(registry.losses).toEqual([]);
});

test('the beginning of a new file was skipped because it was that of the old one', async () => {
  const { write, rename, start, stored } = await scene();
  const banner = 'b'.repeat(5000);
  write('app.log', `${banner}\n`);
  await start();
  await stored(banner);
  rename('app.log', 'app.log.1');
  write('app.log', `${banner}\nnew\n`);
  await stored(banner, banner, 'new');
});

test('a file was repeated when it was rotated into an archive that the glob matches', async () => {
  const { write, remove, start, stored, drained } = await scene();
  write('app.log', 'one\ntwo\n');
  await start({ paths: ['*'] });
  await stored('one', 'two');
  write('app.log.1.gz', gzipSync('one\ntwo\n'));
  remove('app.log');
  write('app.log', 'three\n');
  expect(await drained()).toEqual(['one', 'two', 'three']);
});

test('lines that were appended just before a file was compressed came out corrupt', async () => {
  const { write, remove, start, stop, stored, drained, registry } = await scene();
  write('app.log', 'one\n');
  await start({ paths: ['app.log*'] });
  await stored('one');
  await stop();
  write('app.log.gz', gzipSync('one\ntwo\n'));
  remove('app.log');
  await start({ paths: ['app.log*'] });
  expect(await drained()).toEqual(['one', 'two']);
  expect(registry.losses).toEqual([]);
});

test('the last lines of a linked file were lost when its target was rotated', async () => {
  const { at, write, append, rename, start, stored } = await scene();
  write('pods/0.txt', 'one\n');
  fs.symlinkSync('pods/0.txt', at('app.log'));
  await start();
  await stored('one');
  append('pods/0.txt', 'two\n');
  rename('pods/0.txt', 'pods/0.txt.20260101-120000');
  write('pods/0.txt', 'three\n');
  await stored('one', 'two', 'three');
});

test('reading stopped after copytruncate', async () => {
  const { at, write, append, start, stored, registry } = await scene();
  write('app.log', 'the first line\n');
  await start();
  await stored('the first line');
  append('app.log', 'two\n');
  fs.copyFileSync(at('app.log'), at('app.log.1'));
  fs.truncateSync(at('app.log'));
  append('app.log', '3\n');
  await stored('the first line', 'two', '3');
  expect(registry.losses).toEqual([]);
});

test('a file in the inode of an earlier one was skipped, or begun in its middle', async () => {
  const { write, rename, start, stop, stored, drained } = await scene();
  write('a.log', 'of a\n');
  await start();
  await stored('of a');
  await stop();
  rename('a.log', 'b.log');
  write('b.log', 'of b\nand more\n');
  await start();
  expect(await drained()).toEqual(['of a', 'of b', 'and more']);
});

test('rotated files were taken for truncated after a restart, and sent again', async () => {
  const { write, append, rename, start, stop, stored, drained, registry } = await scene();
  write('app.log', 'a long first line\n');
  await start({ paths: ['app.log*'] });
  await stored('a long first line');
  await stop();
  append('app.log', 'two\n');
  rename('app.log', 'app.log.1');
  write('app.log', '3\n');
  await start({ paths: ['app.log*'] });
  expect(await drained()).toEqual(['a long first line', 'two', '3']);
  expect(registry.losses).toEqual([]);
});

test('files were sent again at each restart, because their state hung on the name of the input', async () => {
  const { write, append, start, stop, stored } = await scene();
  write('app.log', 'one\n');
  await start({ name: 'first' });
  await stored('one');
  await stop();
  append('app.log', 'two\n');
  await start({ name: 'second', topic: 'other', paths: ['a*'] });
  await stored('one', 'two');
});

test('lines that were written after a rename out of the glob were lost', async () => {
  const { write, append, rename, start, stored } = await scene({ timings: { pollMs: 10 } });
  write('app.log', 'one\n');
  await start();
  await stored('one');
  rename('app.log', 'kept');
  write('app.log', 'new\n');
  await stored('one', 'new');
  append('kept', 'late\n');
  await stored('one', 'new', 'late');
});

test('a reload repeated lines after an inode had been used again', async () => {
  const { at, write, append, start, stored, drained, pipeline } = await scene();
  write('app.log', 'one\n');
  const collector = await start({ paths: ['app.log*'] });
  await stored('one');
  fs.copyFileSync(at('app.log'), at('app.log.1'));
  write('app.log', 'two\n');
  await stored('one', 'two');
  await collector.apply([await pipeline({ paths: ['app.log*'], labels: { version: '2' } })]);
  append('app.log', 'three\n');
  expect(await drained()).toEqual(['one', 'two', 'three']);
});

test('copies made by copytruncate were read out of order, when the file had last been seen empty', async (context) => {
  needsLinux(context, 'the open files in /proc');
  const { at, write, start, stop, stored, registry, until, openFiles } = await scene();
  const copyTruncate = (day: number, next: string): void => {
    fs.copyFileSync(at('app.log'), at(`app.log-2024010${day}`));
    write('app.log', next);
  };
  write('app.log', '');
  await start();
  await until(() => registry.checkpoints.has(`file:${at('app.log')}`)).toBe(true);
  await stop();
  write('app.log', 'one\n');
  copyTruncate(1, 'two\n');
  await registry.pause();
  await start();
  await registry.idle();
  copyTruncate(2, 'three\n');
  await until(openFiles).toContain('app.log-20240102');
  registry.resume();
  await stored('one', 'two', 'three');
});

test('after a restart a newer file was read before an older one that had been found together with it', async () => {
  const { write, append, rename, start, stop, stored, registry, until } = await scene({ turnRecords: 1 });
  const first = numbered('first', 200);
  write('app.log', textOf(first.slice(0, 1)));
  await start();
  await stored('first 0');
  await stop();
  append('app.log', textOf(first.slice(1)));
  rename('app.log', 'app.log-20240101');
  write('app.log-20240102', 'second\n');
  write('app.log', 'third\n');
  const restarted = start();
  while (registry.records.length < 2) await new Promise(setImmediate);
  registry.stopAcknowledging();
  await restarted;
  await until(() => registry.records.length).toBe(first.length + 2);
  await stop();
  rename('app.log', 'app.log-20240103');
  write('app.log', 'fourth\n');
  await start();
  await stored(...first, 'second', 'third', 'fourth');
});

test.each(['the server was away', 'the agent was down'])(
  'the rotated files of a log that appeared while %s were taken for history',
  async (outage) => {
    const { at, write, rename, start, stop, stored, drained, registry, until, unread } = await scene();
    write('new.log.7', 'history\n');
    fs.utimesSync(at('new.log.7'), 1000, 1000);
    write('app.log', 'first\n');
    await start();
    await stored('first');
    const startedMs = Date.now();
    await (outage === 'the server was away' ? registry.pause() : stop());
    // The clock of a file system lags.
    await until(() => {
      write('clock', 'tick');
      return fs.statSync(at('clock')).mtimeMs;
    }).toBeGreaterThan(startedMs + 1);
    write('new.log', 'one\n');
    rename('new.log', 'new.log.1');
    write('new.log', 'two\n');
    if (outage === 'the server was away') await until(unread).toBeGreaterThanOrEqual(8);
    await stop();
    await until(Date.now).toBeGreaterThan(fs.statSync(at('new.log.1')).mtimeMs + 1);
    registry.resume();
    await start();
    expect(await drained()).toEqual(['first', 'one', 'two']);
  },
);

test.each([
  ['x.log.1 x.log', 'stored'],
  ['x.log x.log.1', 'stored'],
  ['x.log.1 look x.log', 'stored'],
  ['x.log look x.log.1', 'stored'],
  ['x.log.1 look x.log', 'unread'],
  ['x.log look x.log.1', 'unread'],
])('a rotated file that rsync brought as a longer copy was read from its beginning: %s, %s', async (steps, state) => {
  const { at, write, append, rename, start, stored, drained, registry, until } = await scene();
  write('x.log', 'r1\nr2\n');
  await start({ paths: ['x.log*'] });
  await stored('r1', 'r2');
  if (state === 'unread') await registry.pause();
  append('x.log', 'r3\n');
  if (state === 'stored') await stored('r1', 'r2', 'r3');
  await until(Date.now).toBeGreaterThan(fs.statSync(at('x.log')).ctimeMs + 20);
  for (const step of steps.split(' '))
    if (step === 'look') {
      const scan = vi.spyOn(FileTracker.prototype, 'scan');
      await until(() => scan.mock.settledResults.some(({ value }) => value === true))
        .toBe(true)
        .finally(() => scan.mockRestore());
      await registry.idle();
    } else {
      write('.t', step === 'x.log' ? 'n1\n' : 'r1\nr2\nr3\nr4\n');
      rename('.t', step);
    }
  registry.resume();
  const lines = await drained();
  expect(lines.filter((line) => line !== 'n1')).toEqual(['r1', 'r2', 'r3', 'r4']);
  expect([lines.length, registry.losses]).toEqual([5, []]);
});
