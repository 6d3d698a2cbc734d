/** The parts of Topics, Cluster and Agents that need no browser. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { blankDraft, detectedTime, parserOf, parsingOf } from '../../../console/src/agents/draft.js';
import { lsnScale } from '../../../console/src/cluster/lsn-scale.js';
import { piecesOf } from '../../../console/src/topics/file-pieces.js';

async function bodiesOf(file: Buffer, pieceBytes: number): Promise<Buffer[]> {
  const bodies = [];
  for await (const { body } of piecesOf(new Blob([new Uint8Array(file)]), pieceBytes))
    bodies.push(Buffer.from(await body.arrayBuffer()));
  return bodies;
}

test('a file gives the same whole lines however it was saved and wherever it is cut', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'é', '😀', '\n'), maxLength: 20 });
  await fc.assert(
    fc.asyncProperty(text, fc.integer({ min: 1, max: 9 }), async (clean, pieceBytes) => {
      const windows = `\uFEFF${clean.replaceAll('\n', '\r\n')}`;
      const utf16 = Buffer.from(windows, 'utf16le');
      for (const file of [Buffer.from(clean), Buffer.from(windows), utf16, Buffer.from(utf16).swap16()]) {
        const bodies = await bodiesOf(file, pieceBytes);
        expect(Buffer.concat(bodies).toString()).toBe(clean);
        expect(bodies.slice(0, -1).filter((body) => body.at(-1) !== 0x0a)).toEqual([]);
      }
    }),
  );
});

test('so does UTF-16 without a byte order mark, and a file whose lines end in CR alone', async () => {
  const clean = '[error] Größe\n[info] done\n';
  const utf16 = Buffer.from(clean, 'utf16le');
  for (const file of [utf16, Buffer.from(utf16).swap16(), Buffer.from(clean.replaceAll('\n', '\r'))])
    expect(Buffer.concat(await bodiesOf(file, 5)).toString()).toBe(clean);
});

test('CR ends the lines of UTF-16 too, but not within a long progress bar', async () => {
  expect(Buffer.concat(await bodiesOf(Buffer.from('\ufeffa\rb\r', 'utf16le'), 4)).toString()).toBe('a\nb\n');
  const bar = `${'10%\r'.repeat(20_000)}done\n`;
  expect(Buffer.concat(await bodiesOf(Buffer.from(bar), 50_000)).toString()).toBe(bar);
});

test('bytes that are not UTF-8, and a CR within a line, stay', async () => {
  const file = Buffer.from('caf\xe9\rx\n', 'latin1');
  expect(await bodiesOf(file, 4)).toEqual([file]);
});

test.each([
  ['csv', 'time,level,message\n2026-01-02,info,a'],
  ['csv', '\uFEFF"Zeit";"Größe";"Host name"\r\n1;2;3'],
  ['syslog', 'Mar  4 07:00:00 gate sshd[7]: up'],
  ['none', 'Started, listening, ready\nStopped'],
  ['none', '2026-01-02 10:00:00,123 INFO a,b\n'],
])('the wizard guesses the parser %s for %j', (parser, sample) => {
  expect(parserOf({ ...blankDraft, sample })).toBe(parser);
});

test('the wizard detects times without a parser, and leaves out a layout that was typed before', () => {
  const draft = { ...blankDraft, timeField: detectedTime, layout: 'unix', zone: 'UTC' };
  expect(parsingOf(draft)).toEqual({ time: { mode: 'auto', zone: 'UTC' } });
});

test('the picture of a long log keeps the order of LSNs, and shows a small lag', () => {
  const lsns = [0, 999_000_000, 999_999_000, 1_000_000_000];
  const places = lsns.map(lsnScale([...lsns.toReversed(), 1_000_000_000]));
  expect([places[0], places[3]]).toEqual([0, 1]);
  for (const at of [1, 2, 3]) expect(places[at]! - places[at - 1]!).toBeGreaterThan(0.1);
  expect(lsnScale([0, 0])(0)).toBe(0);
});

test('a file is not cut between a line with a time and its stack trace', async () => {
  const event = '2026-03-14 06:00:00 failed\n  at a()\n  at b()\n';
  const texts = [];
  for await (const { body } of piecesOf(new Blob([event.repeat(20)]), 128)) texts.push(await body.text());
  expect(texts.length).toBeGreaterThan(3);
  expect(texts.map((text) => text.replaceAll(event, '')).join('')).toBe('');
  expect(texts.join('')).toBe(event.repeat(20));
});
