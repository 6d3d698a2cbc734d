import type { TailerTotals } from '../../tailer/tailer.js';

/** What a run has stored. */
interface Appended {
  readonly appendedRecords: number;
  /** Of their values. */
  readonly appendedBytes: number;
  readonly firstSeq: number | undefined;
  readonly lastSeq: number | undefined;
}

/** What `append` has done so far, at any time. */
export class AppendTotals implements TailerTotals {
  stored: Appended = { appendedRecords: 0, appendedBytes: 0, firstSeq: undefined, lastSeq: undefined };
  skipped = 0;
  readBytes = 0;
  leftBytes = 0;
  unsentLines = 0;
  /** Lines over the limit that were left out, and that were cut. */
  longLinesSkipped = 0;
  longLinesCut = 0;
  /** The first of them. */
  readonly longLines: { file: string; line: number; bytes: number }[] = [];
  /** Lines that are not valid in their encoding. */
  unconvertedLines = 0;
  /** Bytes that are known to be lost, and the first losses. */
  lostBytes = 0;
  readonly losses: { file: string; cause: string; bytes: number }[] = [];
}

/** Of each list in the totals. */
export const listedMax = 1000;
