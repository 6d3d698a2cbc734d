/** Retries for senders that will not send their messages again. */
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError, type LogboomError, type Reason } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';

const retryBackoff = { minMs: 50, maxMs: 5000 };
/**
 * The batch itself may be the cause of these errors, and would then block every sender for ever. All other failures (no
 * leader, a full disk, an expired token) are transient or can be repaired, so the batch waits.
 */
const batchFaults: readonly Reason[] = [
  'WORKER_FAILED',
  'REQUEST_TOO_LARGE',
  'BATCH_TOO_LARGE',
  'RECORD_TOO_LARGE',
  'CODEC_NOT_SUPPORTED',
];
const batchFaultsMax = 3;

/** Tries until it succeeds or the signal aborts. Returns the error if the batch itself is at fault. */
export async function persist(
  clock: Clock,
  signal: AbortSignal,
  attempt: () => Promise<unknown>,
): Promise<LogboomError | undefined> {
  for (let failures = 1, faults = 0; !signal.aborted; failures += 1) {
    try {
      await attempt();
      break;
    } catch (error) {
      if (isLogboomError(error) && batchFaults.includes(error.reason) && ++faults === batchFaultsMax) return error;
    }
    await sleep(clock, backoffMs(retryBackoff, failures), signal);
  }
  return undefined;
}
