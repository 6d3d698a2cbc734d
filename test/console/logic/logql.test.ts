import fc from 'fast-check';
import { expect, test } from 'vitest';
import { expressionOf, partsOfCount } from '../../../console/src/explore/alert/expression.js';
import {
  countQueryOf,
  filterText,
  logQueryOf,
  markOf,
  parseFilter,
  phraseOf,
  toggled,
  type Compiled,
  type Filter,
} from '../../../console/src/explore/logql.js';
import {
  boundsOf,
  isValidRange,
  nameOf,
  spanOf,
  stepMsFor,
  zoomedOut,
} from '../../../console/src/explore/time-range.js';
import { compileText } from '../../../src/services/query/language/compile.js';
import { parseQuery } from '../../../src/services/query/logql/parse.js';

function compiled(text: string): Compiled {
  const { parsesLines, ...rest } = compileText(text);
  return { ...rest, parses_lines: parsesLines };
}

const anyText = fc.string({
  unit: fc.oneof(fc.constantFrom(...'"`\\{}|# -\n'), fc.string({ unit: 'binary', maxLength: 1 })),
});
const anyFilter: fc.Arbitrary<Filter> = fc.record({
  name: fc.constantFrom('host', 'offset', 'by', 'json', '_1'),
  isInLine: fc.boolean(),
  isExcluded: fc.boolean(),
  value: anyText,
});

test('whatever is searched for or clicked gives valid LogQL, and comes back from a URL', () => {
  const texts = fc.oneof(
    anyText.map((text) => phraseOf(`a${text}`)),
    fc.constantFrom('', 'level:error', 'a OR status>=500', 'topic:a -b:*'),
    fc.constantFrom('{a="b"} # comment', '| json', '# why\n| json'),
  );
  fc.assert(
    fc.property(texts, anyFilter, anyFilter, (text, filter, field) => {
      const search = compiled(text);
      expect(parseQuery(logQueryOf(search, [filter]))).toHaveProperty('stages');
      expect(parseQuery(countQueryOf(search, [filter], [field, { name: `é${field.value}` }], 1000))).not.toHaveProperty(
        'stages',
      );
      expect(parseFilter(filterText(filter))).toEqual({ ...filter });
      expect(text.split(markOf(search) ?? /$^/).join('')).toBe(text);
    }),
  );
});

test('a wanted value replaces the filters of its name, exclusions add up, and a second click undoes', () => {
  const after = (...clicks: string[]): string[] =>
    clicks.reduce<Filter[]>((filters, click) => toggled(filters, parseFilter(click)!), []).map(filterText);
  expect(after('a=1', 'b=1', 'a=2')).toEqual(['b=1', 'a=2']);
  expect(after('a=1', 'a!=1', 'a!=2')).toEqual(['a!=1', 'a!=2']);
  expect(after('a=1', 'a=1')).toEqual([]);
});

test('a range that ends now holds all of its time, in whole bars', () => {
  const units = { s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 };
  const anyNow = fc.integer({ min: 1.7e12, max: 1.9e12 });
  fc.assert(
    fc.property(fc.integer({ min: 1, max: 400 }), fc.constantFrom('s', 'm', 'h', 'd'), anyNow, (count, unit, nowMs) => {
      const range = { from: `${count}${unit}`, to: '' };
      const { fromMs, toMs } = spanOf(range, nowMs)!;
      expect(fromMs).toBeLessThanOrEqual(nowMs - count * units[unit]);
      expect(toMs).toBeGreaterThan(nowMs);
      expect((toMs - fromMs) / stepMsFor(toMs - fromMs)).toBeLessThanOrEqual(125);
      expect(boundsOf(range, nowMs).fromMs).toBe(fromMs);
    }),
  );
});

test('zooming out ends at all time, by valid ranges', () => {
  let range = { from: '2026-01-31T12:00:00.000Z', to: '2026-01-31T12:00:00.001Z' };
  const names = new Set<string>();
  while (range.from !== 'all' && !names.has(nameOf(range))) {
    names.add(nameOf(range));
    range = zoomedOut(range, Date.parse('2026-01-31T13:00:00Z'));
    expect(isValidRange(range)).toBe(true);
  }
  expect(range.from).toBe('all');
});

test.each([
  ['MÜLLER', String.raw`M\u00fcller`],
  ['müller', String.raw`M\xC3\xBCller`],
  ['a/😀', String.raw`a\/\ud83d\ude00`],
  ['|= anywhere "ü"', String.raw`\\u00fc`],
])('%s highlights %s', (text, written) => {
  expect(`<${written}>`.split(markOf(compiled(text))!)).toEqual(['<', written, '>']);
});

test.each([
  ['', 'any', '{topic="a\\"$&"}'],
  ['{app="{"} |= `{}` # {', 'any', '{topic="a\\"$&", app="{"} |= `{}` # {'],
  ['| json # why', 'above', 'sum(count_over_time({topic="a\\"$&"}| json # why\n | drop __error__ [5m])) > 3'],
  [
    'rate({}[1m]) or rate({a="b"}[1m])',
    'above',
    '(rate({topic="a\\"$&"}[1m]) or rate({topic="a\\"$&", a="b"}[1m])) > 3',
  ],
] as const)('a rule on %j has the topic in every selector', (text, type, expected) => {
  const expression = expressionOf(compiled(text), { filters: [], topic: 'a"$&' }, { type, threshold: 3, window: '5m' });
  expect(expression).toBe(expected);
  expect(() => parseQuery(expression)).not.toThrow();
});

test.each(['a "timed out', 'C:\\new (a:b OR', '{a="b"} |'])('%s can be searched for as text', (text) => {
  expect(compiled(phraseOf(text)).words).toEqual([text]);
});

test('only a single count of lines is taken apart for editing', () => {
  const count = 'sum(count_over_time({} |= "[" [5m]))';
  expect(partsOfCount(`${count} > 3`)).toMatchObject({ text: '{} |= "["', condition: { threshold: 3 } });
  expect(partsOfCount(`${count} / ${count} > 3`)).toBeUndefined();
});
