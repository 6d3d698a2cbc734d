/** The methods of ClusterService that have to do with snapshots and trimming. */
import { asPartitionId, type PartitionId } from '../../../lib/base/ids.js';
import { noRepository, type PartitionReplica, type RepositoryAccess } from '../../../core/partition/index.js';
import type { CallContext } from '../common/context.js';
import { orAborted } from '../../../lib/async/abort.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { fifthFeatureLevel } from '../../../lib/base/feature-level.js';
import { recoverableMsOf, type Configuration } from '../../config/index.js';
import type * as messages from '../../../lib/proto/generated/logboom/v1/cluster.js';
import type { Init } from '../../../lib/proto/codec.js';

type SnapshotHost = Pick<PartitionReplica<unknown, never>, 'snapshot' | 'trim' | 'status'>;

type CallEnd = Pick<CallContext, 'signal'>;

export interface SnapshotParts {
  /** Finds the replica of any partition, including the metadata partition. @throws LogboomError PARTITION_NOT_FOUND */
  readonly replicaOf: (id: PartitionId) => SnapshotHost;
  /** The repository is undefined if none is configured. */
  readonly repository: RepositoryAccess | undefined;
  readonly recoverableMs?: () => number;
}

/** Returns for how long deleted records can be recovered. A leader that runs 0.4.0 would not keep them, so nothing is promised then. */
export function recoverableMsAt(featureLevel: number, configuration: Configuration): number {
  const { collectGraceMs } = configuration.snapshots;
  return featureLevel < fifthFeatureLevel ? 0 : Math.max(collectGraceMs, recoverableMsOf(configuration));
}

/**
 * A snapshot may take hours, and an unavailable repository may never respond. So each wait ends when the caller leaves
 * or the node stops.
 */
export class SnapshotMethods {
  readonly #parts: SnapshotParts;

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
  }

  async create(
    { partition }: messages.CreateSnapshotRequest,
    { signal }: CallEnd,
  ): Promise<messages.CreateSnapshotResponse> {
    const replica = this.#parts.replicaOf(asPartitionId(partition));
    const { archivedLsn, manifest } = await orAborted(replica.snapshot(), signal);
    return { archivedLsn, manifest };
  }

  /** Any node with access to the repository can list the snapshots. */
  async list(
    { partition, withTimes }: messages.ListSnapshotsRequest,
    { signal }: CallEnd,
  ): Promise<messages.ListSnapshotsResponse> {
    const { repository, replicaOf, recoverableMs } = this.#parts;
    const id = asPartitionId(partition);
    const { archivedManifest } = replicaOf(id).status;
    if (repository === undefined) throw noRepository(id);
    const archive = repository.readable(id);
    const manifests = await orAborted(archive.manifests({ signal }), signal);
    const snapshots = await inParallel(manifests, { width: 16, signal }, async ({ name, lsn, term }, ended) => {
      const archived = name === archivedManifest;
      const createdUnixMs = withTimes || archived ? await archive.createdUnixMs(name, { signal: ended }) : undefined;
      return { manifest: name, lsn, term, archived, createdUnixMs: createdUnixMs ?? 0 };
    });
    return { repositoryId: repository.seenId, snapshots, recoverableMs: recoverableMs?.() ?? 0 };
  }

  async trim({ partition, dryRun }: messages.TrimRequest, { signal }: CallEnd): Promise<Init<messages.TrimResponse>> {
    return orAborted(this.#parts.replicaOf(asPartitionId(partition)).trim({ dryRun }), signal);
  }
}
