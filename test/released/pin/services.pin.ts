/** Lets a release write what stored-services.test.ts opens. */
import { appendFileSync, mkdirSync, readFileSync, renameSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { initProducerIdApi } from '../../../src/services/protocols/kafka/records/messages.js';
import type { ServerHost } from '../../integration/support/server-process.js';
import { commit, joinAlone } from '../../services/protocols/kafka/groups/support.js';
import { eventually } from '../../support/patience.js';
import { startAgent } from '../support/agent.js';
import { streamPartitions } from '../support/contents.js';
import { fixedDirectory } from '../support/fixed-directory.js';
import {
  agentSettings,
  exportFormats,
  indexCatchesUp,
  inFixture,
  kafkaOf,
  produceRound,
  readServices,
  runAppend,
  servicesNode,
  textsOf,
} from '../support/services.js';
import type { RecordedServices } from '../support/services.js';
import { archive, release, writeRecorded } from './release.js';

async function create(client: LogboomClient): Promise<void> {
  // This is refused until the new node has raised its feature level.
  await eventually(() => client.topics.create('web', { shards: 2, retentionBytes: 2 ** 30 }));
  for (const name of ['orders', 'traces', 'app', 'jobs', 'logboom.losses']) await client.topics.create(name);
  for (const folder of ['logs', 'exports']) mkdirSync(inFixture(folder));
  for (const format of exportFormats) {
    const location = inFixture(`exports/${format}`);
    await client.exports.create(format, { topic: 'web', location, format, columns: ['host'] });
  }
}

async function writeTopics(client: LogboomClient, round: number): Promise<void> {
  await client.topics.update('web', { shards: 2 + round });
  await client.topics.create(`unindexed-${round}`, { indexDisabled: true });
  await client.topics.create(`deleted-${round}`, { shards: 2 });
  await client.topics.delete(`deleted-${round}`);
  await client.streams.resetTime(`unindexed-${round}`);
  // Each of these batches fills a block of the search index.
  for (const word of ['needle', 'straw'])
    await client.append('traces', [`a ${word} in round ${round} `.repeat(500)], { codec: 'none' });
}

/** Leaves the exports paused with records still to export, so that they stay as they are however old the fixture is. */
async function writeAndExport(client: LogboomClient, round: number): Promise<void> {
  const append = async (tag: string): Promise<void> => {
    for (const { name } of (await client.topics.get('web')).shards) {
      const value = `${tag} in round ${round} of ${name}`;
      await client.append(name, [
        { value, labels: { host: 'web-1', ort: 'Köln' }, timestampNanos: 1_700_000_000_123_456_789n },
        { value: `="${value}",\n`, labels: { host: 'web-2' }, attributes: { level: 'warn' } },
        Buffer.concat([Buffer.from(value), Buffer.of(0, 0xff)]),
      ]);
    }
  };
  await append('exported');
  for (const name of exportFormats) {
    await client.exports.resume(name);
    await client.exports.flush(name);
    await client.exports.pause(name);
  }
  await append('pending');
}

async function consumeSome(client: LogboomClient, round: number): Promise<string[]> {
  const consumed: string[] = [];
  const consumer = client.consume('web', { group: 'billing' });
  for await (const { text } of consumer) if (consumed.push(text) === 7) consumer.stop();
  await client.groups.hold('billing', { topic: 'web', bytes: 2 ** (20 + round) });
  await client.groups.reset('deleted', { topic: 'web', to: 'newest' });
  await client.groups.delete('deleted');
  return consumed;
}

async function applyPipelines(client: LogboomClient, round: number): Promise<void> {
  const pipeline = { groups: ['web'], topic: 'app', labels: { round: `${round}` } };
  await client.pipelines.apply([
    { ...pipeline, name: 'app', files: inFixture('logs/app.log'), parser: 'json' },
    { ...pipeline, name: 'deleted', files: inFixture('logs/other.log') },
  ]);
  await client.pipelines.delete('deleted');
}

async function collectFiles(node: ServerHost, client: LogboomClient, round: number): Promise<void> {
  for (const log of [inFixture('logs/app.log'), inFixture('logs/jobs.log')]) {
    // After a rotation, counting lines cannot stand in for a checkpoint.
    if (round > 0) renameSync(log, `${log}.1`);
    appendFileSync(log, `{"round":${round}}\nnot JSON in round ${round}\n`);
  }
  await runAppend(release, node);

  // While the ledger's topic is fenced, the parse failure stays in the agent's state directory.
  await client.streams.update('logboom.losses', { fencingToken: 'closed' });
  const agent = startAgent(release, agentSettings(node));
  await expect.poll(() => textsOf(client, 'app')).toHaveLength(2 * (round + 1));
  await expect
    .poll(() => readFileSync(inFixture('agent-state/central-pipelines.json'), 'utf8'))
    .toContain(`"version": ${round + 1}`);
  expect((await agent.stop()).code).toBe(0);
  await client.streams.update('logboom.losses', { fencingToken: '' });
}

test('the services of one node, an agent and `append`', async () => {
  const node = await servicesNode();
  node.program = release.server;
  await node.start();
  const client = await release.client({ address: node.address });
  await create(client);
  const { producerId } = await (await kafkaOf(node)).call(initProducerIdApi, { transactionalId: null }, 1);
  const consumed: string[] = [];

  const writeRound = async (round: number, name: string): Promise<void> => {
    await writeTopics(client, round);
    await writeAndExport(client, round);
    consumed.push(...(await consumeSome(client, round)));
    const kafka = await kafkaOf(node);
    await produceRound(kafka, producerId, round);
    const member = await joinAlone(kafka, 'flink', [{ topic: 'orders', shard: 0 }]);
    expect(await commit(kafka, member, [['orders', 0, round + 1, `round ${round}`]], 8)).toEqual([0]);
    await applyPipelines(client, round);
    await collectFiles(node, client, round);
    await indexCatchesUp(node);
    const state = await readServices(client, kafka);
    const recorded: RecordedServices = { rounds: round + 1, kafkaProducerId: producerId, consumed, state };
    writeRecorded(name, recorded);
  };

  await writeRound(0, 'services-repository');
  for (const partition of [0, ...streamPartitions]) await client.cluster.createSnapshot(partition);
  expect((await node.process.stop()).code).toBe(0);
  archive(fixedDirectory, 'services-repository', (file) => !file.startsWith('data'));

  // The first round is in the state stores now. The second stays in the write-ahead log alone.
  await node.start();
  await writeRound(1, 'services-node');
  await node.process.kill();
  archive(fixedDirectory, 'services-node');
});
