/** Whatever state the segments are in, search answers as the naive evaluator does. */
import { cp, readFile, readdir, rm, truncate, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { expect, test } from 'vitest';
import { derivedFilesIn } from '../../services/query/index/derived-files.js';
import {
  Comparison,
  appendRandomRecords,
  indexCaughtUp,
  indexRounds,
  streamOf,
  topicCalls,
} from '../../services/query/naive/comparison.js';
import type { StoredRecord } from '../../services/query/naive/model.js';
import { rounds } from '../../support/rounds.js';
import { type TestNode, startTestNode } from '../../support/test-node.js';
import { SeededRandom, testSeed } from '../support/random.js';

const topics = { web: 2, 'web-old': 1, 审计: 1 };
const count = rounds(16, 60);

/** With indexing off, the indexer makes its first round and no other. */
async function start(indexing: 'on' | 'off', directory?: string, more: readonly string[] = []): Promise<TestNode> {
  const flags = ['--query-block-bytes=6KiB', `--query-index-interval-ms=${indexing === 'on' ? '10' : '24h'}`];
  const node = await startTestNode({ flags: [...flags, ...more], ...(directory !== undefined && { directory }) });
  await expect.poll(() => indexRounds(node)).toBeGreaterThan(0);
  return node;
}

async function indexed(random: SeededRandom): Promise<{ node: TestNode; records: StoredRecord[] }> {
  const node = await start('on');
  const records: StoredRecord[] = [];
  // Less each time, so that each shard has several files.
  for (const size of [400, 120, 40]) {
    records.push(...(await appendRandomRecords(node, random, topics, size)));
    await indexCaughtUp(node);
  }
  return { node, records };
}

const indexFolder = ({ directory }: TestNode): string => path.join(directory, 'search-index');

async function indexFiles(node: TestNode): Promise<string[]> {
  const names = await readdir(indexFolder(node), { recursive: true });
  return names
    .filter((name) => name.endsWith('.seg'))
    .sort()
    .map((name) => path.join(indexFolder(node), name));
}

function expectIndexUsed({ totals: { hits, series, sources } }: Comparison): void {
  expect(Math.min(hits.answers, series.answers)).toBeGreaterThan(0);
  expect(hits.blocksScanned).toBeGreaterThan(0);
  expect(hits.blocksSkipped).toBeGreaterThan(0);
  expect(series.blocksCounted + sources.blocksCounted).toBeGreaterThan(0);
}

test('without an index, and with one that is built later', async () => {
  let node = await start('off');
  const records = await appendRandomRecords(node, new SeededRandom(testSeed()), topics, 600);
  const absent = new Comparison(node, records);
  await absent.run(count);
  expect(await absent.unindexedShare()).toBe(1);
  expect(absent.totals.hits).toMatchObject({ blocksSkipped: 0, blocksScanned: 0 });
  await node.stop();

  node = await start('on', node.directory);
  await indexCaughtUp(node);
  const present = new Comparison(node, records);
  await present.run(3 * count, 2);
  expect(await present.unindexedShare()).toBeLessThan(0.15);
  expectIndexUsed(present);
  expect(present.totals.series.blocksCounted).toBeGreaterThan(0);
});

test('with an index of the older records only', async () => {
  const random = new SeededRandom(testSeed() + 1);
  const { node: first, records } = await indexed(random);
  await first.stop();
  const node = await start('off', first.directory);
  records.push(...(await appendRandomRecords(node, random, topics, 400)));
  const comparison = new Comparison(node, records);
  await comparison.run(count, 3);
  expect(await comparison.unindexedShare()).toSatisfy((share: number) => share > 0.4 && share < 0.55);
  expectIndexUsed(comparison);
});

test('with damaged files, which are then built again', async () => {
  const random = new SeededRandom(testSeed() + 2);
  const { node: first, records } = await indexed(random);
  await first.stop();
  // Its first round deletes the files that merged ones have replaced.
  await (await start('off', first.directory)).stop();
  const whole = `${first.directory}-index`;
  await cp(indexFolder(first), whole, { recursive: true });
  const files = await indexFiles(first);
  const contents = await Promise.all(files.map((file) => readFile(file)));
  const damages: Record<string, (file: string, bytes: Buffer) => Promise<void>> = {
    flipped: (file, bytes) => {
      const copy = Buffer.from(bytes);
      for (let flips = 0; flips < 8; flips++) {
        const at = random.below(copy.length);
        copy.writeUInt8(copy.readUInt8(at) ^ (1 << random.below(8)), at);
      }
      return writeFile(file, copy);
    },
    // An empty filter rules everything out. The end stays, so that the file can be opened.
    zeroed: (file, bytes) => {
      const directoryStart = bytes.length - 16 - bytes.readUInt32BE(bytes.length - 16);
      return writeFile(file, Buffer.from(bytes).fill(0, Math.floor(directoryStart / 2), directoryStart));
    },
    cut: (file, bytes) => truncate(file, random.below(bytes.length)),
    deleted: (file) => rm(file),
    swapped: (file, bytes) => writeFile(file, random.pick(contents.filter((other) => other !== bytes))),
  };

  for (const [variant, [name, damage]] of Object.entries(damages).entries()) {
    await rm(indexFolder(first), { recursive: true });
    await cp(whole, indexFolder(first), { recursive: true });
    const node = await start('off', first.directory);
    const comparison = new Comparison(node, records);
    // The node has seen the files whole.
    const share = await comparison.unindexedShare();
    expect(share).toBeLessThan(0.15);
    for (const [index, file] of files.entries())
      if (index % 3 !== variant % 3) await damage(file, contents[index] as Buffer);
    await comparison.run(count / 2, 10 + variant);
    expect(await comparison.unindexedShare(), name).toBeGreaterThan(share);
    await node.stop();
  }

  const node = await start('on', first.directory);
  const comparison = new Comparison(node, records);
  await comparison.run(count / 2, 20);
  await expect.poll(() => comparison.unindexedShare()).toBeLessThan(0.15);
  await comparison.run(count / 2, 21);
  expectIndexUsed(comparison);
});

test('after retention has cut into segments', async () => {
  const { node: first, records } = await indexed(new SeededRandom(testSeed() + 3));
  await first.stop();
  let node = await start('off', first.directory);
  const slices = derivedFilesIn(node.directory).flatMap((table) => table.slices);
  let kept = records;
  let segmentsCut = 0;
  for (const retentionBytes of [30_000, 25_000, 20_000]) {
    for (const [topic, shards] of Object.entries(topics)) {
      await topicCalls(node)('updateTopic', { name: topic, retentionBytes });
      for (let shard = 0; shard < shards; shard++) {
        const stream = async () => (await node.call('getStream', { name: streamOf(topic, shard) })).stream;
        await expect.poll(async () => Number((await stream()).storedBytes)).toBeLessThanOrEqual(retentionBytes);
        const { epoch, firstSeq: seqText } = await stream();
        const firstSeq = Number(seqText);
        kept = kept.filter((each) => each.topic !== topic || each.shard !== shard || each.seq >= firstSeq);
        const segments = slices.filter(({ stamp }) => stamp.startsWith(`${streamOf(topic, shard)} ${epoch} `));
        if (segments.some(({ fromSeq, toSeq }) => fromSeq < firstSeq && firstSeq < toSeq)) segmentsCut++;
      }
    }
    const stale = new Comparison(node, kept);
    await stale.run(count / 2, retentionBytes);
    expect(await stale.unindexedShare()).toBeLessThan(0.5);
  }
  expect(segmentsCut).toBeGreaterThan(0);
  await node.stop();

  node = await start('on', first.directory);
  await indexCaughtUp(node);
  const tidied = new Comparison(node, kept);
  await tidied.run(count, 31);
  expectIndexUsed(tidied);
});

test('with sealed segments and a derived end, while they are damaged, and after their release', async () => {
  const random = new SeededRandom(testSeed() + 4);
  const sealing = ['--sealing-segment-bytes=16KiB', '--sealing-merge=false', '--sealing-interval-ms=10'];
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^logboom_${name}\\S* (\\S+)$`, 'm').exec(await node.metrics())?.[1] ?? 0);
  let node = await start('on', undefined, [...sealing, '--retention-check-interval-ms=24h']);
  const records = await appendRandomRecords(node, random, topics, 600);
  const sealed = new Comparison(node, records);
  await sealed.run(count / 2, 40);
  await indexCaughtUp(node);
  expect(await sealed.unindexedShare()).toBeLessThan(0.15);
  const files = (await readdir(node.directory, { recursive: true }))
    .filter((name) => /\.segments\/.*\.seg$/.test(name))
    .map((name) => path.join(node.directory, name));
  expect(files.length).toBeGreaterThan(8);

  // The store still has the batches, so searches scan those, and the node builds the files again.
  const contents = await Promise.all(files.map((file) => readFile(file)));
  for (const [at, file] of files.entries()) {
    if (at % 3 === 0) await rm(file);
    if (at % 3 === 1) await writeFile(file, Buffer.from(contents[at] as Buffer).fill(0, 0, 2000));
  }
  await sealed.run(count / 2, 41);
  await sealed.unindexedShare();
  const isSound = async (file: string, at: number) =>
    (await readFile(file).catch(() => undefined))?.equals(contents[at]!);
  await expect.poll(async () => (await Promise.all(files.map(isSound))).every(Boolean)).toBe(true);
  await node.stop();

  node = await start('on', node.directory, [
    ...sealing,
    '--retention-check-interval-ms=100',
    '--state-store-flush-age-ms=100',
  ]);
  const released = new Comparison(node, records);
  await expect.poll(() => metric('retention_deleted_batches_total')).toBeGreaterThan(0);
  await released.run(count, 42);
  expect(await released.unindexedShare()).toBeLessThan(0.15);
  expectIndexUsed(released);
});
