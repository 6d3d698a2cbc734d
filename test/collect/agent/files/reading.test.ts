import fs from 'node:fs';
import { expect, test } from 'vitest';
import { numbered, scene, textOf } from './scene.js';

const utf16 = (text: string): Buffer => Buffer.from(text, 'utf16le');

test.each([
  { name: 'CRLF', pieces: ['中文 one\r\n', 'two\r\n', 'three\r\n'].map((text) => Buffer.from(text)) },
  { name: 'UTF-8 with a mark', pieces: ['\ufeff中文 one\n', 'two\n', 'three\n'].map((text) => Buffer.from(text)) },
  { name: 'UTF-16LE', pieces: ['\ufeff中文 one\r\n', 'two\r\n', 'three\r\n'].map(utf16) },
  { name: 'UTF-16BE', pieces: ['\ufeff中文 one\n', 'two\n', 'three\n'].map((text) => utf16(text).swap16()) },
  { name: 'UTF-16 without a mark', encoding: 'utf-16', pieces: ['中文 one\n', 'two\n', 'three\n'].map(utf16) },
  {
    name: 'GBK',
    encoding: 'gbk',
    pieces: ['\xd6\xd0\xce\xc4 one\n', 'two\n', 'three\n'].map((text) => Buffer.from(text, 'latin1')),
  },
  {
    name: 'Latin-1',
    encoding: 'latin-1',
    first: 'Grüße',
    pieces: ['Grüße\n', 'two\n', 'three\n'].map((text) => Buffer.from(text, 'latin1')),
  },
])(
  '$name is read, followed and resumed',
  async ({ encoding, first = '中文 one', pieces: [one = '', two = '', three = ''] }) => {
    const { write, append, start, stop, stored, registry } = await scene();
    write('app.log', one);
    await start({ encoding });
    await stored(first);
    append('app.log', two);
    await stored(first, 'two');
    await stop();
    append('app.log', three);
    await start({ encoding });
    await stored(first, 'two', 'three');
    expect(registry.losses).toEqual([]);
  },
);

test('start: end passes over what is there at the first run, and nothing that comes later', async () => {
  const { write, append, start, stop, stored, registry, until, drained } = await scene();
  write('a.log.1', 'older\n');
  write('a.log', 'old\nhal');
  await start({ start: 'end', paths: ['*'] });
  append('a.log', 'f\n');
  await stored('half');
  write('b.log', 'created while running\n');
  await stored('half', 'created while running');
  await until(() => registry.checkpoints.size).toBe(3);
  await stop();
  write('c.log', 'created while down\n');
  await start({ start: 'end', paths: ['*'] });
  await stored('half', 'created while running', 'created while down');
  expect(await drained()).toHaveLength(3);
});

test('start: end reads a file with two names once', async () => {
  const { at, write, append, start, stored, drained } = await scene();
  write('a.log', 'old\n');
  fs.linkSync(at('a.log'), at('b.log'));
  await start({ start: 'end' });
  append('a.log', 'new\n');
  await stored('new');
  expect(await drained()).toEqual(['new']);
});

test('a line that is longer than a turn is passed, also when its file is closed between turns', async () => {
  const { write, start, stored, registry } = await scene({ openFilesMax: 1, limits: { recordBytes: 100 } });
  write('app.log', `${'x'.repeat(5_000_000)}\nnext\n`);
  await start();
  await stored(expect.stringMatching(/^x+$/) as string, 'next');
  expect(registry.losses).toMatchObject([{ cause: 'cut' }]);
});

test.each(['id,name', '\ufeff"id","name"'])('start: end still reads the header %j of a CSV file', async (header) => {
  const { write, append, start, stored, registry } = await scene();
  write('a.log', `${header}\n1,old\n`);
  await start({ start: 'end', parser: { type: 'csv' } });
  append('a.log', '2,new\n');
  await stored('2,new');
  expect(registry.records[0]?.attributes).toEqual({ id: '2', name: 'new' });
});

test('start: end reads a header that changed far down in the file', async () => {
  const { write, append, start, stored, registry } = await scene();
  write('a.log', `id,name\n${`1,${'old'.repeat(400)}\n`.repeat(1000)}name,id\nold,1\n`);
  await start({ start: 'end', parser: { type: 'csv' } });
  append('a.log', 'new,2\n');
  await stored('new,2');
  expect(registry.records[0]?.attributes).toEqual({ id: '2', name: 'new' });
});

