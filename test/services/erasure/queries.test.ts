import { expect, test } from 'vitest';
import { anyone } from '../../../src/server/auth/authenticator.js';
import { countOtherRecords } from '../../../src/services/erasure/search/node-search.js';
import { isMisreadByOlderNodes, textSearchOf } from '../../../src/services/erasure/search/queries.js';
import type { LogQuery } from '../../../src/services/query/common/syntax.js';
import { formatQuery } from '../../../src/services/query/logql/format.js';
import { parseQuery } from '../../../src/services/query/logql/parse.js';
import { ManualClock } from '../../support/manual-clock.js';

const queryOf = (stages: string): LogQuery => parseQuery(`{topic="web"} ${stages}`) as LogQuery;

test.each([
  ['|= "a" or "b" != "c" |~ "d+"', '|= everywhere "a" or "b" |~ everywhere "d+"'],
  ['|= anywhere "a" | json | level="error"', '|= everywhere "a"'],
  ['| json | user="ada" or user="bob" | __error__=""', '|= everywhere "ada" or "bob"'],
  ['|= "" | json | user="ada"', '|= everywhere "ada"'],
  ['|= ip("10.0.0.1") |= "a" or ip("10.0.0.2")', '|= everywhere "a" or ip("10.0.0.2")'],
  ['|= plain anywhere "a"', '|= everywhere "a"'],
  ['|= everywhere "a"', undefined],
  ['|= ip("10.0.0.1")', undefined],
  ['|= anywhere "a"', '|= everywhere "a"'],
  ['| json | user="ada" or id = 42', undefined],
  ['!= "a"', undefined],
  ['', undefined],
])('the text of %s is searched with %s', (stages, wider) => {
  const search = textSearchOf(queryOf(stages));
  expect(search && formatQuery(search)).toBe(wider && `{topic="web"} ${wider}`);
  if (wider !== undefined) expect(queryOf(wider).type).toBe('log');
});

test('an older node is asked for no wider search than it knows', () => {
  expect(formatQuery(textSearchOf(queryOf('|= "a"'), true)!)).toBe('{topic="web"} |= anywhere "a"');
  expect(textSearchOf(queryOf('|= anywhere "a"'), true)).toBeUndefined();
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

test.each([
  [Infinity, 15_000],
  [8000, 4000],
])('with %d ms left, a scan for other records gives way to the index after %d ms', async (leftMs, scanMs) => {
  const clock = new ManualClock();
  const context = { caller: anyone, signal: new AbortController().signal, deadlineUnixMs: clock.wallMs() + leftMs };
  const searches: [string, AbortSignal][] = [];
  const search = (query: LogQuery, _: unknown, signal: AbortSignal) =>
    searches.push([formatQuery(query), signal]) === 1 ? new Promise(() => {}) : Promise.resolve();
  const counting = countOtherRecords({ clock, context, hasOlderNodes: false, search }, queryOf('|= "a"'), []);
  await clock.advance(scanMs - 1);
  expect(searches).toHaveLength(1);
  await clock.advance(1);
  expect(await counting).toEqual({ records: 0, isIncomplete: true });
  expect(searches.map(([query, { aborted }]) => [query, aborted])).toEqual([
    ['{topic="web"} |= everywhere "a"', true],
    ['{topic="web"} |= anywhere "a"', false],
  ]);
});
