import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { Globs } from '../../../../src/collect/agent/files/globs.js';
import { liveNamesOf } from '../../../../src/collect/tailer/common/paths.js';
import { numbered, scene, textOf } from './scene.js';

test.each([
  { glob: '/l/*.log', file: '/l/a.log', others: ['/l/.a.log', '/l/d/a.log'], closed: '/l/d' },
  { glob: '/l/**/*.log', file: '/l/d/e/a.log', others: ['/l/d/a.txt', '/l/old/a.log'], closed: '/l/old' },
  { glob: '/l/*/logs/a.log', file: '/l/d/logs/a.log', others: ['/l/logs/a.log'], closed: '/l/d/data' },
  { glob: '/l/{a,b/c}/*.log', file: '/l/b/c/x.log', others: ['/l/b/x.log'], closed: '/m' },
  { glob: '/l/\\[1\\] é/*.log', file: '/l/[1] é/a.log', others: ['/l/1 é/a.log'], closed: '/l/1 é' },
  { glob: '/l/app (2)/a.log', file: '/l/app (2)/a.log', others: ['/l/app/a.log'], closed: '/l/app' },
  { glob: '/l/app (2)/*.log', file: '/l/app (2)/a.log', others: ['/l/app 2/a.log'], closed: '/l/app 2' },
])('$glob finds $file', ({ glob, file, others, closed }) => {
  const globs = new Globs([glob], ['/**/old']);
  expect([file, ...others].filter((path) => globs.matches(path))).toEqual([file]);
  const parts = file.split('/').slice(0, -1);
  for (let depth = 2; depth <= parts.length; depth += 1)
    expect(globs.leadsTo(parts.slice(0, depth).join('/'))).toBe(true);
  expect(globs.leadsTo(closed)).toBe(false);
});

test.each([
  ['app.log.1', 'app.log'],
  ['app.log-20260101.gz', 'app.log'],
  ['app-2026-01-01.log.gz', 'app.log'],
  ['app.3.log', 'app.log'],
  ['messages.old', 'messages'],
])('%s may be a rotation of %s', (name, live) => expect(liveNamesOf(name)).toContain(live));

test('directories that appear later are searched, also again after they were removed', async () => {
  const { at, write, remove, start, stored, registry } = await scene();
  await start({ paths: ['var/log/**/*.log'], exclude: ['**/debug*'] });
  write('var/log/a/debug.log', 'excluded\n');
  write('var/log/a/b/app.log', 'one\n');
  await stored('one');
  expect(registry.records[0]?.labels).toEqual({ host: 'here', file: at('var/log/a/b/app.log') });
  remove('var/log');
  write('var/log/c/app.log', 'two\n');
  await stored('one', 'two');
});

test('without a watch left, files are found and read by polling', async () => {
  const watch = (): never => {
    throw Object.assign(new Error('System limit for number of file watchers reached'), { code: 'ENOSPC' });
  };
  const { write, append, rename, start, stored } = await scene({ watch, timings: { pollMs: 10 } });
  await start({ paths: ['**/*.log'] });
  write('d/app.log', 'one\n');
  await stored('one');
  append('d/app.log', 'two\n');
  rename('d/app.log', 'd/app.log.1');
  write('d/app.log', 'three\n');
  await stored('one', 'two', 'three');
});

test('changes that no event announces, as on a network file system, are found', async () => {
  const watch = ((directory: string) => fs.watch(directory)) as typeof fs.watch;
  const { write, append, start, stored } = await scene({ watch, timings: { pollMs: 10, searchMs: 10 } });
  await start();
  write('app.log', 'one\n');
  await stored('one');
  append('app.log', 'two\n');
  await stored('one', 'two');
});

test('a flood of writes loses nothing', async () => {
  const { write, append, start, stored } = await scene();
  const lines = numbered('line', 300);
  write('app.log', '');
  await start();
  for (const line of lines) await new Promise(setImmediate).then(() => append('app.log', `${line}\n`));
  await stored(...lines);
});

test('loops of links, a FIFO and a directory hold nothing up, and what cannot be read is shown', async () => {
  const { at, write, start, stored, registry } = await scene();
  write('d/app.log', 'one\n');
  fs.mkdirSync(at('directory.log'));
  fs.symlinkSync('..', at('d/up'));
  fs.symlinkSync('loop.log', at('loop.log'));
  fs.symlinkSync('nowhere', at('dangling.log'));
  execFileSync('mkfifo', [at('pipe.log')]);
  const collector = await start({ paths: ['**/*.log'] });
  await stored('one');
  expect(collector.problems()).toEqual([expect.stringMatching(/loop\.log: ELOOP/)]);
  expect(registry.sources.map((source) => source.status().problem).filter(Boolean)).toEqual([
    `cannot read ${at('pipe.log')}: it is not a regular file`,
  ]);
});

test('no file outside of what is allowed is opened: not through a link, and not as a rotated file', async () => {
  const { at, write, remove, start, stored, registry, until, openFiles } = await scene();
  write('private/other', 'not allowed\n');
  write('logs/app.log', 'one\n');
  fs.symlinkSync('../private/other', at('logs/link.log'));
  const collector = await start({ paths: ['logs/*.log'], mayRead: (real) => real.startsWith(at('logs/')) });
  await stored('one');
  expect(collector.problems()).toEqual([expect.stringMatching(/link\.log: .* does not allow/)]);
  const problem = (): string | undefined => registry.sources.find(({ id }) => id.startsWith('file:'))?.status().problem;
  for (const name of ['logs/app.log.1', 'logs/app.log']) {
    fs.rmSync(at(name), { force: true });
    fs.symlinkSync('../private/other', at(name));
    await until(problem).toMatch(/private\/other: .* does not allow/);
    expect(openFiles()).not.toContain('private/other');
    remove(name);
    await until(problem).toBeUndefined();
  }
  await stored('one');
  await until(() => registry.losses).toMatchObject([
    { cause: 'unreadable', bytes: 0, file: at('logs/link.log') },
    { cause: 'unreadable', bytes: 12 },
    { cause: 'unreadable' },
  ]);
});

