/**
 * Real TCP in network namespaces with limited links, which needs root:
 *
 *   node --import tsx test/cluster-faults/links/main.ts [CASE...]
 *
 * Prints what each case has measured. The exit status is 1 if a case has failed, and its nodes' logs are then kept.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { PartitionInfo } from '../../../src/client/admin/cluster.js';
import { settled, until } from '../../integration/support/placement.js';
import { TestAuthority } from '../../support/certificates.js';
import { hangMs } from '../fault-node.js';
import { KernelNetwork, type KernelOptions } from './kernel-network.js';
import { idsUpTo, type Limit, type LimitedNetwork } from './limited-network.js';
import { founders, LinkedCluster, type ClusterOptions, type Upsets } from './linked-cluster.js';
import { checkStoredOnce, load, SmallAppends } from './loads.js';
import { bulkLoad, catchUp, type SceneOptions } from './scenes.js';

interface Case {
  readonly network: KernelOptions;
  readonly options: (directory: string, network: LimitedNetwork) => Omit<ClusterOptions, 'directory'>;
  readonly run: (cluster: LinkedCluster, directory: string) => Promise<void>;
}

const limit: Limit = { megabits: 10, scope: 'pair', queueMs: 100 };
const scene = (layout: SceneOptions['layout']): SceneOptions => ({ limit, layout, seconds: 20, timeoutMs: hangMs });
const megabytes = (bytes: number): string => `${(bytes / 1e6).toFixed(1)} MB`;

function expectCalm({ elections, brokenConnections }: Upsets): void {
  const message = `${elections} elections and ${brokenConnections} broken connections`;
  console.log(`  ${message}`);
  assert.equal(elections + brokenConnections, 0, message);
}

function expectAnswered({ timesMs, failures }: SmallAppends): void {
  console.log(`  ${timesMs.length} small appends, of which the slowest took ${Math.max(...timesMs).toFixed()} ms`);
  assert.deepEqual(failures, []);
}

async function loadAll(cluster: LinkedCluster): Promise<void> {
  const outcome = await bulkLoad(cluster, scene('spread'));
  const { storedBytes, seconds, linkShare } = outcome;
  console.log(
    `  ${megabytes(storedBytes)} in ${seconds.toFixed(1)} s, ${linkShare.toFixed(2)} of what the links carry`,
  );
  assert.equal(outcome.failure, undefined);
  expectCalm(outcome);
  expectAnswered(outcome.samePartition);
  await checkStoredOnce(cluster.client, outcome);
}

async function returnFollower(cluster: LinkedCluster): Promise<void> {
  const outcome = await catchUp(cluster, scene('one'));
  const { sentBytes, lackedBytes, seconds } = outcome;
  console.log(
    `  ${megabytes(sentBytes)} sent for ${megabytes(lackedBytes)} that it lacked, in ${seconds.toFixed(1)} s`,
  );
  assert.equal(outcome.failure, undefined);
  expectCalm(outcome);
  assert.ok(sentBytes < 1.2 * lackedBytes, 'the follower got its data more than once');
}

/** The log is trimmed and the repository is gone, so the new node can get states and segments only over its links. */
async function bootstrap(cluster: LinkedCluster, directory: string): Promise<void> {
  const { client, network } = cluster;
  const shards = await cluster.shardsOf('bulk');
  const loaded = await load(client, new Map(shards.map(({ name }) => [name, 8e6])), {
    data: 'text',
    timeoutMs: hangMs,
  });
  assert.equal(loaded.failure, undefined);
  await until('most of the load is sealed', async () => {
    const pages = await Promise.all(idsUpTo(founders).map((id) => cluster.metricsOf(cluster.node(id))));
    return pages.every((page) => page.sum('logboom_sealing_local_bytes') > 4e6 * shards.length) ? true : undefined;
  });
  for (const { partition } of shards) {
    const { archivedLsn } = await client.cluster.createSnapshot(partition);
    await until(`partition ${partition} is trimmed`, async () => {
      const { replicas } = (await client.cluster.partitions()).find(({ id }) => id === partition)!;
      return replicas.every(({ trimPoint }) => trimPoint >= archivedLsn) ? true : undefined;
    });
  }
  renameSync(path.join(directory, 'repository'), path.join(directory, 'repository.gone'));

  // So the copies need the same queues as the appends.
  network.limit({ ...limit, scope: 'uplink' });
  const upsets = await cluster.watchUpsets();
  const small = new SmallAppends(cluster.newClient(), await cluster.shardsOf('small'), 40);
  const [added, startedMs] = [cluster.node(founders + 1), performance.now()];
  try {
    await cluster.join(added.id);
    await settled(client, (onNode) => (onNode.get(added.id) ?? 0) >= shards.length - 1, hangMs);
    const hasSegments = async (): Promise<true | undefined> => {
      const pages = await Promise.all(cluster.nodes.map((node) => cluster.metricsOf(node)));
      const lacksSome = ({ id, replicas }: PartitionInfo): boolean =>
        replicas.some(({ nodeId }) => nodeId === added.id) &&
        pages.at(-1)!.sum('logboom_sealing_local_bytes', `partition="${id}"`) <
          Math.max(...pages.map((page) => page.sum('logboom_sealing_file_bytes', `partition="${id}"`)));
      return (await client.cluster.partitions()).some(lacksSome) ? undefined : true;
    };
    await until('the new node has its segments', hasSegments, hangMs);
  } finally {
    await small.stop();
  }

  const page = await cluster.metricsOf(added);
  const [snapshots, segmentBytes] = [
    page.sum('logboom_bootstrap_seconds_count'),
    page.sum('logboom_sealing_local_bytes'),
  ];
  const sent = `${megabytes(network.bytesTo(added.id))} sent in ${((performance.now() - startedMs) / 1000).toFixed()} s`;
  console.log(`  ${snapshots} snapshots and ${megabytes(segmentBytes)} of segments; ${sent}`);
  assert.ok(snapshots > 0 && segmentBytes > 4e6, 'the new node needed no snapshot, or no segments');
  expectAnswered(small);
  // A leader whose replica moves to the new node hands its partition over.
  const { elections, brokenConnections } = await upsets();
  const handovers = cluster.timesLogged(/transferring leadership before|"reason":"leaving-node"/g);
  expectCalm({ elections: Math.max(0, elections - handovers), brokenConnections });
  await checkStoredOnce(client, loaded);
}

