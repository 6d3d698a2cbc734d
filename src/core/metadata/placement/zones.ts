/** How evenly replicas are spread over failure domains, and which of these lead. */
import type { NodeId } from '../../../lib/base/ids.js';
import { clusterSettings, zonesIn } from '../common/settings.js';
import type { ClusterState } from '../common/types.js';

/** Returns the active nodes in the zones that the setting `leader-zones` names. If there are none, all nodes lead alike. */
export function leaderZoneNodes({ nodes, settings }: ClusterState): ReadonlySet<NodeId> {
  const zones = zonesIn(clusterSettings(settings).leaderZones);
  const inZones = [...nodes.values()].filter(({ state, zone }) => state === 'active' && zones.includes(zone));
  return new Set(inZones.map(({ id }) => id));
}

export function zoneCounts(nodes: Iterable<{ readonly zone: string }>): Map<string, number> {
  const counts = new Map<string, number>();
  for (const { zone } of nodes) counts.set(zone, (counts.get(zone) ?? 0) + 1);
  return counts;
}

/**
 * Returns the sum of the squared replica counts per zone: lower is more even. Moving a replica to another zone lowers
 * it exactly when the source zone has at least two more replicas than the target.
 */
export function zonePenalty(nodes: Iterable<{ readonly zone: string }>): number {
  let sum = 0;
  for (const count of zoneCounts(nodes).values()) sum += count * count;
  return sum;
}

interface InZone {
  readonly zone: string;
}

/** Returns the zone that has several of these voters and their majority, if there is one. */
export function majorityZone(voters: readonly InZone[]): string | undefined {
  return [...zoneCounts(voters)].find(([, count]) => count > Math.max(1, voters.length / 2))?.[0];
}

/** Whether a change of a group's voters gives a zone their majority, or enlarges the majority that it has. */
export function crowdsZone(before: readonly InZone[], after: readonly InZone[]): boolean {
  const zone = majorityZone(after);
  if (zone === undefined) return false;
  const countIn = (voters: readonly InZone[]): number => zoneCounts(voters).get(zone) ?? 0;
  return zone !== majorityZone(before) || countIn(after) > countIn(before);
}
