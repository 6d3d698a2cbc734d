import { setMaxListeners } from 'node:events';
import { backoffMs, withJitter } from '../../lib/async/backoff.js';
import { LogboomError } from '../../lib/base/errors.js';
import type { ClientClock } from './ports.js';

/** How failed requests are sent again: exponential backoff with jitter, never sooner than the server's hint. */
export interface RetryOptions {
  /** The maximum number of attempts at one request, the first included; 1 switches retries off. The default is 8. */
  readonly attemptsMax: number;
  /** The upper bound of the first delay. The default is 50 ms. */
  readonly initialDelayMs: number;
  /** The upper bound of every delay but the server's own hint. The default is 2,000 ms. */
  readonly delayMsMax: number;
  /** Whether a list, search or statement is sent again to a node that has reached no majority. The default is true. */
  readonly awaitsMajority?: boolean | undefined;
}

export const defaultRetry: RetryOptions = { attemptsMax: 8, initialDelayMs: 50, delayMsMax: 2000 };

/** Returns the delay before the attempt after `failures` failures, the last of them with `error`. */
export function retryDelayMs(options: RetryOptions, failures: number, error: unknown, random: () => number): number {
  const delay = withJitter(backoffMs({ minMs: options.initialDelayMs, maxMs: options.delayMsMax }, failures), random());
  const hint = error instanceof LogboomError ? (error.retryAfterMs ?? 0) : 0;
  // The hint says when the server expects to be ready. Jitter keeps all clients from returning at that instant and
  // overloading it again.
  return hint > 0 ? Math.max(delay, hint * (1 + random() / 4)) : delay;
}

/** Resolves after `delayMs`. @throws the signal's reason when it aborts first */
export function pause(clock: ClientClock, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) return reject(abortError(signal));
    const onAbort = (): void => {
      timer.cancel();
      reject(abortError(signal as AbortSignal));
    };
    const timer = clock.setAwaitedTimer(delayMs, () => {
      signal?.removeEventListener('abort', onAbort);
      resolve();
    });
    signal?.addEventListener('abort', onAbort, { once: true });
  });
}

const shared = new WeakSet<AbortSignal>();

/** Hundreds of calls may share one signal, and Node warns of a leak above ten listeners. */
export function expectListeners(signal: AbortSignal | undefined): void {
  if (signal === undefined || shared.has(signal)) return;
  shared.add(signal);
  setMaxListeners(0, signal);
}

/** Returns the error that an aborted call throws: the reason given to `abort()`, an `AbortError` by default. */
export function abortError(signal: AbortSignal): Error {
  const reason: unknown = signal.reason;
  return reason instanceof Error ? reason : new Error('aborted', { cause: reason });
}
