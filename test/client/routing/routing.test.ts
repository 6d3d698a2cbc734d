import { createServer } from 'node:net';
import type { AddressInfo, Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { isLogboomError, LogboomClient, LogboomError, noLogger } from '../../../src/client/index.js';
import type { ClientOptions } from '../../../src/client/index.js';
import { ClusterMap } from '../../../src/client/routing/cluster-map.js';
import { ClientError } from '../../../src/client/common/errors.js';
import { MapRefresh } from '../../../src/client/routing/map-refresh.js';
import type { DescribeClusterResponse as ClusterDescription } from '../../../src/lib/proto/generated/logboom/v1/cluster.js';
import { Routes } from '../../../src/client/routing/routes.js';
import { Suspects } from '../../../src/client/routing/suspects.js';
import { FakeCluster } from '../fake-cluster.js';
import { Refusal } from '../fake-server.js';
import { isSoak } from '../../support/rounds.js';

const retry = { attemptsMax: 6, initialDelayMs: 5, delayMsMax: 20 };
let cluster: FakeCluster;
let client: LogboomClient;

const connect = (options: ClientOptions = {}): LogboomClient =>
  (client = new LogboomClient({ address: cluster.nodes[0]!.address, codec: 'none', retry, ...options }));

/** The table is known, and the leader has answered. */
async function known(): Promise<void> {
  await client.cluster.describe();
  await (await client.appender('s')).close();
}

beforeEach(async () => {
  cluster = await FakeCluster.start();
  cluster.nodes[0]!.add('s');
  connect();
});
afterEach(async () => {
  await client.close().catch(() => {});
  await cluster.stop();
});

describe('requests', () => {
  test('go to the leader once the table is known, also when only another node was named', async () => {
    cluster.leader = 2;
    await known();
    for (let count = 0; count < 5; count++) await client.streams.get('s');
    await client.append('s', ['a']);
    expect(cluster.counts('GetStream')).toEqual([0, 0, 5]);
    expect(cluster.counts('Append')).toEqual([0, 0, 1]);
  });

  test('go to the node that the client is connected to when any replica may answer', async () => {
    cluster.leader = 2;
    await known();
    await client.append('s', ['a', 'b', 'c', 'd', 'e']);
    await client.streams.get('s', { stale: true });
    const seqs: number[] = [];
    for await (const { seq } of client.read('s', { minLsn: 5 })) seqs.push(seq);
    expect(seqs).toEqual([0, 1, 2, 3, 4]);
    expect([cluster.counts('GetStream'), cluster.counts('Read')]).toEqual([
      [1, 0, 0],
      [2, 0, 0],
    ]);
    // The second page must not be older than the first.
    const reads = cluster.nodes[0]!.requests.filter(({ method }) => method === 'Read');
    expect(reads.map(({ request }) => (request as { bound: { atLeastLsn: number } }).bound.atLeastLsn)).toEqual([
      5, 103,
    ]);
    await expect(client.readPage('s', { minLsn: 5, stale: true })).rejects.toThrow(RangeError);
  });

  test('go to another node when the replica of the first one is too far behind', async () => {
    await known();
    const [first] = cluster.nodes;
    first!.before = (method) => {
      if (method === 'Read') throw new Refusal('REPLICA_LAGGING');
    };
    await client.append('s', ['a']);
    expect(await client.readPage('s', { minLsn: 5 })).toMatchObject({ recordCount: 1 });
    expect(cluster.counts('Read')).toEqual([1, 1, 0]);
  });

  test('do not wait for the table: the first one goes to any node', async () => {
    cluster.leader = 2;
    for (const node of cluster.nodes) {
      const check = node.before;
      node.before = (method, request, count) =>
        method === 'DescribeCluster' ? new Promise(() => {}) : check(method, request, count);
    }
    expect((await client.streams.get('s')).name).toBe('s');
    expect(cluster.counts('GetStream')).toEqual([1, 0, 0]);
  });

  test('fail with the error of the node that was asked first when no node has a majority', async () => {
    for (const [index, node] of cluster.nodes.entries()) {
      const hint = { partition: '1', leader_address: cluster.nodes[(index + 1) % 3]!.address };
      node.cluster = () => ({});
      node.before = (method) => {
        if (method === 'GetStream')
          throw new Refusal('NOT_LEADER', { ...hint, no_majority: 'all', node: String(index) });
      };
    }
    connect({ addresses: cluster.addresses(), retry: { ...retry, attemptsMax: 2 } });
    await expect(client.streams.get('s')).rejects.toMatchObject({ facts: { node: '0' } });
    expect(cluster.counts('GetStream')).toEqual([1, 1, 0]);
  });

  test('follow the hint of a node that refuses, and remember it', async () => {
    cluster.told = () => undefined;
    cluster.leader = 1;
    await client.cluster.describe();
    cluster.refuses = true;
    for (let count = 0; count < 3; count++) await client.streams.get('s');
    expect(cluster.counts('GetStream')).toEqual([1, 3, 0]);
  });

  test('follow the hint of a node that refuses, also without a table', async () => {
    for (const node of cluster.nodes) node.cluster = () => ({});
    cluster.leader = 2;
    cluster.refuses = true;
    connect({ addresses: cluster.addresses() });
    for (let count = 0; count < 3; count++) await client.streams.get('s');
    expect(cluster.counts('GetStream')).toEqual([1, 0, 3]);
  });

  test('turn to any other node when the hint leads to a dead one', async () => {
    cluster.leader = 1;
    await known();
    await cluster.nodes[1]!.stop();
    cluster.nodes[0]!.before = (method, _request, count) => {
      if (method === 'GetStream' && count === 1)
        throw new Refusal('NOT_LEADER', { leader_address: cluster.nodes[1]!.address });
    };
    expect((await client.streams.get('s')).name).toBe('s');
    expect((await client.streams.get('s')).name).toBe('s');
  });

  test('end when nodes name each other', async () => {
    cluster.told = () => undefined;
    await client.cluster.describe();
    for (const [index, node] of cluster.nodes.entries()) {
      node.before = (method) => {
        if (method === 'DescribeCluster') return;
        throw new Refusal('NOT_LEADER', { leader_address: cluster.nodes[(index + 1) % 2]!.address });
      };
    }
    await expect(client.streams.get('s')).rejects.toSatisfy((error) => isLogboomError(error, 'NOT_LEADER'));
    const counts = cluster.counts('GetStream');
    expect(counts[0]! + counts[1]! + counts[2]!).toBe(retry.attemptsMax);
  });

  test('that end in vain tell what a node has said, rather than that others are gone', async () => {
    cluster.nodes[2]!.before = (method) => {
      if (method !== 'DescribeCluster') throw new Refusal('NOT_LEADER');
    };
    await Promise.all([cluster.nodes[0]!.stop(), cluster.nodes[1]!.stop()]);
    connect({ addresses: cluster.addresses() });
    await expect(client.streams.get('s')).rejects.toSatisfy((error) => isLogboomError(error, 'NOT_LEADER'));
  });

  test('of a node alone stay at the address that was given, whatever it advertises', async () => {
    const [alone] = cluster.nodes;
    alone!.cluster = () => ({
      nodes: [{ id: 1, advertisedAddresses: ['198.51.100.1:7400'] }],
      slotPartitions: [1],
      leaders: [{ partition: 1, node: 1, term: 3 }],
    });
    await client.cluster.describe();
    for (let count = 0; count < 3; count++) await client.streams.get('s');
    expect(alone!.count('GetStream')).toBe(3);
    expect(client.address).toBe(alone!.address);
  });

  test('are taken from a leader that stands still to the one that leads by then', async () => {
    cluster.leader = 1;
    await known();
    const stands = cluster.nodes[1]!;
    stands.before = (): Promise<void> => new Promise(() => {});
    cluster.leader = 2;
    cluster.term = 2;
    // Not taken from it, the call would end at its deadline.
    expect((await client.streams.get('s', { deadlineMs: 60_000 })).name).toBe('s');
    expect(stands.count('GetStream')).toBe(1);
  });

  test('are not risked on an address that nobody has reached from here', async () => {
    const accepted: Socket[] = [];
    const silent = createServer((socket) => void accepted.push(socket)).listen(0, '127.0.0.1');
    await new Promise((resolve) => silent.once('listening', resolve));
    const { port } = silent.address() as AddressInfo;
    cluster.leader = 1;
    const describeCluster = cluster.nodes[0]!.cluster;
    cluster.nodes[0]!.cluster = () => {
      const description = describeCluster() as { nodes: { id: number; advertisedAddresses: string[] }[] };
      description.nodes[1]!.advertisedAddresses = [`127.0.0.1:${port}`];
      return description;
    };
    await client.cluster.describe();
    const startedMs = performance.now();
    for (let count = 0; count < 20; count++) await client.append('s', ['not to be sent twice']);
    if (isSoak) expect(performance.now() - startedMs).toBeLessThan(15_000);
    expect(cluster.counts('Append')).toEqual([20, 0, 0]);
    expect(accepted.length).toBeLessThan(3);
    for (const socket of accepted) socket.destroy();
    silent.close();
  });

  test('that cannot be sent twice go to a node that answers, not to one that stands still from the beginning', async () => {
    await client.close();
    connect({ addresses: cluster.addresses() });
    cluster.nodes[0]!.before = (): Promise<void> => new Promise(() => {});
    await client.streams.create('t', { deadlineMs: 60_000 });
    expect(cluster.counts('CreateStream')).toEqual([0, 1, 0]);
  });

  test('wait for a node that is only slow', async () => {
    await client.cluster.describe();
    cluster.nodes[0]!.before = async (method) => {
      if (method === 'GetStream') await new Promise((resolve) => setTimeout(resolve, 2500));
    };
    expect((await client.streams.get('s')).name).toBe('s');
    expect(cluster.counts('GetStream')).toEqual([1, 0, 0]);
  });
});

describe('appenders', () => {
  test('send to the leader from the first batch on', async () => {
    cluster.leader = 1;
    const appender = await client.appender('s');
    await appender.append('a');
    expect(cluster.counts('AppendSession')).toEqual([0, 1, 0]);
  });

  test('move to another leader between batches, without loss or repeat', async () => {
    const appender = await client.appender('s');
    const values = Array.from({ length: 300 }, (_, index) => `v${index}`);
    for (const [index, value] of values.entries()) {
      const stored = appender.append(value);
      if (index === 100) {
        cluster.leader = 2;
        cluster.term = 2;
        await client.cluster.describe();
      }
      if (index % 10 === 0) await stored;
      else stored.catch(() => {});
    }
    await appender.close();
    expect(cluster.nodes[0]!.values('s')).toEqual(values);
    const before = cluster.nodes[2]!.count('AppendSession');
    expect(before).toBeGreaterThan(0);
  });

  test('survive leaders that die one after another, with no loss, no repeat, and in order', async () => {
    const appender = await client.appender('s');
    const values: string[] = [];
    for (let round = 0; round < 4; round++) {
      const dying = cluster.nodes[cluster.leader]!;
      for (let count = 0; count < 50; count++) {
        values.push(`${round}-${count}`);
        appender.enqueue(values.at(-1)!);
        if (count === 20) await appender.flush();
        if (count === 30) await dying.stop();
      }
      cluster.leader = (cluster.leader + 1) % 3;
      cluster.term += 1;
      await appender.flush();
      await dying.start();
    }
    await appender.close();
    expect(cluster.nodes[0]!.values('s')).toEqual(values);
  });

  test('are taken from a leader that stands still', async () => {
    cluster.leader = 1;
    const appender = await client.appender('s');
    await appender.append('a');
    cluster.nodes[1]!.before = (): Promise<void> => new Promise(() => {});
    cluster.leader = 2;
    cluster.term = 2;
    await appender.append('b');
    await appender.append('c');
    expect(cluster.nodes[0]!.values('s')).toEqual(['a', 'b', 'c']);
    await appender.close();
  });
});

describe('tails', () => {
  test('go on at another node when the leader dies', async () => {
    cluster.leader = 1;
    await client.append('s', ['a']);
    const seen: string[] = [];
    for await (const record of client.tail('s', { fromSeq: 0 })) {
      seen.push(record.text);
      if (seen.length === 1) {
        await cluster.nodes[1]!.stop();
        cluster.leader = 2;
        cluster.term = 2;
        await client.append('s', ['b', 'c'], { producer: { id: 'p', firstRecordNumber: 0 } });
      }
      if (seen.length === 3) break;
    }
    expect(seen).toEqual(['a', 'b', 'c']);
    expect(cluster.nodes[1]!.count('Tail')).toBe(1);
  });
});

const description = (leaders: ClusterDescription['leaders'], clusterId = 'c', table: object = {}): ClusterDescription =>
  ({
    clusterId,
    tableVersion: 0,
    nodes: [1, 2, 3].map((id) => ({ id, advertisedAddresses: [`node:${id}`] })),
    slotPartitions: [7],
    answeredBy: 1,
    limits: undefined,
    leaders,
    ...table,
  }) as unknown as ClusterDescription;

describe('an advertised address at which another cluster answers', () => {
  function belongsTo(clusterId: string, index: number): void {
    const node = cluster.nodes[index]!;
    const described = node.cluster() as object;
    node.cluster = () => ({ ...described, clusterId });
  }

  test('gets no append, although it is that of the leader, and the next in turn when the configured node stops', async () => {
    cluster.leader = 1;
    belongsTo('other', 1);
    await known();
    await client.append('s', ['a']);
    await cluster.nodes[0]!.stop();
    await client.streams.get('s');
    await client.append('s', ['b']);
    expect(cluster.counts('Append')).toEqual([1, 0, 1]);
    expect(cluster.nodes[1]!.requests.filter(({ method }) => method !== 'DescribeCluster')).toEqual([]);
  });

  test('costs no error when it refuses an append', async () => {
    cluster.leader = 1;
    await known();
    cluster.nodes[1]!.before = () => {
      throw new Refusal('CLUSTER_MISMATCH', { outcome: 'not-sent' });
    };
    await client.append('s', ['a']);
    expect(cluster.counts('Append')).toEqual([1, 1, 0]);
  });

  test('is used once that cluster answers at the configured address too, as after a restore', async () => {
    await known();
    cluster.leader = 1;
    for (const index of [0, 1, 2]) belongsTo('restored', index);
    await known();
    await client.append('s', ['a']);
    expect(cluster.counts('Append')).toEqual([0, 1, 0]);
  });
});

describe('what is known of the cluster', () => {
  test('an older answer does not replace a newer one', () => {
    const map = new ClusterMap();
    map.learn(description([{ partition: 7, node: 2, term: 5 }]));
    map.learn(description([{ partition: 7, node: 1, term: 4 }]));
    expect(map.leaderOf(map.partitionOf('any'))).toBe('node:2');
    map.learn(description([]));
    expect(map.leaderOf(7)).toBe('node:2');
    map.learn(description([{ partition: 7, node: 3, term: 6 }]));
    expect(map.leaderOf(7)).toBe('node:3');
  });

  test('a node that was cut off does not put an old table back; who leads, it may know all the same', () => {
    const map = new ClusterMap();
    const nodes = [1, 4].map((id) => ({ id, advertisedAddresses: [`node:${id}`] }));
    map.learn(description([], 'c', { tableVersion: 9, nodes, slotPartitions: [8] }));
    for (const tableVersion of [8, 0]) {
      map.learn(description([{ partition: 8, node: 4, term: 5 }], 'c', { tableVersion }));
      expect([map.addresses, map.partitionOf('any'), map.leaderOf(8)]).toEqual([['node:1', 'node:4'], 8, 'node:4']);
    }
    map.learn(description([], 'c', { tableVersion: 10 }));
    expect([map.addresses, map.partitionOf('any')]).toEqual([['node:1', 'node:2', 'node:3'], 7]);
    // Another cluster counts its tables anew.
    map.learn(description([], 'other', { tableVersion: 1, nodes, slotPartitions: [8] }));
    expect(map.partitionOf('any')).toBe(8);
  });

  test('another cluster at the same addresses begins anew', () => {
    const map = new ClusterMap();
    map.learn(description([{ partition: 7, node: 2, term: 5 }]));
    map.learn(description([{ partition: 7, node: 1, term: 1 }], 'other'));
    expect(map.leaderOf(7)).toBe('node:1');
  });

  test('an address that fails is left alone for a time that doubles, and is tried again', () => {
    let nowMs = 0;
    const routes = new Routes(['node:1'], new Suspects(() => nowMs));
    routes.learn(description([{ partition: 7, node: 2, term: 5 }]));
    const lost = new ClientError('CONNECTION_LOST', '');
    expect(routes.route('any').address).toBe('node:1');
    expect(routes.unprovenLeader(routes.route('any'))).toBe('node:2');
    routes.answered('node:2');
    expect(routes.route('any').address).toBe('node:2');
    expect(routes.failed(routes.route('any'), lost)).toBe(true);
    for (const forMs of [500, 1000, 2000, 4000, 8000, 10_000, 10_000]) {
      nowMs += forMs - 1;
      expect(routes.route('any').address).toBe('node:1');
      expect(routes.unprovenLeader(routes.route('any'))).toBeUndefined();
      nowMs += 1;
      expect(routes.unprovenLeader(routes.route('any'))).toBe('node:2');
      routes.failed({ address: 'node:2', partition: 7 }, lost);
    }
  });

  test.each([
    ['is dead', new ClientError('UNREACHABLE', '')],
    ['names it in return', new LogboomError('NOT_LEADER', '', { facts: { leader_address: 'isolated' } })],
  ])('requests get past an isolated node that names a former leader, which %s', (_, ofFormer) => {
    const routes = new Routes(['isolated', 'healthy', 'former'], new Suspects(() => 0));
    routes.failed(routes.route(), new LogboomError('NOT_LEADER', '', { facts: { leader_address: 'former' } }));
    expect(routes.route().address).toBe('former');
    routes.failed(routes.route(), ofFormer);
    expect(routes.route().address).toBe('healthy');
  });

  test('after a deadline has passed, the next request goes to another node that was given or has answered', () => {
    const routes = new Routes(['node:1', 'node:2'], new Suspects(() => 0));
    routes.learn(description([]));
    const next = (): string => {
      routes.failed(routes.route(), new LogboomError('DEADLINE_EXCEEDED', ''));
      return routes.route().address;
    };
    expect([next(), next()]).toEqual(['node:2', 'node:1']);
    routes.answered('node:3');
    expect([next(), next()]).toEqual(['node:2', 'node:3']);
  });

  test('refusals that another node would repeat change nothing', () => {
    const routes = new Routes(['node:1'], new Suspects(() => 0));
    routes.learn(description([{ partition: 7, node: 2, term: 5 }]));
    routes.answered('node:2');
    expect(routes.failed(routes.route('any'), new LogboomError('QUEUE_FULL', ''))).toBe(false);
    expect(routes.failed(routes.route('any'), new LogboomError('STREAM_NOT_FOUND', ''))).toBe(false);
    expect(routes.route('any').address).toBe('node:2');
  });

  test('is asked for at a bounded rate, one question at a time', async () => {
    let nowMs = 100_000;
    const describeNode = vi.fn((_address: string) => Promise.resolve(description([])));
    const routes = new Routes(['node:1'], new Suspects(() => nowMs));
    const refresh = new MapRefresh({ routes, logger: noLogger, describe: describeNode, nowMs: () => nowMs });
    const asked: number[] = [];
    for (let step = 0; step < 2000; step++) {
      nowMs += 10;
      const before = describeNode.mock.calls.length;
      refresh.used(true);
      refresh.used(true);
      if (describeNode.mock.calls.length > before) asked.push(nowMs - 100_000);
      await Promise.resolve();
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(asked.slice(0, 6)).toEqual([10, 210, 610, 1410, 3010, 6210]);
    expect(describeNode.mock.calls.length).toBeLessThan(9);
  });

  test('grows old after ten seconds, and not before', async () => {
    let nowMs = 0;
    const describeNode = vi.fn((_address: string) => Promise.resolve(description([])));
    const routes = new Routes(['node:1'], new Suspects(() => nowMs));
    const refresh = new MapRefresh({ routes, logger: noLogger, describe: describeNode, nowMs: () => nowMs });
    const asked: number[] = [];
    for (nowMs = 0; nowMs < 25_000; nowMs += 1000) {
      const before = describeNode.mock.calls.length;
      refresh.used(false);
      if (describeNode.mock.calls.length > before) asked.push(nowMs);
      await new Promise((resolve) => setImmediate(resolve));
    }
    expect(asked).toEqual([0, 11_000, 22_000]);
  });
});
