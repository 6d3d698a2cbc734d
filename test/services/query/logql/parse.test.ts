import { readFile } from 'node:fs/promises';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import {
  leavesOf,
  type LabelFilter,
  type LogQuery,
  type MetricQuery,
  type Query,
  type RangeAggregation,
} from '../../../../src/services/query/common/syntax.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { keywords } from '../../../../src/services/query/logql/words.js';
import { rounds } from '../../../support/rounds.js';

const second = 1_000_000_000n;
const stagesOf = (text: string) => (parseQuery(text) as LogQuery).stages;
const rangeOf = (text: string) => parseQuery(text) as RangeAggregation;

function withoutPositions(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutPositions);
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(([key]) => key !== 'position');
  return Object.fromEntries(entries.map(([key, each]) => [key, withoutPositions(each)]));
}

function filterOf(text: string): LabelFilter | undefined {
  const [stage] = stagesOf(`{} | ${text}`);
  return stage?.type === 'label-filter' ? stage.filter : undefined;
}

function refusal(text: string): LogboomError {
  try {
    parseQuery(text);
  } catch (error) {
    if (error instanceof LogboomError) return error;
    throw error;
  }
  throw new Error(`${text} was accepted`);
}

describe('log queries', () => {
  test('a selector and every stage, with their positions', () => {
    const text = `{a="1", b!~"2"} # a comment |= "no"
      |= "x" or "y" or \`\` != "z" |~ "r" !~ "s" or "t" |> "<_> p" !> "q <_>"
      | json | json a, b="c.d[0]" | logfmt --strict --keep-empty a | logfmt | regexp "(?P<a>.)" | pattern "<a>"
      | unpack | decolorize | drop a, b=~"c" | keep d | line_format "{{.a}} #" | label_format a=b, c="{{.d}}"`;
    const at = (part: string) => text.indexOf(part);
    expect(parseQuery(text)).toMatchObject({
      selector: [
        { name: 'a', operator: '=', value: '1', position: 1 },
        { name: 'b', operator: '!~', value: '2', position: 8 },
      ],
      stages: [
        { type: 'line-filter', kind: 'text', isNegated: false, values: ['x', 'y', ''], position: at('|= "x"') },
        { kind: 'text', isNegated: true, values: ['z'], position: at('!= "z"') },
        { kind: 'regexp', isNegated: false, values: ['r'] },
        { kind: 'regexp', isNegated: true, values: ['s', 't'] },
        { kind: 'pattern', isNegated: false, values: ['<_> p'] },
        { kind: 'pattern', isNegated: true, values: ['q <_>'] },
        { type: 'json', extractions: [], position: at('json') },
        {
          extractions: [
            { name: 'a', expression: 'a' },
            { name: 'b', expression: 'c.d[0]' },
          ],
        },
        { type: 'logfmt', isStrict: true, keepsEmpty: true, extractions: [{ name: 'a', expression: 'a' }] },
        { type: 'logfmt', isStrict: false, keepsEmpty: false, extractions: [] },
        { type: 'regexp', expression: '(?P<a>.)' },
        { type: 'pattern', expression: '<a>' },
        { type: 'unpack' },
        { type: 'decolorize' },
        { type: 'drop', labels: ['a', { name: 'b', operator: '=~', value: 'c' }] },
        { type: 'keep', labels: ['d'] },
        { type: 'line-format', template: '{{.a}} #' },
        {
          type: 'label-format',
          assignments: [
            { name: 'a', from: 'b' },
            { name: 'c', template: '{{.d}}' },
          ],
        },
      ],
    });
  });

  test.each(['{}', '{ }', '(({}))', '# all\n{}\n'])('%j selects everything', (text) => {
    expect(parseQuery(text)).toEqual({ type: 'log', selector: [], stages: [] });
  });

  test.each([
    [String.raw`"\a\b\f\n\r\t\v\\\""`, '\x07\b\f\n\r\t\v\\"'],
    [String.raw`"\x41\101\u00e9\U0001F600"`, 'AAé😀'],
    [String.raw`"\xe4\xb8\255 \\x41"`, '中 \\x41'],
    ['"a\u2028\r\0中"', 'a\u2028\r\0中'],
    ['`\\d+ "a"\n#`', '\\d+ "a"\n#'],
    ['""', ''],
  ])('the string %j', (text, value) => {
    expect(stagesOf(`{} |= ${text}`)).toMatchObject([{ values: [value] }]);
  });

  test.each([
    ['5', 'number', 5],
    ['-.5', 'number', -0.5],
    ['+1e-3', 'number', 0.001],
    ['0x1b', 'number', 27],
    ['1h30m', 'duration', 5400],
    ['-1.5h', 'duration', -5400],
    ['2000ms', 'duration', 2],
    ['1y1w1d', 'duration', 373 * 86_400],
    ['1µs1us1ns', 'duration', 0.000002001],
    ['10B', 'bytes', 10],
    ['4.35kb', 'bytes', 4350],
    ['1.5MiB', 'bytes', 1_572_864],
    ['1EB', 'bytes', 1e18],
  ])('the quantity %s', (text, type, value) => {
    expect(filterOf(`a = ${text}`)).toEqual({ type, name: 'a', operator: '==', value });
  });

  test.each([
    ['a=1 or b=1 and c=1', '(a or (b and c))'],
    ['a=1 and b=1 or c=1', '((a and b) or c)'],
    ['a=1, b=1 OR c=1 d=1', '((a and b) or (c and d))'],
    ['(a=1 or b=1) c="1" (d=1s or e=1B)', '(((a or b) and c) and (d or e))'],
    ['rate=1 vector="1" offset>1 or or=1 and and=1', '(((rate and vector) and offset) or (or and and))'],
  ])('the label filter %s is %s', (text, expected) => {
    const print = (filter: LabelFilter): string =>
      'left' in filter ? `(${print(filter.left)} ${filter.type} ${print(filter.right)})` : filter.name;
    expect(print(filterOf(text) as LabelFilter)).toBe(expected);
  });

  test('a keyword can be the name of a label wherever a name stands', () => {
    const queries = [
      '{N="1", N=~"2"} | N="1" | N > 5 or N <= 1s, N == 1KB and (N=~"3") | json N, a, N="b" | json N |= "x"',
      '{} | logfmt --strict N | logfmt N != "x" | drop N, N="1", N | keep N | label_format N=N, a=N | drop N',
      'sum by (N, a, N) (max_over_time({} | json N | unwrap N | N="" [1m]) without (N)) / on (N) group_left (N) vector(1)',
      'rate({} | keep N [1m]) + rate({} [1m] | unwrap bytes(N)) + rate({} [1m] | unwrap N)',
    ];
    const asText = (query: Query) =>
      JSON.stringify(withoutPositions(query), (_, value: unknown) => (typeof value === 'bigint' ? 0 : value));
    for (const query of queries) {
      const expected = asText(parseQuery(query));
      for (const name of [...keywords, 'constructor', '__proto__', 'JSON']) {
        expect(asText(parseQuery(query.replaceAll('N', name))), name).toBe(expected.replaceAll('"N"', `"${name}"`));
      }
    }
  });
});

