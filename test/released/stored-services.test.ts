/** Today's groups, exports, search, Kafka listener, agent and `append` go on from a release's state. pin/services.pin.ts wrote it. */
import { appendFileSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { beforeEach, describe, expect, test } from 'vitest';
import type { LogboomClient, ReadOptions } from '../../src/client/index.js';
import type { ServerHost, ServerProcess } from '../integration/support/server-process.js';
import { commit, committed, joinAlone } from '../services/protocols/kafka/groups/support.js';
import { fetchOne } from '../services/protocols/kafka/support/record-calls.js';
import { isSoak } from '../support/rounds.js';
import { startAgent } from './support/agent.js';
import { extractArchive } from './support/archive.js';
import { jsonLines, today } from './support/build.js';
import { fixedDirectory } from './support/fixed-directory.js';
import { hasSealing, hasServices, pinnedFile, releases, restoresAll } from './support/releases.js';
import {
  agentSettings,
  all,
  exportFormats,
  filesIn,
  indexCatchesUp,
  inFixture,
  kafkaOf,
  kafkaRecords,
  produceRound,
  readServices,
  runAppend,
  servicesNode,
  textsOf,
} from './support/services.js';
import type { RecordedServices } from './support/services.js';
import { sealedWhole, sealEverything, verifyAndRestore } from './support/stored.js';

beforeEach(({ skip }) => skip(process.platform !== 'linux', `the fixtures need ${fixedDirectory} on Linux`));

describe.each(releases.filter(hasServices))('what the services of $version stored', (release) => {
  const extract = (name: string): RecordedServices => {
    extractArchive(pinnedFile(release, `${name}.bin`), fixedDirectory);
    return JSON.parse(readFileSync(pinnedFile(release, `${name}.json`), 'utf8')) as RecordedServices;
  };

  test('on a node that was killed opens whole, and all of them go on', async () => {
    const node = await servicesNode();
    const recorded = extract('services-node');
    const releasedIndex = filesIn('data/search-index');
    expect(releasedIndex).not.toEqual([]);
    await expectSavedPipelinesToRun(node);

    expect((await node.start()).replayedEntries).toBeGreaterThan(0);
    await expectOpenedWhole(node, recorded);
    // The block index of 0.2.0 is replaced by segments.
    const isReleased = (file: string): boolean => releasedIndex.includes(file);
    if (!hasSealing(release)) await expect.poll(() => filesIn('data/search-index').filter(isReleased)).toEqual([]);
    const searchWidely = async (): Promise<number> => {
      const { hits, stats } = await node
        .client()
        .search.page('{} |= anywhere "a needle in round"', { topics: ['traces'] });
      expect(hits).toHaveLength(recorded.rounds);
      return stats.blocksSkipped;
    };
    await expect.poll(searchWidely).toBeGreaterThan(0);
    await expectToGoOn(node, recorded);

    const client = node.client();
    const expected = [...(await textsOf(client, 'jobs')), ...writeAndRotate('jobs.log')];
    await runAppend(today, node);
    expect(await textsOf(client, 'jobs')).toEqual(expected);
  });

  // Later releases could seal by themselves, so CI leaves their second pass over this directory to the soak.
  test.runIf(isSoak || !hasSealing(release))(
    'on a node is sealed, and all of them go on from its segments',
    async () => {
      const node = await servicesNode();
      const recorded = extract('services-node');
      await node.start(sealEverything);
      await sealedWhole(node);

      const client = node.client();
      expect(await readServices(client, await kafkaOf(node))).toMatchObject(recorded.state);
      const { hits } = await client.search.page('{} |= "a needle in round"', { topics: ['traces'] });
      expect(hits).toHaveLength(recorded.rounds);
      await expectToGoOn(node, recorded);
    },
  );

  test.runIf(restoresAll(release))('in a snapshot repository is restored whole, and all of them go on', async () => {
    const node = await servicesNode();
    const recorded = extract('services-repository');
    await verifyAndRestore(node);

    await node.start();
    await expectOpenedWhole(node, recorded);
    await expectToGoOn(node, recorded);
  });
});

async function expectOpenedWhole(node: ServerHost, { state, rounds }: RecordedServices): Promise<void> {
  const client = node.client();
  expect(await readServices(client, await kafkaOf(node))).toMatchObject(state);
  await indexCatchesUp(node);
  const { hits, stats } = await client.search.page('{} |= "a needle in round"', { topics: ['traces'] });
  expect([hits.length, stats.blocksScanned]).toEqual([rounds, rounds]);
  // From 0.4.0 on, topics share the files of the index, so the blocks of other topics may be skipped too.
  expect(stats.blocksSkipped).toBeGreaterThanOrEqual(rounds);
}

async function expectToGoOn(node: ServerHost, recorded: RecordedServices): Promise<void> {
  const client = node.client();
  await client.topics.update('web', { shards: 4 });
  for (const { name } of (await client.topics.get('web')).shards)
    await client.append(name, [`after the upgrade in ${name}`], { labels: { host: 'web-3' } });

  await expectGroupToResume(client, recorded);
  for (const name of exportFormats) await expectExportToContinue(client, name);
  await expectKafkaClientsToResume(node, recorded);
  await expectAgentToResume(node, client);
  expect(await client.pipelines.rollback('deleted')).toMatchObject({
    version: 2 * recorded.rounds + 1,
    deleted: false,
  });
  expect(node.process.faults).toEqual([]);
}

async function expectGroupToResume(client: LogboomClient, { consumed }: RecordedServices): Promise<void> {
  const rest = await all(client.consume('web', { group: 'billing', untilEnd: true }));
  const stored = await all(client.readTopic('web'));
  expect([...consumed, ...rest.map(({ text }) => text)].toSorted()).toEqual(stored.map(({ text }) => text).toSorted());
}

async function expectExportToContinue(client: LogboomClient, name: string): Promise<void> {
  const released = filesIn(`exports/${name}`).map((file) => ({ file, bytes: readFileSync(file) }));
  await client.exports.resume(name);
  expect(await client.exports.flush(name)).toMatchObject({ state: 'running', lagRecords: 0, lostRecords: 0 });
  for (const { file, bytes } of released) expect(readFileSync(file), file).toEqual(bytes);

  const read = async (options: ReadOptions) =>
    (await all(client.readTopic('web', options))).map((record) => {
      const { shard, seq, value, labels, attributes, timestampNanos } = record;
      return { place: `${shard} ${seq}`, value: Buffer.from(value), labels, attributes, timestampNanos };
    });
  const stored = await read({});
  expect(await read({ archive: name })).toEqual(stored);

  // A warehouse reads every data file, also one that the archive's index does not name.
  const inFiles = filesIn(`exports/${name}`).flatMap((file) => {
    const [, shard, first = 0, last = -1] = /\/hour=\d+\/(\d+)-\w+-(\d+)-(\d+)\./.exec(file)?.map(Number) ?? [];
    return Array.from({ length: last - first + 1 }, (_, index) => `${shard} ${first + index}`);
  });
  expect(inFiles.toSorted()).toEqual(stored.map(({ place }) => place).toSorted());
}

async function expectKafkaClientsToResume(node: ServerHost, recorded: RecordedServices): Promise<void> {
  const { rounds, kafkaProducerId } = recorded;
  const kafka = await kafkaOf(node);
  // The producer retries its last batch, as if the upgrade had cost it the answer.
  for (const round of [rounds - 1, rounds]) await produceRound(kafka, kafkaProducerId, round);
  const sent = Array.from({ length: rounds + 1 }, (_, round) => kafkaRecords(round)).flat();
  expect((await fetchOne(kafka, 'orders', 0)).read).toEqual(sent.map((record, offset) => ({ ...record, offset })));

  const member = await joinAlone(kafka, 'flink', [{ topic: 'orders', shard: 0 }]);
  expect(await commit(kafka, member, [['orders', 0, sent.length, 'upgraded']])).toEqual([0]);
  expect(await committed(kafka, 'flink')).toEqual([['orders', 0, sent.length, 'upgraded']]);
}

/** Under another name, the agent finds its positions only through the identity in its state directory. */
const startRenamedAgent = (node: ServerHost): ServerProcess =>
  startAgent(today, { ...agentSettings(node), name: 'renamed' });

/** The node must be down. */
async function expectSavedPipelinesToRun(node: ServerHost): Promise<void> {
  const agent = startRenamedAgent(node);
  const status = async (): Promise<unknown> =>
    JSON.parse(await today.output(['agent', 'status', '--json', '--state-dir', inFixture('agent-state')]));
  await expect.poll(status).toMatchObject({ pipelines: [{ name: 'app', origin: 'central' }] });
  await agent.kill();
}

async function expectAgentToResume(node: ServerHost, client: LogboomClient): Promise<void> {
  const spooled = jsonLines(readFileSync(inFixture('agent-state/ledger.jsonl'), 'utf8'));
  expect(spooled).not.toEqual([]);
  const expected = [...(await textsOf(client, 'app')), ...writeAndRotate('app.log')];
  const agent = startRenamedAgent(node);
  await expect.poll(() => textsOf(client, 'app')).toContain(expected.at(-1));
  await expect.poll(() => textsOf(client, 'logboom.losses')).not.toEqual([]);
  expect((await agent.stop()).code).toBe(0);
  expect(await textsOf(client, 'app')).toEqual(expected);
  expect(jsonLines((await textsOf(client, 'logboom.losses')).join('\n'))).toEqual(spooled);
}

/** Answers the new lines. */
function writeAndRotate(name: string): string[] {
  const log = inFixture(`logs/${name}`);
  const lines = ['{"new":"before the rotation"}', '{"new":"after the rotation"}'];
  appendFileSync(log, `${lines[0]}\n`);
  renameSync(log, `${log}.1`);
  writeFileSync(log, `${lines[1]}\n`);
  return lines;
}
