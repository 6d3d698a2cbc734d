/** Translates the start of a topic read into a start for each shard. */
import type { ReadStart } from '../../../core/streams/index.js';
import { shardIndexes } from './each-shard.js';
import { positionsOfNewest } from './newest-records.js';
import type { ReadShard, ShardPosition, ShardStart } from './shard-queue.js';
import { decodeTopicToken, type TokenScope } from './topic-token.js';

/** A new shard is read from seq 0, so that records which retention deleted before the reader came are reported as a gap. */
export const startOfAddedShard: ShardStart = { type: 'seq', seq: 0 };

const at = (position: ShardPosition): ShardStart => ({ type: 'position', position });

export async function shardStarts(
  read: ReadShard,
  scope: TokenScope,
  shardCount: number,
  start: ReadStart,
): Promise<ShardStart[]> {
  if (start.type === 'token') {
    const starts = decodeTopicToken(scope, start.token).map(at);
    // A backward read skips shards that were added later, because their records are newer than its start.
    while (scope.direction === 'forward' && starts.length < shardCount) starts.push(startOfAddedShard);
    return starts;
  }
  if (start.type === 'last' && shardCount > 1) {
    return (await positionsOfNewest(read, shardCount, start.count, scope.direction)).map(at);
  }
  return shardIndexes(shardCount).map(() => start);
}
