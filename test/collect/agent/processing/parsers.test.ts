import { mkdtempSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { loadProcessor } from '../../../../src/collect/agent/processing/load-processor.js';
import { checkParsing } from '../../../../src/server/pipelines/check-parsing.js';
import type { Parsing } from '../../../../src/server/pipelines/check-parsing.js';
import { Collected, defaults, limits, linesOf, nanosOf, processed, push } from './support.js';

const json: Parsing = { parser: { type: 'json' } };
const marked = (text: string): object => ({ parse_error: expect.stringContaining(text) as string });

test('plain lines stay as they are, but for the CR of CRLF', async () => {
  expect(await processed({}, 'a\r\n\r\n b\rc \nd')).toMatchObject({ texts: ['a', '', ' b\rc ', 'd'], losses: [] });
});

test('JSON is flattened, and a line that is none is kept, marked and reported', async () => {
  const lines = ['{"a":{"b":1.50,"e":{}},"c":["x"],"d":"\\u00e9","n":null}', '{"a":1', '', '[1]', '{"a":1} x'];
  const { texts, fields, losses } = await processed(json, lines.join('\n'));
  expect(texts).toEqual(lines);
  expect(fields).toEqual([
    { 'a.b': '1.50', 'a.e': '{}', c: '["x"]', d: 'é', n: 'null' },
    marked('at byte 7'),
    {},
    marked('an object'),
    marked('nothing more'),
  ]);
  expect(losses.map(({ bytes }) => bytes)).toEqual([6, 3, 9]);
  expect(losses[0]).toEqual({
    labels: { host: 'a' },
    cause: 'unparsed',
    bytes: 6,
    offset: lines[0]!.length + 8,
    detail: fields[1]!['parse_error'],
  });
});

test('logfmt keeps the good pairs of a line', async () => {
  const { fields } = await processed(
    { parser: { type: 'logfmt' } },
    'a=1 m="x \\"y\\"" q="z" url=/?b=c flag\nprose\na=1 m="open',
  );
  expect(fields).toEqual([
    { a: '1', m: 'x "y"', q: 'z', url: '/?b=c' },
    marked('no key=value'),
    { a: '1', ...marked('no end') },
  ]);
});

test('a field hides neither a label nor a mark, however a query spells it', async () => {
  const labels = { host: 'a', host_extracted: 'b', container_id: 'c' };
  const { records } = await processed(json, '{"host":"x","container":{"id":"y"},"parse_error":"z"}', { labels });
  expect(records[0]?.labels).toBe(labels);
  expect(records[0]?.fields).toEqual({
    host_extracted_extracted: 'x',
    'container.id_extracted': 'y',
    parse_error_extracted: 'z',
  });
});

test.each([
  ['8 attributes', Object.fromEntries(Array.from({ length: 9 }, (_, index) => [index, 1])), { attributes: 8 }],
  ['200 bytes of attributes', { a: 'x'.repeat(200) }, { attributeBytes: 200 }],
  ['1000 bytes', { a: 'x'.repeat(600) }, { recordBytes: 1000 }],
])('fields beyond %s are left out, and the line stays', async (limit, object, own) => {
  const line = JSON.stringify({ ...object, t: 1e9 });
  const { records, losses } = await processed({ ...json, time: { field: 't' } }, line, {
    limits: { ...limits, ...own },
  });
  expect(records).toEqual([
    { labels: { host: 'a' }, text: line, fields: marked(`can have ${limit}`), timeNanos: 10n ** 18n },
  ]);
  expect(losses).toMatchObject([{ cause: 'unparsed' }]);
});

test('a line that fills a record stays whole, and a longer one is cut before a character', async () => {
  const { records, losses } = await processed(json, `${'x'.repeat(500)}\n${'€'.repeat(200)}`, {
    limits: { ...limits, recordBytes: 500 },
  });
  expect(records).toMatchObject([{ text: 'x'.repeat(500) }, { text: '€'.repeat(154), fields: { cut_bytes: '138' } }]);
  expect(losses).toMatchObject([
    { cause: 'unparsed', bytes: 500 },
    { cause: 'cut', bytes: 138 },
  ]);
});

test('invalid encodings are marked and reported', async () => {
  const latin1 = Buffer.from('{"a":"caf\xe9"}\n', 'latin1');
  for (const parsing of [json, { parser: { type: 'regex', pattern: ':"(?<a>.*)"' } } as const])
    expect(await processed(parsing, latin1)).toMatchObject({
      fields: [{ a: 'caf\ufffd', ...marked('UTF-8') }],
      losses: [{ cause: 'unparsed' }],
    });
  const out = new Collected();
  push((await loadProcessor({}))(defaults), linesOf(Buffer.of(0x81, 0x20, 0x0a), 100, 'gbk')[0]!, out);
  expect(out).toMatchObject({ fields: [marked('encoding')], losses: [{ cause: 'unparsed', bytes: 2 }] });
});

test('a line without a usable time keeps its fields', async () => {
  const time = { field: 'at', layout: '%d.%m.%Y %H:%M', zone: 'Europe/Berlin' };
  const { records } = await processed({ ...json, time }, '{"at":"01.07.2026 12:00"}\n{"at":"soon"}\n{"a":"1"}');
  expect(records.map(({ fields, timeNanos }) => [fields, timeNanos])).toEqual([
    [{ at: '01.07.2026 12:00' }, nanosOf('2026-07-01T10:00:00Z')],
    [{ at: 'soon', ...marked('"soon"') }, undefined],
    [{ a: '1', ...marked('no field "at"') }, undefined],
  ]);
});

describe('a module', () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'logboom-module-'));
  afterAll(() => rmSync(directory, { recursive: true }));
  const moduleOf = (name: string, code: string): Parsing => {
    writeFileSync(path.join(directory, name), code);
    return { parser: { type: 'module', path: path.join(directory, name) } };
  };

  test.each([
    ['a.mjs', 'export default F'],
    ['b.mjs', 'export const parse = F'],
    ['c.cjs', 'module.exports = F'],
    ['d.cjs', 'exports.parse = F'],
  ])('%s: %s', async (name, code) => {
    const parsing = moduleOf(
      name,
      code.replace('F', '(line) => ({ line, a: { n: 2n }, at: new Date(1e12 + 5), none: undefined })'),
    );
    expect((await processed({ ...parsing, time: { field: 'at' } }, 'é')).records).toMatchObject([
      { fields: { line: 'é', 'a.n': '2', at: '2001-09-09T01:46:40.005Z' }, timeNanos: 10n ** 18n + 5_000_000n },
    ]);
  });

  test('that throws or returns nonsense marks the line', async () => {
    const cases = {
      'throw new Error("no")': 'failed: Error: no',
      'throw Object.create(null)': 'failed',
      'return 7': 'returned 7',
      'return [1]': 'not an object of fields',
      return: 'no fields',
      'return Promise.reject(new Error("no"))': 'promise',
      'const a = {}; a.a = a; return a': 'circular',
    };
    const parsing = moduleOf('e.cjs', 'module.exports = (line) => new Function(line)()');
    expect(await processed(parsing, Object.keys(cases).join('\n'))).toMatchObject({
      texts: Object.keys(cases),
      fields: Object.values(cases).map(marked),
    });
  });

  test('that cannot be used is refused, and loads once it is mended', async () => {
    await expect(loadProcessor(moduleOf('f.mjs', 'export const a = 1'))).rejects.toThrow(/f\.mjs exports no function/);
    await expect(loadProcessor(moduleOf('g.mjs', 'export default async () => ({})'))).rejects.toThrow(/async/);
    const broken = moduleOf('h.mjs', 'throw new Error("broken")');
    utimesSync(path.join(directory, 'h.mjs'), 1, 1);
    checkParsing(broken);
    await expect(loadProcessor(broken)).rejects.toThrow(/cannot be loaded: Error: broken/);
    expect((await processed(moduleOf('h.mjs', 'export default () => ({ a: 1 })'), 'x')).fields).toEqual([{ a: '1' }]);
  });
});

