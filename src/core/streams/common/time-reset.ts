/**
 * A time reset is an operator's correction of append times that a wrong clock put in the future. Stored batches are not
 * rewritten, so every time that is read from a batch must go through `appendTimeOf`.
 */

/** No record below `belowSeq` has an append time after `timeMs`. */
export interface TimeReset {
  readonly belowSeq: number;
  readonly timeMs: number;
}

export interface StreamWithResets {
  /** The resets are ordered oldest first, and both of their fields ascend. */
  readonly timeResets: readonly TimeReset[];
}

/**
 * The tolerance is far above normal clock skew. A stream whose last append is further in the future than this needs a
 * reset.
 */
export const clockToleranceMs = 60_000;

/** Returns the append time of the record at `seq`, which was stored with `storedMs`. It never decreases along a stream. */
export function appendTimeOf({ timeResets }: StreamWithResets, seq: number, storedMs: number): number {
  for (const { belowSeq, timeMs } of timeResets) if (seq < belowSeq) return Math.min(storedMs, timeMs);
  return storedMs;
}