test('a last line without a line feed is sent when its file stays quiet, and its line feed is no empty line', async () => {
  const { write, append, start, stop, stored } = await scene({ timings: { lastLineMs: 30 } });
  write('app.log', 'one\nno end');
  await start();
  await stored('one', 'no end');
  await stop();
  append('app.log', '\ntwo\n');
  await start();
  await stored('one', 'no end', 'two');
});

test('a deleted file is read to its last byte, closed and forgotten, and its name can be used again', async () => {
  const timings = { lastLineMs: 3_600_000, lingerMs: 20, pollMs: 10 };
  const { write, remove, start, stored, registry, known, until, openFiles } = await scene({ timings });
  write('app.log', 'one\nno end');
  await start();
  await stored('one');
  remove('app.log');
  await stored('one', 'no end');
  await until(() => [registry.sources.map(({ id }) => id), known(), openFiles()]).toEqual([['files:app'], [], []]);
  write('app.log', 'one\n');
  await stored('one', 'no end', 'one');
  expect(registry.losses).toEqual([]);
});

test('an open multiline record survives a restart, and goes out when its file is silent', async () => {
  const { write, append, start, stop, stored } = await scene();
  write('app.log', 'first\nsecond\n  at a\n');
  await start({ multiline: { start: '^\\S', timeoutMs: 3_600_000 } });
  await stored('first');
  await stop();
  append('app.log', '  at b\n');
  await start({ multiline: { start: '^\\S', timeoutMs: 3_600_000 } });
  append('app.log', 'third\n');
  await stored('first', 'second\n  at a\n  at b');
  await stop();
  append('app.log', 'fourth\n  at c\n');
  await start({ multiline: { start: '^\\S', timeoutMs: 20 } });
  await stored('first', 'second\n  at a\n  at b', 'third', 'fourth\n  at c');
});

test('a multiline record timed out while its last line waited for a line feed', async () => {
  const { write, start, stored } = await scene({ timings: { lastLineMs: 200 } });
  write('app.log', 'first\n  at a\n  at b');
  await start({ multiline: { start: '^\\S', timeoutMs: 1 } });
  await stored('first\n  at a\n  at b');
});

test('files that are rotated and deleted during an outage are read afterwards, also when the source must go back', async () => {
  const { write, remove, start, stored, registry, until, unread } = await scene({ timings: { lingerMs: 0 } });
  write('app.log', '0\n');
  await start();
  await stored('0');
  registry.stopAcknowledging();
  await registry.pause();
  for (const line of [1, 2, 3]) {
    remove('app.log');
    write('app.log', `${line}\n`);
    await until(unread).toBe(2 * line);
  }
  registry.resume();
  await stored('0', '1', '2', '3');
  remove('app.log');
  write('app.log', '4\n');
  await stored('0', '1', '2', '3', '4');
  await registry.rewind();
  await stored('0', '1', '2', '3', '4');
  expect(registry.losses).toEqual([]);
});

test('a file that is rotated before the checkpoints are known is not taken for an old one', async () => {
  const { at, write, rename, start, stored, registry, until, unread } = await scene();
  write('app.log', 'one\n');
  fs.utimesSync(at('app.log'), 1, 1);
  await registry.pause();
  await start();
  rename('app.log', 'app.log.1');
  write('app.log', 'two\n');
  await until(unread).toBe(8);
  registry.resume();
  await stored('one', 'two');
});

test('what a truncation destroys during an outage is in the ledger once, with its size', async () => {
  const { at, write, append, start, stop, stored, registry, until, unread } = await scene({ timings: { pollMs: 10 } });
  write('app.log', 'one\n');
  await start();
  await stored('one');
  await stop();
  append('app.log', 'never read\n');
  await registry.pause();
  await start();
  await until(unread).toBe(11);
  write('app.log', 'new\n');
  await until(unread).toBe(4);
  registry.stopAcknowledging();
  registry.resume();
  await stored('one', 'new');
  await registry.rewind();
  await stored('one', 'new');
  const file = at('app.log');
  expect(registry.losses).toMatchObject([{ labels: { file }, file, cause: 'truncated', bytes: 11, offset: 4 }]);
});

