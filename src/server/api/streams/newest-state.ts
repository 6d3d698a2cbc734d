/** Checks errors that a deposed leader's stale state could cause, before a client sees them. */
import { isLogboomError, type Reason } from '../../../lib/base/errors.js';
import type { StreamsReplica } from '../../cluster/index.js';

/** Errors that clients do not retry, but that stale state can cause. */
const staleStateReasons: ReadonlySet<Reason> = new Set([
  'STREAM_NOT_FOUND',
  'STREAM_EPOCH_MISMATCH',
  'SEQ_BEYOND_END',
  'RECORD_TRIMMED',
]);

export const mayComeFromStaleState = (error: unknown): boolean =>
  isLogboomError(error) && staleStateReasons.has(error.reason);

/**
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
