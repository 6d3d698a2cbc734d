/** Lets a release write the fixtures that stored-sealed.test.ts opens. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import type { Erasure, LogboomClient } from '../../../src/client/index.js';
import { deleteRecordsApi } from '../../../src/services/protocols/kafka/records/messages.js';
import { filesWith } from '../../integration/erasure/traces.js';
import { ClusterHosts } from '../../integration/support/cluster-hosts.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { startWebhook } from '../../services/alerts/delivery/webhook.js';
import { KafkaClient } from '../../services/protocols/kafka/support/kafka-client.js';
import { eventually } from '../../support/patience.js';
import { recordsOf, takeSnapshots } from '../support/contents.js';
import {
  batchCount,
  batchRecords,
  protectedTopics,
  readSealed,
  recordAt,
  sealedSettings,
  sealedTopics,
  secrets,
} from '../support/sealed-cluster.js';
import type { RecordedSealed } from '../support/sealed-cluster.js';
import { host, start, thousandYearsMs } from './cluster.js';
import { archive, release, writeRecorded } from './release.js';

const dayMs = 86_400_000;

async function appendAndSeal(client: LogboomClient, fromBatch: number, toBatch: number): Promise<void> {
  for (const topic of Object.keys(sealedTopics)) {
    for (let batch = fromBatch; batch < toBatch; batch++) {
      const firstRecordNumber = batch * batchRecords;
      const records = Array.from({ length: batchRecords }, (_, at) => recordAt(firstRecordNumber + at));
      const codec = batch % 2 === 0 ? 'zstd' : 'none';
      await client.append(topic, records, { codec, producer: { id: 'shop', firstRecordNumber } });
    }
    const sealedRecords = (toBatch - (toBatch % 2)) * batchRecords;
    await expect.poll(() => client.streams.get(topic)).toMatchObject({ sealedRecords });
  }
}

async function configureTopics(client: LogboomClient, kafkaPort: number): Promise<void> {
  await client.topics.create('limited', { rateLimit: 2 ** 20, localAgeMs: thousandYearsMs });
  await client.topics.update('limited', { rateLimit: 1024 });
  await client.topics.create('timed', { time: 'dmy', timeZone: 'Europe/Berlin' });
  for (const name of ['deleted', 'shortened']) await client.topics.create(name);
  await client.topics.delete('deleted');
  for (const line of ['deleted', 'kept', 'kept too']) await client.append('shortened', [line]);
  const kafka = await KafkaClient.connect(`${host}:${kafkaPort}`);
  await kafka.call(deleteRecordsApi, {
    topics: [{ name: 'shortened', partitions: [{ partitionIndex: 0, offset: 1 }] }],
  });
  expect(await client.streams.get('shortened')).toMatchObject({ firstSeq: 1 });
  await client.groups.reset('billing', { topic: 'sealed', to: 'newest' });
}

async function raiseAlerts(client: LogboomClient): Promise<void> {
  await client.topics.create('app');
  await client.append('app', ['panic before the rule']);
  const silence = 'absent_over_time({topic="app"} |= "heartbeat" [1h])';
  const rules = [
    {
      alert: 'Panic',
      expr: '{topic="app"} |= "panic"',
      keepFiringForMs: dayMs,
      labels: { host: '{{ $labels.host }}' },
      annotations: { summary: '{{ $value }} panics' },
    },
    { alert: 'Silent', expr: silence },
    { alert: 'SilentForLong', expr: silence, forMs: dayMs },
  ];
  await client.alerts.apply('shop', [
    { name: 'checkout', intervalMs: 1000, limit: 10, labels: { team: 'shop' }, rules },
    { name: 'deleted', rules: [{ alert: 'Deleted', expr: '{topic="app"} |= "never"' }] },
  ]);
  await client.alerts.delete('shop', { group: 'deleted' });
  await client.append('app', ['panic 1', 'calm', 'panic 2'], { labels: { host: 'web-1' } });
  await expect.poll(() => recordsOf(client, 'logboom.alerts')).toHaveLength(rules.length);
}

async function erase(client: LogboomClient, secret: string, state: string): Promise<Erasure> {
  const { id } = await client.erasures.erase(`{} |= "${secret}"`);
  await expect.poll(() => client.erasures.list({ id })).toMatchObject([{ state }]);
  return (await client.erasures.list({ id }))[0]!;
}

test('three nodes with sealed, tiered and erased history, alerts, limits and an audit topic', async () => {
  const [repository, webhook, kafkaPort] = [temporaryDirectory(), await startWebhook(), await freePorts(1)];
  const settings = sealedSettings(repository, webhook.url);
  const cluster = await ClusterHosts.make({ ...settings, groups: { expiryMs: '365d' } });
  cluster.node(1).settings = { ...cluster.node(1).settings, kafka: { enabled: true, port: kafkaPort } };
  const client = await start(cluster);
  await expect.poll(async () => (await client.cluster.membership()).featureLevel).toBeGreaterThanOrEqual(3);
  for (const [name, options] of Object.entries(sealedTopics))
    await eventually(() => client.topics.create(name, options));
  await appendAndSeal(client, 0, 4);
  await takeSnapshots(client);
  const finished = await erase(client, secrets.finished, 'done');
  await takeSnapshots(client);
  await expect.poll(async () => (await client.streams.get('tiered')).remoteBytes).toBeGreaterThan(0);

  // Node 3 is killed with the following commands in its WAL alone, and never learns of the second erasure.
  await configureTopics(client, kafkaPort);
  await appendAndSeal(client, 4, batchCount);
  await raiseAlerts(client);
  await expect.poll(() => webhook.posts).toHaveLength(2);
  for (const name of protectedTopics) await client.topics.update(name, { retentionAgeMs: thousandYearsMs });
  await cluster.node(3).process.kill();

  // With this interval the others rewrite no segment, which leaves that work to the build that opens the fixture.
  const others = cluster.hosts.slice(0, 2);
  for (const node of others) await node.process.stop();
  await Promise.all(others.map((node) => node.start({ sealing: { ...settings.sealing, intervalMs: '1h' } })));
  await cluster.ready(others);
  const open = await erase(client, secrets.open, 'removing');
  const erasuresInAudit = async (): Promise<unknown[]> =>
    (await recordsOf(client, 'logboom.audit')).filter(({ text }) => text.includes('"erase"'));
  await expect.poll(erasuresInAudit).toHaveLength(2);
  await takeSnapshots(client);
  const recorded: RecordedSealed = { state: await readSealed(client), finished, open, writtenUnixMs: Date.now() };
  await cluster.killAll();

  expect(await filesWith(secrets.open, [repository])).toContainEqual(expect.stringContaining('/segments/'));
  writeRecorded('sealed', recorded);
  for (const id of [1, 2, 3]) archive(cluster.node(id).dataDirectory, `sealed-node-${id}`);
  archive(repository, 'sealed-repository');
});

test('a tokens file with limits', async () => {
  const directory = temporaryDirectory();
  const permissions = ['--grant', 'read,append,admin,erase:web', '--cluster', 'alerts'];
  const limits = ['--rate-limit', '1KiB/s', '--concurrent-queries', '2'];
  const create = ['token', 'create', '--name', 'shipper', '--add-to', path.join(directory, 'tokens.yaml')];
  writeFileSync(path.join(directory, 'token'), (await release.output([...create, ...permissions, ...limits])).trim());
  archive(directory, 'tokens');
});
