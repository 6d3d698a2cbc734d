/** Translates stored positions to the present epoch of a shard. */
import { forkSeqOf, type StreamFork } from '../../../core/streams/index.js';
import { sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { GroupDraft } from '../table/draft.js';
import type { CommittedPosition, GroupPosition } from '../table/group-entries.js';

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
 * is undefined for a position in another stream of the same name, unless it has displaced one in this stream.
 */
export function seqIn(
  shard: Pick<ShardFacts, 'epoch' | 'forks'>,
  position: Pick<CommittedPosition, 'seq' | 'epoch' | 'displaced'> | undefined,
): number | undefined {
  if (position === undefined || position.epoch === shard.epoch) return position?.seq;
  const forkSeq = forkSeqOf(shard, position.epoch);
  return forkSeq === undefined ? seqIn(shard, position.displaced) : Math.min(position.seq, forkSeq);
}

/** Drafts a checkpoint in the shard's present epoch, and keeps how far the group has read another stream of the name. */
export function moveCheckpoint(draft: GroupDraft, stream: string, shard: ShardFacts, seq: number, metadata = ''): void {
  const stored = draft.checkpoint(stream);
  const earlier =
    stored === undefined || draft.featureLevel < sixthFeatureLevel
      ? []
      : [{ seq: stored.seq, epoch: stored.epoch }, stored.displaced];
  const displaced = earlier.find((each) => each !== undefined && each.seq > 0 && seqIn(shard, each) === undefined);
  const position = { seq, epoch: shard.epoch, timeMs: draft.nowUnixMs };
  draft.set('checkpoint', stream, {
    ...position,
    ...(metadata !== '' && { metadata }),
    ...(displaced && { displaced }),
  });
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
