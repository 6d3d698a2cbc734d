/** Line filters on the text of whole blocks keep the lines that the naive evaluator keeps. */
import fc from 'fast-check';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { BlockRows } from '../../../../src/services/query/columns/block-rows.js';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SearchStats } from '../../../../src/services/query/common/shard-search.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
import { SegmentUnreadable } from '../../../../src/lib/base/ports/segment-codec.js';
import { readOutline } from '../../../../src/services/query/segment/outline.js';
import { PartReader } from '../../../../src/services/query/segment/part.js';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { limits, seriesOf, stepsOf } from '../metrics/support.js';
import type { StoredRecord } from '../naive/model.js';
import { times } from '../naive/random-records.js';
import * as stages from '../naive/stages.js';
import { writeLines } from '../segment/support.js';

let folder = '';
beforeEach(async () => void (folder = await temporaryDirectory()));

const steps = stepsOf(10);

/** Each line has its number as an attribute, by which it is counted. */
function segmentOf(values: readonly (string | Buffer)[], blockBytes: number): SearchSegment {
  const lines = values.map((value, at) => ({ value, timeNanos: BigInt(at + 1), attributes: { n: String(at) } }));
  return writeLines(folder, lines, { blockBytes }).segment;
}

const recordsOf = (values: readonly string[]): StoredRecord[] =>
  values.map((value, seq): StoredRecord => ({
    ...{ topic: 'web', shard: 0, seq, timeNanos: BigInt(seq + 1), timestampNanos: undefined },
    ...{ value: Buffer.from(value), labels: [], attributes: [] },
  }));

async function passing(segment: SearchSegment, filters: string): Promise<{ seqs: number[]; work: SearchStats }> {
  const query = `sum by (n) (count_over_time({} ${filters} [10s]))`;
  const search = { type: 'samples', query, leaf: 0, steps } as const;
  const input = { search, topic: 'web', shard: 0, limits, range: segment, budgetMs: Infinity };
  const output = searchSegments({ ...input, works: [{ segment }] });
  if (output.type !== 'searched') throw new Error(output.type);
  const series = await seriesOf(query, [output.partial], steps);
  return { seqs: series.map(({ labels }) => Number(labels[0]?.value)).sort((a, b) => a - b), work: output.work };
}

// Some of these bytes differ only in the bit that makes a letter lower case.
const pieces = [...'ask ASK INFO info é É 12 @ ` [ { _ \u007f . \n'.split(' '), ' ', 'x'.repeat(31)];

it('any needles, cut from the lines and across their ends', async () => {
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const own = random.below(3) === 0 ? [...pieces, 'a\u017f\u212a'] : pieces;
    const values = times(60, () => times(random.below(6), () => random.pick(own)).join(''));
    const segment = segmentOf(values, random.pick([64, 2 ** 20]));
    const records = recordsOf(values);
    const all = values.join('');
    const cut = (from = random.below(all.length)): string =>
      all.slice(from, from + random.pick([1, 2, 3, 4, 6, 34, 70]));
    const escaped = (): string => cut().replaceAll(/[.[{]/g, '\\$&').replaceAll('\n', '\\n');
    const some = (make: () => string): string[] => times(random.between(1, 3), () => make());
    const filter = (): stages.Step => {
      const isNegated = random.below(2) === 0;
      const expression = (source: string): stages.Step =>
        stages.containsMatch([{ source, re2: source, ignoresCase: random.below(2) === 0 }], isNegated);
      return random.pick([
        () => stages.contains(some(cut), isNegated),
        () => expression(some(escaped).join('|')),
        () => expression(some(escaped).join('[^#]*') + random.pick(['', '$', '\\d+'])),
        () => stages.hasForm(['', ...some(cut), ''], isNegated),
      ])();
    };
    for (let round = 0; round < 20; round += 1) {
      const log = stages.logQuery([], times(random.between(1, 2), filter));
      const expected = log.rows(records, `{} ${log.stages}`).map(({ record }) => record.seq);
      expect((await passing(segment, log.stages)).seqs, log.stages).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: rounds(20, 200), seed: testSeed() });
});

it.each(['!= "DEBUG" != "TRACE"', '!~ "(?i)debug|trace"', '!> "DEBUG <_>"'])(
  'reads no text of blocks that lack the words of %s',
  async (filters) => {
    const values = times(300, (at) => `${at === 150 ? 'DEBUG' : 'INFO'} request ${at} served`);
    const { seqs, work } = await passing(segmentOf(values, 1024), filters);
    expect(seqs).toEqual([...values.keys()].filter((at) => at !== 150));
    expect(work.blocksScanned).toBe(1);
    expect(work.blocksCounted).toBeGreaterThan(3);
  },
);

const keys = ['a', 'b', 'a_b', 'a.b', 'task', '', '__error__'];
const words = ['timed out', 'Timed', 'refused', 'ask', 'ASK', 'true', 'é', '12', '1,2', ''];
const oddWords = ['a\u017f\u212a', String.raw`\u0061sk`, String.raw`a\nsk`, `${'long '.repeat(60)}refused`, '\ufffd'];

it('any needles in ragged JSON, which columns may decide', async () => {
  let decided = 0;
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const texts = [...times(4, () => random.pick(words)), ...times(random.below(2), () => random.pick(oddWords))];
    const [ownKeys, space] = [times(4, () => random.pick(keys)), random.pick(['', '', ' '])];
    const odd = random.pick(['125', 'true', 'null', '{}', '["ask"]']);
    const value = (depth: number): string =>
      random.pick([
        ...times(4, () => () => `"${random.pick(texts)}"`),
        () => odd,
        () => (depth > 0 ? object(depth - 1) : '-2.5e1'),
      ])();
    const mayRepeat = random.below(4) === 0;
    const object = (depth: number): string => {
      const chosen = times(random.between(1, 3), () => random.pick(ownKeys));
      return `{${(mayRepeat ? chosen : [...new Set(chosen)]).map((key) => `"${key}":${space}${value(depth)}`).join()}}`;
    };
    const values = times(random.pick([1, 3, 30]), () => object(1));
    if (random.below(5) === 0) values.push(random.pick(['ask refused', '{"a":"ask', '{"a":1} ask']));
    const segment = segmentOf(values, random.pick([64, 2 ** 20]));
    const cut = (line = random.pick(values), from = random.below(line.length)): string =>
      line.slice(from, from + random.between(1, 6));
    for (let round = 0; round < 20; round += 1) {
      const needles = times(random.between(1, 2), () => random.pick([cut(), random.pick(words) || 'sk']));
      const [isNegated, ignoresCase] = [random.below(2) === 0, random.below(2) === 0];
      const source = needles.map((needle) => needle.replaceAll(/[.[\]{}\\]/g, '\\$&')).join('|');
      const step = stages.containsMatch([{ source, re2: source, ignoresCase }], isNegated);
      const expected = stages.logQuery([], [step]).rows(recordsOf(values), `{} ${step.text}`);
      const { seqs, work } = await passing(segment, step.text);
      expect(seqs, `${step.text} in ${values.join('\n')}`).toEqual(expected.map(({ record }) => record.seq));
      if (!isNegated && seqs.length > 0 && work.blocksScanned === 0) decided += 1;
    }
  });
  await fc.assert(property, { numRuns: rounds(60, 600), seed: testSeed() });
  expect(decided).toBeGreaterThan(10);
});

