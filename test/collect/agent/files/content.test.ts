import { execFileSync } from 'node:child_process';
import { utimesSync } from 'node:fs';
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

test('refused archives are in the status until they are gone, also after a restart', async () => {
  const { write, remove, start, stop, registry, until } = await scene();
  const problems = (): string => registry.sources.map((source) => source.status().problem).join('');
  write('logs.zip', 'PK\x03\x04\x14\0');
  for (const age of [1, 2]) write(`app.log.${age}.xz`, Buffer.from(`fd377a585a00000${age}`, 'hex'));
  for (let run = 0; run < 2; run += 1) {
    await stop();
    await start({ paths: ['*.zip', 'app.log*'] });
    for (const named of [
      'logs.zip is a zip',
      'app.log.1.xz is compressed with xz',
      'app.log.2.xz is compressed with xz',
    ])
      await until(problems).toContain(named);
    await registry.idle();
  }
  expect(registry.losses.map(({ cause }) => cause)).toEqual(['damaged', 'damaged', 'damaged']);
  remove('app.log.1.xz');
  await until(problems).not.toContain('app.log.1.xz');
});

test.each([3, 4000])(
  'a file of %i lines that end in CR alone gives a record a line, also after a restart',
  async (count) => {
    const { write, append, start, stop, stored, registry } = await scene({ timings: { lastLineMs: 30 } });
    const lines = numbered('x'.repeat(400), count);
    write('app.log', `${lines.join('\r')}\r`);
    await start();
    await stored(...lines);
    await stop();
    append('app.log', 'later\rlast\r');
    await start();
    await stored(...lines, 'later', 'last');
    expect(registry.losses).toEqual([]);
  },
);

test('a progress bar in a file whose lines end in LF stays one record', async () => {
  const { write, start, stored } = await scene();
  write('app.log', '1%\r2%\r3%\ndone\n');
  await start();
  await stored('1%\r2%\r3%', 'done');
});

test('a file of several years, whose dates have none, has them counted back', async () => {
  const { at, write, start, stored, registry } = await scene();
  const lines = ['Mar', 'Aug', 'Dec', 'Apr'].map((month) => `${month} 05 10:00:00 up`);
  registry.topicTime = { time: 'auto', timeZone: 'UTC' };
  write('app.log', `${lines.join('\n')}\n`);
  utimesSync(at('app.log'), new Date('2019-06-01'), new Date('2019-06-01'));
  await start();
  await stored(...lines);
  const years = registry.records.map(({ timeNanos }) => new Date(Number(timeNanos) / 1e6).getUTCFullYear());
  expect([years, registry.losses]).toEqual([[2018, 2018, 2018, 2019], []]);
});

test.each([
  ['\xf6', 'not valid UTF-8'],
  ['a\0b\0c\0d\0', 'UTF-16'],
])('among valid lines, only the joined record that has %j is marked', async (bytes, mark) => {
  const { write, append, start, until, registry } = await scene();
  write('a.log', '1\n2 ö\n 3\n4\n');
  await start({ multiline: { start: '^\\d', timeoutMs: 3_600_000 } });
  await until(() => registry.records).toHaveLength(2);
  append('a.log', Buffer.from(` 5\n ${bytes}\n 6\n7\n8\n`, 'latin1'));
  await until(() => registry.records.map(({ attributes }) => attributes['parse_error'])).toEqual([
    undefined,
    undefined,
    expect.stringContaining(mark),
    undefined,
  ]);
});
