/** The dependencies that a node provides to search. */
import { fifthFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { NodeServiceParts } from '../../../server/api/index.js';

export interface QueryParts extends NodeServiceParts {
  /** The query pool: src/node/query-worker.ts. */
  readonly workers: Workers;
}

/** Returns the feature level of the oldest node that may have to answer a query. */
export const lowestNodeLevel = ({ cluster }: Pick<QueryParts, 'cluster'>): number =>
  Math.min(...cluster.nodes.known.map(({ id }) => cluster.levelOfNode(id)));

/** Returns whether a node of release 0.4.0 or earlier may have to answer a query. */
export const hasOlderNodes = (parts: Pick<QueryParts, 'cluster'>): boolean =>
  lowestNodeLevel(parts) < fifthFeatureLevel;

/** Returns whether positions may have append times. A token can come back to any node, and earlier releases refuse such a one. */
export const hasTimedPositions = ({ cluster }: Pick<QueryParts, 'cluster'>): boolean =>
  cluster.featureLevel() >= sixthFeatureLevel;
