/** The messages between the main thread and a worker that writes a derived file. */
import type { SeqRange } from '../common/records.js';
import type { SearchSegment } from '../common/segments.js';
import type { StreamIdentity } from './file-table.js';
import type { DamagedBatches } from './index-input.js';

export const writeSegmentName = 'write-segment';

/** A range of the stream at this position in the request's `streams`. */
export interface StreamRange extends SeqRange {
  readonly stream: number;
}

export interface SegmentBuildRequest {
  readonly folder: string;
  readonly blockBytes: number;
  readonly finalWeight: number;
  /** The streams are sorted by topic and shard. */
  readonly streams: readonly (StreamIdentity & { readonly topic: string })[];
  /** The outputs of `packStored`, and the stream of each of their batches. A single stream stands for all. */
  readonly loads: readonly { readonly bytes: Uint8Array; readonly streams: readonly number[] }[];
  /** Files, and the ascending ranges to take from them. Adding `shift` to a seq gives the file's own. */
  readonly merged: readonly {
    readonly segment: SearchSegment;
    readonly kept: readonly (StreamRange & { readonly shift: number })[];
  }[];
}

export type SegmentOutcome =
  | {
      readonly type: 'written';
      readonly segment: SearchSegment;
      readonly slices: readonly StreamRange[];
      readonly fileBytes: number;
    }
  /** A segment of `merged` could not be read. */
  | { readonly type: 'unreadable'; readonly segment: SearchSegment }
  | { readonly type: 'damaged'; readonly batches: readonly (DamagedBatches & StreamRange)[] }
  | { readonly type: 'unwritable'; readonly problem: string };
