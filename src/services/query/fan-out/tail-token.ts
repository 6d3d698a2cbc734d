/** A tail token holds the position at which a filtered tail continues: the name, epoch and seq of each shard. */
import { TokenReader, TokenWriter } from './token-bytes.js';

export interface TailPosition {
  readonly stream: string;
  readonly epoch: number;
  /** The seq of the first record that has not been seen. */
  readonly seq: number;
}

/** The token is never empty, even without positions. It is shortest when the shards of a topic are adjacent. */
export function encodeTailToken(positions: readonly TailPosition[]): string {
  const writer = new TokenWriter('tail');
  for (const { stream, epoch, seq } of positions) {
    writer.name(stream);
    writer.numbers(epoch, seq);
  }
  return writer.finish();
}

/** The caller's permission on the streams is still to be checked. @throws LogboomError PAGE_TOKEN_INVALID */
export function decodeTailToken(token: string): TailPosition[] {
  const reader = new TokenReader('tail', token);
  const positions: TailPosition[] = [];
  while (reader.hasMore) positions.push({ stream: reader.name(), epoch: reader.number(), seq: reader.number() });
  return positions;
}
