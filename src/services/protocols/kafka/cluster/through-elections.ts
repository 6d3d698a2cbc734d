/**
 * A change of a topic touches many partitions, and an election in any of them interrupts it. Kafka's controller has no such failure,
 * so its admin clients do not expect one, and the listener repeats the change for them.
 */
import { backoffMs } from '../../../../lib/async/backoff.js';
import { isLogboomError } from '../../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../../lib/base/ports/clock.js';

const interruptions: ReadonlySet<string> = new Set(['NOT_LEADER', 'LEADERSHIP_LOST', 'TOPIC_CHANGE_INTERRUPTED']);
const backoff = { minMs: 200, maxMs: 2000 };
/** The last error should reach the client before its own request timeout, which is usually 30 s. */
const patienceMsMax = 20_000;

/** Repeats a step until it succeeds, or the time is up. The step is told whether an earlier attempt may have taken effect. */
export type Repeat = <Result>(step: (mayBeApplied: boolean) => Promise<Result>) => Promise<Result>;

/** The timeout begins now, and all steps of the request share it. */
export function throughElections(clock: Clock, signal: AbortSignal, timeoutMs: number): Repeat {
  const deadlineMs = clock.monotonicMs() + Math.min(timeoutMs, patienceMsMax);
  return async (step) => {
    let mayBeApplied = false;
    for (let failures = 1; ; failures += 1) {
      try {
        return await step(mayBeApplied);
      } catch (error) {
        if (!isLogboomError(error) || !interruptions.has(error.reason)) throw error;
        const pauseMs = backoffMs(backoff, failures);
        if (clock.monotonicMs() + pauseMs > deadlineMs) throw error;
        mayBeApplied ||= error.reason !== 'NOT_LEADER';
        await sleep(clock, pauseMs, signal);
        if (signal.aborted) throw error;
      }
    }
  };
}
