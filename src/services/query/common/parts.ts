/** The dependencies that a node provides to search. */
import { fifthFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { NodeServiceParts } from '../../../server/api/index.js';

export interface QueryParts extends NodeServiceParts {
  /** The query pool: src/node/query-worker.ts. */
  readonly workers: Workers;
}

/** Returns whether a node of release 0.4.0 or earlier may have to answer a query. */
export const hasOlderNodes = ({ cluster }: Pick<QueryParts, 'cluster'>): boolean =>
  cluster.nodes.known.some(({ id }) => cluster.levelOfNode(id) < fifthFeatureLevel);

/** Returns whether positions may have append times. A token can come back to any node, and earlier releases refuse such a one. */
export const hasTimedPositions = ({ cluster }: Pick<QueryParts, 'cluster'>): boolean =>
  cluster.featureLevel() >= sixthFeatureLevel;
