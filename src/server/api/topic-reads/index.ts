/** The reader of archives imports this file to merge shards into pages, as a read of a live topic does. */
export { shardIndexes, shardsAtOnce, shardStarts } from './topic-start.js';
export { queuedPagesMax, readMergedPage } from './merged-page.js';
export { recordsOf, type ReadShard, type ShardPosition, type ShardStart } from './shard-queue.js';
export { refuseFieldsOfOneShard } from './topic-reads.js';
export { encodeTopicToken, isOfSeveralShards } from './topic-token.js';
