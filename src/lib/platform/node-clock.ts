/** The clock has its own module, because the rest of the environment loads LevelDB. */
import { timerMsMax } from '../async/deadlines.js';
import type { Clock } from '../base/ports/clock.js';

export const nodeClock: Clock = {
  // performance.timeOrigin + now() would not notice when the system clock is set.
  wallMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  setTimer(delayMs, callback) {
    const deadlineMs = performance.now() + delayMs;
    let timeout: NodeJS.Timeout;
    const arm = (): void => {
      const restMs = Math.max(0, deadlineMs - performance.now());
      if (restMs > timerMsMax) timeout = setTimeout(arm, timerMsMax);
      // Node rounds down to whole milliseconds; a timer must not fire early.
      else timeout = setTimeout(callback, Math.ceil(restMs));
      timeout.unref();
    };
    arm();
    return { cancel: () => clearTimeout(timeout) };
  },
};
