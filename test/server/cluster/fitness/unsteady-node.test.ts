/** Nodes that keep dropping out, in a simulated cluster whose partitions are idle. */
import { expect, test } from 'vitest';
import type { World } from '../../../../cluster-sim/engine/world.js';
import type { Cluster } from '../../../../cluster-sim/nodes/cluster.js';
import type { SimulatedNode } from '../../../../cluster-sim/nodes/simulated-node.js';
import { apiOf, besides, simulate, transfer } from '../support/simulate.js';

const leads = (node: SimulatedNode) => node.manager!.replicas.some(({ isLeader }) => isLeader);
const unsteady = ({ nodes }: Cluster) =>
  nodes
    .filter((node) => node.memberProgram?.member?.leadership.fitness.causes.some(({ code }) => code === 'UNSTEADY'))
    .map(({ id }) => id);

async function cutOff(cluster: Cluster, world: World, { id }: SimulatedNode, forMs: number, from = cluster.nodes) {
  const pairs = from.flatMap((other) => [
    { from: id, to: other.id },
    { from: other.id, to: id },
  ]);
  const heal = cluster.network.cut(pairs.filter((pair) => pair.from !== pair.to));
  await world.sleep(forMs);
  heal();
}

const faults = {
  cut: cutOff,
  crash: async (_: Cluster, world: World, node: SimulatedNode, forMs: number) => {
    node.crash('process', forMs);
    await world.sleep(forMs);
  },
};

test.for<[keyof typeof faults, number, number, number]>([
  ['cut', 2000, 4000, 2],
  ['cut', 3000, 12_000, 2],
  ['cut', 20_000, 50_000, 3],
  ['crash', 100, 20_000, 2],
  ['crash', 5000, 20_000, 2],
])(
  'a metadata leader with a %s of %i ms after every %i ms leads in %i of them at most',
  ([fault, downMs, upMs, most]) =>
    simulate(async (cluster, world) => {
      const odd = cluster.leaderOf(0)!;
      let lost = 0;
      for (let outage = 0; outage < 5; outage++) {
        if (leads(odd)) lost += 1;
        await faults[fault](cluster, world, odd, downMs);
        await world.sleep(upMs);
      }
      expect(lost).toBeLessThanOrEqual(most);
      expect(unsteady(cluster)).toEqual([odd.id]);
      const { findings } = await apiOf(besides(cluster, odd)).call('Diagnose', {}, {});
      expect(findings.filter(({ code }) => code === 'NODE_UNFIT')).toMatchObject([
        { severity: 'note', nodes: [odd.id], details: { causes: 'UNSTEADY' } },
      ]);
      await world.sleep(most === 2 ? 45_000 : 90_000);
      expect(cluster.leaderOf(0)?.id).toBe(odd.id);
    }),
);

test('a node stays unsteady through a restart of the metadata leader, and leads where an operator puts it', () =>
  simulate(async (cluster, world) => {
    const odd = cluster.leaderOf(1)!;
    for (let outage = 0; outage < 5; outage++) {
      await cutOff(cluster, world, odd, 3000);
      await world.sleep(4000);
      if (outage === 1) cluster.leaderOf(0)!.restart(500);
      await world.sleep(8000);
      if (outage > 0) expect(leads(odd)).toBe(false);
    }
    await transfer(cluster, 1, odd.id);
    await world.sleep(5000);
    expect([unsteady(cluster), cluster.leaderOf(1)?.id]).toEqual([[odd.id], odd.id]);
  }));

test('clean restarts cost no wait, and end one', () =>
  simulate(async (cluster, world) => {
    const node = cluster.leaderOf(1)!;
    for (let outage = 0; outage < 2; outage++) {
      await cutOff(cluster, world, node, 3000);
      await world.sleep(5000);
    }
    expect(unsteady(cluster)).toEqual([node.id]);
    for (let restart = 0; restart < 3; restart++) {
      node.restart(3000);
      await world.sleep(20_000);
      expect(cluster.leaderOf(1)?.id).toBe(node.id);
    }
  }));

test('one bad link, or outages of the whole network, make no node unsteady', () =>
  simulate(async (cluster, world) => {
    const [one, other] = cluster.nodes as [SimulatedNode, SimulatedNode];
    const outages = [
      () => cutOff(cluster, world, one, 3000, [other]),
      () => Promise.all(cluster.nodes.map((node) => cutOff(cluster, world, node, 3000))),
    ];
    for (const outage of outages) {
      for (let round = 0; round < 3; round++) {
        await outage();
        await world.sleep(5000);
        expect(unsteady(cluster)).toEqual([]);
      }
    }
  }));

test('two unsteady nodes do not outvote the steady one, and lead once it is gone', () =>
  simulate(async (cluster, world) => {
    const [steady, ...odd] = cluster.nodes as [SimulatedNode, SimulatedNode, SimulatedNode];
    for (const node of [...odd, ...odd]) {
      await cutOff(cluster, world, node, 3000);
      await world.sleep(4000);
    }
    expect(unsteady(cluster)).toEqual(odd.map(({ id }) => id));
    expect(odd.some(leads)).toBe(false);
    steady.crash('process', 60_000);
    await world.sleep(5000);
    for (const partition of [0, 1]) expect(odd).toContain(cluster.leaderOf(partition));
  }));

test('the complaint of a peer that has died keeps no node unsteady', () =>
  simulate(async (cluster, world) => {
    const [odd, dying] = cluster.nodes as [SimulatedNode, SimulatedNode];
    for (let outage = 0; outage < 2; outage++) {
      await cutOff(cluster, world, odd, 3000);
      await world.sleep(5000);
    }
    expect(unsteady(cluster)).toEqual([odd.id]);
    dying.crash('process', 600_000);
    await world.sleep(45_000);
    expect(unsteady(cluster)).toEqual([]);
  }));
