import { execFileSync } from 'node:child_process';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { numbered, scene } from './scene.js';

test('a file that is no text is named in the status, also after a restart, and once in the ledger', async () => {
  const { directory, write, start, stop, stored, registry, until } = await scene();
  write('text.log', 'a\0b\n');
  write('packed.log', execFileSync('tar', ['-czf', '-', '-C', directory, 'text.log']));
  const named = expect.stringContaining('is a tar archive') as string;
  for (let run = 0; run < 2; run += 1) {
    await start();
    await until(() => registry.sources.map((source) => source.status().problem)).toContainEqual(named);
    await stored('a\0b');
    await stop();
  }
  expect(registry.losses).toMatchObject([{ cause: 'damaged', detail: named }]);
});

test('a gzipped list on one line that is longer than a record gives all its events', async () => {
  const { write, start, drained, registry } = await scene();
  const events = numbered('x'.repeat(400), 3000).map((text) => JSON.stringify({ text }));
  write('trail.json.gz', gzipSync(`{"Records":[${events.join(',')}]}`));
  await start({ paths: ['*.json.gz'], parser: { type: 'json', recordsField: 'Records' } });
  expect([await drained(), registry.losses]).toEqual([events, []]);
});

test('a refused file with the name of an archive is in the status too', async () => {
  const { write, start, registry, until } = await scene();
  write('logs.zip', 'PK\x03\x04\x14\0');
  await start({ paths: ['*.zip'] });
  await until(() => registry.sources.map((source) => source.status().problem).join()).toContain(
    'logs.zip is a zip archive',
  );
});
