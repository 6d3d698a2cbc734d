/** Topics while a cluster is upgraded from a release that knows none, and that release's client afterwards. */
import { beforeAll, describe, expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { firstBatchOf } from '../integration/support/first-batch.js';
import { smallSettings } from '../integration/support/small-settings.js';
import { eventually } from '../support/patience.js';
import { isSoak } from '../support/rounds.js';
import { today } from './support/build.js';
import type { Build } from './support/build.js';
import { buildOf, buildTimeoutMs } from './support/history.js';
import { hasServices, releases } from './support/releases.js';

describe.runIf(isSoak).each(releases.filter((one) => !hasServices(one)))('release $version', ({ commit }) => {
  let release: Build;
  beforeAll(async () => {
    release = await buildOf(commit);
  }, buildTimeoutMs);

  test('topics have one shard while a node of the release runs, and grow afterwards', async () => {
    const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3 });
    cluster.node(3).program = release.server;
    await cluster.start();
    const client = await today.client({ address: cluster.node(1).address });
    const { topics } = client;
    const { partition } = await client.streams.create('web', { ifNotExists: true });
    const unsupported = { reason: 'FEATURE_LEVEL_UNSUPPORTED' };
    for (const node of [2, 3]) {
      await eventually(() => client.cluster.transferLeadership(partition, { node }));
      await topics.delete('web');
      await expect(topics.create('web', { shards: 2 })).rejects.toMatchObject(unsupported);
      await expect(topics.create('web', { indexDisabled: true })).rejects.toMatchObject(unsupported);
      expect(await topics.create('web')).toMatchObject({ created: true, shardCount: 1 });
      await expect(topics.update('web', { shards: 2 })).rejects.toMatchObject(unsupported);
      await expect(topics.update('web', { indexDisabled: true })).rejects.toMatchObject(unsupported);
      expect(await topics.update('web', { indexDisabled: false })).toMatchObject({ indexDisabled: false });
      await topics.update('web', { retentionBytes: 1 << 20 });
      expect(await topics.get('web')).toMatchObject({ retentionBytes: 1 << 20 });
    }
    await client.append('web', ['before'], firstBatchOf());

    await cluster.node(3).process.stop();
    cluster.node(3).program = today.server;
    await cluster.start();
    await expect.poll(async () => (await topics.update('web', { shards: 3 })).shardCount).toBe(3);

    const released = await release.client({ addresses: cluster.hosts.map(({ address }) => address) });
    const listed: [string, number][] = [];
    for await (const stream of released.streams.list()) listed.push([stream.name, stream.partition]);
    expect(listed.map(([name]) => name)).toEqual(['web', 'web#1', 'web#2']);
    expect(new Set(listed.map(([, id]) => id)).size).toBe(3);
    for (const [name] of listed) {
      const appender = await released.appender(name);
      await appender.append(name);
      await appender.close();
      const texts = [...(await released.readPage(name))].map(({ text }) => text);
      expect(texts).toEqual(name === 'web' ? ['before', name] : [name]);
    }
  });
});

test.runIf(isSoak)(
  'a time setting is refused while a node of 0.2.0 runs, whichever node leads, and taken afterwards',
  async () => {
    const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1 });
    cluster.node(3).program = (await buildOf('b7b91147')).server;
    await cluster.start();
    const client = await today.client({ address: cluster.node(1).address });
    await client.topics.create('web', { shards: 2, ifNotExists: true });
    const setTime = () => client.topics.update('web', { time: 'auto' });
    for (const node of [2, 3]) {
      await eventually(() => client.cluster.transferLeadership(1, { node }));
      await expect(setTime()).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
      await client.topics.update('web', { retentionBytes: node << 20 });
    }
    await cluster.node(3).process.stop();
    cluster.node(3).program = today.server;
    await cluster.start();
    await expect.poll(async () => (await setTime()).shards.map(({ time }) => time)).toEqual(['auto', 'auto']);
  },
  buildTimeoutMs,
);
