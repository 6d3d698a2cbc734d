/** Retries the sink's API calls, so that they survive leader elections. */
import { shuttingDown, type RequestContext } from '../../server/api/for-protocols.js';
import { jitteredBackoffMs } from '../../lib/async/backoff.js';
import { isLogboomError } from '../../lib/base/errors.js';
import { sleep } from '../../lib/base/ports/clock.js';
import { writeNotConfirmed } from './errors.js';
import type { Environment } from '../../lib/base/ports/environment.js';

export interface RetryParts {
  readonly environment: Pick<Environment, 'clock' | 'random'>;
  readonly waitMs: number;
  /** This signal aborts when the sink stops. */
  readonly stop: AbortSignal;
}

const retryBackoff = { minMs: 20, maxMs: 1000 };

/**
 * Senders retry little or not at all, so a late response is better than an error. DISK_FULL is not retried, because
 * waiting does not resolve it.
 */
export async function retrying<Result>(
  { environment: { clock, random }, waitMs, stop }: RetryParts,
  context: RequestContext,
  call: (attempt: RequestContext) => Promise<Result>,
  hasGivenUp = (): boolean => false,
): Promise<Result> {
  const { authorization, signal, ownBatch } = context;
  const deadlineUnixMs = Math.min(context.deadlineUnixMs ?? Infinity, clock.wallMs() + waitMs);
  for (let failures = 1; ; failures += 1) {
    try {
      return await call({ authorization, signal, deadlineUnixMs, ownBatch });
    } catch (error) {
      if (stop.aborted) throw shuttingDown();
      if (!isLogboomError(error) || !error.retryable || error.reason === 'DISK_FULL') throw error;
      const delayMs = jitteredBackoffMs(retryBackoff, failures, random);
      if (hasGivenUp() || clock.wallMs() + delayMs >= deadlineUnixMs)
        throw error.reason === 'DEADLINE_EXCEEDED' ? writeNotConfirmed(error) : error;
      await sleep(clock, delayMs, signal);
    }
  }
}
