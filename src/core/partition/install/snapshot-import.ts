/** Fetches a snapshot for a replica that lacks trimmed entries, and puts it in the place of the replica's state and log. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { noReplica, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { LogicalView, StateScan } from '../../../lib/base/state-machine.js';
import type { LogStart } from '../../raft/types.js';
import { readProgress } from '../../snapshot/index.js';
import type { ChunkSource, Manifest, ManifestSegment, SegmentTarget } from '../../snapshot/index.js';
import type { SnapshotProgress, SnapshotSizes } from '../../snapshot/index.js';
import type { ApplyProcessor } from '../apply/processor.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { UnarchivedAge } from '../archive/unarchived-age.js';
import type { ReplicaObserver } from '../common/observer.js';
import type { ReplicaHost } from '../common/replica-host.js';
import type { ReplicaGroup } from '../consensus/replica-group.js';
import type { SegmentFiles } from '../segments/segment-files.js';
import { askArchivedLsn } from './archived-lsn.js';
import { Bootstrap } from './bootstrap.js';
import type { ImportPermits } from './import-permits.js';
import { finishInstallation, markReady, prepareInstallation } from './installation.js';
import { removeStaging, stagingDirectory, syncRemovals } from './installation.js';
import { SnapshotReceiver } from './snapshot-receiver.js';

/** What an import needs of the node. */
export interface ImportDependencies {
  readonly host: ReplicaHost;
  readonly clusterId: string;
  /** The state store's directory. Imports use sibling directories. */
  readonly directory: string;
  /** Chunk sizes for the snapshots that replicas send to each other. */
  readonly snapshotSizes: SnapshotSizes;
  readonly importPermits: ImportPermits;
  /** Builds a store from the snapshot in `directory`, ready to be installed. Resumes an interrupted import. */
  readonly restoreSnapshot: (
    source: ChunkSource,
    manifest: Manifest,
    options: {
      readonly directory: string;
      readonly logicalView: (state: StateScan) => Promise<LogicalView>;
      readonly segments: SegmentTarget;
      readonly signal: AbortSignal;
      readonly onProgress: (progress: SnapshotProgress) => void;
      readonly bytesPerSecondMax: number;
    },
  ) => Promise<void>;
}

/** A source checks the bytes against the segment's hash. */
type SegmentSource = (segment: ManifestSegment, signal: AbortSignal) => Promise<Uint8Array>;

export interface SnapshotImportParts extends ArchivingContext, ImportDependencies {
  readonly group: ReplicaGroup;
  readonly processor: Pick<ApplyProcessor<unknown>, 'appliedBytes' | 'lastStore' | 'replaceStore'>;
  readonly observer: ReplicaObserver | undefined;
  readonly age: Pick<UnarchivedAge, 'beginAt'>;
  /** Reads a segment from the repository. */
  readonly readSegment: SegmentSource;
  readonly onInstalled: (start: LogStart) => void;
}

/**
 * The `Bootstrap` picks the newest confirmed snapshot that reaches the start of the leader's log, or else the leader's own state, and
 * retries for as long as one is needed. It builds a new store beside the current one with the I/O that the constructor gives it, and
 * then calls `#install`.
 */
export class SnapshotImport {
  readonly bootstrap: Bootstrap;
  readonly #parts: SnapshotImportParts;
  readonly #lastLsnAtStart: Lsn;
  #isInstalling = false;

  constructor(parts: SnapshotImportParts) {
    this.#parts = parts;
    const { partitionId, clusterId, environment, options, log, group, machine, segments, host, directory } = parts;
    const { disk, crc32 } = environment;
    const receiving = { partitionId, clusterId, environment, ask: host.ask, sizes: parts.snapshotSizes };
    this.#lastLsnAtStart = log.lastLsn;
    this.bootstrap = new Bootstrap({
      permits: parts.importPermits,
      ...parts,
      retryMsMin: options.retryMsMin,
      retryMsMax: options.retryMsMax,
      restore: (source, manifest, restoreOptions, from) =>
        parts.restoreSnapshot(source, manifest, {
          ...restoreOptions,
          segments: segmentTarget(segments.files, (segment, signal) =>
            from === undefined ? this.#repositoryFirst(segment, signal) : segments.fetch(segment, signal, from),
          ),
          bytesPerSecondMax: options.bytesPerSecondMax,
          directory: stagingDirectory(directory),
          logicalView: (state) => machine.logicalView(state),
        }),
      removeStaging: () => removeStaging(disk, directory),
      discardSegments: () => segments.files.discardAbove(group.lastLsn),
      stagedLsn: async () => (await readProgress(disk, stagingDirectory(directory), crc32))?.lsn,
      leader: () => this.#leader,
      archivedLsnOf: (other, signal) => askArchivedLsn(host, partitionId, other, signal),
      openPeer: (from, minLsn, openOptions) => SnapshotReceiver.open(receiving, from, minLsn, openOptions),
      isNeeded: (start) => this.#isNeeded(start),
      install: (start, from) => this.#install(start, from),
    });
  }

