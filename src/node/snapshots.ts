/** The snapshot repository of a node, as its settings say it. */
import { openObjectStore, parseObjectStoreLocation, type ObjectStore } from '../core/object-store/index.js';
import { RepositoryConnection, type RepositoryAccess } from '../core/partition/index.js';
import { onObjectStore, SnapshotRepository } from '../core/snapshot/index.js';
import type { Environment } from '../lib/base/ports/environment.js';
import type { Configuration } from '../server/config/index.js';
import type { NodeFacts } from '../server/api/admin/cluster-service.js';

const secondMs = 1000;
const checkEveryMs = 60 * secondMs;
const retryMs = { min: secondMs, max: 60 * secondMs };
/** A node that has just started is not degraded while it connects. */
const connectGraceMs = 10 * secondMs;
const clustersNamedMax = 5;
const besideOthers = 'this cluster is new to a repository that has snapshots of other clusters';

export interface NodeRepository {
  readonly connection: RepositoryAccess;
  /** For the node's report. The simulator does without. */
  problem?(): NodeFacts['repositoryProblem'];
  stop(): Promise<void>;
}

/** Undefined when none is configured. One that cannot be reached is tried again and again; the node starts without it. */
export function connectRepository(
  environment: Environment,
  { snapshots }: Configuration,
  clusterId: string,
): NodeRepository | undefined {
  if (snapshots.repository === '') return undefined;
  const location = parseObjectStoreLocation('snapshots.repository', snapshots.repository, process.cwd());
  const { clock, random, crc32, sha256, compressor, logger } = environment;
  let store: ObjectStore | undefined;
  let others: readonly string[] | undefined;
  const lookForOthers = async (repository: SnapshotRepository, signal: AbortSignal): Promise<void> => {
    // A warning must not keep the repository from being used. The next check looks again.
    others = await clustersBefore(repository, clusterId, signal).catch(() => undefined);
    if (others === undefined || others.length === 0) return;
    logger.warn(`${besideOthers}; if you meant to restore one, see "All nodes are lost" in docs/operate/recovery.md`, {
      clusters: others,
    });
  };
  const connection = new RepositoryConnection(environment, {
    clusterId,
    open: async (signal) => {
      store ??= await onObjectStore(snapshots.repository, () => openObjectStore(location, environment, { signal }));
      const graceMs = snapshots.collectGraceMs;
      const options = { store, clock, random, crc32, sha256, compressor, logger, graceMs };
      const repository = await SnapshotRepository.open(options, { signal });
      // Before this node can write a snapshot, after which its cluster no longer looks new.
      if (others === undefined) await lookForOthers(repository, signal);
      return repository;
    },
    checkEveryMs,
    retryMsMin: retryMs.min,
    retryMsMax: retryMs.max,
    snapshotsMax: snapshots.concurrent,
  });
  const startedMs = clock.monotonicMs();
  connection.run();
  return {
    connection,
    problem: () => {
      if (connection.isConnecting && clock.monotonicMs() - startedMs < connectGraceMs) return undefined;
      if (connection.problem !== '') return { code: 'UNUSABLE', message: connection.problem, details: {} };
      if (others === undefined || others.length === 0) return undefined;
      return { code: 'OTHER_CLUSTERS', message: besideOthers, details: { clusters: others.join(',') } };
    },
    stop: async () => {
      await connection.stop();
      await store?.close();
    },
  };
}

/** Some clusters that have snapshots, if this one has stored nothing yet. A restored cluster has stored its plan. */
async function clustersBefore(
  repository: SnapshotRepository,
  clusterId: string,
  signal: AbortSignal,
): Promise<string[]> {
  const all = await repository.clusters({ signal });
  if (all.includes(clusterId)) return [];
  const found: string[] = [];
  for (const id of all) {
    if ((await repository.partitions(id, { signal })).length > 0) found.push(id);
    if (found.length === clustersNamedMax) break;
  }
  return found;
}
