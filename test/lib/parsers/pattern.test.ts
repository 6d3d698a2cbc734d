import fc from 'fast-check';
import { RE2JS } from 're2js';
import { expect, test } from 'vitest';
import { UserRegexp } from '../../../src/lib/parsers/pattern.js';
import { rounds } from '../../support/rounds.js';

test('a pattern means what it means in RE2, whichever engine runs it', () => {
  const atoms = String.raw`a é . \s \S \w \d [\s] [^\s] [\Sa] [^\S] [\s-a] [[:alpha:]] []a] [a[] \pL \x61 \- 😀 (?i:A) (?:a|1)`;
  const part = fc.tuple(
    fc.constantFrom(...atoms.split(' ')),
    fc.constantFrom('', '*', '+?', '?', '{2}', '{1,20}', '\\b', '$', '\\z'),
  );
  const text = fc.string({ unit: fc.constantFrom(...'aAé1 -][\t\n\r\v\u00a0\u2028😀'), maxLength: 8 });
  const property = fc.property(fc.array(part, { minLength: 1, maxLength: 3 }), fc.array(text), (parts, texts) => {
    const source = parts.map(([atom, more], index) => `(?P<g${index}>${atom}${more})`).join('');
    const pattern = new UserRegexp(source);
    for (const each of texts) {
      const matcher = RE2JS.compile(source, RE2JS.DOTALL).matcher(each);
      const expected = matcher.find() ? parts.map((_, index) => matcher.group(index + 1)) : undefined;
      expect(pattern.exec(each)?.slice(1)).toEqual(expected);
      expect(pattern.test(each)).toBe(expected !== undefined);
    }
  });
  fc.assert(property, { numRuns: rounds(60, 600) });
});

// With backtracking alone, none of these would end within the time that a test has.
test.each([
  ['^(a+)+$', 100],
  ['(?i)^(a|A)+$', 100],
  ['^(a{1,30}){1,30}$', 200],
  ['(.*)(.*)(.*)(.*)(.*)x', 1000],
  ['a*[bc]', 500_000],
])('%s fails on %d letters without hanging', (source, length) => {
  expect(new UserRegexp(source).test(`${'a'.repeat(length)}!`)).toBe(false);
});