it('any typed words, which labels, attributes or escapes may have', async () => {
  const decoded = (text: string): string => text.replaceAll('\\u0061', 'a').replaceAll('\\n', '\n');
  const property = fc.asyncProperty(fc.noBias(fc.noShrink(fc.nat())), async (seed) => {
    const random = new SeededRandom(seed);
    const habit = (): (() => string) => {
      const own = [...times(2, () => random.pick(words)), ...times(random.below(2), () => random.pick(oddWords))];
      return () => random.pick(own);
    };
    const [inLine, inLabel, inAttribute] = [habit(), habit(), habit()];
    const textShare = random.pick([0, 0, 1, 30]);
    const lines = times(60, (at) => ({
      value: random.below(60) < textShare ? `said "${inLine()}"` : `{"a":"${inLine()}","b":"${inLine()}"}`,
      timeNanos: BigInt(at + 1),
      labels: { app: `"${inLabel()}`, file: 'ask' },
      attributes: { n: String(at), note: `"${inAttribute()}` },
    }));
    const { segment } = writeLines(folder, lines, { blockBytes: random.pick([256, 2 ** 20]) });
    const filter = (): { text: string; passes: (line: (typeof lines)[number]) => boolean } => {
      const needle = random.pick(['ask', 'timed', 'refused', 'true', 'd o', '1,2', 'a\\ns', 'a.k', 'app']);
      const isNegated = random.below(2) === 0;
      const operator = random.pick(isNegated ? ['!~', '| n="" or __line__ !~'] : ['|~', '| n="" or __line__ =~']);
      const isIn = (text: string): boolean => [text, decoded(text)].some((form) => new RegExp(needle, 'iu').test(form));
      return {
        text: `${operator} anywhere \`(?i)${needle}\``,
        passes: ({ value, labels, attributes }) => [value, labels.app, attributes.note].some(isIn) !== isNegated,
      };
    };
    for (let round = 0; round < 12; round += 1) {
      const filters = times(random.between(1, 3), filter);
      const text = filters.map((each) => each.text).join(' ');
      const expected = [...lines.keys()].filter((at) => filters.every(({ passes }) => passes(lines[at]!)));
      expect((await passing(segment, text)).seqs, text).toEqual(expected);
    }
  });
  await fc.assert(property, { numRuns: rounds(25, 400), seed: testSeed() });
});

