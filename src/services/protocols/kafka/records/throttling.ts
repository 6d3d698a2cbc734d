/** Slows one connection down as Kafka's quotas do: its batches are stored, the answer has a throttle time, and nothing is read for so long. */
import { withAnySignal } from '../../../../lib/async/abort.js';
import { sleep } from '../../../../lib/base/ports/clock.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';

/** From this version of Produce on, clients wait for the throttle time themselves (KIP-219). */
const waitingVersion = 6;
/** Clients give a request up after 30 s, and would send its records again. */
const answerDelayMsMax = 10_000;

export class Throttling {
  /** False while a limit may apply, because all requests that are read ahead would be stored on credit. */
  mayPipeline = false;
  readonly #parts: KafkaParts;
  #isFirst = true;

  constructor(parts: KafkaParts) {
    this.#parts = parts;
  }

  /**
   * Answers the throttle time of a request.
   *
   * @param throttles by topic, of those of the request that have a limit
   */
  apply(call: KafkaCall, throttles: ReadonlyMap<string, number>): number {
    const { sink, environment, draining } = this.#parts;
    // A producer that connects for each request would never wait otherwise.
    const delaysAnswer = this.#isFirst || call.version < waitingVersion;
    this.#isFirst = false;
    this.mayPipeline = throttles.size === 0;
    let throttleMs = 0;
    for (const ms of throttles.values()) throttleMs = Math.max(throttleMs, ms);
    if (throttleMs === 0) return 0;
    const turn = withAnySignal([call.context.signal, draining], async (signal) => {
      for (const topic of throttles.keys()) await sink.turn(topic, { ...call.context, signal });
    }).catch(() => {});
    const delay = delaysAnswer
      ? Promise.race([turn, sleep(environment.clock, answerDelayMsMax, call.context.signal)])
      : undefined;
    call.throttle(turn, delay);
    return throttleMs;
  }
}
