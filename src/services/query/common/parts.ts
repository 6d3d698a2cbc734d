/** What a node gives search. */
import type { Api } from '../../../server/api/api.js';
import type { ClusterAccess, Services } from '../../../server/api/services.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';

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
