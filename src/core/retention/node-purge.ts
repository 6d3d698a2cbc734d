/** Removes from all files of a node what its partitions had hidden at given LSNs. */
import { Semaphore } from '../../lib/async/semaphore.js';
import type { Lsn, PartitionId } from '../../lib/base/ids.js';
import type { Environment } from '../../lib/base/ports/environment.js';
import type { PurgeProgress } from '../../lib/base/ports/purge.js';
import { type PurgedReplica, ReplicaPurge, waitsForTurn } from './replica-purge.js';

/** By partition, the LSN at or below which nothing hidden may be left. */
export type PurgeLsns = ReadonlyMap<number, number>;

/** Something else on the node that keeps records in files. */
export type PurgedPart = (lsns: PurgeLsns) => PurgeProgress;

/** What the purge needs of the node's partitions; `PartitionManager` is one. */
export interface PurgedPartitions {
  findReplica(id: PartitionId): object | undefined;
  purgeLog(lsns: ReadonlyMap<PartitionId, Lsn>): PurgeProgress;
  findLeftovers(id: PartitionId): Promise<string | undefined>;
  purgeColdCache(isKept: (partitionId: number, segmentId: number) => boolean): boolean;
}

/** The last look for the directories of a partition's earlier replicas. */
interface Leftovers {
  isLooking: boolean;
  /** Undefined if there are none. */
  waitsFor: string | undefined;
}

export class NodePurge {
  readonly #environment: Pick<Environment, 'clock'>;
  readonly #turns = new Semaphore(1);
  readonly #parts = new Set<PurgedPart>();
  /** Both by partition. */
  readonly #replicas = new Map<number, ReplicaPurge>();
  readonly #leftovers = new Map<number, Leftovers>();

  constructor(environment: Pick<Environment, 'clock'>) {
    this.#environment = environment;
  }

  addPart(part: PurgedPart): void {
    this.#parts.add(part);
  }

  /** Answers what ends it. */
  addReplica(replica: PurgedReplica, deletePhysically: () => Promise<void>): () => Promise<void> {
    const { partitionId } = replica;
    const purge = new ReplicaPurge({ environment: this.#environment, replica, deletePhysically, turns: this.#turns });
    this.#replicas.set(partitionId, purge);
    this.#leftovers.delete(partitionId);
    return () => {
      if (this.#replicas.get(partitionId) === purge) this.#replicas.delete(partitionId);
      this.#leftovers.delete(partitionId);
      return purge.stop();
    };
  }

  /** Every part is asked each time, so that all of them work at once. */
  purge(partitions: PurgedPartitions, lsns: PurgeLsns): PurgeProgress {
    const waits: string[] = [];
    for (const [id, lsn] of lsns) {
      const waitsFor = this.#purgePartition(partitions, id as PartitionId, lsn);
      if (waitsFor !== undefined) waits.push(waitsFor);
    }
    // The replicas know by now which segments are gone.
    const isKept = (partitionId: number, segmentId: number): boolean =>
      !lsns.has(partitionId) || (this.#replicas.get(partitionId)?.keepsSegment(segmentId) ?? false);
    if (waits.length === 0 && !partitions.purgeColdCache(isKept))
      waits.push('the cache of segments in the repository is deleting files');
    const log = partitions.purgeLog(lsns as ReadonlyMap<PartitionId, Lsn>);
    for (const { isDone, waitsFor } of [log, ...Array.from(this.#parts, (part) => part(lsns))])
      if (!isDone) waits.push(waitsFor);
    // Only the replica that has the turn can say what holds up the others.
    const waitsFor = waits.find((text) => !text.endsWith(waitsForTurn)) ?? waits[0] ?? '';
    return { isDone: waits.length === 0, waitsFor };
  }

  #purgePartition(partitions: PurgedPartitions, id: PartitionId, lsn: number): string | undefined {
    const purge = this.#replicas.get(id);
    if (purge === undefined && partitions.findReplica(id) !== undefined)
      return `the replica of partition ${id} is starting or stopping`;
    const [own, left] = [purge?.purge(lsn), this.#lookForLeftovers(partitions, id)];
    return own === undefined ? left : `the replica of partition ${id} ${own}`;
  }

  /** Only a replica that comes or goes can leave new ones. */
  #lookForLeftovers(partitions: PurgedPartitions, id: PartitionId): string | undefined {
    const leftovers = this.#leftovers.get(id) ?? {
      isLooking: false,
      waitsFor: `the directories of partition ${id} are being checked`,
    };
    this.#leftovers.set(id, leftovers);
    if (leftovers.waitsFor !== undefined && !leftovers.isLooking) {
      leftovers.isLooking = true;
      void partitions
        .findLeftovers(id)
        .catch((error: unknown) => `the directories of partition ${id} cannot be checked: ${String(error)}`)
        .then((waitsFor) => Object.assign(leftovers, { isLooking: false, waitsFor }));
    }
    return leftovers.waitsFor;
  }
}
