/** The contract between a node and the services that are built on its API. See "Adding a service" in CONTRIBUTING.md. */
import * as z from 'zod';
import { ifInTime } from '../../lib/async/if-in-time.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { SystemStream } from '../../lib/base/shards.js';
import type { DiskSpace } from '../../core/disk-space/disk-space.js';
import { mayWatch, type Watched } from '../auth/watching.js';
import type { Configuration } from '../config/index.js';
import type { Api } from './api.js';
import type { CallContext, NodeServiceName, ServiceMethods } from './common/context.js';
import { serveLeaderCall } from './common/leader-call.js';
import type { Finding } from './diagnosis/finding.js';
import type { ClusterAccess, Services, SharedServices } from './services.js';

export interface NodeServiceParts {
  readonly environment: Environment;
  readonly configuration: Configuration;
  /** `services.router` finds this node's replicas, and `services.forwarding` reaches those of other nodes. */
  readonly services: Services;
  readonly cluster: ClusterAccess;
  readonly api: Api;
  readonly dataDirectory: string;
  readonly space: DiskSpace;
  /** Aborts when the node drains. */
  readonly drain: AbortSignal;
}

/** A service that supplies a stage of an append is built before the rest of the API, and gets only these parts. */
export interface EarlyServiceParts extends Omit<NodeServiceParts, 'services' | 'api'> {
  readonly services: SharedServices;
}

export type FetchFindings = (context: CallContext) => Promise<Finding[]>;

export interface NodeService<Name extends NodeServiceName> {
  readonly methods: ServiceMethods<Name>;
  /** Returns the service's part of `logboom status`. */
  readonly findings?: FetchFindings;
  /** Starts the background work. */
  run?(): void;
  stop(): Promise<void> | void;
}

/** A finding that names rules or exports. A caller that may not read what they watch gets the fields of `unnamed` instead. */
export interface NamingFinding extends Finding {
  readonly naming?: { readonly watched: readonly Watched[]; readonly unnamed: Partial<Finding> };
}

interface LeaderFindings {
  readonly stream: SystemStream;
  /** The name of the call between nodes. */
  readonly name: string;
  /** The body of the call, which is empty by default. */
  readonly request?: null;
  /** Below this level the leader may not know the call. */
  readonly featureLevel: number;
  /** Runs on the stream's leader. */
  readonly collect: () => Promise<Finding[]> | Finding[];
}

/** A diagnosis waits equally long for its other reports. */
const findingsTimeoutMs = 1000;

/**
 * Serves the findings that only the leader of a system stream knows, and returns the function that fetches them from any node.
 * A leader that does not respond yields none, because the findings about its node or its partition already report that.
 */
export function serveLeaderFindings(
  { environment: { clock }, services, cluster }: NodeServiceParts,
  { stream, name, request, featureLevel, collect }: LeaderFindings,
): FetchFindings {
  const call = serveLeaderCall(cluster, {
    name,
    request: z.null().optional(),
    answer: z.array(z.custom<NamingFinding>()),
    handle: async () => collect(),
  });
  return async ({ signal, deadlineUnixMs, caller }) => {
    const partitionId = services.router.partitionOf(stream);
    if (cluster.featureLevel() < featureLevel || cluster.leaders.routeOf(partitionId) === undefined) return [];
    const ms = Math.min(findingsTimeoutMs, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
    const ask = (limited: AbortSignal): Promise<NamingFinding[]> => call(partitionId, request, limited);
    const found = await ifInTime(clock, { ms, signal }, ask);
    return (found ?? []).map(({ naming, ...whole }) =>
      naming?.watched.some((each) => !mayWatch(caller, each)) ? { ...whole, ...naming.unnamed } : whole,
    );
  };
}
