/** Sends long responses to callers that may be slow. */
import { orAborted } from '../../../../lib/async/abort.js';
import type { Clock, Timer } from '../../../../lib/base/ports/clock.js';
import { Lanes } from '../../../../lib/async/lanes.js';
import type { Semaphore } from '../../../../lib/async/semaphore.js';
import type { Exchange } from './exchange.js';

/** Resolves when the connection has taken the bytes. */
export function write({ response, signal }: Exchange, bytes: Uint8Array | string): Promise<void> {
  signal.throwIfAborted();
  if (response.write(bytes)) return Promise.resolve();
  return orAborted(new Promise<void>((resolve) => response.once('drain', resolve)), signal);
}

/** Limits the memory of responses that are being sent, which the API's own budget no longer counts. */
export class SendBudget {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #budget: Lanes;

  constructor(clock: Clock, timeoutMs: number, budget: Semaphore) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#budget = new Lanes(clock, budget);
  }

  /**
   * @param work calls `onSending` when it begins to depend on the caller
   * @throws LogboomError QUEUE_FULL
   */
  async hold(exchange: Exchange, bytes: number, work: (onSending: () => void) => Promise<void>): Promise<void> {
    return this.#send(exchange, await this.#budget.quick.acquire(bytes, exchange.signal), work);
  }

  /** Works like `hold`, for a page whose read may wait for the repository. `read` may be aborted and run again. */
  async holdPage<Page>(
    exchange: Exchange,
    bytes: number,
    read: (signal: AbortSignal) => Promise<Page>,
    send: (page: Page) => Promise<void>,
  ): Promise<void> {
    const { result, release } = await this.#budget.run(bytes, exchange.signal, read);
    return this.#send(exchange, release, (onSending) => {
      onSending();
      return send(result);
    });
  }

  async #send(exchange: Exchange, release: () => void, work: (onSending: () => void) => Promise<void>): Promise<void> {
    let timer: Timer | undefined;
    // As over gRPC, a caller may be slow for as long as nobody waits for its memory.
    const limitSending = (): void => {
      timer = this.#clock.setTimer(this.#timeoutMs, () =>
        this.#budget.isAwaited ? exchange.response.destroy() : limitSending(),
      );
    };
    try {
      await work(limitSending);
    } finally {
      timer?.cancel();
      release();
    }
  }
}

/** Returns the headers of a response in plain lines, which carry its metadata. */
export function headersOfLines(facts: Readonly<Record<string, unknown>>): Record<string, string> {
  const headers = Object.entries(facts).map(
    ([name, value]) => [`x-logboom-${name.replaceAll('_', '-')}`, String(value)] as const,
  );
  return { 'content-type': 'text/plain; charset=utf-8', ...Object.fromEntries(headers) };
}
