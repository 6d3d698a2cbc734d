/** The messages between the main thread and a worker that writes a derived segment. */
import type { SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';

export const writeSegmentName = 'write-segment';

/**
 * The batches are those of `merged` and then those of `loads`. The batches are consecutive, and at least one ends above
 * `firstSeq`.
 */
export interface SegmentBuildRequest {
  readonly folder: string;
  readonly topic: string;
  /** The fingerprint that `derivedFileName` takes. */
  readonly origin: string;
  readonly blockBytes: number;
  /** Batches that end at or below this seq are left out. */
  readonly firstSeq: number;
  readonly merged: readonly SearchSegment[];
  /** The outputs of `packStored`. */
  readonly loads: readonly Uint8Array[];
}

export interface DamagedBatches extends SeqRange {
  readonly damage: string;
}

export type SegmentOutcome =
  | { readonly type: 'written'; readonly segment: SearchSegment; readonly fileBytes: number }
  /** A segment of `merged` could not be read. */
  | { readonly type: 'unreadable'; readonly segment: SearchSegment }
  | { readonly type: 'damaged'; readonly batches: readonly DamagedBatches[] }
  | { readonly type: 'unwritable'; readonly problem: string };
