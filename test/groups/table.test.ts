/** The system stream of groups, and retention holds, on three simulated nodes. */
import { expect, test } from 'vitest';
import { systemStreams } from '../../src/base/shards.js';
import type { StreamView } from '../../src/streams/index.js';
import { append, checkpointsOf, commitAlone, simulate, type Simulation } from './support.js';

const replicaOf = ({ router, partition }: Simulation): ReturnType<ReturnType<Simulation['router']>['replica']> =>
  router().replica(partition as never);
const streamOf = (simulation: Simulation): StreamView =>
  replicaOf(simulation).machine.streamByName(systemStreams.groups)!;

test('commits of many groups share appends, and survive compactions that run between them', () =>
  simulate(async (simulation) => {
    const { call, failOver, world } = simulation;
    await append(call, 't', 6);
    // More than one chunk of a compaction.
    const groups = Array.from({ length: 100 }, (_, index) => `g ${index}`);
    const metadata = 'm'.repeat(1000);
    await commitAlone(call, 'once', { nextSeq: 1 });
    const before = replicaOf(simulation).lsns.applied;
    await Promise.all(
      groups.map(async (group) => {
        for (let nextSeq = 1; nextSeq <= 5; nextSeq++)
          expect(await commitAlone(call, group, { nextSeq, metadata })).toBe('');
      }),
    );
    expect(replicaOf(simulation).lsns.applied - before).toBeLessThan(100);
    await world.sleep(1000);
    expect(streamOf(simulation).firstSeq).toBeGreaterThan(0);
    await failOver();
    const stored = await Promise.all(['once', ...groups].map((group) => checkpointsOf(call, group)));
    expect(stored).toEqual([[1], ...groups.map(() => [5])]);

    const { nextSeq } = streamOf(simulation);
    await commitAlone(call, 'once', { nextSeq: 1 });
    expect(streamOf(simulation).nextSeq, 'a repeated commit writes nothing').toBe(nextSeq);
  }));

test('a hold keeps what is not processed, up to its size, also while the coordinator cannot be asked', () =>
  simulate(async ({ call, world, cluster, partition, router }) => {
    const shard = router().partitionOf('t') === partition ? 1 : 0;
    const name = ['t', 't#1'][shard]!;
    const firstSeqLater = async (afterMs = 3000): Promise<number | undefined> => {
      await world.sleep(afterMs);
      return (await call('GetStream', { name })).stream?.firstSeq;
    };
    await append(call, name, 10);
    const batchBytes = (await call('GetStream', { name })).stream!.storedBytes / 10;
    await commitAlone(call, 'g', { shard, nextSeq: 2 });
    await call('UpdateGroup', { group: 'g', hold: { topic: 't', bytes: 10 * batchBytes } });
    await call('UpdateTopic', { name: 't', retentionAgeMs: 1000 });
    expect(await firstSeqLater()).toBe(2);
    await commitAlone(call, 'g', { shard, nextSeq: 4 });
    expect(await firstSeqLater()).toBe(4);

    await append(call, name, 6);
    expect(await firstSeqLater()).toBe(6);
    const { shards } = await call('DescribeGroup', { group: 'g' });
    expect(shards[shard]).toMatchObject({ lostRecords: 2, lagRecords: 10 });

    // The shard's leader alone is cut off from the coordinator, so both keep their quorums.
    const coordinator = cluster.leaderOf(partition)!;
    const leader = cluster.nodes.find((node) => node !== coordinator)!;
    const ofShard = router().partitionOf(name);
    if (cluster.leaderOf(ofShard) !== leader) await call('TransferLeadership', { partition: ofShard, node: leader.id });
    await world.sleep(2000);
    const heal = cluster.network.cut([
      { from: leader.id, to: coordinator.id },
      { from: coordinator.id, to: leader.id },
    ]);
    const { api } = leader.memberProgram!.server!;
    await append((method, request) => api.call(method, request, {}), name, 1);
    await world.sleep(15_000);
    expect([cluster.leaderOf(partition)?.id, cluster.leaderOf(ofShard)?.id]).toEqual([coordinator.id, leader.id]);
    expect((await api.call('GetStream', { name }, {})).stream?.firstSeq).toBe(7);
    heal();

    await world.sleep(3000);
    expect(await call('UpdateGroup', { group: 'g', hold: { topic: 't', bytes: 0 } })).toEqual({ holds: [] });
    expect(await firstSeqLater(10_000)).toBe(17);
  }));
