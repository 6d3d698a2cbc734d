import fc from 'fast-check';
import { expect, test } from 'vitest';
import { piecesMarkedTogether, piecesOf, summaryOf } from '../../../console/src/explore/lines/layout.js';
import { jsonPairsOf } from '../../../console/src/explore/lines/pairs.js';

const indented = (line: string): string | undefined =>
  piecesOf(line)
    ?.map(({ before, text }) => before + text)
    .join('');

test.each([
  ['{"level":"info","msg":"order placed","http":{"method":"GET"}}', 'order placed', 'level=info http.method=GET'],
  ['level=info msg="a \\"b\\"" url=/a?b=c why="x y" none=', 'a "b"', 'level=info url=/a?b=c why="x y" none='],
  ['{"event":"e","Message":"m\\n"}', 'm', 'event=e'],
  ['{"level":"INFO","fields":{"message":"m","id":7}}', 'm', 'level=INFO fields.id=7'],
  ['{"host":"a","short_message":"m"}', 'm', 'host=a'],
  ['{"@mt":"paid {Sum}","m":"x","Sum":7}', 'paid {Sum}', 'm=x Sum=7'],
  ['{"@message":"m","@version":"1"}', 'm', '@version="1"'],
  ['{"msg":"first","msg":"second","2":1,"1":2}', 'first', 'msg=second 2=1 1=2'],
  ['{"msg":"m","id":9007199254740993,"v":1.10,"x":NaN}', 'm', 'id=9007199254740993 v=1.10 x=NaN'],
  ['{"msg":"","log":"l","a":[1, {"b":2}],"c":{},"d":null}', 'l', 'msg="" a=[1, {"b":2}] c={} d=null'],
  ['{"msg":"\\u001b[31m<b>שלום</b>\\u001b[0m"}', '<b>שלום</b>', ''],
])('%s leads with its message', (line, message, rest) => {
  expect(summaryOf(line)).toEqual({ message, rest });
});

test.each([
  '{"level":"info"}',
  '{}',
  '{"msg":{"a":1},"event":7}',
  '{"msg":"cut off',
  '{"msg":"a"} and more',
  '["msg"]',
  'could not send msg=hello to ann',
  'msg=hello world',
])('%s has no message, and stays as it is', (line) => {
  expect(summaryOf(line)).toBeUndefined();
});

test('a line stays as it is if its summary would hide what the search has found', () => {
  const line = '{"msg":"paid","status":502}';
  expect(summaryOf(line, /(paid|502)/)).toEqual({ message: 'paid', rest: 'status=502' });
  expect(summaryOf(line, /(paid|"status":502)/)).toBeUndefined();
});

test('JSON is indented as JSON.stringify does it', () => {
  fc.assert(
    fc.property(fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 4 })), (value) => {
      expect(indented(JSON.stringify(value))).toBe(JSON.stringify(value, null, 2));
      expect(jsonPairsOf(JSON.stringify(value))?.length).toBeGreaterThanOrEqual(Object.keys(value).length);
    }),
  );
});

test('an indented line keeps its digits, its escapes and its repeated keys', () => {
  expect(indented('{"a":1.10,"a":9007199254740993,"1":"\\u00e9"}')).toBe(
    '{\n  "a": 1.10,\n  "a": 9007199254740993,\n  "1": "\\u00e9"\n}',
  );
  expect(indented('a=1.10  b="c d"')).toBe('a=1.10\nb="c d"');
  const kinds = piecesOf('{"a":["b",1]}')?.map(({ kind }) => kind);
  expect(kinds?.join(' ')).toBe('sign key sign sign string sign literal sign sign');
});

test('a match that spans a key and its value marks both', () => {
  const line = 'a=502 status=502';
  const marked = piecesMarkedTogether(line, piecesOf(line)!, /(status=502)/i);
  expect([...marked].map(({ start }) => start)).toEqual([6, 12, 13]);
});

test.each([
  ['deep arrays', `{"msg":"m","a":${'['.repeat(30_000)}${']'.repeat(30_000)}}`, 'm'],
  ['deep objects', `{"msg":"m","a":${'{"":'.repeat(12_000)}1${'}'.repeat(12_000)}}`, 'm'],
  ['many items', `{"msg":"m","a":[${'1,'.repeat(30_000)}1]}`, 'm'],
  ['a string without an end', `{"msg":"${'\\"'.repeat(30_000)}`, undefined],
  ['a huge value', `{"msg":"m","a":"${'x'.repeat(1_000_000)}"}`, undefined],
])('a line with %s is not indented', (_, line, message) => {
  expect([piecesOf(line), summaryOf(line)?.message]).toEqual([undefined, message]);
});