test('rotated files that are there at first are read, oldest first, only if the glob matches them', async () => {
  const { at, write, start, drained } = await scene();
  for (const log of ['a', 'b']) {
    write(`${log}.log.2.gz`, gzipSync(`${log} oldest\n`));
    write(`${log}.log.1`, `${log} old\n`);
    write(`${log}.log`, `${log} new\n`);
    fs.utimesSync(at(`${log}.log.2.gz`), 1, 1);
    fs.utimesSync(at(`${log}.log.1`), 2, 2);
  }
  await start({ paths: ['a.log*', 'b.log'] });
  const lines = await drained();
  expect(lines.filter((line) => line.startsWith('a'))).toEqual(['a oldest', 'a old', 'a new']);
  expect(lines.filter((line) => line.startsWith('b'))).toEqual(['b new']);
});

test('files with dates in their names are logs of their own, also when they are compressed later', async () => {
  const { at, write, remove, start, stored, drained, registry } = await scene();
  write('app-2026-12-25.log', 'one\n');
  await start({ paths: ['*'] });
  await stored('one');
  write('app-2026-12-26.log', 'two\n');
  await stored('one', 'two');
  write('app-2026-12-25.log.gz', gzipSync('one\n'));
  remove('app-2026-12-25.log');
  expect(await drained()).toEqual(['one', 'two']);
  expect(registry.records.map(({ labels }) => labels['file'])).toEqual(
    ['25', '26'].map((day) => at(`app-2026-12-${day}.log`)),
  );
});

test.each(['app.log', 'current.log'])('the link %s to the file of the day repeats nothing', async (link) => {
  const { at, write, rename, start, stop, stored, drained } = await scene();
  write('app-2026-12-25.log', 'one\n');
  fs.symlinkSync('app-2026-12-25.log', at(link));
  await start();
  await stored('one');
  write('app-2026-12-26.log', 'two\n');
  fs.symlinkSync('app-2026-12-26.log', at('next'));
  rename('next', link);
  await stored('one', 'two');
  await stop();
  await start();
  expect(await drained()).toEqual(['one', 'two']);
});

test('hard links, and two symbolic links to one file, repeat nothing', async () => {
  const { at, write, append, remove, start, stop, stored, drained } = await scene({ timings: { pollMs: 10 } });
  write('a.log', 'one\n');
  fs.linkSync(at('a.log'), at('b.log'));
  write('target', '');
  for (const link of ['c.log', 'd.log']) fs.symlinkSync('target', at(link));
  await start();
  await stored('one');
  append('target', 'two\n');
  await stored('one', 'two');
  append('b.log', 'three\n');
  await stored('one', 'two', 'three');
  await stop();
  remove('a.log');
  append('b.log', 'four\n');
  await start();
  await stored('one', 'two', 'three', 'four');
  expect(await drained()).toHaveLength(4);
});

test.each([
  { isRunning: true, to: 'b.log' },
  { isRunning: false, to: 'b.log' },
  { isRunning: true, to: 'd/b.log' },
  { isRunning: false, to: 'd/b.log' },
])('a rename to $to, which matches too, repeats nothing (running: $isRunning)', async ({ isRunning, to }) => {
  const { write, append, rename, start, stop, stored, drained } = await scene();
  const all = { paths: ['**/*.log'] };
  write('d/empty.log', '');
  write('a.log', 'one\n');
  await start(all);
  await stored('one');
  if (!isRunning) await stop();
  rename('a.log', to);
  append(to, 'two\n');
  if (!isRunning) await start(all);
  await stored('one', 'two');
  await stop();
  append(to, 'three\n');
  await start(all);
  await stored('one', 'two', 'three');
  rename(to, `${to}.1`);
  write(to, 'four\n');
  expect(await drained()).toEqual(['one', 'two', 'three', 'four']);
});

test('rotation by renaming over another file that matches repeats nothing', async () => {
  const { write, rename, start, stored, drained } = await scene();
  const lines = numbered('line', 4);
  write('app.log', 'line 0\n');
  await start();
  for (let count = 1; count < lines.length; count += 1) {
    await stored(...lines.slice(0, count));
    rename('app.log', 'app-previous.log');
    write('app.log', `line ${count}\n`);
  }
  expect(await drained()).toEqual(lines);
});

test('more files than may be open are all read, in turn', async () => {
  const { write, append, start, registry, until, openFiles, at } = await scene({ openFilesMax: 8, turnRecords: 2 });
  const names = Array.from({ length: 16 }, (_, index) => `f${index}.log`);
  for (const name of names) write(name, textOf(numbered(name, 5)));
  await start();
  let mostOpen = 0;
  const count = (): number => {
    mostOpen = Math.max(mostOpen, openFiles().length);
    return registry.records.length;
  };
  await until(count).toBe(80);
  for (const name of names) append(name, `${name} 5\n`);
  await until(count).toBe(96);
  expect(mostOpen).toBeLessThanOrEqual(8);
  for (const name of names) expect(registry.texts(`file:${at(name)}`)).toEqual(numbered(name, 6));
});
