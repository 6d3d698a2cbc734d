/** The dependencies that a node provides to search. */
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { NodeServiceParts } from '../../../server/api/node-service.js';

export interface QueryParts extends NodeServiceParts {
  /** The query pool: src/node/query-worker.ts. */
  readonly workers: Workers;
}
