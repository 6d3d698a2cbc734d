/**
 * Append times that a wrong clock put into the future, and that an operator has set back. The stored batches stay as they
 * are; whoever reads a time from them passes it through `appendTimeOf`.
 */

/** No record below `belowSeq` has an append time after `timeMs`. */
export interface TimeReset {
  readonly belowSeq: number;
  readonly timeMs: number;
}

export interface StreamWithResets {
  /** Oldest first; both fields ascend. */
  readonly timeResets: readonly TimeReset[];
}

/** Nodes whose clocks are set differ by far less; a stream whose last append is further ahead needs a reset. */
export const clockToleranceMs = 60_000;

/** The append time of the record at `seq`, which was stored with `storedMs`. It never goes back along a stream. */
export function appendTimeOf({ timeResets }: StreamWithResets, seq: number, storedMs: number): number {
  for (const { belowSeq, timeMs } of timeResets) if (seq < belowSeq) return Math.min(storedMs, timeMs);
  return storedMs;
}
