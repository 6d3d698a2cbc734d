/** Exponential backoff. These functions compute delays; callers wait with `sleep` or a timer of the clock port. */
import type { Random } from '../base/ports/random.js';

export interface BackoffLimits {
  /** The delay after the first failure. */
  readonly minMs: number;
  readonly maxMs: number;
}

/** More would change no delay, and in the end overflow. */
const doublingsMax = 53;

/** The delay after so many failures in a row (from 1): it doubles with each, up to `maxMs`. */
export function backoffMs({ minMs, maxMs }: BackoffLimits, failures: number): number {
  return Math.min(maxMs, minMs * 2 ** Math.min(Math.max(0, failures - 1), doublingsMax));
}

/**
 * Between half of `delayMs` and all of it. Jitter keeps those that failed together from coming back together; the fixed
 * half keeps them from wasting an attempt at once.
 *
 * @param fraction random, from 0 to 1
 */
export function withJitter(delayMs: number, fraction: number): number {
  return delayMs / 2 + (fraction * delayMs) / 2;
}

/** {@link backoffMs} {@link withJitter}; draws one random number. */
export function jitteredBackoffMs(limits: BackoffLimits, failures: number, random: Random): number {
  return withJitter(backoffMs(limits, failures), random.nextUint32() / 2 ** 32);
}
