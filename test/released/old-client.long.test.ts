/** The client library and the command line of a release, against today's server. */
import path from 'node:path';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { supportedFeatureLevel } from '../../src/core/metadata/index.js';
import { Codec } from '../../src/lib/base/ports/compressor.js';
import { storedZstdFrame } from '../../src/lib/zstd/frame.js';
import type { LogRecord } from '../../src/client/index.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { firstBatchOf } from '../integration/support/first-batch.js';
import { ServerHost } from '../integration/support/server-process.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';
import type { StreamResponses } from '../support/messages.js';
import { isSoak } from '../support/rounds.js';
import { reasonOf, streamClient, unary } from '../support/test-node.js';
import { jsonLines, today } from './support/build.js';
import type { Build } from './support/build.js';
import { fixtureSettings, readContents, withRepository } from './support/contents.js';
import { buildOf, buildTimeoutMs } from './support/history.js';
import { hasServices, hasSignIn, pinnedFacts, releases } from './support/releases.js';
import { missingFacts } from './surface/facts.js';
import { securedFacts } from './surface/secured.js';
import { serviceFacts } from './surface/services.js';
import { sessionFacts } from './surface/session.js';

interface Held {
  readonly held: readonly { readonly kind: string; readonly action: string }[];
}
interface Status {
  readonly findings: readonly { readonly severity: string; readonly what: string }[];
}

