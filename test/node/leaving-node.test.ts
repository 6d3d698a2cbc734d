/** What becomes of the leaderships of a node that is about to stop. */
import { expect, test } from 'vitest';
import { World } from '../../cluster-sim/engine/world.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import { Cluster } from '../../cluster-sim/nodes/cluster.js';
import { Counts } from '../../cluster-sim/report/counts.js';
import { TimeLine } from '../../cluster-sim/report/time-line.js';
import { settleLater } from '../../cluster-sim/simulated-clock.js';
import type { SimulatedNode } from '../../cluster-sim/nodes/simulated-node.js';

const minuteMs = 60_000;

/** Three nodes, as the server runs them, and three partitions, of which each node is to lead one. */
function clusterIn(world: World): Cluster {
  const calm = makePlan(1, 'calm', 0);
  return new Cluster({
    world,
    plan: { ...calm, tickMs: 100, electionTicks: 10 },
    counts: new Counts(),
    timeLine: new TimeLine(false),
    mutant: undefined,
  });
}

test('a node that stops is not given back the leaderships that it has handed over', async () => {
  const world = new World();
  const cluster = clusterIn(world);
  const ledBy = (node: SimulatedNode): number[] =>
    [1, 2, 3].filter((partition) => cluster.leaderOf(partition) === node);
  const work = async (): Promise<void> => {
    for (const node of cluster.nodes) node.start();
    while (!cluster.nodes.every((node) => ledBy(node).length === 1)) await world.sleep(100);
    // All have been there for long enough that leaderships may come back to them.
    await world.sleep(minuteMs);
    const leaving = cluster.nodes.find((node) => node !== cluster.leaderOf(0))!;
    await leaving.memberProgram!.member!.leadership.resign();
    for (const endMs = world.nowMs + minuteMs; world.nowMs < endMs; await world.sleep(100)) {
      expect(ledBy(leaving)).toEqual([]);
    }
  };
  await settleLater(world, work, 10 * minuteMs);
  expect(cluster.verdict.violation).toBeUndefined();
});
