import { expect, test } from 'vitest';
import { fieldsOf, type Hit } from '../../../console/src/explore/hits.js';
import { logQueryOf } from '../../../console/src/explore/logql.js';

const hitOf = (line: string, more: Partial<Hit> = {}): Hit => ({
  topic: 'web',
  shard: 0,
  seq: 0,
  time: '2026-01-31T12:00:00.000000000Z',
  labels: {},
  line,
  ...more,
});

const pairsOf = (hit: Hit): string[] => fieldsOf(hit).map(({ name, value }) => `${name}=${value}`);

test('fields have the names that the parsers of LogQL give them', () => {
  const hit = hitOf('\ufeff{"trace":{"id":"t"},"1st":true,"host":"b","list":[1]}', { labels: { host: 'a' } });
  expect(pairsOf(hit)).toEqual(['trace_id=t', '_1st=true', 'host_extracted=b']);
});

test('a value of logfmt that cannot be read costs only its own field', () => {
  expect(pairsOf(hitOf(String.raw`a=1 path="C:\Users" msg="b=2 \"c\""`))).toEqual(['a=1', 'msg=b=2 "c"']);
});

test('the keys below a very long one are left out', () => {
  const many = Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`k${at}`, 'v']));
  expect(fieldsOf(hitOf(JSON.stringify({ ['x'.repeat(30_000)]: many, a: 'b' })))).toHaveLength(1);
});

test('a click on the error of a stage filters before the error is dropped', () => {
  const fields = fieldsOf(hitOf('a=1', { parsed: { __error__: 'JSONParserErr' } }));
  expect(logQueryOf({ text: '{} | json', filters: fields.map((field) => ({ ...field, isExcluded: false })) })).toBe(
    '{} | json\n | __error__="JSONParserErr" | json | logfmt | drop __error__ | a="1"',
  );
});