describe.runIf(isSoak).each(releases)('release $version', (pinned) => {
  let release: Build;
  beforeAll(async () => {
    release = await buildOf(pinned.commit);
  }, buildTimeoutMs);

  const commandLineFor = (cluster: ClusterHosts) => {
    const env = { LOGBOOM_ADDRESS: cluster.hosts.map(({ address }) => address).join(',') };
    const text = (command: string): Promise<string> => release.output(command.split(' '), { env });
    const json = async <Line>(command: string): Promise<Line> =>
      jsonLines<Line>(await text(`${command} --output json`))[0]!;
    const heldKinds = async (command: string): Promise<string[]> =>
      (await json<Held>(command)).held.map(({ kind }) => kind);
    return { text, json, heldKinds };
  };

  test('its library appends, reads and tails through a failover, and understands refusals', async () => {
    const cluster = await ClusterHosts.make(fixtureSettings);
    await cluster.start();
    const client = await release.client({ addresses: cluster.hosts.map(({ address }) => address) });
    const { partition } = await client.streams.create('orders', { ifNotExists: true });
    const values = Array.from({ length: 2000 }, (_, index) => `order ${index}`);
    const tailed: string[] = [];
    const tailing = (async () => {
      for await (const { text } of client.tail('orders', { fromSeq: 0 }))
        if (tailed.push(text) === values.length) break;
    })();

    const appender = await client.appender('orders', { producer: { id: 'shop' }, batchRecordsMax: 50 });
    await Promise.all(values.slice(0, 1000).map((value) => appender.append(value)));
    const leader = await cluster.leaderOf(partition, client);
    for (const value of values.slice(1000)) appender.enqueue({ value, attributes: { late: 'yes' } });
    await cluster.node(leader).process.kill();
    await appender.close();
    await tailing;

    expect(tailed).toEqual(values);
    const around = await client.context('orders', 1000, { before: 1, after: 1 });
    expect(around.records.map(({ text, attributes }) => [text, attributes.length])).toEqual([
      ['order 999', 0],
      ['order 1000', 1],
      ['order 1001', 1],
    ]);
    const [newest] = await client.readPage('orders', { reverse: true, limit: 1 });
    expect(newest?.text).toBe('order 1999');
    expect(await readContents(cluster.client())).toMatchObject(await readContents(client));

    await expect(client.append('orders', ['late'], { expectedNextSeq: 7 })).rejects.toMatchObject({
      reason: 'SEQ_MISMATCH',
      retryable: false,
      facts: { next_seq: '2000' },
    });
    const fenced = await client.appender('orders', { fencingToken: 'wrong' });
    await client.streams.update('orders', { fencingToken: 'right' });
    await expect(fenced.append('refused')).rejects.toMatchObject({ reason: 'FENCING_TOKEN_MISMATCH' });
    await client.streams.delete('orders');
    await expect(client.streams.get('orders')).rejects.toMatchObject({ reason: 'STREAM_NOT_FOUND' });
  });

  test('its library sees labels as attributes, in pages, tails and context', async () => {
    const cluster = await ClusterHosts.make(fixtureSettings);
    await cluster.start();
    const client = await release.client({ addresses: cluster.hosts.map(({ address }) => address) });
    const writer = cluster.client();
    await writer.streams.create('web', { ifNotExists: true });
    const records = Array.from({ length: 600 }, (_, index) => ({
      value: `line ${index}`,
      labels: { host: `web-${index % 3}`, note: 'ü'.repeat(500) },
      attributes: { n: String(index) },
    }));
    await writer.append('web', records, firstBatchOf());
    const [first] = await writer.readPage('web', { limit: 1 });
    expect(first?.labels).toHaveLength(2);

    const expected = records.map(({ value, labels, attributes }) => [
      value,
      Object.entries({ ...labels, ...attributes }),
    ]);
    const shown = ({ text, attributes }: LogRecord) => [text, attributes.map(({ key, value }) => [key, value])];
    const all = async (source: AsyncIterable<LogRecord>): Promise<unknown[]> => {
      const seen: unknown[] = [];
      for await (const record of source) if (seen.push(shown(record)) === records.length) break;
      return seen;
    };
    expect(await all(client.read('web', { maxBytes: 10_000 }))).toEqual(expected);
    expect(await all(client.read('web', { reverse: true }))).toEqual(expected.toReversed());
    expect(await all(client.tail('web', { fromSeq: 0, maxBytes: 10_000 }))).toEqual(expected);
    const around = await client.context('web', 300, { before: 2, after: 2 });
    expect(around.records.map(shown)).toEqual(expected.slice(298, 303));
  });

  test.runIf(pinned.featureLevel === 1)(
    "today's library writes labels as attributes until the cluster is at feature level 2",
    async () => {
      const host = await ServerHost.make(fixtureSettings);
      let count = 0;
      /** By a new client: how many labels and attributes the records of an append and of an appender have. */
      const written = async (): Promise<number[][]> => {
        const client = host.client();
        const labels = { host: 'web-1' };
        const stream = `web-${(count += 1)}`;
        await client.streams.create(stream);
        await client.append(stream, ['a'], { labels });
        await (await client.appender(stream, { labels })).append('b');
        return [...(await client.readPage(stream))].map((record) => [record.labels.length, record.attributes.length]);
      };
      const asAttributes = [0, 1];
      const asLabels = [1, 1];

      host.program = release.server;
      await host.start();
      expect(await written()).toEqual([asAttributes, asAttributes]);
      await host.client().cluster.setSetting('feature-level-max', '1');
      await host.process.stop();

      host.program = today.server;
      await host.start();
      expect(await written()).toEqual([asAttributes, asAttributes]);
      const streams = streamClient(host.address);
      onTestFinished(() => streams.close());
      const compressed = storedZstdFrame(Uint8Array.of(0x0a, 0));
      const batch = { codec: Codec.zstdLabels, recordCount: 1, uncompressedBytes: 2, compressed };
      const refused = unary<StreamResponses>(streams)('append', { stream: 'web-1', batch });
      expect(await reasonOf(refused)).toBe('FEATURE_LEVEL_UNSUPPORTED');

      await host.client().cluster.setSetting('feature-level-max', undefined);
      await expect.poll(written).toEqual([asLabels, asLabels]);
    },
  );

  test('its commands print what they printed against its own server', async () => {
    // From 0.2.0 on, `snapshot verify` refuses a feature level above its own, as going-back.long.test.ts shows.
    const verifier = hasServices(pinned) && pinned.featureLevel < supportedFeatureLevel ? today : release;
    expect(missingFacts(pinnedFacts(pinned, 'session'), await sessionFacts(release, today, verifier))).toEqual([]);
  });

  test.runIf(hasServices(pinned))('its agent, its operator and its other commands do so too', async () => {
    expect(missingFacts(pinnedFacts(pinned, 'services'), await serviceFacts(release, today, pinned))).toEqual([]);
  });

  test.runIf(hasSignIn(pinned))('its sign-in and its commands for a secured node do so too', async () => {
    expect(missingFacts(pinnedFacts(pinned, 'secured'), await securedFacts(release, today, pinned))).toEqual([]);
  });

  test('its `status` and `cluster status` find a missing repository, a lost node and a lost majority', async () => {
    const cluster = await ClusterHosts.make(fixtureSettings);
    await cluster.start();
    const { text, json, heldKinds } = commandLineFor(cluster);
    const severities = async (command: string): Promise<Set<string>> =>
      new Set((await json<Status>(command)).findings.map(({ severity }) => severity));

    await expect.poll(() => heldKinds('trim explain 1')).toEqual(['NO_REPOSITORY']);
    expect(await text('trim 1 --dry-run')).toContain('Set snapshots.repository on every node');
    await expect.poll(() => text('cluster status')).toContain('all is well');
    expect(await text('status')).toContain('no snapshot repository is configured');

    await cluster.node(3).process.kill();
    for (const command of ['status', 'cluster status']) {
      await expect.poll(() => severities(command)).toEqual(new Set(['degraded', 'note']));
    }
    await cluster.node(2).process.kill();
    await expect.poll(() => severities('cluster status')).toContain('blocked');
  });

  test.each([
    { trim: { delayMs: '1h' }, before: 'NO_SNAPSHOT', after: ['DELAY'] },
    { trim: { delayMs: 0, marginEntries: 1000 }, before: 'NO_SNAPSHOT', after: ['MARGIN'] },
    { trim: { delayMs: 0 }, before: 'NO_SNAPSHOT', after: [] },
    { trim: { mode: 'none' }, before: 'MODE_NONE', after: ['MODE_NONE'] },
  ])('its `trim` knows what holds the log with $trim', async ({ trim, before, after }) => {
    const cluster = await ClusterHosts.alone({
      ...fixtureSettings,
      ...withRepository(temporaryDirectory()),
      trim: { mode: 'archived', ...trim },
    });
    await cluster.start();
    const { text, heldKinds } = commandLineFor(cluster);
    await expect.poll(() => heldKinds('trim explain 1')).toEqual([before]);
    await text('snapshot create 1');
    await expect.poll(() => heldKinds('trim 1')).toEqual(after);
  });

  test('a tokens file that it wrote lets its client in, with the rights that it gave', async () => {
    const tokensFile = path.join(temporaryDirectory(), 'tokens.yaml');
    const create = ['token', 'create', '--name', 'web', '--grant', 'read,append,admin:web-*', '--add-to', tokensFile];
    const token = (await release.output(create)).trim();
    const host = await ServerHost.make({ ...fixtureSettings, security: { tokensFile } });
    await host.start();

    const client = await release.client({ address: host.address, token });
    expect(await client.streams.create('web-1')).toMatchObject({ created: true });
    await expect(client.streams.create('other')).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
    const stranger = await release.client({ address: host.address });
    await expect(stranger.streams.get('web-1')).rejects.toMatchObject({ reason: 'TOKEN_MISSING' });
  });
});
