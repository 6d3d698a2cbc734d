/** Faults that show with more files than descriptors, where a file changes in many ways between two looks. */
import fs from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect, test, vi } from 'vitest';
import { scene } from './scene.js';

test('a file that was last seen empty was reported as deleted when it had been filled and compressed', async () => {
  const { at, write, rename, remove, start, stop, stored, registry, until } = await scene();
  write('app.log', '');
  await start();
  await until(() => registry.checkpoints.has(`file:${at('app.log')}`)).toBe(true);
  await stop();
  rename('app.log', 'app.log.1');
  write('app.log', 'two\n');
  write('app.log.1.gz', gzipSync('one\n'));
  remove('app.log.1');
  await start();
  await stored('one', 'two');
  expect(registry.losses).toEqual([]);
});

test('a log was forgotten while it had no live file, and what it rotated next was passed over as history', async () => {
  const { at, write, rename, remove, start, stop, stored, registry, until } = await scene({
    timings: { lingerMs: 5, pollMs: 10 },
  });
  write('app.log', 'one\n');
  write('witness.log', '');
  await start();
  await stored('one');
  rename('app.log', 'app.log-20240101');
  for (let count = 0; count < 3; count += 1) {
    write('witness.log', '');
    await until(() => registry.checkpoints.has(`file:${at('witness.log')}`)).toBe(true);
    remove('witness.log');
    await until(() => registry.checkpoints.has(`file:${at('witness.log')}`)).toBe(false);
  }
  await stop();
  write('app.log-20240102', 'two\n');
  fs.utimesSync(at('app.log-20240102'), 1000, 1000);
  write('app.log', 'three\n');
  await start();
  await stored('one', 'two', 'three');
});

test('the archive of a stored file was reported as lost when it was deleted before the positions were known', async () => {
  const { at, write, rename, remove, start, stop, stored, registry, until, unread } = await scene({ openFilesMax: 1 });
  write('app.log', 'one\n');
  await start();
  await stored('one');
  rename('app.log', 'app.log.1');
  write('app.log', 'two\n');
  await stored('one', 'two');
  await stop();
  const seconds = Number(fs.statSync(at('app.log.1'), { bigint: true }).mtimeNs / 1_000_000_000n);
  write('app.log.1.gz', gzipSync('one\n'));
  fs.utimesSync(at('app.log.1.gz'), seconds, seconds);
  remove('app.log.1');
  const saved = await registry.saved('logs');
  let answer = (): void => {};
  vi.spyOn(registry, 'saved').mockReturnValue(new Promise((resolve) => (answer = () => resolve(saved))));
  await start();
  remove('app.log.1.gz');
  await until(unread).toBe(4);
  answer();
  await until(unread).toBe(0);
  fs.appendFileSync(at('app.log'), 'three\n');
  await stored('one', 'two', 'three');
  expect(registry.losses).toEqual([]);
});
