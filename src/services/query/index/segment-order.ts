/** What the main thread and a worker say to each other about a segment that is to be written. */
import type { Segment } from '../common/blocks.js';
import type { Batch } from '../common/records.js';

export const writeSegmentName = 'write-segment';

export interface SegmentOrder {
  readonly folder: string;
  readonly topic: string;
  /** See `segmentName`. */
  readonly origin: string;
  /** Segments whose blocks come first, except for those that end at or below `firstSeq`. */
  readonly earlier: readonly Segment[];
  readonly firstSeq: number;
  /** The batches of each new block; one block at least. */
  readonly blocks: readonly (readonly Batch[])[];
}

export type SegmentOutcome =
  | {
      readonly type: 'written';
      readonly segment: Segment;
      readonly fileBytes: number;
      /** Of a batch that could not be read. */
      readonly damage: string | undefined;
    }
  /** One of `earlier`. */
  | { readonly type: 'unreadable'; readonly segment: Segment }
  | { readonly type: 'unwritable'; readonly problem: string };
