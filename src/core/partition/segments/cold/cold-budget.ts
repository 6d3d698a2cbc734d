/**
 * Limits the repository requests that a node's readers have in flight, and how long they wait for an unresponsive
 * repository.
 */
import { orAborted, withAnySignal } from '../../../../lib/async/abort.js';
import { Semaphore } from '../../../../lib/async/semaphore.js';
import type { Clock, Timer } from '../../../../lib/base/ports/clock.js';
import type { Environment } from '../../../../lib/base/ports/environment.js';
import type { Counter } from '../../../../lib/base/ports/metrics.js';

/** The object stores retry for minutes, but a reader should learn of the problem before its own deadline. */
const waitMs = { ofSilence: 10_000, min: 1000 };
/**
 * A large download takes several permits, because it holds a connection longer and hashing it takes a thread from the
 * log's writes.
 */
const weight = { bytes: 2 ** 19, max: 8 };

export class ColdBudget {
  readonly #clock: Clock;
  readonly #permits: Semaphore;
  readonly #requests: Counter;
  readonly #failures: Counter;
  readonly #bytes: Counter;
  #inFlight = 0;
  /** Since this time, requests have been in flight and none has succeeded. */
  #silentSinceMs = 0;

  constructor({ clock, metrics }: Pick<Environment, 'clock' | 'metrics'>, requestsMax: number) {
    this.#clock = clock;
    this.#permits = new Semaphore(requestsMax);
    this.#requests = metrics.counter('logboom_cold_requests_total', 'Requests of readers to the snapshot repository.');
    this.#failures = metrics.counter(
      'logboom_cold_request_failures_total',
      'Requests of readers to the repository that failed.',
    );
    this.#bytes = metrics.counter(
      'logboom_cold_fetched_bytes_total',
      'Bytes that readers have fetched from the repository.',
    );
    for (const counter of [this.#requests, this.#failures, this.#bytes]) counter.add(0);
  }

  get isAwaited(): boolean {
    return this.#permits.isAwaited;
  }

  /** @param signal aborts the wait for a permit, but not the request */
  async request(length: number, signal: AbortSignal, send: () => Promise<Uint8Array>): Promise<Uint8Array> {
    const release = await this.#permits.acquire(Math.min(weight.max, 1 + Math.floor(length / weight.bytes)), signal);
    if (this.#inFlight++ === 0) this.#silentSinceMs = this.#clock.monotonicMs();
    this.#requests.add(1);
    try {
      const bytes = await send();
      this.#silentSinceMs = this.#clock.monotonicMs();
      this.#bytes.add(bytes.length);
      return bytes;
    } catch (error) {
      this.#failures.add(1);
      throw error;
    } finally {
      this.#inFlight -= 1;
      release();
    }
  }

  /**
   * Waits for a download while the repository responds to any request. After a timeout the download continues, for the
   * reader's retry.
   */
  async awaitDownload<Value>(
    download: Promise<Value>,
    signal: AbortSignal,
    silence: (ms: number) => Error,
  ): Promise<Value> {
    const timeout = new AbortController();
    let timer: Timer;
    const check = (): void => {
      const silentMs = this.#inFlight === 0 ? 0 : this.#clock.monotonicMs() - this.#silentSinceMs;
      if (silentMs >= waitMs.ofSilence) timeout.abort(silence(silentMs));
      else timer = this.#clock.setTimer(waitMs.min, check);
    };
    timer = this.#clock.setTimer(waitMs.min, check);
    try {
      return await withAnySignal([signal, timeout.signal], (any) => orAborted(download, any));
    } finally {
      timer.cancel();
    }
  }
}
