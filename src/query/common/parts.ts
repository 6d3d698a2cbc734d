/** What a node gives search. */
import type { Api } from '../../api/api.js';
import type { ClusterAccess, Services } from '../../api/services.js';
import type { Environment } from '../../base/ports/environment.js';
import type { Configuration } from '../../config/index.js';
import type { Workers } from '../../platform/worker-pool.js';

export interface QueryParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  /** The query pool: src/node/query-worker.ts. */
  readonly workers: Workers;
  /** `services.router` has this node's replicas, `services.forwarding` the way to others. */
  readonly services: Services;
  readonly cluster: ClusterAccess;
  readonly api: Api;
  readonly dataDirectory: string;
  /** Aborts when the node drains. */
  readonly drain: AbortSignal;
}