test.each<[Parsing, RegExp]>([
  [{ parser: { type: 'regex', pattern: '(a)' } }, /^parser.regex: .* no named group/],
  [{ parser: { type: 'regex', pattern: '(?<a>' } }, /^parser.regex: .* missing closing/],
  [{ parser: { type: 'regex', pattern: `(?<a>${'x'.repeat(100)}){1000}` } }, /too large/],
  [{ multiline: { start: '^(?! )', timeoutMs: 1 } }, /^multiline.start: .* look-around/],
  [{ multiline: { preset: 'go', timeoutMs: 1 }, parser: { type: 'csv' } }, /^multiline: .* CSV/],
  [{ parser: { type: 'csv', delimiter: '||' } }, /^parser.csv.delimiter: /],
  [{ parser: { type: 'csv', columns: ['a', 'a'] } }, /"a" twice/],
  [{ parser: { type: 'nginx', format: 'main' } }, /paste the log_format/],
  [{ parser: { type: 'nginx', format: "log_format a '$status;" } }, /not closed/],
  [{ parser: { type: 'nginx', format: "log_format a '$status'; log_format b '$uri';" } }, /paste one/],
  [{ parser: { type: 'apache', format: '%h %Q' } }, /"%Q" is not a directive/],
  [{ time: { field: 't' } }, /^time: .* without a parser/],
  [{ parser: { type: 'nginx', format: '$status $msec' }, time: { field: 't' } }, /no field "t"; it has status, msec/],
  [{ ...json, time: { field: 't', layout: 'yyyy-MM-dd' } }, /^time.layout: .* strptime/],
  [{ ...json, time: { field: 't', layout: '%F %Q' } }, /"%Q" is not a directive/],
  [{ ...json, time: { field: 't', zone: 'Europe/Atlantis' } }, /^time.zone: /],
])('%j is refused', (parsing, message) => {
  expect(() => checkParsing(parsing)).toThrow(message);
});

test.each<[string, Parsing]>([
  ['no parser', {}],
  ['logfmt', { parser: { type: 'logfmt' } }],
  ['multiline', { multiline: { preset: 'java', timeoutMs: 1000 } }],
])('with %s, text in another encoding is marked', async (_, parsing) => {
  const lines = [Buffer.from('a=Köln\n'), Buffer.from('a=Köln\n', 'latin1'), Buffer.from('a=Bonn', 'utf16le')];
  const { fields, losses } = await processed(parsing, Buffer.concat(lines));
  expect(fields.map((each) => each['parse_error'])).toEqual([
    undefined,
    "the line is not valid UTF-8; set the source's encoding",
    "the line seems to be UTF-16, not UTF-8; set the source's encoding",
  ]);
  expect(losses).toHaveLength(2);
});
