/** How three empty nodes become one cluster, and who is not let in. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { freePorts } from '../support/free-ports.js';
import { ServerHost } from '../support/server-process.js';
import type { Settings } from '../support/server-process.js';
import { patienceMs } from '../../support/patience.js';
import { rounds } from '../../support/rounds.js';

const settings: Settings = {
  partitions: 2,
  wal: { segmentBytes: '1MiB', spareSegments: 0 },
  limits: { batchBytes: '384KiB', recordBytes: '256KiB' },
  disk: { lowWaterMarkBytes: 0 },
};

async function namesOf(client: LogboomClient): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of client.streams.list()) names.push(name);
  return names.toSorted();
}

async function until(isSo: () => boolean): Promise<void> {
  const untilMs = Date.now() + patienceMs;
  while (!isSo()) {
    if (Date.now() > untilMs) throw new Error(`it did not come to pass: ${isSo.toString()}`);
    await pause(100);
  }
}

async function readinessOf({ port }: ServerHost): Promise<string> {
  return (await fetch(`http://127.0.0.1:${port + 1}/readyz`)).text();
}

interface Record {
  readonly clusterId: string;
  readonly members: readonly { readonly id: number; readonly incarnation: string }[];
}

function recordOf(host: ServerHost): Record | undefined {
  try {
    return JSON.parse(readFileSync(path.join(host.dataDirectory, 'cluster.json'), 'utf8')) as Record;
  } catch {
    return undefined;
  }
}

/** A node that takes over a second to answer, as on a busy machine, shows as unreachable in that one answer. */
async function expectAllOk(client: LogboomClient): Promise<void> {
  const states = async () => (await client.cluster.describe()).nodes.map(({ id, state }) => [id, state]);
  await expect.poll(states).toEqual([1, 2, 3].map((id) => [id, 'ok']));
}

test('a cluster is formed only when all listed nodes are there, and any node serves any request', async () => {
  const cluster = await ClusterHosts.make(settings);
  const [one, two, three] = cluster.hosts as [ServerHost, ServerHost, ServerHost];
  one.spawn();
  two.spawn();
  const waiting = await one.process.logged('the cluster is not formed yet');
  expect(String(waiting['because'])).toMatch(/node [23] \(127\.0\.0\.1:\d+\) does not answer/);
  await pause(500);
  expect([one, two].map(recordOf)).toEqual([undefined, undefined]);
  three.spawn();
  await cluster.start();
  const records = cluster.hosts.map(recordOf);
  expect(records[0]?.members.map(({ id }) => id)).toEqual([1, 2, 3]);
  expect(records).toEqual([records[0], records[0], records[0]]);

  const clients = cluster.hosts.map((_, index) => cluster.client({}, index + 1));
  for (const [index, client] of clients.entries()) {
    const described = await client.cluster.describe();
    expect(described.clusterId).toBe(records[0]?.clusterId);
    expect(described.answeredBy).toBe(index + 1);
    await expectAllOk(client);
    await client.streams.create(`from-${index + 1}`, { ifNotExists: true });
  }
  // Two of three appends of each stream go through nodes that do not lead it.
  for (const [index, client] of clients.entries()) {
    for (let stream = 1; stream <= 3; stream++) {
      await client.append(`from-${stream}`, [Buffer.from(`through ${index + 1}`)], firstBatchOf());
      const appender = await client.appender(`from-${stream}`, { producer: { id: `producer-${index}` } });
      for (let number = 0; number < 50; number++) void appender.append(Buffer.from(`${index + 1}: ${number}`));
      await appender.close();
    }
  }
  for (const client of clients) {
    expect(await namesOf(client)).toEqual(['from-1', 'from-2', 'from-3']);
    for (let stream = 1; stream <= 3; stream++) {
      const values: string[] = [];
      for await (const page of client.readPages(`from-${stream}`, { fromSeq: 0 })) {
        for (const { value } of page) values.push(value.toString());
      }
      expect(values).toEqual(
        [1, 2, 3].flatMap((node) => [
          `through ${node}`,
          ...Array.from({ length: 50 }, (_, number) => `${node}: ${number}`),
        ]),
      );
    }
    for (const { replicas } of await client.cluster.partitions()) {
      expect(replicas.map(({ nodeId }) => nodeId).toSorted()).toEqual([1, 2, 3]);
      expect(replicas.filter(({ role }) => role === 'leader')).toHaveLength(1);
      expect(replicas[0]?.trimHeldBecause).toContain('no snapshot repository is configured');
    }
  }
  const metrics = await one.metrics();
  expect(metrics.sum('logboom_partition_trim_held', 'partition="1"')).toBe(1);
  expect(metrics.sum('logboom_partition_lsn', 'kind="trim_point"')).toBe(0);
  expect(metrics.sum('logboom_partition_lsn', 'kind="applied"')).toBeGreaterThan(0);
  // Another start asks nobody: two nodes are a quorum.
  await cluster.killAll();
  one.spawn();
  three.spawn();
  await cluster.ready([one, three]);
  const client = cluster.client({}, 3);
  expect((await client.streams.get('from-1')).nextSeq).toBe(153);
  const nodes = (await client.cluster.describe()).nodes;
  expect(nodes[1]?.state).toContain('unreachable: it does not answer');
  const replicas = (await client.cluster.partitions())[0]?.replicas ?? [];
  expect(replicas.find(({ nodeId }) => nodeId === 2)?.role).toBe('unreachable');
});

