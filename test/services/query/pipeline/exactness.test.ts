/** Comparisons to the last digit, and the filters of an erasure on records that a stage has failed on. */
import fc from 'fast-check';
import { expect, it } from 'vitest';
import { inErasureMode, inLokiMode } from '../../../../src/services/query/common/modes.js';
import { formatQuery } from '../../../../src/services/query/logql/format.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { compileOrder } from '../../../../src/services/query/pipeline/quantity-order.js';
import { run } from './records.js';

function orderOf(value: string, literal: string): string {
  const holds = (operator: string): boolean => run(`| a ${operator} ${literal}`, '', { a: value }) !== undefined;
  return ['<', '==', '>'].filter(holds).join(' ');
}

it.each([
  ['1790000000000000002', '>', '1790000000000000001'],
  ['1790000000000000001', '==', '1.790000000000000001e18'],
  ['+01790000000000000001.0', '==', '1790000000000000001'],
  ['-9007199254740993', '<', '-9007199254740992'],
  ['18446744073709551614', '<', '0xffffffffffffffff'],
  ['9'.repeat(400), '>', '1e308'],
  ['1700000000.123456789', '>', '1700000000.123456788'],
  ['0.10', '==', '.1'],
  ['1e-999', '>', '0'],
  ['-0', '==', '0'],
  ['NaN', '', '0'],
  ['-Inf', '<', '0'],
  ['2562047h1ns', '>', '2562047h'],
  ['9007199254740993ns', '==', '2501h59m59.254740993s'],
  ['-1.5h', '==', '-90m'],
  ['0', '==', '0s'],
  ['9007199254740993', '>', '8PiB'],
  ['1,152,921,504,606,846,976 B', '==', '1EiB'],
  ['1.1KiB', '==', '1126B'],
])('%s %s %s, also after the query is formatted', (value, order, literal) => {
  expect(orderOf(value, literal)).toBe(order);
  expect(orderOf(value, formatQuery(parseQuery(`{} | a == ${literal}`)).split('== ')[1]!)).toBe(order);
});

it('orders neighbouring integers of any size', () => {
  fc.assert(
    fc.property(fc.bigInt(-(2n ** 200n), 2n ** 200n), fc.bigInt(-2n, 2n), (literal, step) => {
      expect(orderOf(String(literal + step), String(literal))).toBe(step < 0n ? '<' : step > 0n ? '>' : '==');
    }),
  );
});

it('gives each of a series of close values its own order', () => {
  const order = compileOrder({ type: 'number', name: 'a', operator: '==', value: 2 ** 53 });
  const values = ['9007199254740993', '9007199254740993', '1', '9007199254740992', '9007199254740993'];
  expect(values.map((value) => Math.sign(order(value)!))).toEqual([1, 1, -1, 0, 1]);
});

const cutShort = '{"user":"ada","level":"in';

it.each([
  ['| json | id = 42', '{"id":"guest"}', false],
  ['| json | id != 42', '{"id":"guest"}', false],
  ['| json | id = 42 | drop __error__', '{"id":"guest"}', false],
  ['| logfmt | took > 1s', 'took=long', false],
  ['| logfmt | size > 1KB', 'size=large', false],
  ['| json | level != "info"', 'plain', false],
  ['| json | level != "info"', cutShort, false],
  ['| json level | drop __error__ | level = ""', 'plain', false],
  ['| logfmt --strict | level !~ "info"', 'a="b level=info', false],
  ['| json | label_format l=level | l != "info"', 'plain', false],
  ['| json | label_format l=`{{default "none" .level}}` | l = "none"', 'plain', false],
  ['| json | line_format "{{.level}}" != "info"', 'plain', false],
  ['| json | line_format "{{.}}" != "info"', 'plain', false],
  ['| label_format l=field("level") | line_format "{{.}}" != "info"', cutShort, false],
  [
    '| json | drop __error__ | keep host | label_format l=field("level") | line_format "{{.}}" != "info"',
    cutShort,
    false,
  ],
  ['| json | drop __error__ | label_format _extracted="x" | line_format "{{.}}" != "info"', 'plain', false],
  ['| json | drop __error__ | drop host | line_format "{{.}}" != "info"', 'plain', false],
  ['| json | keep level | level != "info"', 'plain', false],
  ['| json | drop level="debug" | level != "info"', 'plain', false],
  ['| json | drop __error__ | keep level | line_format "{{.}}" != "info"', 'plain', false],
  ['| json | keep host | line_format "{{len .}}" |= "3"', 'plain', false],
  ['| json | drop __error__, _extracted | line_format "{{.}}" != "info"', 'plain', false],
  ['| line_format "{{div 1 0}}" |= "plain"', 'plain', false],
  ['| line_format "{{div 1 0}}" | logfmt | a = "b"', 'a=b', false],
  ['| label_format a="{{div 1 0}}" | a != "1"', 'plain', false],
  ['| unpack |= "ada"', '{"pod":"ada","_entry":"hel', false],
  ['| unpack != "keep"', '{"_entry":"ke', false],
  ['| unpack | json | pod = "ada"', '{"pod":"ada","_entry":"hel', false],
  ['| unpack |= "ada"', '{"_entry":"ada"}', true],
  ['| unpack |= "ada"', '{"user":"ada"}', true],
  ['| json | id = 42 or name = "ada"', '{"id":"guest","name":"ada"}', true],
  ['| json | level != "info"', '{}', true],
  ['| json | user = "ada"', cutShort, true],
  ['| json | line_format "{{.user}}" |= "ada"', cutShort, true],
  ['| json |= "plain"', 'plain', true],
  ['| json | host != "b"', 'plain', true],
  ['| json | drop _extracted | _extracted = ""', 'plain', true],
  ['| json | drop level | level != "info"', 'plain', true],
  ['| json | keep user | label_format l=level | l != "info"', 'plain', true],
  ['| json | drop __error__ | keep host | line_format "{{.}}" != "info"', 'plain', true],
  ['| json | logfmt | level != "info"', 'level=error', true],
  ['| json | __error__ != ""', 'plain', true],
  ['|= "plain" | line_format "{{div 1 0}}"', 'plain', true],
])('a search with %s finds %s, and an erasure: %s', (stages, line, isTaken) => {
  for (const query of [`{} ${stages}`, inLokiMode(`{} ${stages}`)]) {
    expect(run(query, line, { host: 'a' })).toBeDefined();
    expect(run(inErasureMode(query), line, { host: 'a' }) !== undefined).toBe(isTaken);
  }
});