describe('metric queries', () => {
  test('the range may stand before or after the pipeline', () => {
    const pipeline = '| logfmt | unwrap duration(took) | __error__=""';
    const range = '[1m] offset -1h';
    const forms = [`{} ${pipeline} ${range}`, `{} ${range} ${pipeline}`, `({} ${pipeline}) ${range}`];
    for (const form of [...forms, ...forms.map((each) => `(${each})`)]) {
      expect(rangeOf(`quantile_over_time(0.9, ${form}) by (a)`), form).toMatchObject({
        operation: 'quantile_over_time',
        parameter: 0.9,
        log: { stages: [{ type: 'logfmt' }] },
        unwrap: { name: 'took', conversion: 'duration', filters: [{ filter: { name: '__error__', value: '' } }] },
        rangeNanos: 60n * second,
        offsetNanos: -3600n * second,
        grouping: { mode: 'by', names: ['a'] },
      });
    }
  });

  test('grouping may stand before or after the operand, and keywords have any case', () => {
    const after = parseQuery('topk(3, rate({}[1s])) without (a, b)');
    expect(after).toMatchObject({ operation: 'topk', parameter: 3, grouping: { mode: 'without', names: ['a', 'b'] } });
    expect(withoutPositions(parseQuery('TOPK WITHOUT (a, b) (3, RATE({}[1s]))'))).toEqual(withoutPositions(after));
  });

  test.each([
    ['1 + 2 * 3', '(1 + (2 * 3))'],
    ['(1 + 2) * 3', '((1 + 2) * 3)'],
    ['1 - 2 -3', '((1 - 2) - 3)'],
    ['1 / 2 % 3 * 4', '(((1 / 2) % 3) * 4)'],
    ['2 ^ 3 ^ -4 * 5', '((2 ^ (3 ^ -4)) * 5)'],
    ['1 + 2 > 3 != 4 - 5', '(((1 + 2) > 3) != (4 - 5))'],
    ['v or v and v > 1 unless v or v', '((v or ((v and (v > 1)) unless v)) or v)'],
  ])('%s is %s', (text, expected) => {
    const print = (query: MetricQuery): string => {
      if (query.type === 'binary') return `(${print(query.left)} ${query.operator} ${print(query.right)})`;
      return query.type === 'literal' ? String(query.value) : 'v';
    };
    expect(print(parseQuery(text.replaceAll('v', 'vector(1)')) as MetricQuery)).toBe(expected);
  });

  test('modifiers stay with their operator, and leaves come from the left', () => {
    const query = parseQuery(
      'rate({} | a=1 [1s]) > bool ignoring (a) group_right (b) rate({} [2s] | a=1) * on () (label_replace(sum(rate({}[3s])), "c", "$1", "d", "(.*)"))',
    ) as MetricQuery;
    expect(query).toMatchObject({
      returnsBool: true,
      matching: { mode: 'ignoring', names: ['a'], group: { side: 'right', names: ['b'] } },
      right: {
        returnsBool: false,
        matching: { mode: 'on', names: [], group: undefined },
        right: { type: 'label-replace', target: 'c', replacement: '$1', source: 'd', regexp: '(.*)' },
      },
    });
    expect(leavesOf(query).map((leaf) => leaf.rangeNanos / second)).toEqual([1n, 2n, 3n]);
  });
});

