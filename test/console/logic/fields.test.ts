import { expect, test } from 'vitest';
import { fieldsOf, type Hit } from '../../../console/src/explore/hits.js';
import { logQueryOf } from '../../../console/src/explore/logql.js';
import { labelsOf, run } from '../../services/query/pipeline/records.js';

const hitOf = (line: string, more: Partial<Hit> = {}): Hit => ({
  topic: 'web',
  shard: 0,
  seq: 0,
  time: '2026-01-31T12:00:00.000000000Z',
  labels: {},
  line,
  ...more,
});

test.each([
  ['json', '\ufeff{"trace":{"id":"t"},"1st":true,"é x":"b","list":[1]}'],
  ['logfmt', '\ufeffa=1 trace.id=t'],
  ['logfmt', String.raw`a=1 path="C:\Users\\new" msg="b=2 \"c\" \'d\' \u00e9\n"`],
])('the fields of a line are those that the node finds with %s: %j', (parser, line) => {
  const found = Object.fromEntries(fieldsOf(hitOf(line)).map(({ name, value }) => [name, value]));
  expect(found).toEqual(labelsOf(run(`| ${parser}`, line)));
  expect(Object.keys(found).length).toBeGreaterThan(1);
});

test('the keys below a very long one are left out', () => {
  const many = Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`k${at}`, 'v']));
  expect(fieldsOf(hitOf(JSON.stringify({ ['x'.repeat(30_000)]: many, a: 'b' })))).toHaveLength(1);
});

test('a click on the error of a stage filters before the error is dropped', () => {
  const fields = fieldsOf(hitOf('a=1', { parsed: { __error__: 'JSONParserErr' } }));
  const filters = fields.map((field) => ({ ...field, isExcluded: false }));
  expect(logQueryOf({ mode: 'logql', query: '{} | json', words: [], parses_lines: false }, filters)).toBe(
    '{} | json\n | __error__="JSONParserErr" | json | logfmt | drop __error__ | a="1"',
  );
});
