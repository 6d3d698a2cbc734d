/** Says in the log of a node what keeps the logs of its partitions from being trimmed, where only a person can change it. */
import type { PartitionId } from '../../base/ids.js';
import type { Clock } from '../../base/ports/clock.js';
import type { Logger } from '../../base/ports/logger.js';
import { holdNeedingOperator, holdsText, type TrimHold, type TrimHoldCode } from '../common/trim-holds.js';

export interface TrimmedReplica {
  readonly partitionId: PartitionId;
  readonly isLeader: boolean;
  readonly status: { readonly trimHolds: readonly TrimHold[] };
}

/** What is not there any more after so long has passed by itself: a node that has just come, a leader that has just been elected. */
const checkEveryMs = 60_000;
const repeatMs = 60 * 60_000;

/** One line for all partitions that one thing holds: when it has lasted, and once an hour while it does. */
export class TrimWarnings {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #nextCheckMs = Number.NEGATIVE_INFINITY;
  #before: ReadonlyMap<TrimHoldCode, readonly PartitionId[]> = new Map();
  readonly #warnedMs = new Map<TrimHoldCode, number>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** To be called at any time, about once a second; what followers say is for their leaders to tell. */
  check(replicas: Iterable<TrimmedReplica>): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + checkEveryMs;
    const found = new Map<TrimHoldCode, PartitionId[]>();
    const reasons = new Map<PartitionId, string>();
    for (const { partitionId, isLeader, status } of replicas) {
      const hold = isLeader ? holdNeedingOperator(status.trimHolds) : undefined;
      if (hold === undefined) continue;
      found.set(hold, [...(found.get(hold) ?? []), partitionId]);
      reasons.set(partitionId, holdsText(status.trimHolds));
    }
    for (const hold of this.#warnedMs.keys()) if (!found.has(hold)) this.#warnedMs.delete(hold);
    for (const [hold, partitions] of found) {
      const lasting = partitions.filter((partition) => this.#before.get(hold)?.includes(partition));
      const [first] = lasting;
      const sinceMs = nowMs - (this.#warnedMs.get(hold) ?? Number.NEGATIVE_INFINITY);
      if (first === undefined || sinceMs < repeatMs) continue;
      this.#warnedMs.set(hold, nowMs);
      this.#logger.warn('Raft log trimming is blocked; the WAL grows until an operator fixes the cause', {
        reason: reasons.get(first),
        partitions: lasting.join(', '),
      });
    }
    this.#before = found;
  }
}
