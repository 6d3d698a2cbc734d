/** Segments that a release has sealed give the same answers before, while and after they are reindexed. */
import { beforeAll, expect, test } from 'vitest';
import type { LogboomClient } from '../../src/client/index.js';
import { ServerHost } from '../integration/support/server-process.js';
import { SeededRandom } from '../integration/support/random.js';
import { isSoak } from '../support/rounds.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { today, type Build } from './support/build.js';
import { fixtureSettings, lineOf, recordsOf } from './support/contents.js';
import { buildOf, buildTimeoutMs } from './support/history.js';
import { releaseWithOldIndex, releaseWithoutIds } from './support/releases.js';

const topics = { local: {}, tiered: { localBytes: 1 } };
const [batches, batchRecords] = [8, 16];
const sealing = { segmentBatches: 2, intervalMs: 20 };
const lineAt = (seq: number): string =>
  JSON.stringify({ user: `u${seq % 50}`, msg: seq === 70 ? 'OOMKilled' : 'fine' });
const filters = ['|= "OOMKilled"', '|~ "(?i)oomkill"', '| json | user="u7"', '|= "nowhere"', ''];

let release: Build;
let withoutIds: Build;
beforeAll(async () => {
  release = await buildOf(releaseWithOldIndex.commit);
  withoutIds = await buildOf(releaseWithoutIds.commit);
}, 2 * buildTimeoutMs);

async function answersOf(client: LogboomClient): Promise<unknown[]> {
  const answers: unknown[] = [];
  for (const topic of Object.keys(topics)) {
    answers.push((await recordsOf(client, topic)).map(lineOf));
    for (const filter of filters)
      answers.push((await client.search.page(`{topic="${topic}"} ${filter}`, { limit: 1000 })).hits);
  }
  return answers;
}

test('local segments are reindexed in the background, and remote ones by the command', async () => {
  const node = await ServerHost.make({
    ...fixtureSettings,
    stateStore: { flushAgeMs: 100 },
    sealing,
    snapshots: { repository: await temporaryDirectory(), automatic: false },
  });
  const { program } = node;
  node.program = release.server;
  await node.start();
  let client = node.client();
  for (const [topic, settings] of Object.entries(topics)) {
    await client.topics.create(topic, settings);
    for (let from = 0; from < batches * batchRecords; from += batchRecords)
      await client.append(
        topic,
        Array.from({ length: batchRecords }, (_, at) => lineAt(from + at)),
      );
    await expect.poll(async () => (await client.streams.get(topic)).sealedRecords).toBe(batches * batchRecords);
  }
  const leaveDisk = async (): Promise<void> => {
    const { partition } = await client.streams.get('tiered');
    await client.cluster.createSnapshot(partition);
    await expect.poll(async () => (await client.streams.get('tiered')).diskBytes).toBe(0);
  };
  await leaveDisk();
  const { remoteBytes } = await client.streams.get('tiered');
  const expected = await answersOf(client);
  await node.process.stop();

  node.program = program;
  node.settings = { ...node.settings, sealing: { ...sealing, merge: false } };
  await node.start();
  client = node.client();
  const env = { LOGBOOM_ADDRESS: node.address };
  const codes = async (): Promise<string[]> => (await client.cluster.diagnose()).findings.map(({ code }) => code);
  const scansFor = async (topic: string): Promise<number> =>
    (await client.search.page(`{topic="${topic}"} |= "nowhere"`)).stats.blocksScanned;
  expect(await answersOf(client)).toEqual(expected);
  await expect.poll(codes).toContain('INDEX_OUTDATED');
  await expect
    .poll(async () => JSON.parse(await today.output(['reindex', '--dry-run', '-o', 'json'], { env })) as unknown)
    .toMatchObject({
      outdated: [{ topic: 'tiered', segments: 4, file_bytes: remoteBytes, remote_bytes: remoteBytes }],
    });
  expect([await scansFor('local'), await scansFor('tiered')]).toEqual([0, 4]);

  const unasked = await today.run(['reindex'], { env });
  expect(unasked).toMatchObject({ code: 1, stdout: expect.stringMatching(/This fetches \S+ KiB from/) as string });
  expect(unasked.stderr).toContain('give --yes');
  const mistyped = await today.run(['reindex', 'teired', '--yes'], { env });
  expect([mistyped.code, mistyped.stderr]).toEqual([1, expect.stringContaining('tiered? See `logboom topic list`')]);
  const unmatched = await today.run(['reindex', 'x*', '--yes'], { env });
  expect([unmatched.code, unmatched.stderr]).toEqual([1, expect.stringContaining('no topic matches x*')]);
  expect(await today.output(['reindex', 'local,ti*', '--dry-run'], { env })).toMatch(/^tiered +4 /m);
  expect((await today.run(['search', 'tiered', 'nowhere', '--explain'], { env })).stderr).toMatch(
    /^index +a line filter could use little or no index in 4 of the scanned blocks\.$[^]*until they are reindexed/m,
  );
  expect(await today.output(['reindex', 'local', '--yes'], { env })).toBe('no segment has an outdated index\n');
  expect(await today.output(['reindex', '--yes'], { env })).toContain('reindexed 4 segments');
  await leaveDisk();
  expect(await scansFor('tiered')).toBe(0);
  expect(await answersOf(client)).toEqual(expected);
  await expect.poll(codes).not.toContain('INDEX_OUTDATED');
  expect(node.process.faults).toEqual([]);
});

