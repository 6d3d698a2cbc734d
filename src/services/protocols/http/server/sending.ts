/** Sends long answers to callers that may be slow. */
import type { Clock, Timer } from '../../../../lib/base/ports/clock.js';
import type { Semaphore } from '../../../../lib/async/semaphore.js';
import type { Exchange } from './exchange.js';

/** Resolves when the connection has taken the bytes. */
export function write({ response, signal }: Exchange, bytes: Uint8Array | string): Promise<void> {
  signal.throwIfAborted();
  if (response.write(bytes)) return Promise.resolve();
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal.reason as Error);
    signal.addEventListener('abort', onAbort, { once: true });
    response.once('drain', () => {
      signal.removeEventListener('abort', onAbort);
      resolve();
    });
  });
}

/** The memory of answers on their way to callers, which the API's own budget does not count any more. */
export class SendBudget {
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  readonly #budget: Semaphore;

  constructor(clock: Clock, timeoutMs: number, budget: Semaphore) {
    this.#clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#budget = budget;
  }

  /**
   * @param work calls `onSending` when it begins to depend on the caller
   * @throws LogboomError QUEUE_FULL
   */
  async hold(exchange: Exchange, bytes: number, work: (onSending: () => void) => Promise<void>): Promise<void> {
    const release = await this.#budget.acquire(bytes, exchange.signal);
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

/** What an answer in plain lines says beside them. */
export function headersOfLines(facts: Readonly<Record<string, unknown>>): Record<string, string> {
  const headers = Object.entries(facts).map(
    ([name, value]) => [`x-logboom-${name.replaceAll('_', '-')}`, String(value)] as const,
  );
  return { 'content-type': 'text/plain; charset=utf-8', ...Object.fromEntries(headers) };
}
