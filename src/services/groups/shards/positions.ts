/** Translates stored positions to the present epoch of a shard. */
import { forkSeqOf, type StreamFork } from '../../../core/streams/index.js';
import type { GroupPosition } from '../table/group-entries.js';

/** A shard, as its leader sees it. */
export interface ShardFacts {
  readonly epoch: number;
  readonly forks: readonly StreamFork[];
  readonly firstSeq: number;
  readonly endSeq: number;
  /** The number of the topic's shards. Only the first shard knows it. */
  readonly shardCount: number;
}

/**
 * A restore gives the positions above its fork to other records, so a position there goes back to the fork. The result
 * is undefined for a position in an earlier stream of the same name.
 */
export function seqIn(
  shard: Pick<ShardFacts, 'epoch' | 'forks'>,
  position: GroupPosition | undefined,
): number | undefined {
  if (position === undefined || position.epoch === shard.epoch) return position?.seq;
  const forkSeq = forkSeqOf(shard, position.epoch);
  return forkSeq === undefined ? undefined : Math.min(position.seq, forkSeq);
}

export interface Start {
  readonly checkpoint: GroupPosition | undefined;
  /** The topic has gained the shard since the group subscribed to it. */
  readonly isNewShard: boolean;
  readonly isFromNewest: boolean;
}

/**
 * Returns where the new owner of a shard begins. A group misses nothing of a shard that was created, or created again,
 * after it.
 */
export function leaseStartOf(shard: ShardFacts, { checkpoint, isNewShard, isFromNewest }: Start): number {
  if (checkpoint !== undefined) return Math.min(seqIn(shard, checkpoint) ?? 0, shard.endSeq);
  if (isNewShard) return 0;
  return isFromNewest ? shard.endSeq : shard.firstSeq;
}
