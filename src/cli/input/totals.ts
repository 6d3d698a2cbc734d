import type { Appender, TopicAppender } from '../../client/index.js';
import type { TailerTotals } from '../../collect/tailer/tailer.js';

/** What a run has stored. */
interface Appended {
  readonly appendedRecords: number;
  /** Of their values. */
  readonly appendedBytes: number;
  readonly firstSeq: number | undefined;
  readonly lastSeq: number | undefined;
}

/** Positions count within a shard: there are none when several got records. */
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

/** What `append` has done so far, at any time. */
export class AppendTotals implements TailerTotals {
  stored: Appended = { appendedRecords: 0, appendedBytes: 0, firstSeq: undefined, lastSeq: undefined };
  /** Those that got records, once the run has ended; undefined for a topic of one shard. */
  shards: readonly number[] | undefined;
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
  /** Lines in which a time was looked for, and that have none. */
  linesWithoutTime = 0;
  /** Lines that are stored with `parse_error`, and the first of them. */
  markedLines = 0;
  readonly marks: { file: string; line: number; problem: string }[] = [];
  /** Bytes that are known to be lost, and the first losses. */
  lostBytes = 0;
  readonly losses: { file: string; cause: string; bytes: number }[] = [];
}

/** Of each list in the totals. */
export const listedMax = 1000;
