/** Waits that end early enough for the caller to hear why, and to ask somebody else. */
import type { Clock } from '../../base/ports/clock.js';
import type { CallContext } from './context.js';

/** As long as for a leader. */
const patienceMsMax = 3000;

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
  const waitMs = Math.min(patienceMsMax, Math.max(0, deadlineUnixMs - clock.wallMs()) / 2);
  // Not AbortSignal.any: its signals leave something behind in the sources in Node 20.
  const either = new AbortController();
  const onAbort = (): void => either.abort(signal.reason);
  const timer = clock.setTimer(waitMs, () => either.abort(onOver(waitMs)));
  signal.addEventListener('abort', onAbort, { once: true });
  if (signal.aborted) onAbort();
  try {
    return await work(either.signal);
  } finally {
    timer.cancel();
    signal.removeEventListener('abort', onAbort);
  }
}
