/** Turns a plan of `swarm` into one in which all nodes but one are sound. */
import { RandomStream } from '../engine/random.js';
import type { ActionKind, Plan } from '../plan.js';
import type { Defect } from './defect.js';
import { defects } from './defects.js';

/** These faults make a node silent or late, but never wrong. */
const harmless: ReadonlySet<ActionKind> = new Set<ActionKind>([
  'cut',
  'slow-link',
  'crash',
  'power-loss',
  'power-loss-all',
  'restart',
  'pause',
  'flush',
  'transfer-leader',
  'trim-log',
]);

export function withBadNode(drawn: Plan): Plan {
  const { seed, nodes, durationMs, membership, snapshots, network } = drawn;
  const random = new RandomStream(seed, 'bad node plan');
  const defect = defects[seed % defects.length] as Defect;
  const faultShare = random.pick([0, 0.5, 1]);
  const plan: Plan = {
    ...drawn,
    initialVoters: Array.from({ length: nodes }, (_, index) => index + 1),
    ...(membership && { membership: { ...membership, disturbances: [] } }),
    ...(snapshots && { snapshots: { ...snapshots, blind: [] } }),
    // On a slow network, most of a short run would pass before the cluster has formed.
    network: { ...network, bytesPerMs: 0, latencyMsMax: Math.min(5, network.latencyMsMax) },
    clocks: [],
    clients: { ...drawn.clients, appendsPerSecond: 8, conditionalAppenders: 0, walkers: 0, lullEveryMs: 0 },
    actions: drawn.actions.filter(({ kind }) => harmless.has(kind) && random.chance(faultShare)),
    badNode: {
      defect: defect.name,
      node: random.integer(1, nodes),
      atMs: Math.floor(random.between(0.25, 0.4) * durationMs),
    },
  };
  return defect.adapt?.(plan, random) ?? plan;
}
