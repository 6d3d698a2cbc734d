/** Runs a test on a few simulated nodes without faults or clients. */
import { expect } from 'vitest';
import { World } from '../../../../cluster-sim/engine/world.js';
import { makePlan } from '../../../../cluster-sim/faults/make-plan.js';
import { Cluster } from '../../../../cluster-sim/nodes/cluster.js';
import type { SimulatedNode } from '../../../../cluster-sim/nodes/simulated-node.js';
import type { Plan } from '../../../../cluster-sim/plan.js';
import { Counts } from '../../../../cluster-sim/report/counts.js';
import { TimeLine } from '../../../../cluster-sim/report/time-line.js';
import { settleLater } from '../../../../cluster-sim/simulated-clock.js';

export async function simulate(
  work: (cluster: Cluster, world: World) => Promise<void>,
  more: Partial<Plan> = {},
): Promise<void> {
  const world = new World();
  const plan = { ...makePlan(1, 'calm', 0), tickMs: 100, electionTicks: 10, ...more };
  const cluster = new Cluster({ world, plan, counts: new Counts(), timeLine: new TimeLine(false), mutant: undefined });
  const run = async (): Promise<void> => {
    for (const node of cluster.nodes) node.start();
    await world.sleep(30_000);
    await work(cluster, world);
  };
  await settleLater(world, run, 30 * 60_000);
  expect(cluster.verdict.violation).toBeUndefined();
}

export const apiOf = (node: SimulatedNode) => node.memberProgram!.server!.api;
export const besides = (cluster: Cluster, node: SimulatedNode | undefined) =>
  cluster.nodes.find((other) => other !== node)!;
export const transfer = (cluster: Cluster, partition: number, node: number) =>
  apiOf(cluster.leaderOf(partition)!).call('TransferLeadership', { partition, node }, {});
