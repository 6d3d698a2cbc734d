/**
 * Feature levels make rolling upgrades possible: a build may write a command, or use a format, only when the cluster's level
 * says that every node can read it. Level 1 is the first; it is also what holds where nothing is known of a cluster.
 */
import { LogboomError } from './errors.js';

export const firstFeatureLevel = 1;

/**
 * The level of the features that the release after 0.1.0 added to the log and to the stored state;
 * docs/reference/compatibility.md has the list.
 */
export const secondFeatureLevel = 2;

/** The level of the features that release 0.3.0 added. */
export const thirdFeatureLevel = 3;

/** The level of the features that release 0.4.0 added. */
export const fourthFeatureLevel = 4;

/** The level of the features that release 0.5.0 added. */
export const fifthFeatureLevel = 5;

/** The level of the features that release 0.6.0 added. */
export const sixthFeatureLevel = 6;

/**
 * Must be called before writing `what`, which nodes can read from level `needed` on.
 *
 * @throws LogboomError FEATURE_LEVEL_UNSUPPORTED
 */
export function requireFeatureLevel(what: string, needed: number, level: number): void {
  if (needed <= level) return;
  throw new LogboomError(
    'FEATURE_LEVEL_UNSUPPORTED',
    `${what} needs feature level ${needed}, and the cluster runs at ${level}: ` +
      '`logboom cluster status` shows which nodes or which setting hold it there',
    { facts: { needed, feature_level: level } },
  );
}
