/** Nodes that all have one list, as the pods of a StatefulSet do. */
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { runHere } from '../../cli/command-runner.js';
import type { CommandResult } from '../../cli/command-runner.js';
import { apiServerWith } from '../../kubernetes/support/mock-api-server.js';
import { isSoak } from '../../support/rounds.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { ServerHost } from '../support/server-process.js';
import { smallSettings } from '../support/small-settings.js';

/** Node 1 alone, then node 2 with the list of node 1, then node 3 with a list of all three. */
async function grownCluster(): Promise<{ cluster: ClusterHosts; client: LogboomClient }> {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1, cluster: { autoJoin: true } }, 1);
  const [first = ''] = cluster.listed;
  await cluster.place({ cluster: { autoJoin: true, nodes: [first] } });
  await cluster.start();
  const client = cluster.client({ retry: { attemptsMax: 400, delayMsMax: 100 } });
  await client.streams.create('events', { ifNotExists: true });

  const port = await freePorts(3);
  const nodes = [first, `2@127.0.0.1:${cluster.node(2).port + 2}`, `3@127.0.0.1:${port + 2}`];
  const third = await ServerHost.make({ ...smallSettings, nodeId: 3, cluster: { autoJoin: true, nodes } }, { port });
  third.spawn();
  await cluster.ready([third]);
  return { cluster, client };
}

async function votersOf(client: LogboomClient): Promise<number[] | undefined> {
  const { placements } = await client.cluster.membership();
  const replicas = placements.find(({ partition }) => partition === 1)?.replicas;
  return replicas?.flatMap(({ node, role, state }) => (role === 'voter' && state === 'settled' ? [node] : [])).sort();
}

test('a node alone is joined by one that the list does not have, and by one whose list has grown', async () => {
  const { client } = await grownCluster();
  await expect.poll(() => votersOf(client)).toEqual([1, 2, 3]);
});

test.runIf(isSoak)(
  'a scale-down refuses to go below the replication factor, and otherwise drains and removes',
  async () => {
    const { cluster, client } = await grownCluster();
    await expect.poll(() => votersOf(client)).toEqual([1, 2, 3]);
    const api = await apiServerWith({
      '/apis/apps/v1/namespaces/logs/statefulsets/logboom': { spec: { replicas: 3 } },
    });
    const flags = [
      '--namespace=logs',
      '--stateful-set=logboom',
      '--replicas=1',
      '--service-delay=0s',
      `--api-server=${api.url}`,
    ];
    const scaleDown = (): Promise<CommandResult> =>
      runHere(['kubernetes', 'scale-down', ...flags, `--address=${cluster.node(1).address}`]);
    const states = async (): Promise<string[]> => (await client.cluster.membership()).members.map(({ state }) => state);
    expect(await scaleDown()).toMatchObject({
      code: 1,
      errors: expect.stringContaining('replication factor is 3') as string,
    });
    expect([await states(), api.changes]).toEqual([['active', 'active', 'active'], []]);

    await client.cluster.setSetting('replication-factor', '1');
    expect(await scaleDown()).toMatchObject({ code: 0, errors: '' });
    expect([await states(), await votersOf(client)]).toEqual([['active', 'removed', 'removed'], [1]]);
    expect([...new Set(api.changes)]).toEqual([
      ...[2, 3].map((id) => `PATCH /api/v1/namespaces/logs/pods/logboom-${id}`),
      ...[2, 3].map((id) => `DELETE /api/v1/namespaces/logs/persistentvolumeclaims/data-logboom-${id}`),
    ]);
    expect(await scaleDown()).toMatchObject({ code: 0, errors: '' });
    expect(await client.append('events', ['still served'])).toMatchObject({ firstSeq: 0 });
  },
);
