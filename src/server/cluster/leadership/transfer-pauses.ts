/** Backoff for replicas that were asked to lead and did not take over, so that another replica is tried. */
import { isLogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';

/**
 * The pause after a rejected transfer, for example to a replica that is catching up. After a failed transfer the pause
 * doubles each time, because every attempt blocks appends.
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

  /** Returns the partition's replicas that must not be asked now. */
  of(partitionId: PartitionId): ReadonlySet<ReplicaId> {
    const pauses = this.#pauses.get(partitionId);
    if (pauses === undefined) return nobody;
    const nowMs = this.#clock.monotonicMs();
    return new Set([...pauses].filter(([, { untilMs }]) => untilMs > nowMs).map(([replica]) => replica));
  }

  /** Whether any replica is currently paused. */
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
