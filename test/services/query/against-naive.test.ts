/** test/integration/search/index-states.long.test.ts does the same with an index that is absent, half built and damaged. */
import { expect, test } from 'vitest';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { rounds } from '../../support/rounds.js';
import { startTestNode } from '../../support/test-node.js';
import { Comparison, appendRandomRecords, indexCaughtUp } from './naive/comparison.js';

test('search answers random queries as the naive evaluator does', async () => {
  const node = await startTestNode({ flags: ['--query-block-bytes=4KiB', '--query-index-interval-ms=10'] });
  const records = await appendRandomRecords(node, new SeededRandom(testSeed()), { web: 2, 审计: 1 }, rounds(200, 600));
  await indexCaughtUp(node);
  const comparison = new Comparison(node, records);
  const count = rounds(15, 150);
  await comparison.run(count);
  const { hits, series, sources } = comparison.totals;
  expect(Math.min(hits.answers, series.answers, 3 * sources.answers)).toBeGreaterThan(count / 4);
  expect(Math.min(hits.blocksSkipped, hits.blocksScanned, series.blocksSkipped, sources.blocksCounted)).toBeGreaterThan(
    0,
  );
});

test('pages with no time to spare add up to the same, while their records are indexed and sealed', async () => {
  const flags = ['--query-index-interval-ms=10', '--sealing-interval-ms=10', '--sealing-segment-bytes=1KiB'];
  const node = await startTestNode({ flags: [...flags, '--query-block-bytes=4KiB', '--query-threads=1'] });
  const records = await appendRandomRecords(node, new SeededRandom(testSeed()), { web: 4, 审计: 2 }, rounds(200, 600));
  await new Comparison(node, records).runInPages(rounds(6, 60));
});
