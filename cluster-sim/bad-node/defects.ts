/** The table of the profile `bad-node`. A seed takes the row at its remainder by the table's length. */
import type { Cluster } from '../nodes/cluster.js';
import type { BadNodePlan } from '../plan.js';
import { addressDefects } from './address-defects.js';
import { clockDefects } from './clock-defects.js';
import type { Defect } from './defect.js';
import { fitnessDefects } from './fitness-defects.js';
import { settingDefects } from './setting-defects.js';

export const defects: readonly Defect[] = [...addressDefects, ...settingDefects, ...fitnessDefects, ...clockDefects];

const countOf = (name: string): string => `bad nodes: ${name}`;

export const defectCounts = defects.flatMap(({ name, required = [] }) => [countOf(name), ...required]);

/** Returns the function that mends the node. */
export function spoilNode(cluster: Cluster, plan: BadNodePlan): (() => void) | undefined {
  const defect = defects.find(({ name }) => name === plan.defect);
  if (defect === undefined) throw new Error(`there is no defect "${plan.defect}"`);
  const node = cluster.node(plan.node);
  // A shrunk plan may have lost the node.
  if (node === undefined) return undefined;
  cluster.count(countOf(defect.name));
  cluster.note(node.id, `goes bad: ${defect.name}`);
  return defect.spoil({ cluster, node, random: cluster.random('bad node') });
}
