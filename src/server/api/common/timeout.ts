/** A timeout that leaves the caller enough time to receive the error and try another node. */
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { CallContext } from './context.js';
import { linkAbort } from '../../../lib/async/abort.js';

/** The limit equals that of the wait for a leader. */
const waitMsMax = 3000;

/**
 * Runs `work` with a signal that aborts with the caller's, or after half of the caller's remaining time, three seconds
 * at most.
 *
 * @param onOver gets the milliseconds that were waited, and returns the reason for the abort
 */
export async function withTimeout<Answer>(
  clock: Clock,
  { signal, deadlineUnixMs }: Pick<CallContext, 'signal' | 'deadlineUnixMs'>,
  onOver: (waitedMs: number) => unknown,
  work: (signal: AbortSignal) => Promise<Answer>,
): Promise<Answer> {
  const waitMs = Math.min(waitMsMax, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
  const either = new AbortController();
  const timer = clock.setTimer(waitMs, () => either.abort(onOver(waitMs)));
  const unlink = linkAbort(either, signal);
  try {
    return await work(either.signal);
  } finally {
    timer.cancel();
    unlink();
  }
}
