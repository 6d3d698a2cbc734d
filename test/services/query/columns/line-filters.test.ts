/** Line filters on the text of whole blocks keep the lines that the naive evaluator keeps. */
import fc from 'fast-check';
import { beforeEach, expect, it } from 'vitest';
import type { SearchSegment } from '../../../../src/services/query/common/segments.js';
import type { SearchStats } from '../../../../src/services/query/common/shard-search.js';
import { searchSegments } from '../../../../src/services/query/scan/segment-search.js';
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
function segmentOf(values: readonly string[], blockBytes: number): SearchSegment {
  const lines = values.map((value, at) => ({ value, timeNanos: BigInt(at + 1), attributes: { n: String(at) } }));
  return writeLines(folder, lines, { blockBytes }).segment;
}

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
    const records = values.map((value, seq): StoredRecord => ({
      ...{ topic: 'web', shard: 0, seq, timeNanos: BigInt(seq + 1), timestampNanos: undefined },
      ...{ value: Buffer.from(value), labels: [], attributes: [] },
    }));
    const all = values.join('');
    const cut = (from = random.below(all.length)): string => all.slice(from, from + random.pick([1, 2, 3, 4, 6, 34]));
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
  await fc.assert(property, { numRuns: rounds(20, 1000), seed: testSeed() });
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
