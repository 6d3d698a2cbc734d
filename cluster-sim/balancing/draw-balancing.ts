/** Turns a calm plan into one whose steady producers load the nodes unevenly. */
import { asNodeId } from '../../src/lib/base/ids.js';
import { initialPlacement, initialSlotPattern } from '../../src/core/metadata/index.js';
import { RandomStream } from '../engine/random.js';
import { drawActions } from '../faults/draw-actions.js';
import { streamPlan } from '../faults/draw-weather.js';
import type { ActionKind, Plan } from '../plan.js';
import { storedSeeds } from '../seeds/seeds.js';
import { placedByName } from '../stream-places.js';

/** After the faults, the cluster has this long to find its balance and to show that it keeps it. */
const steadyMs = 75_000;
const streamCount = 6;
const recordBytes = 600;
const failovers: ReadonlySet<ActionKind> = new Set<ActionKind>(['crash', 'power-loss', 'power-loss-all', 'restart']);

export const balancesLoad = (seed: number): boolean =>
  seed % 3 === 1 && !storedSeeds.some((stored) => stored.seed === seed && stored.profile === 'groups');

/** Returns the partitions that each node leads at first, the longest list first. */
function partitionsByLeader(nodeCount: number, partitions: number): number[][] {
  const nodes = Array.from({ length: nodeCount }, (_, index) => ({ id: asNodeId(index + 1), zone: '' }));
  const placement = [...initialPlacement(nodes, initialSlotPattern(partitions), 3)];
  return nodes
    .map(({ id }) => placement.filter(([, [leader]]) => leader === id).map(([partition]) => partition))
    .toSorted((one, other) => other.length - one.length);
}

export function withBalancing(calm: Plan): Plan {
  const random = new RandomStream(calm.seed, 'balancing plan');
  const nodes = random.pick([3, 4, 5, 6]);
  const partitions = random.integer(nodes + 1, 9);
  // The streams crowd into the partitions of two leaders, and in some seeds one of these outweighs all others.
  const busy = partitionsByLeader(nodes, partitions).slice(0, 2).flat();
  const heavy = random.pick([0, 0, 3]);
  const streams = Array.from({ length: streamCount }, (_, index) =>
    placedByName(streamPlan(`busy-${index}`, index < heavy ? (busy[0] as number) : random.pick(busy)), partitions),
  );
  const plan: Plan = {
    ...calm,
    nodes,
    initialVoters: Array.from({ length: nodes }, (_, index) => index + 1),
    partitions,
    tickMs: 300,
    streams,
    clients: {
      ...calm.clients,
      appendsPerSecond: 3 * streamCount,
      producers: streamCount,
      recordBytesMax: recordBytes,
    },
  };
  return {
    ...plan,
    durationMs: calm.durationMs + steadyMs,
    balancing: { faultsUntilMs: calm.durationMs, scale: { sampleMs: 2000, busyLoad: recordBytes, bytesPerAppend: 0 } },
    // Balancing waits while a node is away, so more faults would leave no move to race with.
    actions: drawActions(random, plan)
      .filter(({ kind }) => failovers.has(kind))
      .filter((action, index, all) => action.atMs < calm.durationMs && random.chance(1 / all.length)),
  };
}
