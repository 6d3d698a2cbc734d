import { expect, it } from 'vitest';
import { formatQuery } from '../../../../src/services/query/logql/format.js';
import { parseQuery } from '../../../../src/services/query/logql/parse.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { RandomQueries } from '../naive/random-queries.js';
import { randomBatches } from '../naive/random-records.js';

const format = (text: string): string => formatQuery(parseQuery(text));

/** Without positions, and with chains of one logical operator as lists, since their grouping means nothing. */
function meaningOf(text: string): string {
  const listed = (type: unknown, part: unknown): unknown[] => {
    const { type: own, left, right } = part as Record<string, unknown>;
    return own === type ? [...listed(type, left), ...listed(type, right)] : [part];
  };
  return JSON.stringify(parseQuery(text), (key, value: unknown) => {
    const type = (value as { type?: unknown } | undefined)?.type;
    if (type === 'and' || type === 'or') return [type, ...listed(type, value)];
    return key === 'position' ? undefined : typeof value === 'bigint' ? String(value) : value;
  });
}

it.each([
  ['{ a = "b",c=~"\\\\d"}|="x"or ip("::1")|JSON # why', '{a="b", c=~`\\d`} |= "x" or ip("::1") | json'],
  [
    '{}|logfmt --strict a,b="c"|(a>1.5KiB or b<=90s),c=1',
    '{} | logfmt --strict a, b="c" | (a > 1536B or b <= 1m30s) and c == 1',
  ],
  ['sum(rate({}[300s]offset -1h|=anywhere"x"))by(a)', 'sum by (a) (rate({} |= anywhere "x" [5m] offset -1h))'],
  ['((1+2))*3-(4-5)^(2^3)', '(1 + 2) * 3 - (4 - 5) ^ 2 ^ 3'],
  ['vector(1)>bool on(a)group_left vector(2)', 'vector(1) > bool on (a) group_left () vector(2)'],
  ['{}|unpack|decolorize|line_format"a\\n\\"b"', '{} | unpack | decolorize | line_format "a\\n\\"b"'],
])('%s', (text, expected) => {
  expect(format(text)).toBe(expected);
  expect(meaningOf(expected)).toBe(meaningOf(text));
});

it('breaks what is too long for a line', () => {
  const needle = 'n'.repeat(80);
  expect(format(`topk(3, rate({app="a"} |= "${needle}" | json [1m])) / 2`).split('\n')).toEqual([
    'topk(',
    '  3,',
    '  rate(',
    '    {app="a"}',
    `      |= "${needle}"`,
    '      | json',
    '      [1m]',
    '  )',
    ')',
    '/',
    '2',
  ]);
});

it('keeps the meaning of random queries', () => {
  const random = new SeededRandom(testSeed());
  const records = randomBatches(random, 100)
    .flatMap((batch) => batch.records)
    .map((record, seq) => ({ ...record, topic: 'web', shard: 0, seq, timeNanos: 0n }));
  for (let round = 0; round < rounds(100, 3000); round++) {
    const queries = new RandomQueries(random, records);
    const { selector, stages } = queries.log();
    for (const text of [`${selector} ${stages}`, queries.metric().text])
      expect(meaningOf(format(text)), text).toBe(meaningOf(text));
  }
});
