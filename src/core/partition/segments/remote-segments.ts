/** Access to a replica's sealed segments in the snapshot repository. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { PlacedSegment } from '../../../lib/base/ports/segment-codec.js';

/**
 * The reads throw LogboomError REPOSITORY_UNAVAILABLE, which is retryable and names the repository; DATA_CORRUPT, with the facts
 * `segment`, `from_seq` and `to_seq`, and the repository's answer as its cause, if no sound copy is left anywhere; and the
 * signal's reason.
 */
export interface RemoteSegments {
  /** Whether the segment was uploaded, so that a replica without the file can read it. */
  holds(segment: Pick<PlacedSegment, 'sealLsn'>): boolean;
  /** Reads a range in one request, without checking it. A caller that finds the bytes damaged falls back to `readWhole`. */
  readRange(segment: PlacedSegment, offset: number, length: number, signal: AbortSignal): Promise<Uint8Array>;
  /** Reads the file and checks its hash. A damaged or missing object is replaced if another replica still has the file. */
  readWhole(segment: PlacedSegment, signal: AbortSignal): Promise<Uint8Array>;
  /**
   * Whether an archived snapshot in the cluster's repository names the segment, all voters can read that snapshot, and
   * the object was read back just now. Only then may a replica delete its file.
   */
  isKept(segment: PlacedSegment, signal: AbortSignal): Promise<boolean>;
  /** Returns the REPOSITORY_UNAVAILABLE error for a reader that has timed out. */
  unavailable(segment: PlacedSegment, problem: string, cause?: unknown): LogboomError;
  /**
   * The problem of each object of which no intact copy was found, by segment id. The segments may have been retired
   * since.
   */
  readonly lost: ReadonlyMap<number, string>;
}
