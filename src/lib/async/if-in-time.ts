import { LogboomError } from '../base/errors.js';
import type { Clock } from '../base/ports/clock.js';
import { linkAbort, orAborted } from './abort.js';

/** Runs optional work, and returns undefined if it fails or times out. */
export async function ifInTime<Result>(
  clock: Clock,
  limit: { readonly ms: number; readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result | undefined> {
  const controller = new AbortController();
  const unlink = linkAbort(controller, limit.signal);
  const timer = clock.setTimer(limit.ms, () =>
    controller.abort(new LogboomError('DEADLINE_EXCEEDED', 'no time is left')),
  );
  try {
    return await orAborted(work(controller.signal), controller.signal);
  } catch {
    limit.signal.throwIfAborted();
    return undefined;
  } finally {
    timer.cancel();
    unlink();
  }
}
