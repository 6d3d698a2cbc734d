/** Many topics share their derived files, their loads and their tasks, and no answer shows it. */
import { expect, test } from 'vitest';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { rounds } from '../../support/rounds.js';
import { startTestNode } from '../../support/test-node.js';
import { clientOf, rowsOf } from '../sql/support.js';
import { erase } from './erasure/support.js';
import { derivedFilesIn } from './index/derived-files.js';
import { Comparison, appendRandomRecords, indexCaughtUp, indexRounds } from './naive/comparison.js';
import type { StoredRecord } from './naive/model.js';

test('answers are those of the naive evaluator, while topics in a shared file are sealed, erased and made again', async () => {
  const random = new SeededRandom(testSeed());
  const topics = { web: 3, 'web-old': 1, 审计: 1, again: 1, erased: 1, off: 1 };
  const flags = ['--query-block-bytes=16KiB', '--sealing-interval-ms=10'];
  let node = await startTestNode({ flags: [...flags, '--query-index-interval-ms=10'] });
  let records: StoredRecord[] = [];
  for (let round = 0; round < 4; round += 1) {
    records.push(...(await appendRandomRecords(node, random, topics, 15)));
    await indexCaughtUp(node);
  }
  await node.stop();

  // From here on the files stay as they are.
  node = await startTestNode({
    directory: node.directory,
    flags: [...flags, '--query-index-interval-ms=24h', '--sealing-segment-bytes=48KiB'],
  });
  await expect.poll(() => indexRounds(node)).toBeGreaterThan(0);
  expect(Math.max(...derivedFilesIn(node.directory).map(({ slices }) => slices.length))).toBeGreaterThan(5);
  const whole = new Comparison(node, records);
  expect(await whole.unindexedShare()).toBeLessThan(0.1);
  await whole.run(rounds(10, 150));

  const client = clientOf(node);
  await client.topics.delete('again');
  await client.topics.update('off', { indexDisabled: true });
  await erase(node, 'erased', [0, 7, 8]);
  records = records.filter(({ topic, seq }) => topic !== 'again' && !(topic === 'erased' && [0, 7, 8].includes(seq)));
  records.push(...(await appendRandomRecords(node, random, { 'web-old': 1 }, 400)));
  records.push(...(await appendRandomRecords(node, random, topics, 10)));
  await new Comparison(node, records).run(rounds(15, 150), 1);
  await new Comparison(node, records).runInPages(rounds(3, 60));
  for (const topic of Object.keys(topics)) {
    const own = records.filter((record) => record.topic === topic).map(({ shard, seq }) => [shard, seq]);
    expect(await rowsOf(node, `SELECT shard, seq FROM "${topic}" ORDER BY ALL`)).toEqual(
      own.sort((a, b) => a[0]! - b[0]! || a[1]! - b[1]!),
    );
    const { sources } = await client.search.sources({ topics: [topic], by: ['topic'] });
    expect(sources.map((source) => source.records)).toEqual([own.length]);
  }
});

test('the work of a search does not tell which words another topic has', async () => {
  const node = await startTestNode({ flags: ['--query-block-bytes=16KiB', '--query-index-interval-ms=10'] });
  const client = clientOf(node);
  // Only the last line makes them enough for a file.
  for (const [topic, line] of Object.entries({ a: 'mine', b: 'ours', c: 'alice@example.com '.repeat(120) })) {
    await client.topics.create(topic);
    await client.append(topic, [line]);
  }
  await indexCaughtUp(node);
  expect(derivedFilesIn(node.directory)).toMatchObject([{ segment: { toSeq: 3, blockCount: 1 } }]);
  for (const topics of [['a'], ['a', 'b']]) {
    for (const word of ['alice@example.com', 'nobody@nowhere.org']) {
      const stats = {
        blocksSkipped: 0,
        recordsUnindexed: 0,
        recordsScanned: topics.length,
        bytesScanned: 4 * topics.length,
      };
      expect(await client.search.page(`{} |= "${word}"`, { topics })).toMatchObject({ hits: [], stats });
    }
  }
  expect((await client.search.page('{} |= "nobody@nowhere.org"')).stats.blocksSkipped).toBe(1);
});
