/**
 * The replicas of a node that must not serve, because their state has diverged or is disputed:
 * `partitions/fenced.json`. A restart does not repair a state, so each start stops these replicas before they answer
 * anything, until they are rebuilt under a new id.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { readReplicaRows, writeReplicaRows, type ReplicaFileParts } from './replica-file.js';
import type { FencingReason } from '../common/state-errors.js';

interface Fence {
  readonly replicaId: ReplicaId;
  readonly reason: FencingReason;
  readonly message: string;
}

export class FencedReplicas {
  readonly #file: ReplicaFileParts;
  readonly #fences: Map<PartitionId, Fence>;
  /** Serializes writes, because each replaces the whole file. */
  readonly #writing = new Semaphore(1);
  /** The last write failed, so the file is out of date, and no write is pending. */
  #isBehind = false;

  private constructor(file: ReplicaFileParts, fences: Map<PartitionId, Fence>) {
    this.#file = file;
    this.#fences = fences;
  }

  /** @param directory absolute; the parent of all replica directories. @throws LogboomError DATA_CORRUPT */
  static async load({ disk, crc32 }: Pick<Environment, 'disk' | 'crc32'>, directory: string): Promise<FencedReplicas> {
    const file = { disk, crc32, path: `${directory}/fenced.json` };
    const rows = await readReplicaRows(file, 'fenced');
    const fences = rows.map(({ partition, replica, reason, message }) => {
      const fence = {
        replicaId: replica as ReplicaId,
        // A diverged replica may be rebuilt automatically. An unknown reason from a later version must not allow that.
        reason: reason === 'STATE_DIVERGED' ? 'STATE_DIVERGED' : 'STATE_DISPUTED',
        message: String(message),
      } as const;
      return [partition as PartitionId, fence] as const;
    });
    return new FencedReplicas(file, new Map(fences));
  }

  /** The reason why this replica must not serve; undefined when it may. */
  of(partitionId: PartitionId, replicaId: ReplicaId): LogboomError | undefined {
    const fence = this.#fences.get(partitionId);
    if (fence?.replicaId !== replicaId) return undefined;
    return new LogboomError(fence.reason, fence.message, { facts: { partition: partitionId, replica: replicaId } });
  }

  reasonOf(partitionId: PartitionId): FencingReason | undefined {
    return this.#fences.get(partitionId)?.reason;
  }

  /** Whether this replica has diverged from the majority, or an earlier one has whose files may remain. */
  hasDiverged(partitionId: PartitionId, replicaId: ReplicaId): boolean {
    const fence = this.#fences.get(partitionId);
    return fence !== undefined && fence.replicaId <= replicaId && fence.reason === 'STATE_DIVERGED';
  }

  /** The partitions whose diverged replicas have not been set aside yet. */
  get divergedPartitions(): PartitionId[] {
    return [...this.#fences].filter(([, { reason }]) => reason === 'STATE_DIVERGED').map(([id]) => id);
  }

  /** The change is durable on return. @throws DiskError */
  async add(partitionId: PartitionId, replicaId: ReplicaId, error: LogboomError): Promise<void> {
    if (this.#fences.get(partitionId)?.replicaId === replicaId) return;
    const { message } = error;
    this.#fences.set(partitionId, { replicaId, reason: error.reason as FencingReason, message });
    await this.#write();
  }

  /** Removes the fence after this replica and all earlier ones were deleted. @throws DiskError */
  async lift(partitionId: PartitionId, replicaId: ReplicaId): Promise<void> {
    const fence = this.#fences.get(partitionId);
    if (fence === undefined || fence.replicaId > replicaId) return;
    this.#fences.delete(partitionId);
    await this.#write();
  }

  /** Retries a failed write. @throws DiskError */
  async catchUp(): Promise<void> {
    if (this.#isBehind) await this.#write();
  }

  /** Resolves when nothing is being written. */
  async settled(): Promise<void> {
    await this.#writing.drained();
  }

  #write(): Promise<void> {
    this.#isBehind = false;
    const written = this.#writing.run(() => {
      const rows = [...this.#fences].map(([partition, { replicaId: replica, reason, message }]) => ({
        partition,
        replica,
        reason,
        message,
      }));
      return writeReplicaRows(this.#file, 'fenced', rows);
    });
    written.catch(() => {
      this.#isBehind = true;
    });
    return written;
  }
}
