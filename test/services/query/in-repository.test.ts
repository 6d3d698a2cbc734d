/** Search and SQL in a node whose history has left its disk. */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { Gap } from '../../../src/client/index.js';
import { ShardResponses } from '../../../src/services/query/fan-out/shard-messages.js';
import { runHere } from '../../cli/command-runner.js';
import { SeededRandom, testSeed } from '../../integration/support/random.js';
import { rounds } from '../../support/rounds.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode, type TestNode } from '../../support/test-node.js';
import { ask, clientOf, failureOf, metricOf, rowsIn, rowsOf } from '../sql/support.js';
import { Comparison, appendRandomRecords, indexCaughtUp } from './naive/comparison.js';

async function startTiered(...more: string[]): Promise<{ node: TestNode; repository: string }> {
  const repository = path.join(await temporaryDirectory(), 'repository');
  const flags = [
    '--partitions=1',
    `--snapshots-repository=${repository}`,
    '--snapshots-automatic=false',
    '--retention-check-interval-ms=100',
    '--trim-delay-ms=0',
    '--trim-margin-entries=0',
    '--sealing-tail-batches=0',
    '--sealing-interval-ms=10',
    '--state-store-flush-age-ms=100',
    '--query-block-bytes=4KiB',
    '--query-index-interval-ms=10',
  ];
  return { node: await startTestNode({ flags: [...flags, ...more] }), repository };
}