test('two nodes started as node 2: no cluster, until the wrong one is started again with its own id', async () => {
  const cluster = await ClusterHosts.make(settings);
  const [one, two, three] = cluster.hosts as [ServerHost, ServerHost, ServerHost];
  const wrong = three.spawn({ nodeId: 2 });
  two.spawn();
  one.spawn();
  for (const { process } of [one, two]) {
    await until(() => process.log.includes('says that it is node 2: correct its nodeId (--node-id)'));
  }
  await until(() => /node 3 \(\S+\), which is this node, says that it is node 2/.test(wrong.log));
  expect(cluster.hosts.map(recordOf)).toEqual([undefined, undefined, undefined]);
  expect(await init(cluster, '--nodes', '1,2')).toMatchObject({
    code: 1,
    output: expect.stringMatching(/node 3 \(\S+\) says that it is node 2: correct its nodeId/) as string,
  });
  await wrong.stop();
  await cluster.start();
  expect(recordOf(three)?.members.map(({ id }) => id)).toEqual([1, 2, 3]);
});

/** `logboom cluster init` with the list of these nodes, as on any machine that reaches their links. */
async function init(cluster: ClusterHosts, ...args: string[]): Promise<{ code: number; output: string }> {
  const own = ['bin/logboom.cjs', 'cluster', 'init', '--cluster-nodes', cluster.listed.join(','), ...args];
  const child = spawn(process.execPath, own, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.setEncoding('utf8').on('data', (text: string) => (output += text));
  const [code] = (await once(child, 'close')) as [number];
  return { code, output };
}

test('a listed node that never comes: an operator forms the cluster without it, and it joins when it comes after all', async () => {
  const cluster = await ClusterHosts.make(settings);
  const [one, two, three] = cluster.hosts as [ServerHost, ServerHost, ServerHost];
  two.spawn();
  await two.process.logged('the cluster is not formed yet');
  const tooFew = await init(cluster, '--yes');
  expect(tooFew).toMatchObject({ code: 1, output: expect.stringContaining('at least 2 of the 3 nodes') as string });
  three.spawn();
  await until(() => two.process.log.includes('To form the cluster without node 1, run \\"logboom cluster init\\"'));
  const asked = await init(cluster);
  expect(asked.code).toBe(1);
  expect(asked.output).toMatch(
    /^ *1 +127\.0\.0\.1:\d+ +does not answer: .*\n *2 .* waiting to form a cluster\n *3 .* waiting to form a cluster\n/m,
  );
  expect(asked.output).toContain('again with --yes or --nodes 2,3');
  expect([two, three].map(recordOf)).toEqual([undefined, undefined]);

  const formed = await init(cluster, '--nodes', '2,3');
  expect(formed).toMatchObject({ code: 0, output: expect.stringContaining('was formed, with nodes 2, 3') as string });
  await cluster.ready([two, three]);
  const { clusterId = '' } = recordOf(two) ?? {};
  const client = cluster.client({}, 2);
  await client.streams.create('without-one', { ifNotExists: true });
  await client.append('without-one', [Buffer.from('a')], firstBatchOf());
  const again = await init(cluster, '--yes');
  expect(again).toMatchObject({
    code: 0,
    output: expect.stringContaining(`cluster ${clusterId} already exists`) as string,
  });

  one.spawn();
  await one.process.started();
  await cluster.ready(cluster.hosts);
  expect(cluster.hosts.map((host) => recordOf(host)?.clusterId)).toEqual([clusterId, clusterId, clusterId]);
  expect((await cluster.client({}, 1).streams.get('without-one')).nextSeq).toBe(1);
  await expectAllOk(client);
});

test('killed at any moment of the formation, nodes form one cluster or none', async () => {
  const random = new SeededRandom(testSeed());
  const formations = rounds(1, 2);
  let withRecord = 0;
  for (let round = 0; round < formations; round++) {
    const cluster = await ClusterHosts.make(settings);
    const seen = new Set<string>();
    const look = (): void => {
      for (const host of cluster.hosts) {
        const record = recordOf(host);
        if (record) seen.add(record.clusterId);
      }
    };
    for (let kills = 0; kills < 3; kills++) {
      for (const host of cluster.hosts) if (!host.isRunning) host.spawn();
      // Around the moment at which the first of them has a record.
      const untilMs = Date.now() + (random.below(2) === 0 ? 8000 : 500 + random.below(1500));
      while (Date.now() < untilMs && !cluster.hosts.some((host) => recordOf(host) !== undefined)) await pause(1);
      await pause(random.below(30));
      if (random.below(2) === 0) await cluster.killAll();
      else await random.pick(cluster.hosts).process.kill();
      look();
    }
    withRecord += seen.size;
    await cluster.start();
    look();
    expect(seen.size, `clusters of round ${round}, seed ${random.seed}`).toBe(1);
    await cluster.client().streams.create('works', { ifNotExists: true });
    await cluster.killAll();
  }
  console.log(
    `formation: ${formations} rounds of 3 kills, seed ${random.seed}; ${withRecord} formed before the last start`,
  );
});

test('who is not let in: a wiped disk, and another cluster is not formed', async () => {
  const cluster = await ClusterHosts.make(settings);
  await cluster.start();
  const client = cluster.client({}, 1);
  await client.streams.create('kept', { ifNotExists: true });
  await client.append('kept', [Buffer.from('a')], firstBatchOf());

  // A wiped disk with an old node id, also the founder's: with a quorum that knows better, it says what to do and stays out.
  for (const id of [3, 1]) {
    await cluster.node(id).process.kill();
    cluster.wipe(id);
    const wiped = cluster.node(id).spawn();
    await wiped.logged('the node has not joined the cluster yet');
    expect(recordOf(cluster.node(id))).toBeUndefined();
    if (id === 1) break;
    await until(() => wiped.log.includes(`knows node ${id} with another data directory`));
    expect(wiped.log).toContain(`logboom cluster replace ${id}`);
    // The place of the wiped one is taken by nobody, and the others go on.
    expect((await client.streams.get('kept')).nextSeq).toBe(1);
  }
  // Nodes 1 and 3 are gone for good; what is left is no quorum, and no new cluster comes of it.
  const two = cluster.node(2);
  const known = recordOf(two);
  await pause(2000);
  expect([1, 3].map((id) => recordOf(cluster.node(id)))).toEqual([undefined, undefined]);
  expect(recordOf(two)).toEqual(known);
  await two.process.kill();
  // Without the list it is still a member of its cluster, and does not serve alone.
  const alone = two.spawn({ cluster: {} });
  await alone.started();
  const reasons = await readinessOf(two);
  expect(reasons).toContain('partition 0 has no leader');
  expect(reasons).toContain('nodes that do not answer this one: 1, 3');
  expect(recordOf(two)).toEqual(known);
});

test('a copy of a data directory that is started beside the original is refused, and takes no part', async () => {
  const cluster = await ClusterHosts.make(settings);
  await cluster.start();
  const three = cluster.node(3);
  await three.process.kill();
  const dataDirectory = `${three.dataDirectory}-copy`;
  cpSync(three.dataDirectory, dataDirectory, { recursive: true });
  onTestFinished(() => rmSync(dataDirectory, { recursive: true, force: true }));
  // It was killed a moment ago, and nobody holds that against it.
  await cluster.start();
  const copy = await ServerHost.make(
    { ...settings, nodeId: 3, cluster: { nodes: cluster.listed } },
    { port: await freePorts(3), dataDirectory },
  );
  const refused = await copy.spawn().logged('peer connection rejected');
  expect(refused['reason']).toBe('NODE_RUNS_TWICE');
  await cluster.ready();
  await cluster.client().streams.create('goes-on', { ifNotExists: true });
  expect(three.process.log).not.toContain('NODE_RUNS_TWICE');
});

test('links to a node of another cluster are refused, and carry nothing', async () => {
  const [first, second] = [await ClusterHosts.make(settings), await ClusterHosts.make(settings)];
  await first.start();
  await second.start();
  await second.client().streams.create('of-the-second', { ifNotExists: true });
  // Node 3 of the second cluster is pointed at nodes 1 and 2 of the first.
  const stray = second.node(3);
  await stray.process.kill();
  await second.node(1).process.kill();
  await second.node(2).process.kill();
  const nodes = [...first.listed.slice(0, 2), second.listed[2] ?? ''];
  const process = stray.spawn({ cluster: { nodes } });
  const refused = await process.logged('peer connection rejected');
  expect(refused['reason']).toBe('CLUSTER_MISMATCH');
  await pause(1500);
  await expect.poll(() => readinessOf(stray)).not.toContain('the node is starting');
  expect(await readinessOf(stray)).toContain('partition 0 has no leader');
  await first.client().streams.create('of-the-first', { ifNotExists: true });
  expect(await namesOf(first.client())).toEqual(['of-the-first']);
});
