/** Today's build opens a release's segments, erasures, alerts, limits and audit topic. pin/sealed.pin.ts wrote them. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import type { LogboomClient } from '../../src/client/index.js';
import { filesWith } from '../integration/erasure/traces.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { ServerHost } from '../integration/support/server-process.js';
import { patient } from '../integration/support/written-cluster.js';
import { startWebhook } from '../services/alerts/delivery/webhook.js';
import type { Webhook } from '../services/alerts/delivery/webhook.js';
import { eventually } from '../support/patience.js';
import { jsonLines, today } from './support/build.js';
import { fixtureSettings, recordsOf, streamPartitions } from './support/contents.js';
import { hasSealing, releases, type Release } from './support/releases.js';
import {
  batchCount,
  batchRecords,
  protectedTopics,
  readSealed,
  recordAt,
  sealedSettings,
  sealedTopics,
  secretAt,
  secrets,
} from './support/sealed-cluster.js';
import type { RecordedSealed } from './support/sealed-cluster.js';
import { textsOf } from './support/services.js';
import { extract, recordedIn, setClocks, verifyAndRestore } from './support/stored.js';

const seqs = Array.from({ length: batchCount * batchRecords }, (_, seq) => seq);
const keptSeqs = seqs.filter((seq) => secretAt(seq) === undefined);

/** Opens a release's fixture, and returns the rest of the test. */
type Opening = (release: Release, recorded: RecordedSealed) => Promise<() => Promise<void>>;

/**
 * An erasure spends most of its time waiting, up to 45 s for an objection of the cluster that these nodes may be a clone of.
 * So the fixtures of all releases are opened first, and wait together.
 */
async function withEveryRelease(open: Opening): Promise<void> {
  const opened = new Map<Release, () => Promise<void>>();
  for (const release of releases.filter(hasSealing))
    opened.set(release, await open(release, recordedIn(release, 'sealed')).catch(failureOf(release)));
  for (const [release, finish] of opened) await finish().catch(failureOf(release));
}

const failureOf =
  ({ version }: Release) =>
  (cause: unknown): never => {
    throw new Error(`The fixture of ${version} has failed.`, { cause });
  };

describe('the sealed history of every release', () => {
  test('opens whole on three nodes, which finish its open erasure and go on', () =>
    withEveryRelease(async (release, recorded) => {
      const [repository, webhook] = [extract(release, 'sealed-repository'), await startWebhook()];
      const settings = sealedSettings(repository, webhook.url);
      const cluster = await ClusterHosts.make(settings);
      const places = [
        repository,
        ...[1, 2, 3].map((id) => extract(release, `sealed-node-${id}`, cluster.node(id).dataDirectory)),
      ];
      for (const place of places)
        expect(await filesWith(secrets.open, [place])).toContainEqual(expect.stringContaining('segments/'));

      setClocks(cluster.hosts, recorded.writtenUnixMs ?? Date.now());
      await cluster.start();
      const client = cluster.client(patient);
      await expectOpenedWhole(client, recorded);
      return async () => {
        await expectErasureToFinish(client, recorded, places);
        await expectToGoOn(cluster, client, webhook);
        await cluster.killAll();
      };
    }));

  test('is restored from its repository to a node, which finishes its open erasure and goes on', () =>
    withEveryRelease(async (release, recorded) => {
      const [repository, webhook] = [extract(release, 'sealed-repository'), await startWebhook()];
      const cluster = await ClusterHosts.alone(sealedSettings(repository, webhook.url));
      await verifyAndRestore(cluster.node(1));

      setClocks(cluster.hosts, recorded.writtenUnixMs ?? Date.now());
      await cluster.start();
      const client = cluster.client(patient);
      await expectOpenedWhole(client, recorded);
      return async () => {
        // An erasure leaves the objects of the original cluster alone.
        const ownObjects = path.join(repository, (await client.cluster.describe()).clusterId);
        await expectErasureToFinish(client, recorded, [ownObjects, cluster.node(1).dataDirectory]);
        expect(await filesWith('grüße', [ownObjects])).not.toEqual([]);
        await expectToGoOn(cluster, client, webhook);
        await cluster.killAll();
      };
    }));
});

test.each(releases.filter(hasSealing))('a token of $version keeps its limits and permissions', async (release) => {
  const directory = extract(release, 'tokens');
  const tokensFile = path.join(directory, 'tokens.yaml');
  expect(jsonLines(await today.output(['token', 'list', tokensFile, '--output', 'json']))).toMatchObject([
    { name: 'shipper', rate_limit: 1024, concurrent_queries: 2 },
  ]);
  const node = await ServerHost.make({ ...fixtureSettings, security: { tokensFile } });
  await node.start();
  const client = node.client({ token: readFileSync(path.join(directory, 'token'), 'utf8'), retry: { attemptsMax: 1 } });
  // This is refused until the new node has raised its feature level.
  await eventually(() =>
    client.alerts.apply('shop', [{ name: 'web', rules: [{ alert: 'Any', expr: '{topic="web"}' }] }]),
  );
  await client.topics.create('web');
  await expectRateLimit(client, 'web');
  expect((await client.erasures.preview('{topic="web"}')).records).toBeGreaterThan(0);
});

