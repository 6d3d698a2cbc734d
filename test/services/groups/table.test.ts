/** The system stream of groups, and retention holds, on three simulated nodes. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { shardName, systemStreams } from '../../../src/lib/base/shards.js';
import type { StreamView } from '../../../src/core/streams/index.js';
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

/** Only this call fails, because a cut in the network would make the cluster move its leaders. */
function failCallsForHolds(cluster: Simulation['cluster']) {
  const outage = { isOn: true, refusals: 0 };
  for (const node of cluster.nodes) {
    const peers = node.memberProgram!.member!.peerCalls;
    const callPeer = peers.call.bind(peers);
    peers.call = (nodeId, method, request) => {
      if (method !== 'group-holds' || !outage.isOn) return callPeer(nodeId, method, request);
      outage.refusals += 1;
      return Promise.reject(new LogboomError('NODE_UNREACHABLE', 'the link is down'));
    };
  }
  return outage;
}

test('a node that has never reached the coordinator deletes nothing, though its own replica knows no hold', () =>
  simulate(async ({ call, world, cluster }) => {
    const outage = failCallsForHolds(cluster);
    await call('UpdateTopic', { name: 't', shards: 3, retentionAgeMs: 1000 });
    for (const shard of [0, 1, 2]) await append(call, shardName('t', shard), 10);
    const firstSeqs = async () => (await call('GetTopic', { name: 't' })).topic?.shards.map(({ firstSeq }) => firstSeq);
    await world.sleep(10_000);
    expect(outage.refusals).toBeGreaterThan(0);
    expect(await firstSeqs()).toContain(0);
    outage.isOn = false;
    await world.sleep(10_000);
    expect(await firstSeqs()).toEqual([10, 10, 10]);
  }));

test('a hold keeps what is not processed, up to its size, also while the coordinator cannot be asked', () =>
  simulate(async ({ call, world, cluster }) => {
    // One in each partition, so that some are led by other nodes than the coordinator.
    await call('UpdateTopic', { name: 't', shards: 3 });
    // Leader balancing must be over, because a node that begins to lead during the outage deletes nothing.
    await world.sleep(20_000);
    const shards = [0, 1, 2];
    const appendToEach = (count: number): Promise<unknown> =>
      Promise.all(shards.map((shard) => append(call, shardName('t', shard), count)));
    const commitEach = (nextSeq: number): Promise<unknown> =>
      Promise.all(shards.map((shard) => commitAlone(call, 'g', { shard, nextSeq })));
    const firstSeqsLater = async (afterMs = 3000): Promise<number[] | undefined> => {
      await world.sleep(afterMs);
      return (await call('GetTopic', { name: 't' })).topic?.shards.map(({ firstSeq }) => firstSeq);
    };
    await appendToEach(10);
    await commitEach(2);
    const bytes = (await call('GetStream', { name: 't' })).stream?.storedBytes;
    await call('UpdateGroup', { group: 'g', hold: { topic: 't', bytes } });
    await call('UpdateTopic', { name: 't', retentionAgeMs: 1000 });
    expect(await firstSeqsLater()).toEqual([2, 2, 2]);
    await commitEach(4);
    expect(await firstSeqsLater()).toEqual([4, 4, 4]);
    await appendToEach(6);
    expect(await firstSeqsLater()).toEqual([6, 6, 6]);
    expect((await call('DescribeGroup', { group: 'g' })).shards[0]).toMatchObject({ lostRecords: 2, lagRecords: 10 });

    const outage = failCallsForHolds(cluster);
    await appendToEach(1);
    expect(await firstSeqsLater(10_000)).toEqual([7, 7, 7]);
    expect(outage.refusals).toBeGreaterThan(0);
    outage.isOn = false;

    expect(await call('UpdateGroup', { group: 'g', hold: { topic: 't', bytes: 0 } })).toEqual({ holds: [] });
    expect(await firstSeqsLater(10_000)).toEqual([17, 17, 17]);
  }));
