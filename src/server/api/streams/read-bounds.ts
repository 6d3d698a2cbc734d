/**
 * How new the state must be that answers a read: everything that was acknowledged before, up to an LSN that the caller names,
 * or whatever the replica has.
 *
 * A replica that may lag never has the last word on what is not there. That a stream, an epoch or a record is missing may only
 * mean that it has not heard of it yet, and the caller would give up: so such a refusal is told once the replica is known to
 * be up to date.
 */
import { LogboomError } from '../../../lib/base/errors.js';
import { asLsn } from '../../../lib/base/ids.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { withTimeout } from '../common/timeout.js';
import type { MinLsn } from '../wire/read-bound.js';
import { mayBeLiftedByNews } from './newest-state.js';
import type { CallContext } from '../common/context.js';
import type { StreamsReplica } from '../../cluster/common/partitions.js';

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
   * Resolves when the replica shows what a read with this bound must see. Half of the caller's time is left for another replica.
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
   * For who has read from the replica for a while, and is told of nothing new: that may be so because the replica is cut off.
   *
   * @throws LogboomError NOT_LEADER when there is no leader to be found from here
   */
  async stillFollows(replica: StreamsReplica, signal: AbortSignal): Promise<void> {
    if (!replica.hearsLeader) await this.#parts.confirm(replica, signal);
  }

  /**
   * What the replica shows; what it lacks is looked for once more when it is known to be up to date. Half of the caller's time is left
   * for another replica here, too: this one may be far behind.
   *
   * @throws LogboomError REPLICA_LAGGING when it is not known in time
   */
  async look<Answer>(
    replica: StreamsReplica,
    minLsn: MinLsn,
    context: Waiting,
    read: () => Answer | Promise<Answer>,
  ): Promise<Answer> {
    if (minLsn === undefined) return read();
    try {
      return await read();
    } catch (error) {
      if (!mayBeLiftedByNews(error)) throw error;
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