describe('refusals', () => {
  // ⌖ marks the position that the error names.
  function expectRefusal(marked: string, reason: string, words: string): void {
    const error = refusal(marked.replace('⌖', ''));
    expect(error.message).toContain(words);
    const lines = marked.slice(0, marked.indexOf('⌖')).split('\n');
    expect(error).toMatchObject({
      reason,
      facts: { line: lines.length, column: [...(lines.at(-1) ?? '')].length + 1 },
    });
  }

  test.each([
    ['1 + ⌖approx_topk(3, rate({}[1m]))', 'approx_topk is not supported'],
    ['⌖variants(rate({}[1m])) of ({}[1m])', 'variants is not supported'],
    ['{} |= "a⌖\\xff"', 'not UTF-8'],
  ])('%j is not supported', (marked, words) => expectRefusal(marked, 'QUERY_NOT_SUPPORTED', words));

  test.each([
    ['⌖', 'empty'],
    ['⌖timeout', 'write {} |= "timeout"'],
    ['⌖connection refused', 'write {} |= "connection refused"'],
    ['⌖count', 'write {} |= "count"'],
    ['⌖"timeout"', 'write {} |= "timeout"'],
    ['⌖超时', '{} |= "text"'],
    ['⌖|= "a"', 'begins with a selector'],
    ['⌖app="web"', 'goes in braces'],
    ['{app=⌖web}', '{name="value"'],
    ['{app⌖=="web"}', '{name="value"'],
    ['{app="web",⌖}', '{name="value"'],
    ['{app="web"⌖', 'end of the query'],
    ["{app=⌖'web'}", 'Single quotes'],
    ['{app="web"} ⌖error', 'write |= "error"'],
    ['{} | status >= ⌖"500"', 'A number has no quotes'],
    ['{app="😀"} |= ⌖“web”', 'typographic'],
    ['{⌖service.name="web"}', 'as service_name'],
    ['{} |= ⌖"web', 'not closed'],
    ['{} |= ⌖error', 'Write a string'],
    ['{} ⌖"error"', '|= "text"'],
    ['{} | ⌖"error"', '|= "text"'],
    ['{} | grep ⌖"error"', '"grep" is not a stage'],
    ['{} |= "a" and ⌖"b"', '|= "one" |= "other"'],
    ['{} |~ "⌖\\d+"', 'Write \\\\d'],
    ['{} |= "⌖\\ud83d"', 'not a character'],
    ['{} | level == ⌖"error"', 'compared with ='],
    ['{} | a > ⌖5xx', 'not a number'],
    ['{} | label_format a=b, ⌖a=c', 'twice'],
    ['{} | ⌖unwrap a', 'unwrap belongs in a function'],
    ['{} ⌖[5m]', 'count_over_time('],
    ['⌖{a="1"} or {a="2"}', 'cannot be an operand'],
    ['rate({} [⌖$__auto])', '"$__auto" is a variable'],
    ['rate({} [⌖5])', 'such as [5m]'],
    ['rate({} [⌖0s])', 'longer than 0'],
    ['rate({} [⌖600y])', '584 years'],
    ['rate({}⌖)', 'needs a range'],
    ['sum(rate({} | unwrap a⌖) [1m])', 'needs a range'],
    ['sum(rate({}[1m])⌖', '")" is missing'],
    ['rate({}[1m])⌖)', 'closes nothing'],
    ['sum({}⌖)', 'Count its records first'],
    ['⌖increase({}[1m])', 'no function of this name'],
    ['{} | json | user = ⌖empty()', '| field("user") = empty()'],
    ['{userId != ⌖empty()}', '| field("userId") != empty()'],
    ['{} | field("a.b") =~ ⌖empty()', '| field("a.b") = empty()'],
    ['⌖sum_over_time({}[1m])', '| unwrap NAME'],
    ['⌖count_over_time({} | unwrap a [1m])', 'takes no unwrap'],
    ['⌖count_over_time({}[1m]) by (a)', 'sum by (...)'],
    ['⌖quantile_over_time({} | unwrap a [1m])', 'needs the quantile'],
    ['⌖rate(1, {}[1m])', 'takes no number'],
    ['⌖topk(1.5, vector(1))', 'whole number'],
    ['⌖topk(vector(1))', 'whole number'],
    ['⌖sort by (a) (vector(1))', 'takes no "by"'],
    ['sum(⌖1 + 1)', 'vector(NUMBER)'],
    ['vector(1) ⌖or 1 + 1', 'vector(NUMBER)'],
    ['vector(1) ⌖+ bool 1', 'only a comparison'],
    ['vector(1) ⌖+ on (a) 1', 'series on both sides'],
    ['vector(1) ⌖and on (a) group_left vector(1)', 'no group_left'],
    ['label_replace(vector(1), ⌖"a b", "", "", "")', 'must be a label name'],
  ])('%j is invalid', (marked, words) => expectRefusal(marked, 'QUERY_INVALID', words));

  test.each([
    ['characters', (count: number) => `{} |= "${'\\n'.repeat(count)}"`, 65_000],
    ['parentheses', (count: number) => `${'sum('.repeat(count)}vector(1)${')'.repeat(count)}`, 127],
    ['operators', (count: number) => `1${'^1'.repeat(count)}`, 300],
    ['parentheses', (count: number) => `rate({}[1m])${' + count_over_time({}[1m])'.repeat(count)}`, 127],
    ['operators', (count: number) => `{} |${' a=1'.repeat(count)}`, 299],
    ['operators', (count: number) => `{} |= "a"${' or "b"'.repeat(count)}`, 299],
    ['operators', (count: number) => `{}${' | decolorize'.repeat(count)}`, 300],
  ])('the limit of %s', (words, query, most) => {
    const parsed = parseQuery(query(most));
    expect(structuredClone(parsed).type).toBe(parsed.type);
    expect(refusal(query(most + 1000)).message).toContain(words);
  });

  test('any text is parsed or refused, at a position within it', () => {
    const pieces = [
      ...keywords,
      ...'{ } {} ( ) [ ] [1m] , | |= != |~ !> = =~ == > + - ^ "a" `b` 1 1s 1KB x x="1" --strict # \n " \\ .'.split(' '),
    ];
    const valid = [
      'sum by ( a ) ( rate ( { a = "b" , c != "d" } |= "x" or "y" | json a , b | a > 1 or b = "c" [ 1m ] offset 1m ) ) > bool on ( a ) group_left ( b ) vector ( 1 )',
      'quantile_over_time ( 1 , ( {} | logfmt --strict | label_format a = b | drop a | unwrap bytes ( a ) | a = "" ) [ 1m ] ) by ( a ) + 1',
    ];
    const piece = fc.constantFrom(...pieces);
    const edits = fc.array(fc.tuple(fc.nat(60), fc.nat(2), fc.array(piece, { maxLength: 2 })), { maxLength: 3 });
    const edited = fc.tuple(fc.constantFrom(...valid), edits).map(([query, changes]) => {
      const words = query.split(' ');
      for (const [start, count, added] of changes) words.splice(start, count, ...added);
      return words.join(' ');
    });
    const soup = fc.tuple(fc.array(piece), fc.constantFrom('', ' ')).map(([words, space]) => words.join(space));
    fc.assert(
      fc.property(fc.oneof(edited, soup, fc.string({ unit: 'binary' })), (text) => {
        try {
          expect(
            JSON.stringify(parseQuery(text), (_, value: unknown) =>
              Number.isNaN(value) ? '⌖' : typeof value === 'bigint' ? 0 : value,
            ),
          ).not.toContain('⌖');
        } catch (error) {
          if (!(error instanceof LogboomError)) throw error;
          expect(error.facts['column']).toBeLessThanOrEqual(text.length + 1);
        }
      }),
      { numRuns: rounds(500, 5000) },
    );
  });
});

test('the examples of docs/read/logql.md are valid', async () => {
  const page = await readFile(new URL('../../../../docs/read/logql.md', import.meta.url), 'utf8');
  const queries = [...page.matchAll(/```logql\n(.*?)```/gs)].map(([, query = '']) => query);
  const stages = [...page.matchAll(/^\| `\\(\|.*?)`/gm)].map(([, stage = '']) => `{} ${stage}`);
  expect(Math.min(queries.length, stages.length)).toBeGreaterThan(3);
  for (const query of [...queries, ...stages]) expect(() => parseQuery(query), query).not.toThrow();
});