test('logs that vanished while the agent was down are drained or put in the ledger, and forgotten', async () => {
  const { at, write, append, rename, remove, start, stop, stored, registry, known, until } = await scene({
    timings: { lingerMs: 20, pollMs: 10 },
  });
  write('rotated.log', 'one\n');
  write('d/deleted.log', 'half');
  write('unwanted.txt', '');
  await start({ paths: ['**/*.log', '*.txt'] });
  await stored('one');
  await until(known).toHaveLength(3);
  await stop();
  append('rotated.log', 'two\n');
  rename('rotated.log', 'rotated.log.1');
  remove('d');
  remove('unwanted.txt');
  await start({ paths: ['**/*.log'] });
  await stored('one', 'two');
  await until(known).toEqual([`file:${at('rotated.log')}`]);
  remove('rotated.log.1');
  await until(known).toEqual([]);
  expect(registry.losses).toMatchObject([{ file: at('d/deleted.log'), cause: 'deleted', bytes: 4 }]);
  write('rotated.log', 'three\n');
  await stored('one', 'two', 'three');
});

test('a file that was edited while the agent was down is continued, or read again if its new lines cannot be told', async () => {
  const { registry, write, start, stop, stored } = await scene();
  const lines = numbered('line', 600);
  write('app.log', textOf(lines));
  await start();
  await stored(...lines);
  await stop();
  write('app.log', textOf([...lines.slice(1), 'new']));
  await start();
  await stored(...lines, 'new');
  expect(registry.losses).toMatchObject([
    { cause: 'truncated', detail: expect.stringContaining('599 lines') as string },
  ]);
  await stop();
  const unclear = [...lines.slice(1, -1), 'changed'];
  write('app.log', textOf(unclear));
  await start();
  await stored(...lines, 'new', ...unclear);
});

test('a file that is no text is in the ledger once', async () => {
  const { write, append, start, stored, registry, drained } = await scene();
  write('app.log', Buffer.from('fffe0000610000000a000000', 'hex'));
  await start();
  write('other.log', 'one\n');
  await stored('one');
  append('app.log', Buffer.from('620000000a000000', 'hex'));
  await drained();
  expect(registry.losses).toMatchObject([{ cause: 'damaged', detail: expect.stringContaining('UTF-32') as string }]);
});

test('a batch changes one small entry of the checkpoint, and half a line changes none', async () => {
  const { at, write, append, rename, start, stored, registry, until, unread } = await scene();
  write('app.log', 'one\n');
  await start();
  await stored('one');
  rename('app.log', 'app.log.1');
  write('app.log', 'the second line\n');
  await stored('one', 'the second line');
  const entries = (): Buffer[] => [...(registry.checkpoints.get(`file:${at('app.log')}`)?.checkpoint.values() ?? [])];
  const before = entries();
  append('app.log', 'th');
  await until(unread).toBe(2);
  await registry.idle();
  expect(entries().filter((entry) => !before.includes(entry))).toEqual([]);
  append('app.log', 'ree\n');
  await stored('one', 'the second line', 'three');
  const changed = entries().filter((entry) => !before.includes(entry));
  expect(changed).toHaveLength(1);
  expect(changed[0]?.length).toBeLessThan(150);
});

test('a reload leaves unchanged sources alone, and hands the others over with their deleted files', async () => {
  const { at, write, append, remove, start, stored, registry, pipeline } = await scene();
  write('a.log', '');
  write('b.log', 'one\n');
  const collector = await start();
  const [a, b] = [await pipeline({ name: 'a', paths: ['a.log'] }), await pipeline({ name: 'b', paths: ['b.log'] })];
  await collector.apply([a, b]);
  await stored('one');
  const unchanged = registry.sources.find(({ id }) => id === `file:${at('a.log')}`);
  await registry.pause();
  append('b.log', 'two\n');
  remove('b.log');
  await collector.apply([a, await pipeline({ name: 'b', topic: 'other', paths: ['b.log'] })]);
  registry.resume();
  await stored('one', 'two');
  expect(registry.records.map(({ topic }) => topic)).toEqual(['logs', 'other']);
  expect(registry.sources).toContain(unchanged);
  await collector.apply([]);
  expect([registry.sources, registry.losses]).toEqual([[], []]);
});
