/** The ways in which one node's clock is wrong. checkers/clock-checker.ts judges what follows. */
import type { SimulatedNode } from '../nodes/simulated-node.js';
import type { Action, Plan } from '../plan.js';
import type { Defect, DefectParts } from './defect.js';

const hourMs = 3_600_000;
const errorsMs = [-9 * hourMs, -120_000, 120_000, 9 * hourMs, 365 * 24 * hourMs];
const downMs = 8000;
const transferEveryMs = 2001;

export const clockDefects: readonly Defect[] = [
  {
    name: 'clock is wrong from a start',
    required: ['seconds with an outvoted clock'],
    adapt: withExposedRecords,
    spoil: (parts) => {
      const { node, random } = parts;
      if (random.chance(0.5)) for (const other of largestMinority(parts)) other.crash('process', downMs);
      node.crash('power', random.between(10, 1000));
      return jump(node, random.pick(errorsMs));
    },
  },
  {
    name: 'clock jumps or races',
    adapt: withExposedRecords,
    spoil: (parts) => {
      const { node, random } = parts;
      if (random.chance(0.3)) for (const other of largestMinority(parts)) other.crash('process', downMs);
      return random.chance(0.3) ? race(parts) : jump(node, random.pick(errorsMs));
    },
  },
  {
    name: 'clock is ahead, and no majority can tell',
    adapt: withExposedRecords,
    spoil: (parts) => {
      const late = largestMinority(parts);
      for (const node of parts.cluster.nodes) node.crash('power', late.includes(node) ? downMs : 100);
      return jump(parts.node, 9 * hourMs);
    },
  },
];

/** Records expire after an hour, and the bad node is handed every leadership again and again. */
export function withExposedRecords(plan: Plan): Plan {
  const { badNode, durationMs, partitions, streams } = plan;
  if (badNode === undefined) return plan;
  const actions: Action[] = [...plan.actions];
  for (let atMs = badNode.atMs - 500; atMs < durationMs; atMs += transferEveryMs) {
    for (let partition = 1; partition <= partitions; partition += 1)
      actions.push({ atMs, kind: 'transfer-leader', partition, to: badNode.node });
  }
  return {
    ...plan,
    maintenanceMs: 500,
    streams: streams.map((stream) => ({ ...stream, retentionAgeMs: hourMs })),
    actions: actions.sort((one, other) => one.atMs - other.atMs),
  };
}

/** Without these nodes the cluster still has a quorum, but its sound clocks are no majority. */
function largestMinority({ cluster, node, random }: DefectParts): SimulatedNode[] {
  const others = cluster.nodes.filter((other) => other !== node);
  return random.shuffled(others).slice(0, others.length / 2);
}

function jump({ clock }: SimulatedNode, byMs: number): () => void {
  clock.jumpWall(byMs);
  return () => clock.jumpWall(-byMs);
}

/** The clock runs away in steps of which none counts as a jump. */
function race({ cluster, node, random }: DefectParts): () => void {
  const stepMs = random.pick([-1000, 1000]);
  let errorMs = 0;
  const step = (): void => {
    if (!cluster.faultsOn) return;
    node.clock.jumpWall(stepMs);
    errorMs += stepMs;
    cluster.world.after(100, step);
  };
  step();
  return () => node.clock.jumpWall(-errorMs);
}