test.runIf(isSoak)(
  'small segments of that release are merged, also remote ones, and give the same answers',
  async () => {
    const node = await ServerHost.make({
      ...fixtureSettings,
      stateStore: { flushAgeMs: 100 },
      sealing: { ...sealing, segmentBatches: 1 },
      snapshots: { repository: await temporaryDirectory(), automatic: false },
    });
    const { program } = node;
    node.program = release.server;
    await node.start();
    let client = node.client();
    for (const [topic, settings] of Object.entries(topics)) {
      await client.topics.create(topic, settings);
      for (let seq = 0; seq < batches; seq += 1) await client.append(topic, [lineAt(seq)]);
      await expect.poll(async () => (await client.streams.get(topic)).sealedRecords).toBe(batches);
    }
    await client.cluster.createSnapshot((await client.streams.get('tiered')).partition);
    await expect.poll(async () => (await client.streams.get('tiered')).diskBytes).toBe(0);
    const expected = await answersOf(client);
    await node.process.stop();

    node.program = program;
    await node.start({ sealing: { ...sealing, mergeIntervalMs: 20 } });
    client = node.client();
    await expect
      .poll(async () => (await node.metrics()).sum('logboom_sealing_merges_total'))
      .toBe(Object.keys(topics).length);
    expect(await answersOf(client)).toEqual(expected);
  },
);

test('release 0.4.0 can search new segments while its level is held, and afterwards all gain the index of ids', async () => {
  const node = await ServerHost.make({ ...fixtureSettings, sealing: { ...sealing, segmentBatches: 1, merge: false } });
  const { program } = node;
  const restartWith = async (next: typeof program): Promise<LogboomClient> => {
    if (node.isRunning) await node.process.stop();
    node.program = next;
    await node.start();
    return node.client();
  };
  let client = await restartWith(withoutIds.server);
  const random = new SeededRandom(1);
  const sent: string[] = [];
  const sealAnother = async (): Promise<void> => {
    // From feature level 5 on, the text of such lines is split.
    const lines = Array.from({ length: 300 }, (_, at) => {
      const steps = [...'abcdefgh'].map((name) => [name, random.pick(['accepted', 'refused'])] as const);
      return JSON.stringify({ order: 15_300_000 + sent.length + at, ...Object.fromEntries(steps) });
    });
    sent.push(...lines);
    await client.append('orders', lines);
    await expect.poll(async () => (await client.streams.get('orders')).sealedRecords).toBe(sent.length);
  };
  const scansForOrder = async (): Promise<number> => {
    const { hits, stats } = await client.search.page('{topic="orders"} |= "5300369"');
    expect(hits).toMatchObject([{ text: sent[369] }]);
    return stats.blocksScanned;
  };
  await client.topics.create('orders');
  await client.cluster.setSetting('feature-level-max', String(releaseWithoutIds.featureLevel));
  await sealAnother();
  client = await restartWith(program);
  await sealAnother();
  client = await restartWith(withoutIds.server);
  expect(await scansForOrder()).toBe(2);

  client = await restartWith(program);
  await client.cluster.setSetting('feature-level-max', undefined);
  await expect.poll(async () => (await node.metrics()).sum('logboom_sealing_reindexed_total')).toBe(2);
  expect(await scansForOrder()).toBe(1);
  expect((await recordsOf(client, 'orders')).map(({ text }) => text)).toEqual(sent);
  expect(node.process.faults).toEqual([]);
});
