import { sixthFeatureLevel } from '../../lib/base/feature-level.js';
import { clusterSettings } from './common/settings.js';
import type { ClusterState } from './common/types.js';
import { presentNodes } from './present-nodes.js';

/** The highest level that this build supports; it reads all levels from 1. */
export const supportedFeatureLevel: number = sixthFeatureLevel;

/**
 * The cluster's feature level rises as soon as every node supports a higher one, up to `feature-level-max`.
 *
 * Returns the level to propose, or undefined if the current one stays. A node that is down counts with the level that
 * it last registered. If it returns with a build that is too old, it is rejected and told why.
 */
export function nextFeatureLevel({ nodes, settings, featureLevel: present }: ClusterState): number | undefined {
  const members = presentNodes({ nodes });
  const supported = members.map(({ featureLevel }) => featureLevel);
  const level = Math.min(...supported, clusterSettings(settings).featureLevelMax);
  return members.length > 0 && level > present ? level : undefined;
}
