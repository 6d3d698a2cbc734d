/** Waits that end early enough for the caller to hear why, and to ask somebody else. */
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { CallContext } from './context.js';
import { linkAbort } from '../../../lib/async/abort.js';

/** As long as for a leader. */
const waitMsMax = 3000;

/**
 * Runs `work` with a signal that aborts after half of the time that the caller has left, three seconds at most, with what `onOver`
 * answers; and with the caller's own signal.
 *
 * @param onOver gets the milliseconds that were waited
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