  /** Whether the state and the log are being replaced. The core's output is held back until that is done. */
  get isInstalling(): boolean {
    return this.#isInstalling;
  }

  /** Whether a snapshot is being fetched or installed. */
  get isInProgress(): boolean {
    return this.#isInstalling || this.bootstrap.status !== undefined;
  }

  /** Call about once a second. */
  tick(): void {
    if (!this.#isInstalling) this.bootstrap.tick();
    // The log has grown since startup, so an earlier process's partial import is not needed.
    if (this.#parts.group.lastLsn > this.#lastLsnAtStart) this.bootstrap.discardLeftovers();
  }

  /** Deletes the files of an interrupted import. Returns false while an import is in progress. */
  async discard(): Promise<boolean> {
    const { environment, directory } = this.#parts;
    if (!(await this.bootstrap.discardImport())) return false;
    await syncRemovals(environment.disk, directory);
    return true;
  }

  get #isStopped(): boolean {
    return this.#parts.replica.stopped !== undefined;
  }

  get #leader(): ReplicaId | undefined {
    const { raftStatus, replicaId } = this.#parts.replica;
    return raftStatus.leader === noReplica || raftStatus.leader === replicaId ? undefined : raftStatus.leader;
  }

  /** If the other replicas cannot supply the segment either, the repository's error decides the bootstrap's next step. */
  async #repositoryFirst(segment: ManifestSegment, signal: AbortSignal): Promise<Uint8Array> {
    try {
      return await this.#parts.readSegment(segment, signal);
    } catch (failure) {
      if (signal.aborted || !isLogboomError(failure)) throw failure;
      return this.#parts.segments.fetch(segment, signal, this.#leader).catch((error: unknown) => {
        throw isLogboomError(error, 'SEGMENT_UNAVAILABLE') ? failure : error;
      });
    }
  }

  /**
   * Whether the replica still lacks entries that the leader has trimmed. Once it has committed them, `beginSnapshot` always
   * refuses. It is called so that the core ends the bootstrap, and answers the leader.
   */
  #isNeeded(start: LogStart): boolean {
    const { group } = this.#parts;
    return !this.#isStopped && (group.raftStatus.commit < start.lsn || group.beginSnapshot(start));
  }

  /**
   * Replaces this replica's state with the staged one. Once the core accepts the snapshot, it still gets messages and
   * ticks, but its output is held back until the state, the log and the core all begin at the snapshot. From then on
   * there is no rollback: a failure stops the replica, and the next start finishes the installation. Resolves with
   * false if nothing was installed, for example because the log has caught up.
   */
  async #install(imported: LogStart, from: ReplicaId | undefined): Promise<boolean> {
    const { environment, directory, log, replica, group, processor, committed, age, observer } = this.#parts;
    // A failure here only fails this attempt: the replica is still unchanged.
    await prepareInstallation(environment.disk, directory, imported);
    if (this.#isStopped || !group.beginSnapshot(imported)) return false;
    this.#isInstalling = true;
    try {
      // Pending WAL writes belong to the old log. Wait for them, so that they are not reported durable for the new one.
      await group.logSettled();
      observer?.onInstalling(imported, from);
      // One rename in `markReady` is the commit point. A crash before it leaves the old replica, and one after it the new one.
      const swap = async (): Promise<void> => {
        await markReady(environment.disk, directory);
        await finishInstallation(environment.disk, directory, log, group.raftStatus);
      };
      const isInUse = await processor.replaceStore(swap, (store) => {
        committed.installed(store);
        age.beginAt(store.appliedLsn);
      });
      // The next start finishes the installation.
      if (!isInUse || replica.stopped !== undefined) return false;
      log.setPersistedLsn(imported.lsn);
    } catch (error) {
      replica.fail(error);
      return false;
    }
    this.#isInstalling = false;
    this.#parts.onInstalled(imported);
    environment.logger.info('snapshot installed', { lsn: imported.lsn, term: imported.term });
    return true;
  }
}

/** Brings the files of a snapshot's segments to a replica. */
export function segmentTarget(files: SegmentFiles, source: SegmentSource): SegmentTarget {
  return {
    has: (segment) => files.has(segment),
    async fetch(segment, signal) {
      const bytes = await source(segment, signal);
      await files.store(segment, { bytes: () => Promise.resolve(bytes) });
    },
  };
}
