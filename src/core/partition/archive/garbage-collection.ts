/**
 * Deletes the objects that no snapshot of a partition needs. A process may delete an object only after it has seen it
 * unused for the whole grace period (src/core/snapshot/gc/collector.ts), and a leadership may be shorter than that. So every
 * replica scans the repository, and only the leader deletes. While a snapshot is in progress or queued, the leader only
 * scans. It must keep scanning, because a snapshot can last so long that earlier observations would expire.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { readJsonFile, writeJsonFile } from '../../../lib/base/json-file.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { CollectionMemory, type ManifestEntry, type UnusedAges } from '../../snapshot/index.js';
import type { ArchivingContext, RepositoryGuards } from './archiving-context.js';
import type { BootstrapHolds } from './bootstrap-holds.js';
import type { RepositoryAccess } from './repository-access.js';

export interface GarbageCollectionParts extends ArchivingContext {
  readonly bootstrapHolds: Pick<BootstrapHolds, 'isAnyFetching'>;
  readonly guards: RepositoryGuards;
}

export class GarbageCollection {
  /** A run never fails. */
  readonly job: SingleFlight;
  readonly #parts: GarbageCollectionParts;
  readonly #file: UnusedObjectsFile;
  #memory = new CollectionMemory();
  #observedPlace = '';
  /**
   * The interval of scans that delete nothing. A scan reads all manifests, so the interval is long, but well below half
   * the grace period.
   */
  readonly #scanEveryMs: number;
  #nextMs: number;
  /** When the next scan is due while a snapshot is in progress. */
  #nextScanMs: number;
  #keepsDeletedHistory = false;

  constructor(parts: GarbageCollectionParts) {
    this.#parts = parts;
    this.job = new SingleFlight(parts.jobs);
    const { environment, options, jitter, directory } = parts;
    this.#file = new UnusedObjectsFile(environment, directory);
    this.#scanEveryMs = Math.max(options.collectEveryMs, (jitter * options.graceMs) / 4);
    this.#nextMs = environment.clock.monotonicMs() + this.#scanEveryMs;
    this.#nextScanMs = this.#nextMs;
  }

  /** Whether the last scan found older snapshots with segments or chunks of records that the partition no longer has. */
  get keepsDeletedHistory(): boolean {
    return this.#keepsDeletedHistory;
  }

  /** Call about once a second. */
  tick(repository: RepositoryAccess, isSnapshotInProgress: boolean): void {
    const { environment, options, replica, signal } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    const dueMs = isSnapshotInProgress ? this.#nextScanMs : this.#nextMs;
    if (nowMs < dueMs || this.job.isRunning || repository.problem !== '') return;
    this.#nextScanMs = nowMs + this.#scanEveryMs;
    // A scan during a snapshot does not postpone the collection that is due after the snapshot.
    if (!isSnapshotInProgress) this.#nextMs = replica.isLeader ? nowMs + options.collectEveryMs : this.#nextScanMs;
    const collect = (): Promise<void> =>
      this.#collect(repository, isSnapshotInProgress || !replica.isLeader).catch((error: unknown) => {
        if (signal.aborted) return;
        this.#bringForward();
        environment.logger.warn('snapshot garbage collection failed', { error: String(error) });
      });
    void this.job.run(collect).then(() => this.#forgetNames());
  }

  onLeadership(): void {
    if (this.#parts.replica.isLeader) this.#bringForward();
    else this.#forgetNames();
  }

  async #collect(repository: RepositoryAccess, isScanOnly: boolean): Promise<void> {
    const { partitionId, environment, options, committed, guards, signal } = this.#parts;
    const archive = repository.archive(partitionId);
    if (!isScanOnly) {
      await guards.history.verify(archive, signal);
      await this.#verifyArchived(repository);
    }
    const place = `${archive.tools.repositoryId}/${archive.clusterId}`;
    if (place !== this.#observedPlace) this.#memory = await this.#file.load(place);
    this.#observedPlace = place;
    const { manifestsKept: keep, hoursKept: keepHourly, recoverableMs, graceMs } = options.keptByCluster?.() ?? options;
    const isPinned = (manifest: ManifestEntry): boolean => this.#isPinned(manifest);
    const rule = { keep, keepHourly, recoverableMs, graceMs, isPinned, archived: committed.state.manifest };
    const report = await archive.collect(this.#memory, { ...rule, isScanOnly, signal });
    for (const id of report.damagedSegments) guards.archivedSegments.suspect(id);
    this.#keepsDeletedHistory = report.keepsDeletedHistory;
    environment.logger.debug('snapshot garbage collection finished', { ...report });
    await this.#file.save(place, this.#memory);
  }

  /** Runs before a leader deletes. A lost archived snapshot makes a new one due, and the collection continues. */
  async #verifyArchived(repository: RepositoryAccess): Promise<void> {
    const { committed } = this.#parts;
    if (committed.state.archivedLsn === 0) return;
    await committed.verify(repository, committed.state).catch((error: unknown) => {
      if (!isLogboomError(error)) throw error;
    });
  }

  /**
   * Whether a snapshot must be kept regardless of its age: it is the archived one, or a replica may be importing it. An
   * import can outlast the grace period, and only the importing node knows which snapshot it uses. That snapshot is at
   * or above the trim point, which does not advance during the import (up to the limit of `BootstrapHolds`). Only the
   * leader knows whether an import is running, so other replicas assume that one is.
   */
  #isPinned({ name, lsn }: ManifestEntry): boolean {
    const { bootstrapHolds, replica, committed } = this.#parts;
    const mayAnyFetch = bootstrapHolds.isAnyFetching || !replica.isLeader;
    return (mayAnyFetch && lsn >= committed.state.trimPoint) || name === committed.state.manifest;
  }

  #bringForward(): void {
    const { environment, options } = this.#parts;
    const soonMs = environment.clock.monotonicMs() + options.collectEveryMs;
    this.#nextMs = Math.min(this.#nextMs, soonMs);
    this.#nextScanMs = Math.min(this.#nextScanMs, soonMs);
  }

  /** Drops the cache of chunk names on non-leaders: it can be very large, and only a leader needs it again soon. */
  #forgetNames(): void {
    if (!this.job.isRunning && !this.#parts.replica.isLeader) this.#memory.named.clear();
  }
}

