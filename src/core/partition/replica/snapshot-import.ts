/** Fetches a snapshot for a replica that lacks trimmed entries, and puts it in the place of the replica's state and log. */
import { noReplica, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { StateMachine } from '../../../lib/base/state-machine.js';
import type { LogStart } from '../../raft/types.js';
import { readProgress } from '../../snapshot/index.js';
import { askArchivedLsn } from '../install/archived-lsn.js';
import { Bootstrap } from '../install/bootstrap.js';
import {
  finishInstallation,
  markReady,
  prepareInstallation,
  removeStaging,
  stagingDirectory,
  syncRemovals,
  type ImportedStart,
} from '../install/installation.js';
import { repositoryFirst, segmentTarget } from '../install/segment-target.js';
import { SnapshotReceiver } from '../install/snapshot-receiver.js';
import type { ReplicaArchiving } from './replica-archiving.js';
import type { SnapshotContext } from './snapshot-context.js';

export class SnapshotImport<Result, Machine extends StateMachine<Result>> {
  readonly bootstrap: Bootstrap;
  readonly #context: SnapshotContext<Result, Machine>;
  readonly #archiving: Pick<ReplicaArchiving<Result, Machine>, 'onInstalled'>;
  readonly #lastLsnAtStart: Lsn;
  #isInstalling = false;

  constructor(
    context: SnapshotContext<Result, Machine>,
    archiving: Pick<ReplicaArchiving<Result, Machine>, 'archivedSegments' | 'onInstalled'>,
  ) {
    this.#context = context;
    this.#archiving = archiving;
    const { parts, replica, segments, metrics } = context;
    const { environment, options, repository, log, machine } = parts;
    this.#lastLsnAtStart = log.lastLsn;
    const leader = (): ReplicaId | undefined => {
      const { leader: id } = replica.raftStatus;
      return id === noReplica || id === replica.replicaId ? undefined : id;
    };
    this.bootstrap = new Bootstrap({
      partitionId: log.partitionId,
      environment,
      repository,
      metrics,
      permits: parts.importPermits,
      retryMsMin: options.archiving.retryMsMin,
      retryMsMax: options.archiving.retryMsMax,
      restore: (source, manifest, restoreOptions, from) =>
        parts.restoreSnapshot(source, manifest, {
          ...restoreOptions,
          segments: segmentTarget(
            segments.files,
            from === undefined
              ? repositoryFirst(archiving.archivedSegments, segments, leader)
              : (segment, fetching) => segments.fetch(segment, fetching, from),
          ),
          bytesPerSecondMax: options.archiving.bytesPerSecondMax,
          directory: stagingDirectory(parts.directory),
          logicalView: (state) => machine.logicalView(state),
        }),
      removeStaging: () => removeStaging(environment.disk, parts.directory),
      discardSegments: () => segments.files.discardAbove(replica.lastLsn),
      stagedLsn: async () => {
        const { disk, crc32 } = environment;
        return (await readProgress(disk, stagingDirectory(parts.directory), crc32))?.lsn;
      },
      leader,
      archivedLsnOf: (other, signal) => askArchivedLsn(parts.host, log.partitionId, other, signal),
      openPeer: (from, minLsn, openOptions) =>
        SnapshotReceiver.open(
          {
            partitionId: log.partitionId,
            clusterId: parts.clusterId,
            environment,
            ask: parts.host.ask,
            sizes: parts.snapshotSizes,
          },
          from,
          minLsn,
          openOptions,
        ),
      isNeeded: (start) => this.#isNeeded(start),
      install: (start, from) => this.#install(start, from),
    });
  }

  get isInstalling(): boolean {
    return this.#isInstalling;
  }

  /** Whether a snapshot is being fetched or installed. */
  get isInProgress(): boolean {
    return this.#isInstalling || this.bootstrap.status !== undefined;
  }

  tick(): void {
    if (!this.#isInstalling) this.bootstrap.tick();
    // The log has grown since startup, so an earlier process's partial import is not needed.
    if (this.#context.replica.lastLsn > this.#lastLsnAtStart) this.bootstrap.discardLeftovers();
  }

  async discard(): Promise<boolean> {
    const { environment, directory } = this.#context.parts;
    if (!(await this.bootstrap.discardImport())) return false;
    await syncRemovals(environment.disk, directory);
    return true;
  }

  /** Whether the replica still lacks entries that the leader has trimmed. If not, the core cancels the bootstrap. */
  #isNeeded(start: LogStart): boolean {
    const { replica } = this.#context;
    if (replica.isStopped) return false;
    if (replica.raftStatus.commit < start.lsn) return true;
    return replica.beginSnapshot(start);
  }

  /**
   * Replaces this replica's state with the staged one. Once the core accepts the snapshot, it still gets messages and
   * ticks, but its output is held back until the state, the log and the core all begin at the snapshot. From then on
   * there is no rollback: a failure stops the replica, and the next start finishes the installation. Resolves with
   * false if nothing was installed, for example because the log has caught up.
   */
  async #install(imported: ImportedStart, from: ReplicaId | undefined): Promise<boolean> {
    const { replica } = this.#context;
    const { environment, directory, log } = this.#context.parts;
    // A failure here only fails this attempt: the replica is still unchanged.
    await prepareInstallation(environment.disk, directory, imported);
    if (replica.isStopped || !replica.beginSnapshot(imported)) return false;
    this.#isInstalling = true;
    try {
      // Pending WAL writes belong to the old log. Wait for them, so that they are not reported durable for the new one.
      await replica.logSettled();
      replica.observer?.onInstalling(imported, from);
      const swap = async (): Promise<void> => {
        await markReady(environment.disk, directory);
        await finishInstallation(environment.disk, directory, log, replica.raftStatus);
      };
      const isInUse = await replica.replaceStore(swap, (store) => this.#archiving.onInstalled(store));
      // The next start finishes the installation.
      if (!isInUse || replica.isStopped) return false;
      log.setPersistedLsn(imported.lsn);
    } catch (error) {
      replica.fail(error);
      return false;
    }
    this.#isInstalling = false;
    replica.installed(imported);
    environment.logger.info('snapshot installed', { lsn: imported.lsn, term: imported.term });
    return true;
  }
}
