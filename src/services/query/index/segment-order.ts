/** What the main thread and a worker say to each other about a segment that is to be written. */
import type { SeqRange } from '../common/records.js';
import type { Segment } from '../common/segments.js';

export const writeSegmentName = 'write-segment';

/** The batches are those of `merged` and then those of `loads`. They follow each other, and one at least ends above `firstSeq`. */
export interface SegmentOrder {
  readonly folder: string;
  readonly topic: string;
  /** See `segmentName`. */
  readonly origin: string;
  readonly blockBytes: number;
  /** Batches that end at or below it are left out. */
  readonly firstSeq: number;
  readonly merged: readonly Segment[];
  /** Each of `packStored`. */
  readonly loads: readonly Uint8Array[];
}

export interface DamagedBatches extends SeqRange {
  readonly damage: string;
}

export type SegmentOutcome =
  | { readonly type: 'written'; readonly segment: Segment; readonly fileBytes: number }
  /** One of `merged`. */
  | { readonly type: 'unreadable'; readonly segment: Segment }
  | { readonly type: 'damaged'; readonly batches: readonly DamagedBatches[] }
  | { readonly type: 'unwritable'; readonly problem: string };