const format = 1;

/**
 * Keeps a collector's observations across restarts, so that a node which restarts more often than the grace period still deletes.
 * The file only saves time: without it, or if it cannot be read or written, the grace periods begin again.
 */
class UnusedObjectsFile {
  readonly #environment: Environment;
  readonly #path: string;
  /** Whether the file may name an object. An idle partition writes nothing. */
  #hasAges = false;

  /** @param directory that of the replica's state store */
  constructor(environment: Environment, directory: string) {
    this.#environment = environment;
    this.#path = `${directory}.unused.json`;
  }

  /** @param place names the repository and the prefix, because what was unused in one says nothing about another */
  async load(place: string): Promise<CollectionMemory> {
    const { disk, logger } = this.#environment;
    try {
      const stored = await readJsonFile(disk, this.#path, () => new Error('it is not JSON'));
      this.#hasAges = stored !== undefined;
      if (stored?.['format'] !== format || stored['place'] !== place) return new CollectionMemory();
      if (stored['crc32'] !== this.#checksum(stored['ages'])) throw new Error('its checksum does not match');
      return new CollectionMemory(stored['ages'] as UnusedAges);
    } catch (error) {
      this.#hasAges = true;
      logger.info('the grace periods of unused objects begin again', { file: this.#path, error: String(error) });
      return new CollectionMemory();
    }
  }

  async save(place: string, { ages }: CollectionMemory): Promise<void> {
    const hasAges = Object.values(ages).some((ofKind) => Object.keys(ofKind).length > 0);
    if (!hasAges && !this.#hasAges) return;
    this.#hasAges = true;
    const { disk, logger } = this.#environment;
    try {
      await writeJsonFile(disk, this.#path, { format, place, ages, crc32: this.#checksum(ages) });
      this.#hasAges = hasAges;
    } catch (error) {
      if (!isDiskError(error)) throw error;
      logger.info('the grace periods of unused objects were not stored', { file: this.#path, error: String(error) });
    }
  }

  #checksum(ages: unknown): number {
    return this.#environment.crc32(new TextEncoder().encode(JSON.stringify(ages)));
  }
}