it.each([
  ['in text', 'it Timed Out', 'web', 1],
  ['in JSON', '{"msg":"it Timed Out"}', 'web', 0],
  ['in a label', 'it failed', 'timed out', 0],
])('makes no record for a typed phrase %s', async (_, value, app, blocksScanned) => {
  const { segment } = writeLines(folder, [{ value, timeNanos: 1n, labels: { app }, attributes: { n: '0' } }]);
  const recordAt = vi.spyOn(BlockRows.prototype, 'recordAt');
  onTestFinished(() => recordAt.mockRestore());
  expect(await passing(segment, '|~ anywhere "(?i)timed out"')).toMatchObject({ seqs: [0], work: { blocksScanned } });
  expect(recordAt).not.toHaveBeenCalled();
});

it('tests the rarest needle first', async () => {
  const segment = segmentOf(
    times(2000, (at) => `served ${at} ${at % 50 === 0 ? 'late' : 'soon'}`),
    2048,
  );
  const lineAt = vi.spyOn(BlockRows.prototype, 'lineAt');
  onTestFinished(() => lineAt.mockRestore());
  expect((await passing(segment, '|~ `served \\d+` |= "late"')).seqs).toHaveLength(40);
  expect(lineAt.mock.calls.length).toBeLessThan(400);
});

it('reads the text for a word that may be in a field whose values are not kept', async () => {
  const random = new SeededRandom(testSeed());
  const lines = times(2000, (at) => ({
    id: `${at === 7 ? 'decade' : ''}0${random.bytes(16).toString('hex').replaceAll('d', '0')}`,
    msg: at % 500 === 0 ? 'the upstream Timed Out' : 'served',
    path: `/invoices/${at % 700}${at % 700 === 10 ? 'é' : ''}`,
  }));
  const segment = segmentOf(
    lines.map((line) => JSON.stringify(line)),
    2 ** 20,
  );
  expect(await passing(segment, '|~ "(?i)timed out"')).toMatchObject({
    seqs: [0, 500, 1000, 1500],
    work: { blocksScanned: 0 },
  });
  expect(await passing(segment, '|= "decade"')).toMatchObject({ seqs: [7], work: { blocksScanned: 1 } });
  for (const [operator, holds] of [
    ['=~', true],
    ['!~', false],
  ] as const) {
    const expected = [...lines.keys()].filter((at) => /\/1.{1,2}$/.test(lines[at]!.path) === holds);
    expect((await passing(segment, `| json | path${operator}".*/1.{1,2}"`)).seqs).toEqual(expected);
  }
});

const manyKeys = JSON.stringify(Object.fromEntries(times(300, (at) => [`k${at}`, at === 299 ? 'needle' : 'x'])));

it.each<[string, (string | Buffer)[], number[]]>([
  ['values that touch in a dictionary', ['{"a":"nee"}', '{"a":"dle"}', '{"a":"needle"}'], [2]],
  ['a repeated key', ['{"a":"x","a":"needle"}', '{"a":"x"}'], [0]],
  ['two keys of one name', ['{"a":{"b":"x"},"a_b":"needle"}', '{"a_b":"x"}'], [0]],
  ['an escape that hides it', [String.raw`{"a":"n\u0065edle"}`, '{"a":"needle"}'], [1]],
  ['an escape that spells it', [String.raw`{"a":"\needle"}`, '{"a":"x"}'], [0]],
  ['a field beyond the last column', [manyKeys, '{"k0":"x"}'], [0]],
  ['a field with the name of an error', ['{"__error__":"needle"}', '{"a":"x"}'], [0]],
  ['a value that is too long', [`{"a":"${'x'.repeat(300)}needle"}`, '{"a":"x"}'], [0]],
  ['a column that is one text', times(2, () => Buffer.from('{"a":"\xe2needle\xff"}', 'latin1')), [0, 1]],
  ['too many gaps', times(900, (at) => `{"a":["${at === 899 ? 'needle' : at}"],"b":"x"}`), [899]],
])('finds a word in JSON with %s', async (_, values, seqs) => {
  const segment = segmentOf(values, 2 ** 20);
  expect((await passing(segment, '|= "needle"')).seqs).toEqual(seqs);
  expect((await passing(segment, '!~ "(?i)NEEDLE"')).seqs).toEqual(
    [...values.keys()].filter((at) => !seqs.includes(at)),
  );
});

it('keeps the text of a block whole when the columns decide only one of two filters', async () => {
  const segment = segmentOf(['{"a":"one","b":"two"}', '{"a":"one","b":"x"}', '{"a":"x","b":"two"}'], 2 ** 20);
  for (const filters of ['|= `:"one` |= "two"', '|= "two" |= `:"one`', '|= "two" | decolorize |= "one"'])
    expect((await passing(segment, filters)).seqs, filters).toEqual([0]);
});

it('reads any bytes as an outline, or refuses them as damage', () => {
  const byte = fc.oneof(fc.nat(3), fc.nat(3), fc.nat(255));
  const property = fc.property(fc.array(byte, { maxLength: 30 }), (bytes) => {
    try {
      return readOutline(new PartReader(Buffer.from(bytes))).gaps.length <= bytes.length;
    } catch (error) {
      return error instanceof SegmentUnreadable;
    }
  });
  fc.assert(property, { numRuns: rounds(500, 5000), seed: testSeed() });
});
