/**
 * The replicas that a node has deleted: `partitions/removed.json`.
 *
 * A replica id stands for a log and its votes. Once the data is deleted, the id must never be started again: the
 * replica could vote twice in a term, or lack entries that it acknowledged. So the id is written here durably before
 * anything is deleted. The next start finishes an interrupted deletion, and an outdated placement cannot bring the id
 * back. A partition's replica ids only increase, so the highest removed id covers all lower ones.
 */
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { readReplicaRows, writeReplicaRows, type ReplicaFileParts } from './replica-file.js';

interface Removal {
  /** The highest removed replica id. */
  readonly replicaId: ReplicaId;
  /** Whether all its data is deleted. After that, a missing log means corruption, not an unfinished removal. */
  readonly isDone: boolean;
}

export class RemovedReplicas {
  readonly #file: ReplicaFileParts;
  readonly #removals: Map<PartitionId, Removal>;

  private constructor(file: ReplicaFileParts, removals: Map<PartitionId, Removal>) {
    this.#file = file;
    this.#removals = removals;
  }

  /** @param directory absolute; the parent of all replica directories. @throws LogboomError DATA_CORRUPT */
  static async load({ disk, crc32 }: Pick<Environment, 'disk' | 'crc32'>, directory: string): Promise<RemovedReplicas> {
    const file = { disk, crc32, path: `${directory}/removed.json` };
    const rows = await readReplicaRows(file, 'removed');
    const removals = rows.map(
      ({ partition, replica, done }) =>
        [partition as PartitionId, { replicaId: replica as ReplicaId, isDone: done === true }] as const,
    );
    return new RemovedReplicas(file, new Map(removals));
  }

  /** Removed replicas whose data may not be fully deleted. */
  get unfinished(): readonly { readonly partitionId: PartitionId; readonly replicaId: ReplicaId }[] {
    return [...this.#removals]
      .filter(([, { isDone }]) => !isDone)
      .map(([partitionId, { replicaId }]) => ({ partitionId, replicaId }));
  }

  has(partitionId: PartitionId, replicaId: ReplicaId): boolean {
    return replicaId <= (this.#removals.get(partitionId)?.replicaId ?? 0);
  }

  /** The commit point of a removal. The change is durable on return. */
  async begin(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    if (!this.has(partitionId, replicaId)) await this.#put(partitionId, { replicaId, isDone: false });
  }

  /** Records that all of the replica's data is deleted. */
  async finish(partitionId: PartitionId): Promise<void> {
    const removal = this.#removals.get(partitionId);
    if (removal !== undefined) await this.#put(partitionId, { ...removal, isDone: true });
  }

  async #put(partitionId: PartitionId, removal: Removal): Promise<void> {
    const removals = new Map(this.#removals).set(partitionId, removal);
    const rows = [...removals].map(([partition, { replicaId: replica, isDone: done }]) => ({
      partition,
      replica,
      done,
    }));
    await writeReplicaRows(this.#file, 'removed', rows);
    this.#removals.set(partitionId, removal);
  }
}
