/**
 * Enforces how fresh the state behind a read must be: it has everything that was acknowledged before, or everything up
 * to an LSN that the caller names, or it may be stale.
 *
 * A replica that may lag cannot decide that something does not exist. It may just not have applied the stream, epoch or
 * record yet, and the caller would not try again. So such a refusal is reported only once the replica is known to be up
 * to date.
 */
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { asLsn } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { withTimeout } from '../common/timeout.js';
import type { MinLsn } from '../wire/read-bound.js';
import type { CallContext } from '../common/context.js';
import type { StreamsReplica } from '../../cluster/index.js';

export interface ReadBoundsParts {
  readonly clock: Clock;
  /** Resolves when a replica here shows everything that was acknowledged before the call. */
  readonly confirm: (replica: StreamsReplica, signal: AbortSignal) => Promise<void>;
}

type Waiting = Pick<CallContext, 'signal' | 'deadlineUnixMs'>;

export class ReadBounds {
  readonly #parts: ReadBoundsParts;

  constructor(parts: ReadBoundsParts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the replica has the state that a read with this bound must see. Half of the caller's time is left for
   * another replica.
   *
   * @throws LogboomError REPLICA_LAGGING when it does not get there in time
   */
  async reached(replica: StreamsReplica, minLsn: MinLsn, context: Waiting): Promise<void> {
    const { signal } = context;
    if (minLsn === undefined) return replica.awaitLinearizable(signal);
    const lsn = asLsn(minLsn);
    if (lsn <= replica.lsns.applied) return replica.awaitApplied(lsn, signal);
    const onOver = (waitedMs: number): LogboomError => lagging(replica, minLsn, waitedMs);
    await withTimeout(this.#parts.clock, context, onOver, (limited) => replica.awaitApplied(lsn, limited));
  }

  /**
   * Checks, for a reader that has seen no new records for a while, that the replica is not cut off from its leader.
   *
   * @throws LogboomError NOT_LEADER when there is no leader to be found from here
   */
  async stillFollows(replica: StreamsReplica, signal: AbortSignal): Promise<void> {
    if (!replica.hearsLeader) await this.#parts.confirm(replica, signal);
  }

  /**
   * Runs `read`, and if that finds something missing, runs it again once the replica is known to be up to date. Half of
   * the caller's time is left for another replica, because this one may be far behind.
   *
   * @throws LogboomError REPLICA_LAGGING if the replica is not confirmed in time
   */
  async readConfirmingAbsence<Result>(
    replica: StreamsReplica,
    minLsn: MinLsn,
    context: Waiting,
    read: () => Result | Promise<Result>,
  ): Promise<Result> {
    if (minLsn === undefined) return read();
    try {
      return await read();
    } catch (error) {
      if (!mayComeFromStaleState(error)) throw error;
      const { clock, confirm } = this.#parts;
      const onOver = (waitedMs: number): LogboomError => unconfirmed(replica, error, waitedMs);
      await withTimeout(clock, context, onOver, (limited) => confirm(replica, limited));
      return read();
    }
  }
}

function unconfirmed({ partitionId, lsns }: StreamsReplica, refusal: unknown, waitMs: number): LogboomError {
  return new LogboomError(
    'REPLICA_LAGGING',
    `this replica of partition ${partitionId} has applied LSN ${lsns.applied}, and did not catch up with the other replicas within ` +
      `${Math.round(waitMs)} ms; its own, possibly stale, answer is: ${(refusal as Error).message}`,
    { facts: { partition: partitionId, applied_lsn: lsns.applied }, retryAfterMs: 100 },
  );
}

function lagging({ partitionId, lsns }: StreamsReplica, minLsn: number, waitMs: number): LogboomError {
  return new LogboomError(
    'REPLICA_LAGGING',
    `this replica of partition ${partitionId} has applied LSN ${lsns.applied}, and did not reach LSN ${minLsn} within ` +
      `${Math.round(waitMs)} ms; check that the LSN came from this partition`,
    { facts: { partition: partitionId, lsn: minLsn, applied_lsn: lsns.applied }, retryAfterMs: 100 },
  );
}

/** Errors that clients do not retry, but that stale state can cause. */
const staleStateReasons: ReadonlySet<Reason> = new Set([
  'STREAM_NOT_FOUND',
  'STREAM_EPOCH_MISMATCH',
  'SEQ_BEYOND_END',
  'RECORD_TRIMMED',
]);

const mayComeFromStaleState = (error: unknown): boolean => isLogboomError(error) && staleStateReasons.has(error.reason);

/**
 * Checks errors that a deposed leader's stale state could cause, before a client sees them.
 *
 * Runs `make` on the leader's state. A deposed leader that does not know it yet lacks the records that its successor
 * acknowledged. So these errors are reported only if they recur after a majority has confirmed the leadership.
 *
 * Returns synchronously where it can, so that the append path does not wait for a promise.
 *
 * @throws LogboomError as `make` does; NOT_LEADER and others of a replica that cannot be confirmed
 */
export function fromNewestState<Result>(
  replica: Pick<StreamsReplica, 'awaitLinearizable'>,
  make: () => Result,
  signal?: AbortSignal,
): Result | Promise<Result> {
  try {
    return make();
  } catch (error) {
    if (!mayComeFromStaleState(error)) throw error;
    return replica.awaitLinearizable(signal).then(make);
  }
}
