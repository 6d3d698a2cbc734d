/** A replica's sealed segments as the snapshot repository has them. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { PlacedSegment } from '../../../lib/base/ports/segment-codec.js';

/**
 * The reads throw LogboomError REPOSITORY_UNAVAILABLE, which is retryable and names the repository; DATA_CORRUPT, with the facts
 * `segment`, `from_seq` and `to_seq`, if no sound copy is left anywhere; and the signal's reason.
 */
export interface RemoteSegments {
  /** Whether the segment was put there, so that a replica without the file can read it. */
  holds(segment: Pick<PlacedSegment, 'sealLsn'>): boolean;
  /** One request, for a range within the file. Nothing is checked: a caller that finds the bytes damaged turns to `readWhole`. */
  readRange(segment: PlacedSegment, offset: number, length: number, signal: AbortSignal): Promise<Uint8Array>;
  /** Checked against the hash. A damaged or missing object is replaced if another replica still has the file. */
  readWhole(segment: PlacedSegment, signal: AbortSignal): Promise<Uint8Array>;
  /** Whether an archived snapshot names the segment, and its object was read back just now. Only then may a replica give up its file. */
  isKept(segment: PlacedSegment, signal: AbortSignal): Promise<boolean>;
  /** REPOSITORY_UNAVAILABLE, for a reader that has stopped waiting. */
  unavailable(segment: PlacedSegment, problem: string, cause?: unknown): LogboomError;
  /** By id, what is wrong with the objects of which no sound copy was found. The segments may have been retired since. */
  readonly lost: ReadonlyMap<number, string>;
}
