import { expect, test } from 'vitest';
import { isMisreadByOlderNodes, textSearchOf } from '../../../src/services/erasure/search/queries.js';
import type { LogQuery } from '../../../src/services/query/common/syntax.js';
import { formatQuery } from '../../../src/services/query/logql/format.js';
import { parseQuery } from '../../../src/services/query/logql/parse.js';

const queryOf = (stages: string): LogQuery => parseQuery(`{topic="web"} ${stages}`) as LogQuery;

test.each([
  ['|= "a" or "b" != "c" |~ "d+"', '|= anywhere "a" or "b" |~ anywhere "d+"'],
  ['|= anywhere "a" | json | level="error"', '|= anywhere "a"'],
  ['| json | user="ada" or user="bob" | __error__=""', '|= anywhere "ada" or "bob"'],
  ['|= "" | json | user="ada"', '|= anywhere "ada"'],
  ['|= ip("10.0.0.1") |= "a" or ip("10.0.0.2")', '|= anywhere "a" or ip("10.0.0.2")'],
  ['|= ip("10.0.0.1")', undefined],
  ['|= anywhere "a"', undefined],
  ['| json | user="ada" or id = 42', undefined],
  ['!= "a"', undefined],
  ['', undefined],
])('the text of %s is searched with %s', (stages, wider) => {
  const search = textSearchOf(queryOf(stages));
  expect(search && formatQuery(search)).toBe(wider && `{topic="web"} ${wider}`);
  if (wider !== undefined) expect(queryOf(wider).type).toBe('log');
});

test.each([
  ['|= "a" | host != "b" | line_format "x"', false],
  ['| json | user="ada" | __error__=""', false],
  ['|= "a" | unpack', false],
  ['| unpack |= "a"', true],
  ['| id = 42', true],
  ['| json | user="ada" or level != "info"', true],
  ['| line_format "{{.a}}" |= "b"', true],
])('an older node may find too much for %s: %s', (stages, isMisread) => {
  expect(isMisreadByOlderNodes(queryOf(stages))).toBe(isMisread);
});
