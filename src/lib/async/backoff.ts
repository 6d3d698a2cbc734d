/** Exponential backoff. These functions compute delays; callers wait with `sleep` or a timer of the clock port. */
import type { Random } from '../base/ports/random.js';

export interface BackoffLimits {
  /** The delay after the first failure. */
  readonly minMs: number;
  readonly maxMs: number;
}

/** More doublings would change no delay, and would eventually overflow. */
const doublingsMax = 53;

/** Returns the delay after `failures` consecutive failures, counted from 1. The delay doubles each time, up to `maxMs`. */
export function backoffMs({ minMs, maxMs }: BackoffLimits, failures: number): number {
  return Math.min(maxMs, minMs * 2 ** Math.min(Math.max(0, failures - 1), doublingsMax));
}

/**
 * Returns a delay between half of `delayMs` and all of it. The jitter keeps callers that failed together from retrying
 * together, and the fixed half prevents an immediate retry.
 *
 * @param fraction a random number from 0 to 1
 */
export function withJitter(delayMs: number, fraction: number): number {
  return delayMs / 2 + (fraction * delayMs) / 2;
}

/** Combines {@link backoffMs} and {@link withJitter}, and draws exactly one random number. */
export function jitteredBackoffMs(limits: BackoffLimits, failures: number, random: Random): number {
  return withJitter(backoffMs(limits, failures), random.nextUint32() / 2 ** 32);
}
