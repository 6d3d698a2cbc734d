/** Event times that depend on other parts of a file than the line itself. */
import fs from 'node:fs';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { nanosOf } from '../processing/support.js';
import { scene, textOf } from './scene.js';

const time = { mode: 'auto', zone: 'Europe/Berlin' } as const;

test.each([
  ['the zone of IIS', '#Fields: date time s-ip cs-method', '2020-03-04 06:00:00 ::1 GET'],
  ['a column in UTC', 'created,Time (UTC)', '2019-01-01 00:00:00,2020-03-04 06:00:00'],
  [
    'the latest header',
    `time,created\n${'2020-03-04 05:00:00,2019-01-01 00:00:00\n'.repeat(200)}created,time`,
    '2019-01-01 00:00:00,2020-03-04 07:00:00',
  ],
  ['the order of dates', '28/02/2020 06:00:00 up', '04/03/2020 07:00:00 up'],
])('with start: end, the lines above give %s', async (_, above, line) => {
  const { write, append, start, stop, stored, until, known, registry } = await scene();
  write('a.log', `${above}\n`);
  await start({ start: 'end', time });
  await until(known).toHaveLength(1);
  await stop();
  append('a.log', `${line}\n`);
  await start({ start: 'end', time });
  await stored(line);
  expect(registry.records).toMatchObject([{ timeNanos: nanosOf('2020-03-04T06:00:00Z') }]);
  expect(registry.losses).toEqual([]);
});

test('the years of an archive are counted back', async () => {
  const { at, write, start, stored, registry } = await scene();
  const dates = Array.from({ length: 900 }, (_, day) => new Date(Date.UTC(2019, 2, 14 + day)));
  const lines = dates.map((date) => `${date.toUTCString().slice(5, 11)} 00:00:00 UTC ${'up '.repeat(100)}`);
  write('a.log.gz', gzipSync(textOf(lines)));
  fs.utimesSync(at('a.log.gz'), dates.at(-1)!, dates.at(-1)!);
  await start({ paths: ['*.gz'], time });
  await stored(...lines);
  expect(registry.records.map(({ timeNanos }) => timeNanos)).toEqual(dates.map((date) => nanosOf(date.toISOString())));
});