const segmentFilesIn = (directory: string): string[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.seg'));

/** Those of segments, oldest first. */
const objectsIn = (repository: string): string[] =>
  readdirSync(repository, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.includes('segments/'))
    .map((name) => path.join(repository, name))
    .sort((a, b) => parseInt(path.basename(a)) - parseInt(path.basename(b)));

/** Resolves when all records of the topics are in the repository alone. */
async function leaveDisk(node: TestNode, topics: readonly string[]): Promise<void> {
  const client = clientOf(node);
  for (const topic of topics) await client.topics.update(topic, { localBytes: 1 });
  await expect
    .poll(async () => {
      await client.cluster.createSnapshot(1);
      const left = ['sealing_local_bytes', 'sealing_backlog_bytes'].map((name) => metricOf(node, `logboom_${name}`));
      return [await metricOf(node, 'logboom_sealing_remote_bytes'), ...(await Promise.all(left))].map(Math.sign);
    })
    .toEqual([1, 0, 0]);
  // The log would rebuild a lost object. Its trim point is stored with the next write.
  const { archivedLsn } = await client.cluster.createSnapshot(1);
  await expect.poll(async () => (await client.cluster.trim(1)).trimPoint).toBe(archivedLsn);
  await client.topics.update(topics[0]!, { localBytes: 2 });
}

/** Resolves when the state store has deleted its batches, so that neither it nor a snapshot can rebuild a lost object. */
const released = (node: TestNode, batches: number): Promise<void> =>
  expect.poll(() => metricOf(node, 'logboom_retention_deleted_batches_total')).toBeGreaterThanOrEqual(batches);

test('search answers random queries as the naive evaluator does, and SQL as it did from the disk', async () => {
  const { node } = await startTiered('--sealing-segment-batches=7');
  const topics = { web: 2, 审计: 1 };
  const records = await appendRandomRecords(node, new SeededRandom(testSeed()), topics, rounds(200, 600));
  const statements = [
    'FROM web ORDER BY shard, seq',
    'SELECT count(*), max(time), min(append_time) FROM web',
    "SELECT shard, seq, line FROM web WHERE line LIKE '%e%' ORDER BY ALL",
    "SELECT attributes->>'app', count(*) FROM web GROUP BY ALL ORDER BY ALL",
  ];
  const before = [];
  for (const statement of statements) before.push(await rowsOf(node, statement));
  await leaveDisk(node, Object.keys(topics));

  const comparison = new Comparison(node, records);
  const count = rounds(15, 50);
  await comparison.run(count);
  await comparison.runInPages(rounds(2, 20));
  const { hits, series, sources } = comparison.totals;
  expect(Math.min(hits.answers, series.answers, 3 * sources.answers)).toBeGreaterThan(count / 4);
  expect(Math.min(...[hits, series, sources].map((work) => work.remoteBytes + work.cachedBytes))).toBeGreaterThan(0);
  for (const [at, statement] of statements.entries()) {
    const answer = await ask(node, statement);
    expect(rowsIn(answer), statement).toEqual(before[at]);
    expect(answer.stats.remoteBytes + answer.stats.cachedBytes, statement).toBeGreaterThan(0);
  }
  await indexCaughtUp(node);
  expect(await metricOf(node, 'logboom_index_unindexed_records')).toBe(0);
  await expect.poll(() => segmentFilesIn(node.directory)).toEqual([]);
});

test('an object that is removed or damaged is an error or a gap that names its seqs, and the rest is answered', async () => {
  const { node, repository } = await startTiered('--sealing-segment-batches=1');
  const client = clientOf(node);
  await client.topics.create('web');
  const lines = Array.from({ length: 200 }, (_, seq) => `request ${seq} was served. `.repeat(8));
  for (let seq = 0; seq < lines.length; seq += 50) await node.append('web', lines.slice(seq, seq + 50));
  await released(node, 4);
  await leaveDisk(node, ['web']);
  const objects = objectsIn(repository);
  rmSync(objects[1]!);
  const damaged = readFileSync(objects[3]!);
  damaged[0]! ^= 1;
  writeFileSync(objects[3]!, damaged, { flag: 'r+' });

  expect(await failureOf(client.search.page('{}', { limit: 75 }))).toMatchObject({
    reason: 'DATA_CORRUPT',
    message: expect.stringContaining('seqs 50 to 99') as unknown,
  });
  expect((await failureOf(ask(node, 'SELECT max(line) FROM web'))).message).toContain('seqs 50 to 99');
  const gaps: Gap[] = [];
  const { hits } = await client.search.page('{} |= "served"', {
    limit: 1000,
    allowPartial: true,
    onGap: (gap) => gaps.push(gap),
  });
  expect(gaps).toMatchObject([
    { topic: 'web', reason: 'DATA_CORRUPT', fromSeq: 50, toSeq: 100 },
    { topic: 'web', reason: 'DATA_CORRUPT', fromSeq: 150, toSeq: 200 },
  ]);
  // The sound blocks of the damaged object may be in the answer.
  const whole = [...lines.slice(0, 50), ...lines.slice(100, 150)];
  expect(hits.filter(({ seq }) => seq < 150).map(({ seq }) => lines[seq])).toEqual(whole);
  for (const noPushdown of [false, true]) {
    const lost: Gap[] = [];
    const statement = "SELECT count(*)::INT AS n FROM web WHERE line LIKE '%served%'";
    const { rows } = await client.sql.query(statement, { noPushdown, onGap: (gap) => lost.push(gap) });
    expect([rows, lost.map(({ fromSeq }) => fromSeq)]).toEqual([[{ n: 100 }], [50, 150]]);
  }
  // As another node asks for it.
  const shard = { stream: 'web', epoch: (await client.streams.get('web')).epoch, toSeq: 200, query: '{}' };
  const search = { ...shard, hits: { limit: 75, maxBytes: 1e6 }, gapReasons: ['DATA_CORRUPT'] };
  const responses = new ShardResponses();
  for await (const message of node.node.api.stream('SearchShard', search, {})) responses.add(message);
  expect(responses.result).toMatchObject({ hasMore: true, gaps: [{ fromSeq: 50, toSeq: 100 }] });

  const { stats } = await client.search.page('{}', { limit: 40 });
  expect([stats.remoteRequests, stats.cachedBytes > 0]).toEqual([0, true]);
});

test('a node keeps the directory and the summary of a file that it evicts', async () => {
  const { node } = await startTiered('--sealing-segment-batches=1', '--disk-low-water-mark-bytes=0');
  const client = clientOf(node);
  await client.topics.create('web');
  const random = new SeededRandom(1);
  await node.append(
    'web',
    Array.from({ length: 3000 }, () => `served ${random.bytes(100).toString('hex')}`),
  );
  await leaveDisk(node, ['web']);
  const { hits, stats } = await client.search.page('{} |= "OOMKilled"');
  expect([hits, stats.remoteRequests, stats.cachedBytes > 0]).toEqual([[], 0, true]);
  const counted = await ask(node, 'SELECT count(*)::INT FROM web');
  expect([rowsIn(counted), counted.stats.remoteRequests]).toEqual([[[3000]], 0]);
});

test('the command line names all seqs of lost objects that follow each other, and says where to go on', async () => {
  const { node, repository } = await startTiered('--sealing-segment-batches=1');
  await clientOf(node).topics.create('web');
  const lines = Array.from({ length: 50 }, (_, at) => `request ${at} was served. `.repeat(8));
  for (let count = 0; count < 4; count++) await node.append('web', lines);
  await released(node, 4);
  await leaveDisk(node, ['web']);
  for (const object of objectsIn(repository).slice(1, 3)) rmSync(object);
  const errorsOf = async (...words: string[]): Promise<string> =>
    (await runHere([...words, '--address', node.node.addresses.grpc])).errors;
  for (const command of [
    ['sql', 'SELECT max(line) FROM web'],
    ['search', 'web', 'served'],
  ])
    expect(await errorsOf(...command, '--partial')).toContain('incomplete: records 50 to 149 of web#0 are missing');
  expect(await errorsOf('read', 'web')).toMatch(/seqs 50 to 99 .*\nSee `logboom status`.* from seq 100 on/);
});

test('the context of a record and a filtered tail are read from it', async () => {
  const { node } = await startTiered('--sealing-segment-batches=1');
  const client = clientOf(node);
  await client.topics.create('web');
  const append = (from: number) =>
    node.append(
      'web',
      Array.from({ length: 50 }, (_, at) => `request ${from + at} was served. `.repeat(8)),
    );
  await append(0);
  const { tailToken } = await client.search.page('{}');
  for (const from of [50, 100]) await append(from);
  await leaveDisk(node, ['web']);
  const around = await client.search.context({ topic: 'web', shard: 0, seqs: [50] }, { before: 1, after: 1 }).next();
  expect(around.value).toMatchObject({ hits: [{ seq: 49 }, { seq: 50 }, { seq: 51 }] });
  const seqs: number[] = [];
  for await (const { seq } of client.search.tail('{} |~ "request (7|12)3 "', { tailToken }))
    if (seqs.push(seq) === 2) break;
  expect(seqs).toEqual([73, 123]);
});

test('while it is away, only the queries that need it fail, and --explain shows what they fetch otherwise', async () => {
  const { node, repository } = await startTiered('--sealing-segment-batches=1');
  const client = clientOf(node);
  await client.topics.create('web');
  await client.topics.create('plain', { indexDisabled: true });
  const lines = Array.from({ length: 50 }, (_, seq) => `request ${seq} was served. `.repeat(8));
  await node.append('web', lines);
  await node.append(
    'plain',
    Array.from({ length: 50 }, () => randomBytes(4096).toString('hex')),
  );
  await leaveDisk(node, ['web', 'plain']);
  await client.topics.update('web', { localBytes: 2 ** 30, localAgeMs: 1 });
  renameSync(repository, `${repository}.away`);
  writeFileSync(repository, '');
  await node.append('web', ['the newest']);

  const newest = await client.search.page('{topic="web"}', { reverse: true, limit: 1 });
  expect(newest.hits).toMatchObject([{ seq: 50 }]);
  const ask = async (allowPartial: boolean) => {
    const messages = [];
    for await (const message of node.node.api.stream('Query', { query: '{topic="web"}', allowPartial }, {}))
      messages.push(message);
    return messages;
  };
  expect(await failureOf(ask(false))).toMatchObject({
    reason: 'REPOSITORY_UNAVAILABLE',
    message: expect.stringContaining(repository) as unknown,
    facts: { topic: 'web', from_seq: 0, to_seq: 50 },
  });
  expect((await ask(true)).at(-1)?.gaps).toMatchObject([{ reason: 'REPOSITORY_UNAVAILABLE', fromSeq: 0, toSeq: 50 }]);

  rmSync(repository);
  renameSync(`${repository}.away`, repository);
  for (const topic of ['web', 'plain']) {
    const { errors } = await runHere(['search', topic, 'e', '--explain', '--address', node.node.addresses.grpc]);
    expect(errors).toMatch(/^remote {3}[1-9]\d* requests?, [\d.]+ KiB fetched, .* from the cache$/m);
  }
  // An object that is read as a whole counts once, whether it is fetched or in the cache.
  const { stats } = await client.search.page('{topic="plain"}');
  expect([stats.remoteRequests, stats.cachedBytes > 50 * 4096, stats.cachedBytes < 75 * 4096]).toEqual([0, true, true]);
});
