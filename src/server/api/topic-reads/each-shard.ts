/** One call reads this many shards at a time. */
export const shardsAtOnce = 8;

export const shardIndexes = (count: number): number[] => Array.from({ length: count }, (_, shard) => shard);
