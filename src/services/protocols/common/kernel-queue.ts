/** Closing a socket discards the connections or datagrams that the kernel has queued for it, so they are taken first. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { Clock } from '../../../lib/base/ports/clock.js';

/** Resolves when a whole turn of the event loop has not raised `taken`, or after `withinMs`. */
export async function emptyKernelQueue(taken: () => number, clock: Clock, withinMs: number): Promise<void> {
  const untilMs = clock.monotonicMs() + withinMs;
  for (let before = -1; before !== taken() && clock.monotonicMs() < untilMs;) {
    before = taken();
    // The first wait may only end the current turn of the event loop, which has polled the sockets already.
    await nextTurn();
    await nextTurn();
  }
}
