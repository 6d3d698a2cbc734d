/**
 * A mark hides records at once, long before their bytes are gone. It stays until no replica has those bytes in any file, so every batch
 * that is read must go through `erasedIn`.
 */
import { firstIndexWhere } from '../../../lib/base/binary-search.js';

export interface ErasureMark {
  /** The LSN of the entry that made the mark. A segment with a higher id has its records erased already. */
  readonly lsn: number;
  /** Pairs of a first seq and one above the last. They ascend, and do not touch. */
  readonly ranges: readonly number[];
}

export interface StreamErasures {
  /** The LSN of the newest mark that the stream ever had; 0 if it had none. */
  readonly lastLsn: number;
  /** The marks, oldest first. */
  readonly marks: readonly ErasureMark[];
}

export const noErasures: StreamErasures = { lastLsn: 0, marks: [] };

/** Together these limits bound a stream's marks to 2 million ranges, which take 32 MB on each replica. */
export const erasureLimits = { rangesMax: 500, marksMax: 4096 } as const;

/** Returns the index of the first number of the first pair that ends above `seq`. */
function pairAbove(ranges: readonly number[], seq: number): number {
  return 2 * firstIndexWhere(ranges.length / 2, (pair) => (ranges[2 * pair + 1] as number) > seq);
}

/** Returns the lowest seq at or above `seq` that the mark covers; Infinity if there is none. */
export const markedFrom = ({ ranges }: ErasureMark, seq: number): number =>
  Math.max(seq, ranges[pairAbove(ranges, seq)] ?? Infinity);

export const markOverlaps = (mark: ErasureMark, fromSeq: number, toSeq: number): boolean =>
  markedFrom(mark, fromSeq) < toSeq;

/** Returns whether a mark with an LSN above `afterLsn` covers a seq in `[fromSeq, toSeq)`. */
export const isMarkedForErasure = (
  { erasures }: { readonly erasures: StreamErasures },
  fromSeq: number,
  toSeq: number,
  afterLsn = 0,
): boolean => erasures.marks.some((mark) => mark.lsn > afterLsn && markOverlaps(mark, fromSeq, toSeq));

/** Returns a 1 for each record of the batch that is marked; undefined if none is. */
export function erasedIn(marks: readonly ErasureMark[], firstSeq: number, recordCount: number): Uint8Array | undefined {
  let flags: Uint8Array | undefined;
  for (const { ranges } of marks) {
    for (let at = pairAbove(ranges, firstSeq); (ranges[at] ?? Infinity) < firstSeq + recordCount; at += 2) {
      flags ??= new Uint8Array(recordCount);
      flags.fill(1, Math.max(0, (ranges[at] as number) - firstSeq), (ranges[at + 1] as number) - firstSeq);
    }
  }
  return flags;
}