/** Mutual TLS between the nodes, which share one certificate. */
function withTls(directory: string, { places }: LimitedNetwork): Omit<ClusterOptions, 'directory'> {
  const authority = new TestAuthority();
  const { certificate, key } = authority.issue('node', { hosts: places.map(({ host }) => host) });
  const write = (name: string, content: string): string => {
    writeFileSync(path.join(directory, name), content);
    return path.join(directory, name);
  };
  const links = {
    linkCertificateFile: write('node.pem', certificate),
    linkKeyFile: write('node.key', key),
    linkCaFile: write('ca.pem', authority.certificate),
  };
  return { partitions: 32, links };
}

const lossy: KernelOptions = { nodes: founders, delayMs: 20, loss: 0.01 };

const cases: Readonly<Record<string, Case>> = {
  'tls-load': { network: { nodes: founders, congestion: 'cubic' }, options: withTls, run: loadAll },
  'tls-catch-up': { network: { nodes: founders, congestion: 'cubic' }, options: withTls, run: returnFollower },
  'lossy-load': { network: lossy, options: () => ({ partitions: 32 }), run: loadAll },
  'lossy-catch-up': { network: lossy, options: () => ({ partitions: 32 }), run: returnFollower },
  bootstrap: {
    network: { nodes: founders + 1 },
    options: (directory) => ({
      partitions: 3,
      settings: {
        snapshots: { repository: path.join(directory, 'repository'), automatic: false },
        trim: { delayMs: 0 },
        sealing: { segmentBytes: '4MiB', merge: false },
      },
    }),
    run: bootstrap,
  },
};

const chosen = process.argv.length > 2 ? process.argv.slice(2) : Object.keys(cases);
const unknown = chosen.filter((name) => !Object.hasOwn(cases, name));
if (unknown.length > 0)
  throw new Error(`there is no case ${unknown.join(', ')}; there are ${Object.keys(cases).join(', ')}`);
for (const name of chosen) {
  const { network: shape, options, run } = cases[name]!;
  console.log(name);
  const directory = mkdtempSync(path.join(tmpdir(), 'logboom-links-'));
  const network = await KernelNetwork.make(shape);
  const cluster = new LinkedCluster(network, { directory, ...options(directory, network) });
  try {
    await cluster
      .form()
      .then(() => run(cluster, directory))
      .finally(() => cluster.discard());
    assert.deepEqual(
      cluster.nodes.flatMap(({ unexpected }) => unexpected),
      [],
    );
    rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
    console.log('  passed');
  } catch (error) {
    console.log(`  FAILED: ${(error as Error).message}\n  the logs of the nodes are in ${directory}`);
    process.exitCode = 1;
  }
}
