import { expect, test } from 'vitest';
import { rankedValues } from '../../../console/src/explore/counts/series.js';
import { csvHeadOf, csvRowOf } from '../../../console/src/explore/csv.js';
import {
  emptyFieldsOf,
  fieldsOf,
  sampleOf,
  shownFieldsOf,
  shownLabelsOf,
  valueOf,
  withKeys,
  type Hit,
} from '../../../console/src/explore/hits.js';
import { itemsOf } from '../../../console/src/explore/lines/pairs.js';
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
  ['json', '{"a":1.10,"a":2,"b":NaN,"c":null,"d":"null","e":"{x","f":{}}'],
  ['logfmt', '\ufeffa=1 trace.id=t @version=1 url=/a?b=c none= list=[1]'],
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
  const filters = shown.map(({ key: _, ...field }) => ({ ...field, isExcluded: false }));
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

const everything = { mode: 'search', query: '{}', words: [], parses_lines: false } as const;

test("a field has its sender's name, wherever it is stored", () => {
  const hit = hitOf('{"http":{"method":"GET"},"host":"b"}', {
    labels: { host: 'a' },
    attributes: { _version: '1', a_b: '["c"]' },
  });
  const stored = Object.entries({ host: 'a', '@version': '1', 'a.b': '["c"]' });
  expect(withKeys(shownFieldsOf(hit), stored).map(({ name, key }) => [name, key])).toEqual([
    ['_version', '@version'],
    ['a_b#1', 'a.b'],
    ['http_method', 'http.method'],
    ['host_extracted', 'host'],
  ]);
});

test('a field that is an attribute too is shown once, unless the two differ', () => {
  const hit = hitOf('{"http.method":"GET","user.roles":["a"],"status":502}', {
    attributes: { http_method: 'GET', user_roles: '["a"]', status: 'open' },
  });
  expect(shownFieldsOf(hit).map(({ name, key, value }) => `${key ?? name}=${value}`)).toEqual([
    'http.method=GET',
    'user.roles=["a"]',
    'status=open',
    'status=502',
  ]);
});

test('a sample has fewer hits if their lines are long', () => {
  const sizeFor = (length: number): number => sampleOf(Array(600).fill(hitOf('x'.repeat(length))), 500).length;
  expect([4000, 50_000, 5_000_000].map(sizeFor)).toEqual([500, 40, 30]);
});

test('the node finds an array by each of its items and by its text', () => {
  const line = '{"tags":["gift", "a\\"b",1.10,[true],null,"gift"],"x":{"errors":[{"code":"E17"}]},"none":[]}';
  const fields = shownFieldsOf(hitOf(line, { attributes: { user_roles: '["admin"]', part: '[1] of [2]' } }));
  expect(fields.map(({ name, value }) => [name, ...itemsOf(value)])).toEqual([
    ['user_roles#1', 'admin'],
    ['part', '[1] of [2]'],
    ['tags#1', 'gift', 'a"b', '1.10', 'true'],
    ['x.errors#1', '[{"code":"E17"}]'],
  ]);
  const attributes = { 'user.roles': '["admin"]', part: '[1] of [2]' };
  for (const field of fields) {
    for (const value of [field.value, ...itemsOf(field.value)]) {
      const finds = (isExcluded: boolean): boolean =>
        run(logQueryOf(everything, [{ ...field, value, isExcluded }]), line, {}, attributes) !== undefined;
      expect([finds(false), finds(true)], value).toEqual([true, false]);
    }
    const counted = run(`{}${groupingStagesOf([field.name])}`, line, {}, attributes);
    expect(counted?.label(groupingName(field.name))).toBe(field.value);
  }
});

test('a facet counts the records that have an item', () => {
  const counts = Object.entries({ '["a","b","a"]': 2, '["b"]': 3, b: 1 });
  expect(rankedValues(counts, 'tags#1').join(' ')).toBe('b,6 a,2');
  expect(rankedValues(counts, 'tags')).toHaveLength(3);
});

test('CSV has the chosen columns, with formulas as text', () => {
  const hit = hitOf('{"http":{"method":"=1+1"},"n":-1.10,"@v":"a\\nb","tags":["x"]}');
  const columns = ['http_method', 'n', '_v', 'tags', 'none'];
  expect(csvHeadOf(columns, [hit])).toBe("time,level,source,http.method,n,'@v,tags,none,line\r\n");
  expect(csvRowOf(hit, columns)).toBe(
    `${hit.time},unknown,web,'=1+1,-1.10,"a\nb","[""x""]",,"${hit.line!.replaceAll('"', '""')}"\r\n`,
  );
});

test.each([
  ['a;=2+2;@b', "a;'=2+2;'@b"],
  ['a\t +1\t-1+1\t', "a\t' +1\t'-1+1\t"],
  ['a\n=1;"=2"', `"a\n'=1;'""=2"""`],
  ['a; b=1\t-\t-1.5\tc', 'a; b=1\t-\t-1.5\tc'],
])('CSV has no formula for a spreadsheet that splits %j elsewhere', (line, cell) => {
  const hit = hitOf(line);
  expect(csvRowOf(hit, [])).toBe(`${hit.time},unknown,web,${cell}\r\n`);
});

test.each([
  ['user', '{"user":"","none":null,"a":"b"}', {}],
  ['http.user', '{"http":{"user":""}}', {}],
  ['user', 'a=b user=""', {}],
  ['user', 'user= a=b word', {}],
  ['user.id', 'text', { 'user.id': '', a: 'b' }],
])('the empty field %s of %j is shown, and its filter tells it from a missing one', (key, line, attributes) => {
  const fields = emptyFieldsOf(hitOf(line), Object.entries(attributes));
  expect(fields).toMatchObject([{ key, value: '' }]);
  for (const isExcluded of [false, true]) {
    const query = logQueryOf(everything, [parseFilter(filterText({ ...fields[0]!, isExcluded }))!]);
    const found = [run(query, line, {}, attributes), run(query, '{"a":"b"}'), run(query, `{"${key}":"ann"}`)];
    expect(found.map(Boolean), query).toEqual([!isExcluded, isExcluded, isExcluded]);
  }
});
