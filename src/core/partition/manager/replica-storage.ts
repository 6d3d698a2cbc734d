/**
 * Manages a node's replicas on disk: creates their logs, deletes logs and state stores, and records which replicas were
 * removed or fenced. The process may be killed between any two steps. The next start resumes from those records.
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { PartitionLog, Wal } from '../../wal/index.js';
import {
  finishInstallation,
  holdsState,
  removeState,
  stateDirectories,
  syncRemovals,
} from '../install/installation.js';
import { salvageAdvice } from '../common/state-errors.js';
import { DivergedStates, partitionOfState, type DivergedStatesOptions } from './diverged-states.js';
import { FencedReplicas } from './fenced-replicas.js';
import type { ReplicaPlacement } from './partition-manager-options.js';
import { RemovedReplicas } from './removed-replicas.js';
import { TrimmedTerms } from './trimmed-terms.js';

type ReplicaName = Pick<ReplicaPlacement, 'partitionId' | 'replicaId'>;

export class ReplicaStorage {
  /** The absolute path that holds `partitions/<id>/` and `diverged/<id>/`, each with its `<id>.segments/`. */
  readonly directory: string;
  readonly fenced: FencedReplicas;
  readonly diverged: DivergedStates;
  readonly trimmedTerms: TrimmedTerms;
  readonly #removed: RemovedReplicas;
  readonly #environment: Environment;
  readonly #wal: Wal;
  /** The diverged replicas that a start could not remove. They are open and fenced until they are removed again. */
  readonly #postponed = new Set<PartitionId>();

  private constructor(
    environment: Environment,
    wal: Wal,
    directory: string,
    records: { readonly removed: RemovedReplicas } & Pick<ReplicaStorage, 'fenced' | 'diverged' | 'trimmedTerms'>,
  ) {
    this.#environment = environment;
    this.#wal = wal;
    this.directory = directory;
    this.#removed = records.removed;
    this.fenced = records.fenced;
    this.diverged = records.diverged;
    this.trimmedTerms = records.trimmedTerms;
  }

  /** @throws LogboomError DATA_CORRUPT */
  static async load(
    environment: Environment,
    options: DivergedStatesOptions,
    wal: Wal,
    directory: string,
  ): Promise<ReplicaStorage> {
    const diverged = new DivergedStates(environment, options, directory);
    await diverged.refresh();
    return new ReplicaStorage(environment, wal, directory, {
      diverged,
      trimmedTerms: await TrimmedTerms.load(environment, `${directory}/partitions`),
      removed: await RemovedReplicas.load(environment, `${directory}/partitions`),
      fenced: await FencedReplicas.load(environment, `${directory}/partitions`),
    });
  }

  directoryOf(partitionId: PartitionId): string {
    return `${this.directory}/partitions/${partitionId}`;
  }

  /** Whether this replica, or a later one of the partition, was removed from this node. */
  wasRemoved({ partitionId, replicaId }: ReplicaName): boolean {
    return this.#removed.has(partitionId, replicaId);
  }

  hasDiverged({ partitionId, replicaId }: ReplicaName): boolean {
    return isLogboomError(this.fenced.of(partitionId, replicaId), 'STATE_DIVERGED');
  }

  /** The replicas to open at startup: those of `named` that were not removed, and those added while the node ran. */
  toOpen(named: readonly ReplicaPlacement[]): readonly ReplicaPlacement[] {
    const placements = named.filter((placement) => !this.wasRemoved(placement));
    const placed = new Set(placements.map(({ partitionId }) => partitionId));
    const recovered = this.#wal.partitionIds.flatMap((partitionId) => {
      const log = placed.has(partitionId) ? undefined : this.#wal.partition(partitionId);
      if (log === undefined) return [];
      const { replicaId, confState } = log.recovered;
      return [{ partitionId, replicaId, confState }];
    });
    return [...placements, ...recovered];
  }

  /**
   * Opens or creates the replica's log, and completes an interrupted snapshot installation.
   *
   * @throws LogboomError WAL_CORRUPT
   */
  async openLog(placement: ReplicaPlacement): Promise<PartitionLog> {
    const { disk, logger } = this.#environment;
    const id = placement.partitionId;
    const directory = this.directoryOf(id);
    const log = this.#wal.partition(id) ?? (await this.#createLog(placement, directory));
    const isInstalled = await finishInstallation(disk, directory, log, log.recovered.hardState);
    if (isInstalled) logger.info('interrupted snapshot installation completed', { partition: id });
    return log;
  }

  /** The commit point of a removal. The change is durable on return. */
  async beginRemoval(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    // Make the fence durable first. A start that resumes the removal learns only from it that the state must be kept.
    await this.fenced.settled();
    await this.fenced.catchUp();
    await this.#removed.begin(partitionId, replicaId);
  }

  /** Finishes interrupted removals, and removes replicas that `placements` supersedes with a higher id. */
  async finishRemovals(placements: readonly ReplicaPlacement[], { isStarting = false } = {}): Promise<void> {
    for (const { partitionId, replicaId } of placements) {
      const found = this.#wal.partition(partitionId)?.recovered.replicaId;
      if (found !== undefined && found < replicaId) await this.#removed.begin(partitionId, found);
    }
    for (const { partitionId, replicaId } of this.#removed.unfinished) {
      if (this.#postponed.has(partitionId)) continue;
      const log = this.#wal.partition(partitionId);
      if (log === undefined || this.#removed.has(partitionId, log.recovered.replicaId)) {
        await this.delete(partitionId, replicaId).catch((error: unknown) => {
          // Keeping a diverged state takes space, and a full disk must not keep the node from starting.
          const isWhole =
            this.fenced.hasDiverged(partitionId, replicaId) && this.#wal.partition(partitionId) !== undefined;
          if (!isStarting || !isWhole) throw error;
          this.#postponed.add(partitionId);
        });
      } else {
        await this.fenced.lift(partitionId, replicaId);
        await this.#removed.finish(partitionId);
      }
    }
  }

  /**
   * Deletes the log first. A store without a log is either an unfinished removal or corruption, and only the list of
   * removals tells which.
   */
  async delete(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    const directory = this.directoryOf(partitionId);
    const log = this.#wal.partition(partitionId);
    this.#postponed.delete(partitionId);
    const hasDiverged = this.fenced.hasDiverged(partitionId, replicaId);
    if (hasDiverged && log !== undefined) await this.diverged.absorbLog(log, directory);
    await this.#wal.removePartition(partitionId);
    if (hasDiverged) await this.diverged.keep(partitionId, replicaId, directory);
    await removeState(this.#environment.disk, directory);
    // Lift the fence after the state is set aside, and before the removal is marked done. Until then, the fence tells a
    // start that resumes the removal to keep the state.
    await this.fenced.lift(partitionId, replicaId);
    await this.#removed.finish(partitionId);
  }

  /**
   * Returns a sentence about a directory that an earlier replica of the partition has left; undefined if there is none.
   * A diverged state may be the only correct one, so only the operator deletes it.
   *
   * @throws DiskError
   */
  async findLeftovers(partitionId: PartitionId, hasReplica: boolean): Promise<string | undefined> {
    const { disk } = this.#environment;
    for (const path of hasReplica ? [] : stateDirectories(this.directoryOf(partitionId)))
      if (await disk.exists(path)) return `${path} is still there, although this node runs no replica in it`;
    // A removal in progress may not have synced the directory yet.
    if (!hasReplica) await syncRemovals(disk, this.directoryOf(partitionId));
    await this.diverged.refresh();
    const kept = this.diverged.names.find((name) => partitionOfState(name) === partitionId);
    if (kept !== undefined) return `${this.directory}/diverged/${kept} holds a diverged state: ${salvageAdvice}`;
    return undefined;
  }

  /** Keeps a stopped replica from serving after a restart. The fence becomes durable asynchronously. */
  fence(partitionId: PartitionId, replicaId: ReplicaId, reason: LogboomError): void {
    this.fenced.add(partitionId, replicaId, reason).catch((error: unknown) => {
      const facts = { partition: partitionId, replica: replicaId, error: String(error) };
      this.#environment.logger.error(
        'the fence marker could not be written: this replica would serve again after a restart',
        facts,
      );
    });
  }

  /** Refuses a partition that has a store but no log. It is not new: it has lost its votes and its newest entries. */
  async #createLog(placement: ReplicaPlacement, directory: string): Promise<PartitionLog> {
    const { partitionId: id, replicaId, confState } = placement;
    if (await holdsState(this.#environment.disk, directory)) {
      throw new LogboomError(
        'WAL_CORRUPT',
        `partition ${id} has a state store in ${directory}, but the write-ahead log does not know it: the log was deleted ` +
          'or replaced. Put back the whole data directory from one copy, or start this node with an empty data directory.',
        { facts: { partition: id, directory } },
      );
    }
    return this.#wal.createPartition(id, replicaId, confState);
  }
}
