/** From where a caller wants to begin to where each shard is read from. */
import type { ReadStart } from '../../../core/streams/index.js';
import { shardIndexes } from './each-shard.js';
import { positionsOfNewest } from './newest-records.js';
import type { ReadShard, ShardPosition, ShardStart } from './shard-queue.js';
import { decodeTopicToken, type TokenScope } from './topic-token.js';

/** Not "the oldest that is left": what retention took of a new shard before the reader came is a gap, and is told. */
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
    // Backward, what shards got that were added later is newer than where the read began.
    while (scope.direction === 'forward' && starts.length < shardCount) starts.push(startOfAddedShard);
    return starts;
  }
  if (start.type === 'last' && shardCount > 1) {
    return (await positionsOfNewest(read, shardCount, start.count, scope.direction)).map(at);
  }
  return shardIndexes(shardCount).map(() => start);
}
