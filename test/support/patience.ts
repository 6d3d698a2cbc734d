import { setTimeout as pause } from 'node:timers/promises';

/**
 * How long a test waits for what has to come. It ends what hangs, and says nothing of speed, which is for bench/: on a busy or slow
 * machine everything takes ten times as long.
 */
export const patienceMs = 300_000;

/** Resolves with what `check` answers, as soon as it does not throw any more. */
export async function eventually<Answer>(check: () => Answer | Promise<Answer>): Promise<Answer> {
  const startedMs = performance.now();
  for (;;) {
    try {
      return await check();
    } catch (error) {
      if (performance.now() - startedMs > patienceMs) throw error;
    }
    // A long wait asks less often, because the checks take processor time from what they wait for.
    await pause(Math.min(Math.max(20, (performance.now() - startedMs) / 20), 200));
  }
}