async function expectErasureToFinish(client: LogboomClient, recorded: RecordedSealed, places: string[]): Promise<void> {
  const { id, askedUnixMs, topics } = recorded.open;
  await expect
    .poll(() => client.erasures.list({ id }))
    .toMatchObject([{ state: 'done', records: 21, askedUnixMs, topics }]);
  expect(await client.erasures.list({ id: recorded.finished.id })).toMatchObject([recorded.finished]);
  await expectOpenedWhole(client, recorded);
  for (const secret of Object.values(secrets)) expect(await filesWith(secret, places)).toEqual([]);
}

async function expectOpenedWhole(client: LogboomClient, { state }: RecordedSealed): Promise<void> {
  expect(await readSealed(client)).toMatchObject(state);
  for (const topic of Object.keys(sealedTopics)) {
    expect((await client.streams.get(topic)).sealedRecords).toBeGreaterThanOrEqual(seqs.length - batchRecords);
    expect(await textsOf(client, topic)).toEqual(seqs.map((seq) => (secretAt(seq) ? '' : recordAt(seq).value)));
    const query = `{topic="${topic}", host="web-1"} |= "note" | logfmt | level="info"`;
    const { hits } = await client.search.page(query, { reverse: false });
    expect(hits.map(({ seq }) => seq)).toEqual(keptSeqs.filter((seq) => seq % 2 === 1 && seq % 5 !== 0));
    const { rows } = await client.sql.query(`SELECT line FROM ${topic} ORDER BY seq`);
    expect(rows).toEqual(keptSeqs.map((seq) => ({ line: recordAt(seq).value })));
  }
  await expect.poll(async () => (await client.streams.get('tiered')).remoteBytes).toBeGreaterThan(0);
}

async function expectToGoOn(cluster: ClusterHosts, client: LogboomClient, webhook: Webhook): Promise<void> {
  for (const topic of Object.keys(sealedTopics)) {
    for (const seq of [seqs.length, seqs.length + 1]) {
      const producer = { id: 'shop', firstRecordNumber: seq };
      expect(await client.append(topic, ['after the upgrade'], { producer })).toMatchObject({ firstSeq: seq });
    }
    await expect.poll(async () => (await client.streams.get(topic)).sealedRecords).toBeGreaterThan(seqs.length);
  }
  await expectAlertsToGoOn(client, webhook);
  await expectRateLimit(cluster.client({ retry: { attemptsMax: 1 } }), 'limited');
  await expectAuditToGoOn(client);
  for (const [index, node] of cluster.hosts.entries()) {
    for (const partition of streamPartitions)
      expect((await client.cluster.verifyPartition(partition, { node: index + 1 })).damaged).toEqual([]);
    expect(node.process.faults).toEqual([]);
  }
}

async function expectAlertsToGoOn(client: LogboomClient, webhook: Webhook): Promise<void> {
  const alerts = async (): Promise<string[]> =>
    (await client.alerts.list()).alerts.map(({ rule, state, value }) => `${rule} ${state} ${value}`).toSorted();
  const posted = (): Set<string> =>
    new Set(webhook.posts.map(({ body }) => `${body.alerts[0]!.labels['alertname']} ${body.status}`));
  expect(await alerts()).toEqual(['Panic firing 2', 'Silent firing 1', 'SilentForLong pending 1']);
  await expect.poll(posted).toEqual(new Set(['Panic firing', 'Silent firing']));

  // A rule that had lost its position would count the earlier panics again.
  await client.append('app', ['panic 3', 'heartbeat'], {
    labels: { host: 'web-1' },
    producer: { id: 'app', firstRecordNumber: 0 },
  });
  await expect.poll(alerts).toEqual(['Panic firing 3']);
  const resolutions = '{topic="logboom.alerts"} | rule="Silent" | state="resolved"';
  await expect.poll(async () => (await client.search.page(resolutions)).hits).toHaveLength(1);
}

/** One such append uses up minutes of a limit of 1 KiB/s. It is repeated because a new leader forgets that debt. */
async function expectRateLimit(client: LogboomClient, topic: string): Promise<void> {
  const append = (): Promise<unknown> => client.append(topic, ['x'.repeat(200_000)]).catch((error: unknown) => error);
  await expect
    .poll(append)
    .toMatchObject({ reason: 'QUEUE_FULL', message: expect.stringContaining('limit') as string });
}

async function expectAuditToGoOn(client: LogboomClient): Promise<void> {
  const events = async () =>
    (await recordsOf(client, 'logboom.audit')).map(({ text }) => JSON.parse(text) as { action: string });
  // Only releases from 0.4.0 on audit the changes of rules.
  const actions = (await events()).map(({ action }) => action).filter((action) => !action.endsWith('-rules'));
  expect(new Set(actions)).toEqual(new Set(['erase', 'configure', 'delete', 'delete-records']));
  await client.topics.update('timed', { time: 'auto' });
  await expect.poll(async () => (await events()).at(-1)).toMatchObject({ action: 'configure', topics: ['timed'] });
  for (const name of protectedTopics)
    await expect(client.topics.delete(name)).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
}
