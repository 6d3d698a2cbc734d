/** A node that was alone, and has trimmed its log to what it had persisted, becomes a cluster of three while it serves; and back. */
import { expect, test } from 'vitest';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { testSeed } from '../support/random.js';
import { StreamChecker } from '../support/stream-checker.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { Writer } from '../support/writers.js';
import { smallSettings } from '../support/small-settings.js';
import type { LogboomClient, ReplicaInfo } from '../../../src/client/index.js';
import type { Settings } from '../support/server-process.js';
import { patienceMs } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';

const settings: Settings = { ...smallSettings, partitions: 2 };
const patient = { retry: { attemptsMax: 400, delayMsMax: 100 } };
/** Between the appends of a writer. Only the soak keeps the nodes as busy as they can be. */
const pauseMs = rounds(50, 5);
const streams = ['a', 'b'];

async function until(what: string, isThere: () => Promise<boolean>, timeoutMs = patienceMs): Promise<void> {
  const untilMs = Date.now() + timeoutMs;
  while (!(await isThere())) {
    if (Date.now() > untilMs) throw new Error(`not within ${timeoutMs} ms: ${what}`);
    await pause(100);
  }
}

/** Of clients that know all nodes of a cluster, a stream each. */
function writersOf(clientOf: () => LogboomClient): readonly Writer[] {
  return streams.map(
    (stream, index) =>
      new Writer(
        clientOf(),
        { stream, index, kind: 'producer', codec: 'zstd', valueBytesMax: 1024, pauseMs },
        testSeed(),
      ),
  );
}

const acknowledgedBy = (writers: readonly Writer[]): number[] => writers.map(({ acknowledged }) => acknowledged.size);

async function isTrimmed(client: LogboomClient): Promise<boolean> {
  const partitions = await client.cluster.partitions();
  return partitions.every(({ replicas }) => replicas.every(({ trimPoint }) => trimPoint > 0));
}

/** Whether these nodes hold the same of every partition, undamaged. */
async function areEqual(client: LogboomClient, nodes: readonly number[]): Promise<boolean> {
  for (const { id } of await client.cluster.partitions()) {
    const states = new Set<string>();
    for (const node of nodes) {
      const { appliedLsn, digest, damaged } = await client.cluster.verifyPartition(id, { node });
      expect(damaged).toEqual([]);
      states.add(`${digest} at ${appliedLsn}`);
    }
    if (states.size > 1) return false;
  }
  return true;
}

/** Starts a node alone, with writers that know only that one. */
async function begin(cluster: ClusterHosts) {
  await cluster.start();
  const first = cluster.node(1);
  const client = first.client(patient);
  for (const name of streams) await client.streams.create(name, { ifNotExists: true });
  const writers = writersOf(() => first.client(patient));
  for (const writer of writers) writer.run();
  return { first, client, writers };
}

async function untilThreeReplicas(client: LogboomClient): Promise<void> {
  await until('three replicas of each partition', async () => {
    const { placements } = await client.cluster.membership();
    return placements.every(
      ({ replicas }) => replicas.length === 3 && replicas.every(({ state }) => state === 'settled'),
    );
  });
}

test('one node becomes three, without a stop or a repository, and with all it has', async () => {
  const cluster = await ClusterHosts.alone(settings);
  const { first, client, writers } = await begin(cluster);
  await until('the log is trimmed to what is persisted', () => isTrimmed(client));

  // What is gone of the log comes as the state that the first node streams.
  const second = await cluster.place();
  second.spawn();
  await second.process.started();
  const third = await cluster.place();
  third.spawn();
  await third.process.started();
  await untilThreeReplicas(client);
  const acknowledged = acknowledgedBy(writers);
  await until('appends go on', async () =>
    writers.every((writer, at) => writer.acknowledged.size > (acknowledged[at] ?? 0)),
  );
  await Promise.all(writers.map((writer) => writer.stop()));
  await until('all replicas are equal', () => areEqual(client, [1, 2, 3]));
  expect(first.process.hasExited).toBe(false);

  // The node that was alone is not needed any more.
  await first.process.kill();
  await cluster.ready([second, third]);
  for (const node of [second, third]) {
    for (const stream of streams) await new StreamChecker(stream, writers).check(node.client(patient));
  }
});

