/** On a full disk, deleting a topic or shortening its retention is enough to go on. Timers have their default values. */
import { randomBytes } from 'node:crypto';
import path from 'node:path';
import { expect, test, type TestContext } from 'vitest';
import { isLogboomError, type LogboomClient } from '../../../src/client/index.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { readStream } from '../support/contents.js';
import { firstBatchOf } from '../support/first-batch.js';
import { fillUp, mountSmallFileSystem } from '../support/small-file-system.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { eventually, patienceMs } from '../../support/patience.js';

const mib = 2 ** 20;

interface Case {
  readonly nodes: number;
  readonly repository?: 'beside the data' | 'elsewhere';
  readonly diskMib: number;
  /** The first node has a disk of this size instead. */
  readonly firstDiskMib?: number;
  readonly markMib: number;
  /** Another program takes what the node has left. */
  readonly isFilledUp?: boolean;
  /** The WAL is never trimmed, as in a cluster without a repository. */
  readonly keepsLog?: boolean;
  readonly remedy: 'delete' | 'shorten';
}

async function start(context: TestContext, given: Case): Promise<ClusterHosts> {
  const { nodes, repository, diskMib, markMib } = given;
  const root = temporaryDirectory();
  const directories: Record<number, string> = {};
  for (let node = 1; node <= nodes; node++) {
    const sizeMib = node === 1 ? (given.firstDiskMib ?? diskMib) : diskMib;
    const refusal = mountSmallFileSystem(path.join(root, `${node}`), sizeMib * mib);
    if (refusal !== undefined) context.skip(refusal);
    directories[node] = path.join(root, `${node}`, 'data');
  }
  const settings = {
    partitions: 2,
    limits: { recordBytes: '256KiB', batchBytes: '1MiB' },
    wal: { segmentBytes: '4MiB' },
    stateStore: { flushBytes: '2MiB', dirtyBudgetBytes: '8MiB' },
    trim: { mode: given.keepsLog ? 'none' : 'auto' },
    sealing: { segmentBytes: '8MiB' },
    disk: { lowWaterMarkBytes: markMib * mib, checkIntervalMs: 100 },
    snapshots: repository && { repository: path.join(root, repository === 'elsewhere' ? '' : '1', 'repository') },
  };
  const cluster = await ClusterHosts.make(settings, nodes, directories);
  if (nodes === 1) cluster.node(1).settings = settings;
  await cluster.start();
  return cluster;
}

/** Answers the refusal, once the nodes have given back all that they can by themselves. */
async function fill(client: LogboomClient): Promise<Error> {
  for (let refusals = 0; ;) {
    try {
      await client.append(
        'wild',
        Array.from({ length: 8 }, () => randomBytes(48 * 1024).toString('base64')),
      );
      refusals = 0;
    } catch (error) {
      if (isLogboomError(error, 'DISK_FULL') && ++refusals === 25) return error;
      await pause(200);
    }
  }
}

test.for<[string, Case]>([
  ['a node', { nodes: 1, diskMib: 240, markMib: 160, remedy: 'delete' }],
  ['a node with a repository', { nodes: 1, repository: 'elsewhere', diskMib: 240, markMib: 160, remedy: 'shorten' }],
  ['a shared disk', { nodes: 1, repository: 'beside the data', diskMib: 280, markMib: 160, remedy: 'delete' }],
  // The node refuses until 200 MiB are free, so the other program may take that much. The deletion must give back as much.
  ['not a byte left', { nodes: 1, diskMib: 430, markMib: 160, isFilledUp: true, remedy: 'delete' }],
  ['a cluster', { nodes: 3, repository: 'elsewhere', diskMib: 240, markMib: 160, remedy: 'delete' }],
  [
    'two small disks',
    { nodes: 3, repository: 'elsewhere', diskMib: 240, firstDiskMib: 900, markMib: 160, remedy: 'delete' },
  ],
  // A new segment of the WAL must leave 128 MiB free, so these are full long before the mark.
  ['no room for the WAL', { nodes: 1, keepsLog: true, diskMib: 180, markMib: 16, remedy: 'shorten' }],
  ['no room for any WAL', { nodes: 3, keepsLog: true, diskMib: 180, markMib: 16, remedy: 'delete' }],
])('%s', { timeout: 4 * patienceMs }, async ([, given], context) => {
  const cluster = await start(context, given);
  const [client, impatient] = [cluster.client(), cluster.client({ codec: 'none', retry: { attemptsMax: 1 } })];
  await client.topics.create('wild', { shards: 2, ifNotExists: true });
  await client.topics.create('calm', { ifNotExists: true });
  await client.append('calm', ['before'], firstBatchOf());
  expect((await fill(impatient)).message).toMatch(/Enlarge the disk, or see `logboom status`/);
  if (given.firstDiskMib !== undefined) {
    // The small nodes refuse for their own disks, so only the large one shows that a leader spares its followers.
    const atLarge = cluster.node(1).client({ retry: { attemptsMax: 1 } });
    await eventually(() => expect(atLarge.append('wild', ['x'])).rejects.toThrow(/no majority with free space/));
  }
  if (given.isFilledUp) {
    // On a busy machine the filler may stall, and then take the spare segments that the node has deleted meanwhile.
    cluster.node(1).process.signal('SIGSTOP');
    fillUp(path.join(cluster.node(1).dataDirectory, '..', 'filler'));
    cluster.node(1).process.signal('SIGCONT');
  }

  // Leaders move on full disks, and an interrupted change is finished by asking again.
  const remedy = (): Promise<unknown> =>
    given.remedy === 'delete' ? client.topics.delete('wild') : client.topics.update('wild', { retentionBytes: mib });
  await eventually(() =>
    remedy().catch((error: unknown) => expect(error).toMatchObject({ reason: 'STREAM_NOT_FOUND' })),
  );
  await eventually(async () => {
    expect((await client.cluster.describe()).nodes.map(({ state }) => state)).toEqual(Array(given.nodes).fill('ok'));
  });
  await client.append('calm', ['after'], firstBatchOf());
  expect((await readStream(client, 'calm')).values.map(String)).toEqual(['before', 'after']);
});
