/**
 * Objects are named by the epoch in which their records were appended, and end at forks. A record thus has the same name after
 * any number of restores, also of the same snapshot.
 */
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import { forkSeqOf, type StreamView } from '../../../core/streams/index.js';
import type { FileShard } from '../files/types.js';

export interface ShardHistory extends FileShard {
  /** The stream has this epoch's records below this seq. */
  readonly endSeq: number;
}

/** Returns the histories, oldest first. The last one has no end. */
export function historiesOf(stream: Pick<StreamView, 'name' | 'epoch' | 'forks'>): ShardHistory[] {
  const shard = { topic: topicOfStream(stream.name), shard: shardIndexOf(stream.name) };
  return [...stream.forks, stream].map(({ epoch }, index) => ({
    ...shard,
    epoch,
    forks: stream.forks.slice(0, index),
    endSeq: forkSeqOf(stream, epoch) ?? Number.POSITIVE_INFINITY,
  }));
}