test.runIf(isSoak)(
  'with a repository, a node that has trimmed its log takes snapshots first, and others begin with them',
  async () => {
    const cluster = await ClusterHosts.alone({
      ...settings,
      wal: { segmentBytes: '1MiB', cacheBytes: '1MiB', spareSegments: 1 },
      // None comes by itself.
      snapshots: { repository: temporaryDirectory(), logBytes: '1GiB', maxAgeMs: '24h' },
      trim: { mode: 'persisted' },
    });
    const { client, writers } = await begin(cluster);
    const replicas = async (): Promise<ReplicaInfo[]> =>
      (await client.cluster.partitions()).flatMap((partition) =>
        partition.replicas.filter(({ nodeId }) => nodeId === 1),
      );
    await until('the logs do not begin at their beginning', async () =>
      (await replicas()).every(({ firstLsn }) => firstLsn > 1),
    );
    expect((await replicas()).map(({ archivedLsn }) => archivedLsn ?? 0)).toEqual([0, 0]);

    // The mode is for a node that is alone.
    const second = await cluster.place({ trim: {} });
    await second.spawn().started();
    expect(second.process.log).toContain('must take snapshots first');
    for (const { firstLsn, archivedLsn } of await replicas()) expect(archivedLsn).toBeGreaterThanOrEqual(firstLsn - 1);
    const third = await cluster.place({ trim: {} });
    await third.spawn().started();
    await untilThreeReplicas(client);
    await Promise.all(writers.map((writer) => writer.stop()));
    await until('all replicas are equal', () => areEqual(client, [1, 2, 3]));
    for (const { process } of [second, third]) {
      expect(process.log).toContain('snapshot imported');
      expect(process.log).not.toContain('state imported from another replica');
    }
    for (const stream of streams) await new StreamChecker(stream, writers).check(second.client(patient));
  },
);

test.runIf(isSoak)('three nodes become two, and one, that leads whatever the others led', async () => {
  const cluster = await ClusterHosts.make(settings);
  await cluster.start();
  const client = cluster.client(patient, 2);
  for (const name of streams) await client.streams.create(name, { ifNotExists: true });
  const writers = writersOf(() => cluster.client(patient, 2));
  for (const writer of writers) writer.run();

  for (const [node, replicationFactor] of [
    [3, 2],
    [1, 1],
  ] as const) {
    await expect(client.cluster.drainNode(node)).rejects.toMatchObject({ reason: 'REPLICATION_FACTOR_TOO_HIGH' });
    await client.cluster.setSetting('replication-factor', String(replicationFactor));
    await expect(client.cluster.removeNode(node)).rejects.toMatchObject({
      reason: expect.stringMatching(/^(NODE_HAS_REPLICAS|QUORUM_WOULD_BE_LOST)$/) as string,
    });
    await client.cluster.drainNode(node);
    await until(`node ${node} is empty`, async () => {
      const { members } = await client.cluster.membership();
      return members.find(({ id }) => id === node)?.replicas === 0;
    });
    // What `cluster drain --wait` waits for is what `cluster remove` needs.
    await client.cluster.removeNode(node);
    expect((await cluster.node(node).process.exited).code).not.toBe(0);
    const acknowledged = acknowledgedBy(writers);
    await until('appends go on', async () =>
      writers.every((writer, at) => writer.acknowledged.size > (acknowledged[at] ?? 0)),
    );
  }

  // The one that is left needs nobody, also from the start.
  await cluster.node(2).process.kill();
  await cluster.node(2).start();
  await cluster.ready([cluster.node(2)]);
  await Promise.all(writers.map((writer) => writer.stop()));
  for (const stream of streams) await new StreamChecker(stream, writers).check(cluster.node(2).client(patient));
});
