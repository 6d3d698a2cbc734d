/** Topics that do not have all their shards yet. See docs/decisions/0030-a-topic-is-its-first-stream.md. */
import type { Sharding, StreamView } from './types.js';

/** Such a first shard holds its name, but no reader or writer finds it by that. A further shard plans no shards. */
export const isCreating = ({ sharding }: { readonly sharding?: Sharding | undefined }): boolean =>
  sharding !== undefined && sharding.shardCount === 0 && sharding.plannedShards > 0;

/**
 * Also covers a further shard that waits for the other shards of its topic to exist. A restored one with records is never
 * hidden, because an erasure must find it.
 */
export const isOfPartialTopic = (stream: Pick<StreamView, 'sharding' | 'nextSeq'>): boolean =>
  isCreating(stream) || (stream.sharding?.revision === 0 && stream.nextSeq === 0);
