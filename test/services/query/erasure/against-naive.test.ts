/** Search and SQL leave erased records out, wherever those are. */
import { expect, test } from 'vitest';
import { SeededRandom, testSeed } from '../../../integration/support/random.js';
import { rounds } from '../../../support/rounds.js';
import { startTestNode, type TestNode } from '../../../support/test-node.js';
import { clientOf, metricOf, rowsOf } from '../../sql/support.js';
import { Comparison, appendRandomRecords, indexCaughtUp, streamOf } from '../naive/comparison.js';
import type { StoredRecord } from '../naive/model.js';
import { erase } from './support.js';

const shards = [0, 1];

async function compare(node: TestNode, records: readonly StoredRecord[], variant: number): Promise<Comparison> {
  const comparison = new Comparison(node, records);
  await comparison.run(rounds(4, 60), variant);
  const { hits } = await clientOf(node).search.page('{}', { limit: 5000 });
  const places = (all: readonly { shard: number; seq: number }[]): number[][] =>
    all.map(({ shard, seq }) => [shard, seq]).sort((a, b) => a[0]! - b[0]! || a[1]! - b[1]!);
  expect(places(hits)).toEqual(places(records));
  expect(await rowsOf(node, 'SELECT count(*) FROM web')).toEqual([[records.length]]);
  expect(await rowsOf(node, 'SELECT shard, seq FROM web WHERE line IS NOT NULL ORDER BY ALL')).toEqual(places(records));
  return comparison;
}

test.each([
  { where: 'in batches', isIndexed: false, flags: ['--sealing-enabled=false'] },
  { where: 'in derived segments', isIndexed: true, flags: ['--sealing-enabled=false'] },
  { where: 'in sealed segments', isIndexed: true, flags: ['--sealing-tail-batches=0', '--sealing-segment-batches=4'] },
])('records that were $where are left out from their erasure on', async ({ isIndexed, flags }) => {
  const tempo = ['--query-block-bytes=4KiB', '--query-index-interval-ms=10', '--sealing-interval-ms=10'];
  const node = await startTestNode({ flags: [...tempo, ...flags] });
  const random = new SeededRandom(testSeed());
  await clientOf(node).topics.create('web', { shards: shards.length, indexDisabled: !isIndexed });
  const all = await appendRandomRecords(node, random, { web: shards.length }, rounds(200, 600));
  const isSealing = !flags.includes('--sealing-enabled=false');
  if (isSealing) await expect.poll(() => metricOf(node, 'logboom_sealing_local_bytes')).toBeGreaterThan(0);
  await indexCaughtUp(node);
  await compare(node, all, 0);

  // Single records in one shard, and in the other also whole batches and segments.
  const isErased = ({ shard, seq }: StoredRecord): boolean => random.below(5) === 0 || (shard === 1 && seq < 150);
  const erased = new Set(all.filter(isErased));
  const left = all.filter((record) => !erased.has(record));
  const erasures = [];
  for (const shard of shards) {
    const seqs = [...erased].filter((record) => record.shard === shard).map(({ seq }) => seq);
    erasures.push(await erase(node, streamOf('web', shard), seqs));
  }
  await compare(node, left, 1);

  if (isSealing) for (const erasure of erasures) await erasure.rewritten();
  await indexCaughtUp(node);
  const { sources } = (await compare(node, left, 2)).totals;
  const { stats } = await clientOf(node).search.sources({});
  expect(stats.blocksCounted + sources.blocksCounted > 0).toBe(isIndexed);
});
