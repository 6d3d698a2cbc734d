/** Logs a warning when trimming is blocked for a reason that only an operator can fix. */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Logger } from '../../../lib/base/ports/logger.js';
import { holdNeedingOperator, holdsText, type TrimHold, type TrimHoldCode } from '../common/trim-holds.js';

export interface TrimmedReplica {
  readonly partitionId: PartitionId;
  readonly isLeader: boolean;
  readonly status: { readonly trimHolds: readonly TrimHold[] };
}

/** A hold must last from one check to the next. Shorter ones are transient, as after a join or an election. */
const checkEveryMs = 60_000;
const repeatMs = 60 * 60_000;

/** Logs one line per cause for all affected partitions: once the cause has persisted, and then hourly. */
export class TrimWarnings {
  readonly #clock: Clock;
  readonly #logger: Logger;
  #nextCheckMs = Number.NEGATIVE_INFINITY;
  #before = new Map<TrimHoldCode, Set<PartitionId>>();
  readonly #warnedMs = new Map<TrimHoldCode, number>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Call about once a second. Only partitions that this node leads are reported. */
  check(replicas: Iterable<TrimmedReplica>): void {
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < this.#nextCheckMs) return this.#forgetProved(replicas);
    this.#nextCheckMs = nowMs + checkEveryMs;
    const found = new Map<TrimHoldCode, Set<PartitionId>>();
    const reasons = new Map<PartitionId, string>();
    for (const { partitionId, isLeader, status } of replicas) {
      const hold = isLeader ? holdNeedingOperator(status.trimHolds) : undefined;
      if (hold === undefined) continue;
      found.set(hold, (found.get(hold) ?? new Set<PartitionId>()).add(partitionId));
      reasons.set(partitionId, holdsText(status.trimHolds));
    }
    for (const hold of this.#warnedMs.keys()) if (!found.has(hold)) this.#warnedMs.delete(hold);
    for (const [hold, partitions] of found) {
      const lasting = [...partitions].filter((partition) => this.#before.get(hold)?.has(partition));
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

  /**
   * Forgets holds that have cleared between checks. Repository access is briefly unverified after each snapshot and
   * while a node is replaced, so two checks could mistake two such moments for one lasting hold.
   */
  #forgetProved(replicas: Iterable<TrimmedReplica>): void {
    const unproved = this.#before.get('REPOSITORY_NOT_PROVED');
    if (unproved === undefined) return;
    for (const replica of replicas) {
      if (unproved.has(replica.partitionId) && holdNeedingOperator(replica.status.trimHolds) === undefined)
        unproved.delete(replica.partitionId);
    }
  }
}
