import type { Appender, TopicAppender } from '../../client/index.js';
import type { TailerTotals } from '../../collect/tailer/tailer.js';

interface Appended {
  readonly appendedRecords: number;
  /** The total size of the records' values. */
  readonly appendedBytes: number;
  readonly firstSeq: number | undefined;
  readonly lastSeq: number | undefined;
}

/** Seqs count within a shard, so they are undefined if several shards got records. */
export function storedBy(appender: TopicAppender): Appended {
  const only = (): Appender | undefined => {
    const [shard, ...others] = usedShards(appender);
    return shard === undefined || others.length > 0 ? undefined : appender.shards.get(shard);
  };
  return {
    get appendedRecords() {
      return appender.appendedRecords;
    },
    get appendedBytes() {
      return appender.appendedBytes;
    },
    get firstSeq() {
      return only()?.firstSeq;
    },
    get lastSeq() {
      return only()?.lastSeq;
    },
  };
}

export const usedShards = ({ shards }: TopicAppender): number[] =>
  [...shards].flatMap(([shard, { appendedRecords }]) => (appendedRecords > 0 ? [shard] : []));

/** The running totals of `append`. */
export class AppendCommandTotals implements TailerTotals {
  stored: Appended = { appendedRecords: 0, appendedBytes: 0, firstSeq: undefined, lastSeq: undefined };
  /** The shards that got records, once the run has ended; undefined for a topic of one shard. */
  shards: readonly number[] | undefined;
  skipped = 0;
  readBytes = 0;
  leftBytes = 0;
  unsentLines = 0;
  /** The numbers of oversized lines that were skipped and cut. */
  longLinesSkipped = 0;
  longLinesCut = 0;
  /** The first `listedMax` oversized lines. */
  readonly longLines: { file: string; line: number; bytes: number }[] = [];
  /** The number of lines that are not valid in their encoding. */
  unconvertedLines = 0;
  /** The number of lines that were searched for a time and have none. */
  linesWithoutTime = 0;
  /** The number of lines that are stored with `parse_error`. `marks` lists the first ones. */
  markedLines = 0;
  readonly marks: { file: string; line: number; problem: string }[] = [];
  hasDatesGoneBack = false;
  /** The number of bytes that are known to be lost. `losses` lists the first losses. */
  lostBytes = 0;
  readonly losses: { file: string; cause: string; bytes: number }[] = [];
}

/** The maximum length of each list in the totals. */
export const listedMax = 1000;
