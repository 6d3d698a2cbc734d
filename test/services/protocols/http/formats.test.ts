import fc from 'fast-check';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { JsonScanner } from '../../../../src/lib/parsers/common/json-scanner.js';
import { jsonFormat } from '../../../../src/services/protocols/http/records/json-format.js';
import type { JsonOptions } from '../../../../src/services/protocols/http/records/json-records.js';
import { linesFormat } from '../../../../src/services/protocols/http/records/lines-format.js';
import { shardOfKey } from '../../../../src/lib/base/shards.js';
import type { BodyProgress } from '../../../../src/services/protocols/http/records/text-body.js';
import { byMark, decodeRecords } from '../../../support/ingest.js';
import { rounds } from '../../../support/rounds.js';

const unnamed: JsonOptions = { labels: [], messageFields: [], timeFields: [], keyFields: [], labelFields: [] };
const json = (body: string | Buffer, options: Partial<JsonOptions> = {}, more = {}) =>
  decodeRecords(jsonFormat, body, { ...unnamed, ...options }, more);
const texts = ({ records }: { records: { text: string }[] }): string[] => records.map(({ text }) => text);
const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}`, 'utf16le');

describe('plain lines', () => {
  it('keep every byte but the line feeds', () => {
    const line = fc.array(fc.constantFrom(0, 13, 32, 97, 0xef, 0xbb, 0xbf, 0xc3)).map((bytes) => Buffer.from(bytes));
    const property = fc.property(fc.array(line), line, (lines, last) => {
      fc.pre(lines.length > 0 || !last.includes(13));
      const body = Buffer.concat([...lines.flatMap((bytes) => [bytes, Buffer.from('\n')]), last]);
      const { records } = decodeRecords(linesFormat, body, { labels: [] });
      expect(records.map(({ value }) => value)).toEqual(last.length > 0 ? [...lines, last] : lines);
    });
    fc.assert(property, { numRuns: rounds(50, 500) });
  });

  it('that have no years get them counted back from the present', () => {
    const nowMs = Date.UTC(2020, 0, 1);
    const body = ['Nov', 'Mar', 'Jul', 'Dec'].map((month) => `${month}  3 00:00:00 gate sshd: up\n`).join('');
    const { records } = decodeRecords(linesFormat, body, { labels: [] }, { timing: { mode: 'auto', nowMs } });
    expect(records.map(({ timestamp }) => timestamp)).toEqual(
      ['2018-11-03', '2019-03-03', '2019-07-03', '2019-12-03'].map((day) => BigInt(Date.parse(day)) * 1_000_000n),
    );
  });

  it('end in CR in a body without LF, also when it comes in pieces', () => {
    expect(texts(decodeRecords(linesFormat, 'a\rb\rc', { labels: [] }))).toEqual(['a', 'b', 'c']);
    expect(texts(decodeRecords(linesFormat, 'a\rb', { labels: [] }))).toEqual(['a\rb']);
    const line = 'x'.repeat(400_000);
    const piece = { after: undefined, end: 'open' } as const;
    const first = decodeRecords(linesFormat, `${line}\r`.repeat(3), { labels: [], piece });
    const rest = decodeRecords(linesFormat, 'y\r', { labels: [], piece: { ...piece, after: first.report.progress } });
    expect([...texts(first), ...texts(rest)]).toEqual([line, line, line, 'y']);
  });

  it('that end in CR are whole in a request that broke off, except the last', () => {
    const result = decodeRecords(linesFormat, 'a\rb\rc', { labels: [], piece: { after: undefined, end: 'cut' } });
    expect(byMark(result)).toEqual([['a', 'b'], ['c']]);
  });

  it('are converted from UTF-16 and from a declared charset', () => {
    expect(texts(decodeRecords(linesFormat, utf16('é\n€'), { labels: [] }))).toEqual(['é', '€']);
    const body = Buffer.from([0xe9, 10, 0x80]);
    expect(texts(decodeRecords(linesFormat, body, { labels: [], encoding: 'windows-1252' }))).toEqual(['é', '€']);
  });

  it('go on after one that is too long', () => {
    const result = decodeRecords(linesFormat, `a\n${'x'.repeat(2 ** 20 + 1)}\nb`, { labels: [['host', 'h']] });
    expect(result.records).toMatchObject([{ text: 'a', labels: { host: 'h' } }, { text: 'b' }]);
    expect(result.problems).toMatchObject([{ reason: 'RECORD_TOO_LARGE', line: 2 }]);
  });
});

describe('JSON', () => {
  it.each([
    ['lines', '{"m":"a"}\n\n{"m":"é"}'],
    ['Windows lines', '\ufeff{"m":"a"}\r\n\ufeff{"m":"é"}\r\n'],
    ['UTF-16', utf16('{"m":"a"}\r\n{"m":"é"}\r\n')],
    ['UTF-16LE without a mark', utf16('{"m":"a"}{"m":"é"}').subarray(2)],
    ['UTF-16BE without a mark', utf16('{"m":"a"}{"m":"é"}').subarray(2).swap16()],
    ['what curl -d leaves of lines', '{"m":"a"}{"m":"é"}'],
    ['an array behind an object', '{"m":"a"}[\n{"m":"é"}]'],
    ['an array', ' [{"m":"a"} , {"m":"é"}] \n[]'],
    ['an array over lines', '[{"m":"a"},\n {"m":"é"}\n]'],
    ['pretty-printed objects', '{\r\n  "m": "a"\r\n}\r\n{\n  "m":\n"\\u00e9"\n}'],
  ])('is read from %s', (_, body) => {
    const result = json(body, { messageFields: ['m'] });
    expect([texts(result), result.rejected]).toEqual([['a', 'é'], 0]);
  });

  it('is stored whole where no message field is named or found', () => {
    const line = '{"t": 1726827630.5, "host": "a", "n": 1.0}';
    for (const messageFields of [[], ['m']]) {
      const [record] = json(line, { messageFields, timeFields: ['t'], labelFields: ['host'] }).records;
      expect(record).toMatchObject({ text: line, timestamp: 1726827630_500_000_000n, labels: { host: 'a' } });
      expect(record?.attributeList).toEqual([]);
    }
  });

  it('keeps the other fields as the text they were, also a time that is none', () => {
    const line = '{"msg":null,"log":{"text":"a\\nb"},"t":"soon","id":"00123","n":1.50,"big":12345678901234567890}';
    const [record] = json(line, { messageFields: ['msg', 'log.text'], timeFields: ['t'] }).records;
    expect(record).toMatchObject({ text: 'a\nb', timestamp: undefined });
    expect(record?.attributes).toEqual({
      msg: 'null',
      t: 'soon',
      id: '00123',
      n: '1.50',
      big: '12345678901234567890',
      parse_error: expect.stringContaining('field t: the time "soon"') as string,
    });
  });

  it('goes to the shard of its key field, or of the fixed key', () => {
    const keys = ['a', 'b', 'c', 'd', 'é'];
    const body = [...keys.map((key) => JSON.stringify({ m: key, k: key })), '{"m":"fixed"}'].join('\n');
    const options = { messageFields: ['m'], keyFields: ['k'], key: 'fixed' };
    const { records } = json(body, options, { routing: { shardCount: 7 } });
    expect(records).toHaveLength(6);
    for (const { text, shard } of records) expect(shard).toBe(shardOfKey(text, 7));
  });

  it('tells the line and the cause of each mark, and keeps the neighbours', () => {
    const bad = ['text', '{"m":"cut', '{"m":', '{', '{"m":1} x', '[7]', `${'{"a":'.repeat(65)}1${'}'.repeat(65)}`];
    const lines = [...bad, JSON.stringify({ m: 'x'.repeat(2 ** 20) })].flatMap((line) => [line, '{"m":"ok"}']);
    const result = json(lines.join('\n'), { messageFields: ['m'] });
    expect(byMark(result)).toEqual([Array(8).fill('ok'), bad]);
    expect([...result.marks, ...result.problems].map(({ message }) => message)).toEqual([
      'line 1: not a JSON object; send other text as plain lines',
      'line 3: invalid JSON at byte 10: expected the end of the string, found the end',
      'line 5: invalid JSON at byte 6: expected a value, found the end',
      'line 7: invalid JSON at byte 2: expected a key in double quotes, found the end',
      "line 9: invalid JSON at byte 9: expected nothing more, found 'x'",
      'line 11: not a JSON object; send other text as plain lines',
      'line 13: nested more deeply than the limit of 64 levels',
      expect.stringMatching(/^line 15: .*limits.recordBytes/),
    ]);
  });

  it('holds the items of an array to the limit of nesting one by one', () => {
    const nested = (levels: number): string => `${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`;
    for (const messageFields of [[], ['m']]) {
      const result = json(`[{}, ${nested(65)}, [${nested(65)}], ${nested(64)}]`, { messageFields });
      expect(byMark(result)).toEqual([
        ['{}', nested(64)],
        [nested(65), `[${nested(65)}]`],
      ]);
    }
  });

  it('is refused as a whole when it is full of malformed lines', () => {
    expect(() => json('{x\n'.repeat(100_001))).toThrow(/malformed than the limit of 100000/);
  });

  it.each([
    ['too many to keep', 200, 200, 70_000],
    ['written again in every batch', 200, 20, 60_000],
  ])('is refused when its label sets are %s', (_, records, sources, fixedBytes) => {
    const body = Array.from({ length: records }, (_, index) => `{"h":${index % sources}}`).join('\n');
    const options = { labelFields: ['h'], labels: [['fixed', 'x'.repeat(fixedBytes)]] as const };
    expect(() => json(body, options, { limits: { bodyBytes: 2 ** 19 } })).toThrow(/8 times ingest.bodyBytes/);
  });

  it('keeps a broken pretty-printed document whole, and takes no part of it for a record', () => {
    const result = json('{\n "a": oops,\n "b": [\n  {"c":1}\n ]\n}\n{\n "d": 1\n}');
    expect(byMark(result)).toEqual([['{\n "d": 1\n}'], ['{\n "a": oops,\n "b": [\n  {"c":1}\n ]\n}']]);
    expect(result.marks).toMatchObject([{ line: 1 }]);
  });

  it.each([
    ['[', [], []],
    ['{', [], ['{']],
    ['[\n[', [], ['[']],
    ['[{"m":0},', ['{"m":0}'], []],
    ['{"m":[', [], ['{"m":[']],
    ['{\n "m": [', [], ['{', ' "m": [']],
    ['[\noops', [], ['[', 'oops']],
    ['{\n "m":', [], ['{', ' "m":']],
  ])('loses no good line after %j, and marks every bad one', (broken, read, marked) => {
    for (const indentation of ['', '  ']) {
      const good = Array.from({ length: 100 }, (_, index) => `{"m":${index}}`);
      const result = json([broken, ...good.map((line) => indentation + line)].join('\n'));
      expect(byMark(result)).toEqual([[...read, ...good], marked]);
    }
  });

  it.each([
    ['an item a line', '[\n{"m":"a"},\n{"m":oops},\n{"m":"b"}\n]', 3],
    ['pretty-printed', JSON.stringify([{ m: 'a' }, { m: 7, n: [{}] }, { m: 'b' }], null, 2).replace('7', 'oops'), 5],
  ])('keeps the good items of a broken array: %s', (_, body, line) => {
    const result = json(body, { messageFields: ['m'] });
    expect(byMark(result)).toEqual([['a', 'b'], [expect.stringMatching(/^{.*oops.*}$/s)]]);
    expect(result.marks).toMatchObject([{ line }]);
  });

  it.each([
    ['{}{oops}{}\n[{},oops,{},{}]', ['{}', '{}', '{}', '{}', '{}'], ['{oops}', 'oops']],
    ['[null,"x",{"m":"a"}]', ['a'], ['null,"x"']],
    ['[{"m":"a"},{"m":"}",x},7,{"m":"b"}]', ['a', 'b'], ['{"m":"}",x}', '7']],
    ['[INFO] up\n[1] done\n\tat main\n{}', ['{}'], ['[INFO] up', '[1] done', '\tat main']],
    ['{"m":NaN}\n{"m":[Infinity,-Infinity]}\n{"m":None}', ['NaN', '[Infinity,-Infinity]'], ['{"m":None}']],
  ])('keeps all of %j', (body, read, marked) => {
    expect(byMark(json(body, { messageFields: ['m'] }))).toEqual([read, marked]);
  });

  it('keeps an object with too many fields whole', () => {
    const line = JSON.stringify({ m: 'a', ...Array<number>(1100).fill(0) });
    expect(byMark(json(line, { messageFields: ['m'] }))).toEqual([[], [line]]);
  });

  it.each([
    ['Records', '{"n":[{}],"Records":[{"m":"a"}],"next":{}}{"Records":[]}\n{"Records":[{"m":"b"}]}', []],
    ['R', '{"R":[{"m":"a"}]}{"R":[],"e":1}\n{"e":2,"R":[\n]}{"R":[{"m":"b"}]}', ['{"R":[],"e":1}', '{"e":2,"R":[\n]}']],
    ['hits.hits', JSON.stringify({ hits: { total: 2, hits: [{ m: 'a' }, { m: 'b' }] }, took: 1 }, null, 2), []],
    ['Records', '{"Records":[{"m":"a"},{"m":"cu\n{"Records":[{"m":"b"}]}\n{"m":"no list"}', ['{"m":"cu', 'no list']],
  ])('takes the records of the list %s in %j', (recordsField, body, marked) => {
    expect(byMark(json(body, { recordsField, messageFields: ['m'] }))).toEqual([['a', 'b'], marked]);
  });

  it('does not read the rest of the body again for each line that opens something', () => {
    const resets = vi.spyOn(JsonScanner.prototype, 'reset');
    onTestFinished(() => resets.mockRestore());
    const result = json(`${'[\n'.repeat(500)}${'\n'.repeat(2 ** 20)}{}`);
    expect(byMark(result)).toEqual([['{}'], Array(500).fill('[')]);
    expect(resets.mock.calls.length).toBeLessThan(10);
  });

  it('agrees with JSON.parse line by line, whatever is cut off', () => {
    const text = fc.string({ unit: 'binary', maxLength: 8 });
    const source = fc.constantFrom('a', 'b', 'ab', '', 'é"');
    const event = fc.record({ m: text, h: source, app: source, x: text }, { requiredKeys: ['m'] });
    const line = fc.tuple(event, fc.option(fc.nat(), { freq: 2 })).map(([value, cut]) => {
      const whole = JSON.stringify(value);
      return {
        value,
        text: cut === null ? whole : whole.slice(0, 1 + (cut % (whole.length - 1))),
        isWhole: cut === null,
      };
    });
    const property = fc.property(fc.array(line, { maxLength: 20 }), (lines) => {
      const options = { messageFields: ['m'], labelFields: ['h', 'app'], labels: [['h', 'fixed']] as const };
      const { records, rejected } = json(lines.map(({ text }) => text).join('\n'), options);
      const whole = lines.filter(({ isWhole }) => isWhole).map(({ value }) => value);
      const read = records.filter(({ attributes }) => !('parse_error' in attributes));
      expect(read.map(({ text, labels, attributes }) => [text, labels, attributes])).toEqual(
        whole.map(({ m, h = 'fixed', app, x }) => [m, { h, app }, { x }]),
      );
      expect([records.length, rejected]).toEqual(whole.length > 0 ? [lines.length, 0] : [0, lines.length]);
    });
    fc.assert(property, { numRuns: rounds(100, 1000) });
  });
});

it.each([
  [linesFormat, '2020-03-14 06:00:00 up', 'time=auto'],
  [jsonFormat, '{"ts":1600000000}', 'time=auto'],
  [linesFormat, '[\n {"m":1}\n]', 'format=json'],
  [jsonFormat, '{"Records":[{}]}', 'records_field=Records'],
  [jsonFormat, '[{},{}', 'not closed'],
  [linesFormat, `${new Date().toISOString()} up`, undefined],
])('hint %# names what the sender may have missed', (format, body, hint) => {
  const { report, records } = decodeRecords(format, body, unnamed);
  expect(report.hints).toEqual(hint === undefined ? [] : [expect.stringContaining(hint)]);
  expect(records[0]?.timestamp).toBeUndefined();
});

describe('a body in pieces', () => {
  const parts = fc.constantFrom(
    ...[
      '{"m":"é","ts":1600000000}',
      '{"m":"cut',
      '\tat main',
      '',
      '[INFO] x',
      '[12,{"m":1}]',
      '[{"m":1},{oops},{"m":2}]',
    ],
    ...['25/03/2020 10:00:00 a', '01/04/2020 10:00:00 b', '\ufeff{"m":true}', '{\n "m": oops,\n "n": {}\n}'],
    ...[
      [{ m: 1 }, { m: null }],
      { list: [{ m: 3 }, { m: 4 }], more: false },
      { list: [], more: true },
      { list: [] },
    ].map((each) => JSON.stringify(each, null, 1)),
  );

  it.each([
    ['lines', linesFormat, {}, (text: string) => Buffer.from(text)],
    ['lines in UTF-16', linesFormat, {}, utf16],
    ['JSON', jsonFormat, { messageFields: ['m'] }, (text: string) => Buffer.from(text)],
    ['wrapped lists', jsonFormat, { recordsField: 'list' }, (text: string) => Buffer.from(text)],
  ])('gives the records of the whole body: %s', (_, format, options, encode) => {
    const more = { timing: { mode: 'auto' as const } };
    const property = fc.property(fc.array(parts, { maxLength: 5 }), fc.integer({ min: 1, max: 40 }), (lines, step) => {
      const body = encode(['{}', ...lines].join('\n'));
      const results = [];
      let after: BodyProgress | undefined;
      for (let from = 0, to = step; to < body.length + step; to += step) {
        const piece = { after, end: to < body.length ? 'open' : 'whole' } as const;
        const result = decodeRecords(format, body.subarray(from, to), { ...unnamed, ...options, piece }, more);
        results.push(result);
        from += result.report.consumedBytes;
        if (from > 0) after = result.report.progress;
      }
      const whole = decodeRecords(format, body, { ...unnamed, ...options }, more);
      expect(results.flatMap(({ records }) => records)).toEqual(whole.records);
      expect(results.flatMap(({ marks }) => marks).slice(0, 10)).toEqual(whole.marks);
    });
    fc.assert(property, { numRuns: rounds(40, 400) });
  });
});
