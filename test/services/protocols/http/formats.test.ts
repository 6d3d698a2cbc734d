import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { jsonFormat } from '../../../../src/services/protocols/http/records/json-format.js';
import type { JsonOptions } from '../../../../src/services/protocols/http/records/json-records.js';
import { linesFormat } from '../../../../src/services/protocols/http/records/lines-format.js';
import { shardOfKey } from '../../../../src/lib/base/shards.js';
import { decodeRecords } from '../../../support/ingest.js';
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
      const body = Buffer.concat([...lines.flatMap((bytes) => [bytes, Buffer.from('\n')]), last]);
      const { records } = decodeRecords(linesFormat, body, { labels: [] });
      expect(records.map(({ value }) => value)).toEqual(last.length > 0 ? [...lines, last] : lines);
    });
    fc.assert(property, { numRuns: rounds(50, 10_000) });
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
    ['what curl -d leaves of lines', '{"m":"a"}{"m":"é"}'],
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
    expect(record?.attributes).toEqual({ msg: 'null', t: 'soon', id: '00123', n: '1.50', big: '12345678901234567890' });
  });

  it('goes to the shard of its key field, or of the fixed key', () => {
    const keys = ['a', 'b', 'c', 'd', 'é'];
    const body = [...keys.map((key) => JSON.stringify({ m: key, k: key })), '{"m":"fixed"}'].join('\n');
    const options = { messageFields: ['m'], keyFields: ['k'], key: 'fixed' };
    const { records } = json(body, options, { routing: { shardCount: 7 } });
    expect(records).toHaveLength(6);
    for (const { text, shard } of records) expect(shard).toBe(shardOfKey(text, 7));
  });

  it('tells the line and the cause of each rejection, and keeps the neighbours', () => {
    const bad = ['text', '{"m":"cut', '{"m":', '{', '{"m":1} x', '[7]', `${'{"a":'.repeat(65)}1${'}'.repeat(65)}`];
    const lines = [...bad, JSON.stringify({ m: 'x'.repeat(2 ** 20) })].flatMap((line) => [line, '{"m":"ok"}']);
    const result = json(lines.join('\n'), { messageFields: ['m'] });
    expect(texts(result)).toEqual(Array(8).fill('ok'));
    expect(result.problems.map(({ message }) => message)).toEqual([
      'line 1: a record must be a JSON object; send other text as plain lines',
      'line 3: invalid JSON at byte 10: expected the end of the string, found the end',
      'line 5: invalid JSON at byte 6: expected a value, found the end',
      "line 7: the JSON that begins here is invalid at byte 1 of line 8: expected a key in double quotes, found '{'",
      "line 9: invalid JSON at byte 9: expected nothing more, found 'x'",
      'line 11: a record must be a JSON object; send other text as plain lines',
      'line 13: nested more deeply than the limit of 64 levels',
      expect.stringMatching(/^line 15: .*limits.recordBytes/),
    ]);
  });

  it('holds the items of an array to the limit of nesting one by one', () => {
    const nested = (levels: number): string => `${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`;
    for (const messageFields of [[], ['m']]) {
      const result = json(`[{}, ${nested(65)}, [${nested(65)}], ${nested(64)}]`, { messageFields });
      expect([texts(result), result.rejected]).toEqual([['{}', nested(64)], 2]);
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

  it('rejects a broken pretty-printed document once, and takes no part of it for a record', () => {
    const result = json('{\n "a": oops,\n "b": [\n  {"c":1}\n ]\n}\n{\n "d": 1\n}');
    expect(texts(result)).toEqual(['{\n "d": 1\n}']);
    expect(result).toMatchObject({ rejected: 1, problems: [{ line: 1 }] });
  });

  it.each(['[', '{', '[\n[', '[{"m":0},', '{"m":[', '{\n "m": [', '[\noops', '{\n "m":'])(
    'loses no good line after %j, and counts every bad one',
    (broken) => {
      for (const indentation of ['', '  ']) {
        const good = Array.from({ length: 100 }, (_, index) => `{"m":${index}}`);
        const result = json([broken, ...good.map((line) => indentation + line)].join('\n'));
        expect([texts(result), result.rejected]).toEqual([good, broken.split('\n').length]);
      }
    },
  );

  it.each([
    ['an item a line', '[\n{"m":"a"},\n{"m":oops},\n{"m":"b"}\n]', 3],
    ['pretty-printed', JSON.stringify([{ m: 'a' }, { m: 7, n: [{}] }, { m: 'b' }], null, 2).replace('7', 'oops'), 5],
  ])('keeps the good items of a broken array: %s', (_, body, line) => {
    const result = json(body, { messageFields: ['m'] });
    expect(texts(result)).toEqual(['a', 'b']);
    expect(result.problems).toMatchObject([{ line: 1 }, { line }, { line: body.split('\n').length }]);
  });

  it('says how much is lost of a broken line with several objects', () => {
    const result = json('{}{oops}{}\n[{},oops,{},{}]');
    expect(texts(result)).toEqual(['{}']);
    expect(result.problems.map(({ message }) => /the last (\d+) bytes/.exec(message)?.[1])).toEqual(['8', '15']);
  });

  it('does not read the rest of the body again for each line that opens something', () => {
    const result = json(`${'[\n'.repeat(500)}${'\n'.repeat(2 ** 20)}{}`);
    expect([texts(result), result.rejected]).toEqual([['{}'], 500]);
    expect(result.problems.filter(({ message }) => message.includes('begins here')).length).toBeLessThan(4);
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
      expect(records.map(({ text, labels, attributes }) => [text, labels, attributes])).toEqual(
        whole.map(({ m, h = 'fixed', app, x }) => [m, { h, app }, { x }]),
      );
      expect(rejected).toBe(lines.length - whole.length);
    });
    fc.assert(property, { numRuns: rounds(100, 20_000) });
  });
});
