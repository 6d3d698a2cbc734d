/** Faults that show with more files than descriptors, where a file changes in many ways between two looks. */
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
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
