import { shardIndexOf, topicOfStream } from '../../../../src/lib/base/shards.js';
import { oneShard } from '../../../../src/services/query/common/joint-seqs.js';
import type { SeqRange } from '../../../../src/services/query/common/records.js';
import type { LocalShard, LocalShards } from '../../../../src/services/query/common/shard-search.js';

/** Returns a search's shards for one range of one shard. */
export function alone(shard: LocalShard, range: SeqRange): LocalShards {
  const stream = shard.stream();
  return {
    members: [{ stream, partition: 1, topic: topicOfStream(stream.name), range, start: 0 }],
    joint: oneShard(shardIndexOf(stream.name)),
    open: () => shard,
    loadShort: (ranges) => Promise.resolve(ranges.map(() => undefined)),
  };
}
