/** Access to a snapshot repository without a running node. */
import { isLogboomError } from '../../lib/base/errors.js';
import { noLogger } from '../../lib/base/ports/logger.js';
import { noMetrics } from '../../lib/base/ports/metrics.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import { openObjectStore, parseObjectStoreLocation, type ObjectStore } from '../../core/object-store/index.js';
import { folderLevels, onObjectStore, SnapshotRepository } from '../../core/snapshot/index.js';
import { nodeEnvironmentParts } from '../../lib/platform/node-environment.js';
import { ServerZstd } from '../../lib/zstd/server-zstd.js';

/**
 * Opens an existing repository, calls `use`, and closes the repository.
 *
 * @param url in the format of the setting snapshots.repository
 * @param writes whether `use` writes to the repository; if not, it may be full or read-only.
 * A repository that lacks its id gets one only for writes
 * @param isForSurvivors the location may then be empty. Snapshots have no deadline either, because no collector runs
 * @throws LogboomError CONFIGURATION_INVALID, SNAPSHOT_NOT_FOUND if there is no repository, REPOSITORY_UNAVAILABLE,
 * REPOSITORY_REFUSED
 */
export async function withRepository<Result>(
  url: string,
  {
    signal,
    writes,
    isForSurvivors = false,
  }: { readonly signal: AbortSignal; readonly writes: boolean; readonly isForSurvivors?: boolean },
  use: (repository: SnapshotRepository, environment: Environment) => Promise<Result>,
): Promise<Result> {
  const location = parseObjectStoreLocation('snapshots.repository', url, process.cwd());
  const compressor = new ServerZstd();
  const environment: Environment = { ...nodeEnvironmentParts, compressor, logger: noLogger, metrics: noMetrics };
  const withStore = async <Value>(
    withoutProbe: boolean,
    work: (options: Environment & { readonly store: ObjectStore }) => Promise<Value>,
  ): Promise<Value> => {
    const store = await onObjectStore(url, () =>
      openObjectStore(location, environment, { signal, withoutProbe, linkLevels: folderLevels }),
    );
    try {
      return await work({ ...environment, store });
    } finally {
      await store.close();
    }
  };
  try {
    if (!writes)
      return await withStore(true, async (options) =>
        use(await SnapshotRepository.find(options, { signal, mayBeEmpty: isForSurvivors }), environment),
      );
    // Opening for writes creates directories and probes, which a mistyped location must not get.
    await withStore(true, (options) => SnapshotRepository.find(options, { signal, mayBeEmpty: isForSurvivors }));
    return await withStore(false, async (options) =>
      use(
        await SnapshotRepository.open({ ...options, ...(isForSurvivors && { graceMs: Infinity }) }, { signal }),
        environment,
      ),
    );
  } finally {
    await compressor.stop();
  }
}

/**
 * Probes a location as a node does, and returns the ids of the clusters that it has already.
 *
 * @throws LogboomError CONFIGURATION_INVALID, REPOSITORY_UNAVAILABLE, REPOSITORY_REFUSED
 */
export async function probeRepository(url: string, signal: AbortSignal): Promise<string[]> {
  const location = parseObjectStoreLocation('snapshots.repository', url, process.cwd());
  const store = await onObjectStore(url, () => openObjectStore(location, nodeEnvironmentParts, { signal }));
  await store.close();
  try {
    return await withRepository(url, { signal, writes: false }, (repository) => repository.clusters({ signal }));
  } catch (error) {
    if (isLogboomError(error, 'SNAPSHOT_NOT_FOUND')) return [];
    throw error;
  }
}
