/** Retries for senders that will not send their messages again. */
import { backoffMs } from '../../../lib/async/backoff.js';
import type { LogboomError } from '../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../lib/base/ports/clock.js';
import { isBatchFault } from '../../ingest/errors.js';

const retryBackoff = { minMs: 50, maxMs: 5000 };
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
      if (isBatchFault(error) && ++faults === batchFaultsMax) return error;
    }
    await sleep(clock, backoffMs(retryBackoff, failures), signal);
  }
  return undefined;
}
