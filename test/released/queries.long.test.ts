/** Queries while a cluster is upgraded from a release that lacks search, or a part of it. */
import { beforeAll, describe, expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { firstBatchOf } from '../integration/support/first-batch.js';
import { smallSettings } from '../integration/support/small-settings.js';
import { eventually } from '../support/patience.js';
import { isSoak } from '../support/rounds.js';
import type { Build } from './support/build.js';
import { today } from './support/build.js';
import { buildOf, buildTimeoutMs } from './support/history.js';
import { hasServices, releases } from './support/releases.js';

/** Node 3 runs the release and leads the stream. Of the other two, `holder` has a replica. */
async function ledBy(
  release: Build,
  lines: string[],
): Promise<{ cluster: ClusterHosts; stream: { name: string; partition: number }; holder: number }> {
  // With the default timeout, a busy machine can elect another leader in the middle of a test.
  const steady = { replicationFactor: 2, electionTimeoutMs: 3000 };
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3, cluster: steady });
  cluster.node(3).program = release.server;
  await cluster.start();
  const client = cluster.client();
  // Node 3 must go on leading.
  await client.cluster.setSetting('leader-return-delay-ms', '3600000');
  const nodesOf = async (partition: number): Promise<number[]> =>
    (await client.cluster.partitions()).find(({ id }) => id === partition)!.replicas.map(({ nodeId }) => nodeId);
  let stream = await client.streams.create('web', { ifNotExists: true });
  while (!(await nodesOf(stream.partition)).includes(3))
    stream = await client.streams.create(`${stream.name}1`, { ifNotExists: true });
  const holder = (await nodesOf(stream.partition)).find((id) => id !== 3)!;
  await eventually(() => client.cluster.transferLeadership(stream.partition, { node: 3 }));
  await client.append(stream.name, lines, firstBatchOf());
  return { cluster, stream, holder };
}

describe.runIf(isSoak).each(releases.filter((one) => !hasServices(one)))('release $version', ({ commit }) => {
  let release: Build;
  beforeAll(async () => {
    release = await buildOf(commit);
  }, buildTimeoutMs);

  test('a shard that it leads is searched in a replica of the node that was asked, or the error says to upgrade', async () => {
    const { cluster, stream, holder } = await ledBy(release, ['line']);
    for (const topics of [[], [stream.name]]) {
      const page = await cluster.node(holder).client().search.page('{}', { topics });
      expect(page).toMatchObject({ hits: [{ topic: stream.name, seq: 0 }], gaps: [] });
      const { search } = cluster.node(3 - holder).client();
      await expect(search.page('{}', { topics })).rejects.toThrow(/Shard 0 of topic "web1*".*node 3 .*upgraded/);
      expect((await search.page('{}', { topics, allowPartial: true })).gaps).toMatchObject([{ topic: stream.name }]);
    }
  });
});

describe.runIf(isSoak).each(releases.filter(({ version }) => version === '0.2.0'))('release $version', ({ commit }) => {
  let release: Build;
  beforeAll(async () => {
    release = await buildOf(commit);
  }, buildTimeoutMs);

  test('search looks behind escapes in a replica of today, and otherwise at the bytes', async () => {
    const { cluster, stream, holder } = await ledBy(release, ['line', 'l\\u0069ne']);
    const counts = [];
    for (const id of [holder, 3 - holder, 3])
      counts.push(
        Number(await today.output(['search', stream.name, '-c', 'line', '--address', cluster.node(id).address])),
      );
    expect(counts).toEqual([2, 1, 1]);
  });
});

describe.runIf(isSoak).each(releases.filter(hasServices))('release $version', ({ commit }) => {
  let release: Build;
  beforeAll(async () => {
    release = await buildOf(commit);
  }, buildTimeoutMs);

  test('samples pass from it and to it', async () => {
    const { cluster, stream, holder } = await ledBy(release, ['v=1', 'v=2', 'v=6']);
    const unwrapped = '{} | logfmt | unwrap v [1h]';
    const query = `quantile_over_time(0.5, ${unwrapped}) by () + sum(count_over_time({} [1h])) + sum(sum_over_time(${unwrapped}))`;
    const answerOf = (id: number): Promise<unknown> => cluster.node(id).client().search.metrics(query);
    expect(await answerOf(3 - holder)).toMatchObject({ series: [{ values: [14] }] });
    await eventually(() => cluster.client().cluster.transferLeadership(stream.partition, { node: holder }));
    expect(await answerOf(3)).toMatchObject({ series: [{ values: [14] }] });
  });
});
