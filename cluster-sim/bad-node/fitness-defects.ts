/** The defects with which a node can store and vote, but should not lead. */
import { UnfitNodeChecker } from './fitness-checker.js';
import { MemoryObjectStore } from '../memory-object-store.js';
import type { Plan } from '../plan.js';
import type { Defect, DefectParts } from './defect.js';

const noticeMs = 35_000;
/** The run goes on for this long without new faults, so that the node is judged in peace. */
const calmMs = 30_000;

const longer = (plan: Plan): Plan => ({
  ...plan,
  durationMs: plan.durationMs + calmMs,
  // With more loss, elections and failed transfers would never let up.
  network: {
    ...plan.network,
    loss: Math.min(0.001, plan.network.loss),
    reorderMsMax: Math.min(20, plan.network.reorderMsMax),
  },
});

function unfitBy(name: string, spoil: Defect['spoil']): Defect {
  return {
    name,
    required: ['bad nodes found unfit'],
    adapt: longer,
    spoil: (parts) => {
      const checker = new UnfitNodeChecker(parts.cluster, parts.node, noticeMs);
      const mend = spoil(parts);
      checker.run();
      return () => {
        checker.stop();
        mend();
      };
    },
  };
}

/** Applies a defect again and again, because it depends on the node's role, or the end of another fault undoes it. */
function keepUp({ cluster }: DefectParts, apply: (isSpoiled: boolean) => void): () => void {
  let isSpoiled = true;
  const repeat = (): void => {
    if (!isSpoiled) return;
    apply(true);
    cluster.world.after(100, repeat);
  };
  repeat();
  return () => {
    isSpoiled = false;
    apply(false);
  };
}

export const fitnessDefects: readonly Defect[] = [
  unfitBy('firewall before its gRPC port', ({ cluster, node }) =>
    cluster.sockets.block((from, to) => to === node.id && from !== node.id && cluster.node(from) !== undefined),
  ),
  {
    name: 'firewall before its gRPC calls',
    adapt: longer,
    spoil: ({ cluster, node }) => cluster.sockets.block((from) => from === node.id),
  },
  unfitBy('repository missing or foreign', ({ cluster, node: { repository }, random }) => {
    if (repository === undefined) throw new Error('the profile has a repository');
    // A foreign repository shows only once the cluster has pinned its own.
    if (cluster.tables.newest?.repositoryId && random.chance(0.5))
      repository.goesTo(new MemoryObjectStore(() => cluster.world.nowMs));
    else repository.outage = { how: 'denied', untilMs: Number.POSITIVE_INFINITY };
    return () => {
      repository.leavesCopy();
      repository.outage = undefined;
    };
  }),
  unfitBy('slow disk', (parts) => {
    const { node, random } = parts;
    const syncMs = random.pick([120, 250]);
    const needsLoad = random.chance(0.5);
    return keepUp(parts, (isSpoiled) => {
      const leads = node.manager?.replicas.some(({ isLeader }) => isLeader) === true;
      node.disk.extraSyncMs = isSpoiled && (leads || !needsLoad) ? syncMs : 0;
    });
  }),
  unfitBy('slow network', (parts) => {
    const { cluster, node, random } = parts;
    const delayMs = random.pick([220, 400]);
    return keepUp(parts, (isSpoiled) => {
      for (const { id } of cluster.nodes)
        if (id !== node.id) cluster.network.slow(node.id, id, isSpoiled ? delayMs : 0, 0);
    });
  }),
];
