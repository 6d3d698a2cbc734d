/** Diagnose on simulated nodes that are cut off from each other, or behind. */
import { expect, test } from 'vitest';
import { World } from '../../../../cluster-sim/engine/world.js';
import { makePlan } from '../../../../cluster-sim/faults/make-plan.js';
import { Cluster } from '../../../../cluster-sim/nodes/cluster.js';
import type { SimulatedNode } from '../../../../cluster-sim/nodes/simulated-node.js';
import { Counts } from '../../../../cluster-sim/report/counts.js';
import { TimeLine } from '../../../../cluster-sim/report/time-line.js';
import { settleLater } from '../../../../cluster-sim/simulated-clock.js';
import { encodeRecordSet, textRecord } from '../../../core/streams/support/records.js';

async function simulate(work: (cluster: Cluster, world: World) => Promise<void>) {
  const world = new World();
  const calm = makePlan(1, 'calm', 0);
  // The log is not trimmed, so a slow follower catches up from it.
  const plan = { ...calm, tickMs: 100, electionTicks: 10, snapshots: { ...calm.snapshots!, delayMs: 600_000 } };
  const cluster = new Cluster({ world, plan, counts: new Counts(), timeLine: new TimeLine(false), mutant: undefined });
  const run = async () => {
    for (const node of cluster.nodes) node.start();
    await world.sleep(30_000);
    await work(cluster, world);
  };
  // A violation stops the world, so it is the cause if the work does not end.
  await settleLater(world, run, 30 * 60_000).finally(() => expect(cluster.verdict.violation).toBeUndefined());
}

const apiOf = (node: SimulatedNode) => node.memberProgram!.server!.api;
const aboutNetwork = async (node: SimulatedNode) =>
  (await apiOf(node).call('Diagnose', {}, {})).findings.filter(({ code }) => /^(PEER|NODE|REPLICA|NO)_/.test(code));

test('every node names a cut, of all ports or of gRPC alone, until it heals', () =>
  simulate(async (cluster, world) => {
    const cutAll = () =>
      cluster.network.cut([
        { from: 1, to: 2 },
        { from: 2, to: 1 },
      ]);
    const cutGrpc = () => cluster.sockets.block((from, to) => from === 2 && to === 1);
    for (const cut of [cutAll, cutGrpc]) {
      const heal = cut();
      await world.sleep(30_000);
      for (const node of cluster.nodes)
        expect(await aboutNetwork(node)).toMatchObject([{ code: 'PEER_DISCONNECTED', nodes: [1, 2] }]);
      heal();
      await world.sleep(30_000);
      for (const node of cluster.nodes) expect(await aboutNetwork(node)).toEqual([]);
    }
  }));

test('a follower on a slow link is named with its lag, and catches up at about the stated time', () =>
  simulate(async (cluster, world) => {
    const { name, partition } = cluster.plan.streams[0]!;
    const leader = cluster.leaderOf(partition);
    const [away, third] = cluster.nodes.filter((node) => node !== leader);
    await apiOf(leader).call('CreateStream', { name }, {});
    await world.sleep(2000);
    // The follower needs about 100 seconds for the 2 MB.
    cluster.network.slow(leader.id, away.id, 1, 20);
    const appendedMs: number[] = [];
    const batch = { records: encodeRecordSet([textRecord('x'.repeat(5000))]) };
    while (appendedMs.length < 400) {
      await apiOf(leader).call('Append', { stream: name, batch }, {});
      appendedMs.push(world.nowMs);
    }
    await world.sleep(40_000);
    const { code, nodes, partitions, details } = (await aboutNetwork(third))[0]!;
    expect({ code, nodes, partitions }).toEqual({ code: 'REPLICA_LAGGING', nodes: [away.id], partitions: [partition] });
    const lacked = appendedMs.slice(-Number(details['lag_entries']));
    expect(Math.abs(Number(details['lag_ms']) - (world.nowMs - lacked[0]!))).toBeLessThan(3000);
    expect(Number(details['lag_bytes']) / (5000 * lacked.length)).toBeCloseTo(1, 1);
    const catchUpMs = Number(details['catch_up_ms']);
    await world.sleep(0.5 * catchUpMs);
    expect(await aboutNetwork(third)).toMatchObject([{ code }]);
    await world.sleep(catchUpMs);
    expect(await aboutNetwork(third)).toEqual([]);
  }));
