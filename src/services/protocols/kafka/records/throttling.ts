/**
 * Slows one connection down as Kafka's quotas do: its batches are stored, the response has a throttle time, and nothing
 * is read for that time.
 */
import { withAnySignal } from '../../../../lib/async/abort.js';
import { sleep } from '../../../../lib/base/ports/clock.js';
import type { KafkaCall, KafkaParts } from '../wire/handler.js';

/** From this version of Produce on, clients wait for the throttle time themselves (KIP-219). */
const waitingVersion = 6;
/** The delay is limited, because clients abandon a request after 30 s, and would send its records again. */
const responseDelayMsMax = 10_000;

export class Throttling {
  /**
   * This is false while a rate limit may apply, because all pipelined requests would be stored before a throttle took
   * effect.
   */
  mayPipeline = false;
  readonly #parts: KafkaParts;
  #isFirst = true;

  constructor(parts: KafkaParts) {
    this.#parts = parts;
  }

  /**
   * Throttles the connection if necessary, and returns the response's throttle time.
   *
   * @param throttles the throttle time of each topic in the request that has a limit
   */
  apply(call: KafkaCall, throttles: ReadonlyMap<string, number>): number {
    const { sink, environment, draining } = this.#parts;
    // The first response is delayed too, because a producer that connects for each request would otherwise never wait.
    const delaysResponse = this.#isFirst || call.version < waitingVersion;
    this.#isFirst = false;
    this.mayPipeline = throttles.size === 0;
    let throttleMs = 0;
    for (const ms of throttles.values()) throttleMs = Math.max(throttleMs, ms);
    if (throttleMs === 0) return 0;
    const throttleEnd = withAnySignal([call.context.signal, draining], async (signal) => {
      for (const topic of throttles.keys()) await sink.waitForRateLimit(topic, { ...call.context, signal });
    }).catch(() => {});
    const delay = delaysResponse
      ? Promise.race([throttleEnd, sleep(environment.clock, responseDelayMsMax, call.context.signal)])
      : undefined;
    call.throttle(throttleEnd, delay);
    return throttleMs;
  }
}
