/** The cluster's feature level rises as soon as every node supports a higher one, up to `feature-level-max`. */
import { clusterSettings } from '../common/settings.js';
import type { ClusterState } from '../common/types.js';

/**
 * Returns the level to propose, or undefined if the current one stays. A node that is down counts with the level that
 * it last registered. If it returns with a build that is too old, it is rejected and told why.
 */
export function nextFeatureLevel({ nodes, settings, featureLevel: present }: ClusterState): number | undefined {
  const members = [...nodes.values()].filter(({ state }) => state !== 'removed');
  const supported = members.map(({ featureLevel }) => featureLevel);
  const level = Math.min(...supported, clusterSettings(settings).featureLevelMax);
  return members.length > 0 && level > present ? level : undefined;
}
