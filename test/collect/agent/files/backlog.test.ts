/** A backlog is read in chunks that share their memory, so nothing may keep a chunk while the next is read. */
import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { scene, textOf } from './scene.js';

/** Hardly compressible, so that the archive has several chunks too. */
const lines = Array.from({ length: 40_000 }, (_, index) => createHash('sha512').update(`${index}`).digest('base64'));

test.each([
  ['app.log', Buffer.from(textOf(lines))],
  ['app.log.1.gz', gzipSync(textOf(lines))],
])('every line of %s comes unchanged over several chunks', async (name, content) => {
  const { write, start, drained, registry } = await scene();
  write(name, content);
  await start({ paths: ['app.log*'] });
  const stored = await drained();
  expect([stored.length, stored.findIndex((line, index) => line !== lines[index])]).toEqual([lines.length, -1]);
  expect(registry.losses).toEqual([]);
});
