import { expect, test } from 'vitest';
import { fieldsOf, shownFieldsOf, shownLabelsOf, valueOf, type Hit } from '../../../console/src/explore/hits.js';
import {
  filterText,
  groupingName,
  groupingStagesOf,
  isLogqlName,
  nameText,
  parseSentName,
  logQueryOf,
  parseFilter,
} from '../../../console/src/explore/logql.js';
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

test("a record shows each value once, and a click finds it by its sender's name", () => {
  const hit = hitOf('{"a":{"b":"1"},"a_b":"2","城市":"杭州","http":{"status":200}}', {
    labels: { citt_: 'Roma', città: 'Roma' },
    attributes: { __: '访客', 用户: '访客', 状态: '失败' },
  });
  const shown = [...shownLabelsOf(hit), ...shownFieldsOf(hit)];
  expect(shown.map(({ name, value }) => `${name}=${value}`).join(' ')).toBe(
    'città=Roma http_status=200 用户=访客 状态=失败 a.b=1 a_b#2=2 城市=杭州',
  );
  const filters = shown.map((field) => ({ ...field, isExcluded: false }));
  expect(filters.map((filter) => parseFilter(filterText(filter)))).toEqual(filters);
  const query = logQueryOf({ mode: 'search', query: '{}', words: [], parses_lines: false }, filters);
  expect(run(query, hit.line!, { città: 'Roma' }, { 用户: '访客', 状态: '失败' }), query).toBeDefined();
  for (const { name, value } of shown.filter((field) => !isLogqlName(field.name))) {
    const entry = run(`{}${groupingStagesOf([name])}`, hit.line!, { città: 'Roma' }, { 用户: '访客', 状态: '失败' });
    expect([entry?.label(groupingName(name)), valueOf(hit, name)]).toEqual([value, value]);
    expect(parseSentName(nameText(name))).toBe(name);
  }
  expect(fieldsOf(hit).map(({ name }) => name)).toEqual(['__', 'a_b', '___extracted', 'http_status']);
});
