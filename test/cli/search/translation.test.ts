import fc from 'fast-check';
import { expect, test } from 'vitest';
import { MatchHistogram } from '../../../src/cli/search/histogram.js';
import { countQueryOf, labelChoices, logQueryOf, regexpOfGlob } from '../../../src/cli/search/logql.js';
import { loadMatcher } from '../../../src/cli/search/matcher.js';
import type { Patterns } from '../../../src/cli/search/patterns.js';
import { pointAt } from '../../../src/cli/search/query-run.js';
import { parseQuery } from '../../../src/services/query/logql/parse.js';
import { rounds } from '../../support/rounds.js';

const awkward = fc.string({
  unit: fc.constantFrom(...'"\'`\\\n\r\t\0\u001b\u0085\u2028\u202e#|{}$a 错😀'),
  minLength: 1,
});

test('any pattern and any label value are in the query as the user gave them', () => {
  fc.assert(
    fc.property(awkward, awkward, awkward, (one, other, value) => {
      const query = logQueryOf(['web'], labelChoices([['service.name', value]]), { texts: [one, other] });
      expect(query).not.toMatch(/[^\P{Cc}\t]|[\u2028\u202e]/u);
      expect(parseQuery(query)).toMatchObject({
        selector: [{ value: 'web' }, { name: 'service_name', value }],
        stages: [{ kind: 'text', values: [one, other] }],
      });
    }),
    { numRuns: rounds(100, 1000) },
  );
});

/** The line with its matches in angle brackets. */
async function marked(patterns: Patterns, line: string): Promise<string> {
  const spans = (await loadMatcher(patterns))!.spans(line);
  return spans.reduceRight(
    (text, [start, end]) => `${text.slice(0, start)}<${text.slice(start, end)}>${text.slice(end)}`,
    line,
  );
}

test.each<[Patterns, string]>([
  [{ texts: ['a.c'] }, 'abc <a.c>'],
  [{ texts: ['err', 'error'] }, '<error> <err>'],
  [{ texts: ['été'], ignoresCase: true }, '<ÉTÉ> 😀<été>'],
  [{ texts: ['foo'], isWholeWord: true }, '<foo> <foo>,foo_ éfoo foo错 <foo>'],
  [{ texts: ['-x'], isWholeWord: true }, 'a-x <-x> (<-x>)'],
  [{ texts: ['a', 'b'], isWholeLine: true }, 'ab'],
  [{ texts: ['x*'], isRegexp: true }, '😀<xx>😀<x>'],
  [{ texts: ['^a'], isRegexp: true }, '<a>aa'],
  [{ texts: [String.raw`\<é|b\>`], isRegexp: true }, '<é>a aé a<b> bé'],
  [{ texts: [String.raw`(x|\<é)a`], isRegexp: true }, '<éa> béa b<xa>'],
  [{ texts: [String.raw`a.\<b`], isRegexp: true }, '<a b> axb'],
  [{ texts: [String.raw`(\<a\> ?){2}`], isRegexp: true }, 'aa,<a a>'],
  [{ texts: [String.raw`\\<`, String.raw`[\<]1`], isRegexp: true }, 'no match'],
  [{ texts: [String.raw`\<a\>`], isRegexp: true, isWholeWord: true }, 'b <a> ab'],
  [{ texts: ['(?i)a', 'b'], isRegexp: true }, '<A> B <b>'],
  [{ texts: [String.raw`\Q(.`], isRegexp: true, isWholeWord: true }, '(x <(.>'],
  [{ texts: ['ab{,1}c', '[[:digit:])]+'], isRegexp: true }, '<ac> abbc <1)2>'],
])('%j marks %s', async (patterns, expected) => {
  expect(await marked(patterns, expected.replaceAll(/[<>]/g, ''))).toBe(expected);
});

test.each(['a)|(b', '(a', 'a\\', '[a', '[:digit:]'])(
  '%s is refused before it could change the query around it',
  (text) => {
    const patterns = { texts: [text], isRegexp: true, isWholeWord: true };
    expect(() => logQueryOf(['web'], new Map(), patterns)).toThrow(expect.objectContaining({ name: 'UsageError' }));
  },
);

test.each([
  ['app-*', 'app-a/b', 'xapp-a'],
  ['a.?', 'a.b', 'axb'],
  ['w[1-3]', 'w2', 'w4'],
  ['w[!1]', 'w2', 'w1'],
  ['w[', 'w[', 'w'],
])('the glob %s matches %s and not %s', (glob, yes, no) => {
  expect([yes, no].map((name) => new RegExp(`^${regexpOfGlob(glob)}$`).test(name))).toEqual([true, false]);
});

test('a count of all times is valid LogQL', () => {
  expect(parseQuery(countQueryOf('{topic="web"}')?.query ?? '').type).toBe('aggregation');
  expect(countQueryOf('{}', 1000, 3000)).toEqual({
    query: 'sum by (topic) (count_over_time({} [2000ms]))',
    endNanos: 2_999_999_999n,
  });
});

test('the caret stands below its character, after wide and escaped ones too', () => {
  expect(pointAt('first\n"错\u001b" x', 2, 6)).toBe('  "错\\x1b" x\n           ^');
  expect(pointAt(`${'a'.repeat(99)}x`, 1, 100)).toBe(`  ...${'a'.repeat(60)}x\n${' '.repeat(65)}^`);
});

test('a histogram widens its bars to fit, in whatever order the times come', () => {
  const histogram = new MatchHistogram(11);
  for (const minute of [9, 0, 0, 0, 0, 2, 2]) histogram.add(minute * 60_000 + 5);
  expect(histogram.lines()).toEqual([
    '█ ▄      ▂',
    '1970-01-01T00:00:00.005Z to 1970-01-01T00:09:00.005Z, up to 4 in 1m',
  ]);
});

test('a label in another script is selected by its own name', () => {
  const labels = labelChoices([
    ['状态', '失败'],
    ['a.b', 'c'],
  ]);
  expect(logQueryOf(['web'], labels, { texts: ['x'] })).toBe('{topic="web", a_b="c"} |= "x" | field("状态")="失败"');
});
