/**
 * A change of a topic touches many partitions, and an election in any of them interrupts it. Kafka's controller has no such failure,
 * so its admin clients do not expect one, and the listener repeats the change for them.
 */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { sleep, type Clock } from '../../../../lib/base/ports/clock.js';

const interruptions: ReadonlySet<string> = new Set(['NOT_LEADER', 'LEADERSHIP_LOST', 'TOPIC_CHANGE_INTERRUPTED']);
const pauseMs = 200;
/** The last error should reach the client before its own request timeout, which is usually 30 s. */
const patienceMsMax = 20_000;

/** Repeats the change until it succeeds, or the request's timeout has passed. The change is told whether an earlier attempt may have taken effect. */
export async function throughElections<Result>(
  { clock, signal, timeoutMs }: { readonly clock: Clock; readonly signal: AbortSignal; readonly timeoutMs: number },
  change: (mayBeApplied: boolean) => Promise<Result>,
): Promise<Result> {
  const lastStartMs = clock.monotonicMs() + Math.min(timeoutMs, patienceMsMax) - pauseMs;
  let mayBeApplied = false;
  for (;;) {
    try {
      return await change(mayBeApplied);
    } catch (error) {
      if (!isLogboomError(error) || !interruptions.has(error.reason) || clock.monotonicMs() > lastStartMs) throw error;
      mayBeApplied ||= error.reason !== 'NOT_LEADER';
      await sleep(clock, pauseMs, signal);
      if (signal.aborted) throw error;
    }
  }
}
