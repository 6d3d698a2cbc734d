/** A tail token holds the position at which a filtered tail continues: the name, epoch, seq and last append time of each shard. */
import type { PinnedShard } from './shards.js';
import { TokenReader, TokenWriter } from './token-bytes.js';

export interface TailPosition {
  readonly stream: string;
  readonly epoch: number;
  /** The seq of the first record that has not been seen. */
  readonly seq: number;
  /** The append time of the record before the position, which shows whether the stream has gone back. */
  readonly lastAppendMs?: number | undefined;
}

export const endOf = ({ stream, epoch, nextSeq, lastAppendMs }: PinnedShard): TailPosition => ({
  stream,
  epoch,
  seq: nextSeq,
  lastAppendMs,
});

/** Returns where a reader begins in a shard that has appeared since it started. */
export const startOf = ({ stream, epoch, recoveredSeq = 0 }: PinnedShard): TailPosition => ({
  stream,
  epoch,
  seq: recoveredSeq,
});

/** The token is never empty, even without positions. It is shortest when the shards of a topic are adjacent. */
export function encodeTailToken(positions: readonly TailPosition[]): string {
  const writer = new TokenWriter('tail', positions);
  for (const { stream, epoch, seq, lastAppendMs } of positions) {
    writer.name(stream);
    writer.numbers(epoch, seq);
    writer.appendTime(lastAppendMs);
  }
  return writer.finish();
}

/** The caller's permission on the streams is still to be checked. @throws LogboomError PAGE_TOKEN_INVALID */
export function decodeTailToken(token: string): TailPosition[] {
  const reader = new TokenReader('tail', token);
  const positions: TailPosition[] = [];
  while (reader.hasMore)
    positions.push({
      stream: reader.name(),
      epoch: reader.number(),
      seq: reader.number(),
      lastAppendMs: reader.appendTime(),
    });
  return positions;
}
