/** Removes from all files of a node the data that its partitions had hidden (logically deleted) at given LSNs. */
import { Semaphore } from '../../lib/async/semaphore.js';
import type { Lsn, PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { PurgeProgress } from '../../lib/base/ports/purge.js';
import { type PurgedReplica, ReplicaPurge, waitsForPermit } from './replica-purge.js';

/** Maps each partition id to an LSN. No data that was hidden at or below that LSN may remain. */
export type PurgeLsns = ReadonlyMap<number, number>;

/** Purges another component of the node that keeps records in files. */
export type PurgedPart = (lsns: PurgeLsns) => PurgeProgress;

/** The part of `PartitionManager` that a purge uses. */
export interface PurgedPartitions {
  findReplica(id: PartitionId): object | undefined;
  purgeLog(lsns: ReadonlyMap<PartitionId, Lsn>): PurgeProgress;
  findLeftovers(id: PartitionId): Promise<string | undefined>;
  purgeColdCache(isKept: (partitionId: number, segmentId: number) => boolean): boolean;
}

/** The result of the last scan for directories that a partition's earlier replicas have left. */
interface Leftovers {
  isScanning: boolean;
  /** The reason why the purge must wait; undefined if no such directory exists. */
  waitsFor: string | undefined;
}

export class NodePurge {
  readonly #environment: Pick<Environment, 'clock'>;
  readonly #permits = new Semaphore(1);
  readonly #parts = new Set<PurgedPart>();
  /** Both maps are keyed by partition id. */
  readonly #replicas = new Map<number, ReplicaPurge>();
  readonly #leftovers = new Map<number, Leftovers>();

  constructor(environment: Pick<Environment, 'clock'>) {
    this.#environment = environment;
  }

  addPart(part: PurgedPart): void {
    this.#parts.add(part);
  }

  /** Returns a function that unregisters the replica and stops its purge. */
  addReplica(replica: PurgedReplica, deletePhysically: () => Promise<void>): () => Promise<void> {
    const { partitionId } = replica;
    const purge = new ReplicaPurge({
      environment: this.#environment,
      replica,
      deletePhysically,
      permits: this.#permits,
    });
    this.#replicas.set(partitionId, purge);
    this.#leftovers.delete(partitionId);
    return () => {
      if (this.#replicas.get(partitionId) === purge) this.#replicas.delete(partitionId);
      this.#leftovers.delete(partitionId);
      return purge.stop();
    };
  }

  /** Polls every component on each call, so that all of them work concurrently. */
  purge(partitions: PurgedPartitions, lsns: PurgeLsns): PurgeProgress {
    const waits: string[] = [];
    for (const [id, lsn] of lsns) {
      const waitsFor = this.#purgePartition(partitions, id as PartitionId, lsn);
      if (waitsFor !== undefined) waits.push(waitsFor);
    }
    // The cache is purged after the replicas, which then know which segments are gone.
    const isKept = (partitionId: number, segmentId: number): boolean =>
      !lsns.has(partitionId) || (this.#replicas.get(partitionId)?.keepsSegment(segmentId) ?? false);
    if (waits.length === 0 && !partitions.purgeColdCache(isKept))
      waits.push('the cache of segments in the repository is deleting files');
    const log = partitions.purgeLog(lsns as ReadonlyMap<PartitionId, Lsn>);
    for (const { isDone, waitsFor } of [log, ...Array.from(this.#parts, (part) => part(lsns))])
      if (!isDone) waits.push(waitsFor);
    // Prefer the report of the replica that holds the permit, because it explains why the others wait.
    const waitsFor = waits.find((text) => !text.endsWith(waitsForPermit)) ?? waits[0] ?? '';
    return { isDone: waits.length === 0, waitsFor };
  }

  #purgePartition(partitions: PurgedPartitions, id: PartitionId, lsn: number): string | undefined {
    const purge = this.#replicas.get(id);
    if (purge === undefined && partitions.findReplica(id) !== undefined)
      return `the replica of partition ${id} is starting or stopping`;
    const own = purge?.purge(lsn);
    const left = this.#scanForLeftovers(partitions, id);
    return own === undefined ? left : `the replica of partition ${id} ${own}`;
  }

  /** A clean result is cached, because only adding or removing a replica can leave new directories. */
  #scanForLeftovers(partitions: PurgedPartitions, id: PartitionId): string | undefined {
    const leftovers = this.#leftovers.get(id) ?? {
      isScanning: false,
      waitsFor: `the directories of partition ${id} are being checked`,
    };
    this.#leftovers.set(id, leftovers);
    if (leftovers.waitsFor !== undefined && !leftovers.isScanning) {
      leftovers.isScanning = true;
      void partitions
        .findLeftovers(id)
        .catch((error: unknown) => `the directories of partition ${id} cannot be checked: ${String(error)}`)
        .then((waitsFor) => Object.assign(leftovers, { isScanning: false, waitsFor }));
    }
    return leftovers.waitsFor;
  }
}
