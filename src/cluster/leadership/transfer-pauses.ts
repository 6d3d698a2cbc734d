/** Replicas that were asked to lead and did not: each is left alone for a while, so that another one has its turn. */
import { isLogboomError } from '../../base/errors.js';
import type { PartitionId, ReplicaId } from '../../base/ids.js';
import type { Clock } from '../../base/ports/clock.js';

/**
 * After a transfer that was refused, as to a replica that is catching up, it is the least pause; after one that failed, twice as long
 * each time, because nothing is appended while it is tried.
 */
const pauseMsMin = 5000;

interface Pause {
  readonly untilMs: number;
  readonly pauseMs: number;
}

const nobody: ReadonlySet<ReplicaId> = new Set();

export class TransferPauses {
  readonly #clock: Clock;
  readonly #pauseMsMax: number;
  readonly #pauses = new Map<PartitionId, Map<ReplicaId, Pause>>();

  constructor(clock: Clock, pauseMsMax: number) {
    this.#clock = clock;
    this.#pauseMsMax = pauseMsMax;
  }

  /** Of a partition: who is not to be asked now. */
  of(partitionId: PartitionId): ReadonlySet<ReplicaId> {
    const pauses = this.#pauses.get(partitionId);
    if (pauses === undefined) return nobody;
    const nowMs = this.#clock.monotonicMs();
    return new Set([...pauses].filter(([, { untilMs }]) => untilMs > nowMs).map(([replica]) => replica));
  }

  /** Whether somebody may be asked later who is not now. */
  get isAny(): boolean {
    return [...this.#pauses.keys()].some((partitionId) => this.of(partitionId).size > 0);
  }

  transferred(partitionId: PartitionId): void {
    this.#pauses.delete(partitionId);
  }

  failed(partitionId: PartitionId, replica: ReplicaId, error: unknown, pauseMsMax = this.#pauseMsMax): void {
    const pauses = this.#pauses.get(partitionId) ?? new Map<ReplicaId, Pause>();
    this.#pauses.set(partitionId, pauses);
    const before = isLogboomError(error, 'TRANSFER_FAILED') ? (pauses.get(replica)?.pauseMs ?? 0) : 0;
    const pauseMs = Math.min(pauseMsMax, Math.max(pauseMsMin, 2 * before));
    pauses.set(replica, { untilMs: this.#clock.monotonicMs() + pauseMs, pauseMs });
  }
}
