/** The shards of a query, and the gaps and errors for those that cannot be searched. */
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';
import { jointSeqsOf, shardAt, type JointSeqs, type ShardName } from '../common/joint-seqs.js';
import type { SeqRange } from '../common/records.js';
import { shifted } from '../common/spans.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { PartitionId } from '../../../lib/base/ids.js';

/** The shards of one query are limited, because shard lists and tokens are handled on the thread that runs consensus. */
export const shardsMax = 50_000;

/** A shard with the records that a query sees: from `firstSeq` up to, but without, `nextSeq`. */
export interface PinnedShard extends ShardName {
  readonly epoch: number;
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** The append time of the record before `nextSeq`, for a reader that goes on from there. */
  readonly lastAppendMs?: number | undefined;
  /** The records below this seq have come back with their deleted stream, so they are not new to a reader. */
  readonly recoveredSeq?: number | undefined;
  /** The LSN of the stream's last erasure. A replica that has not applied it would show erased records. */
  readonly erasedLsn?: number | undefined;
  /** The partition is known if the shard was listed from a replica, which saves hashing its name again. */
  readonly partition?: PartitionId | undefined;
}

/** Some of a query's shards, which one node searches as one. */
export interface ShardGroup {
  readonly shards: readonly PinnedShard[];
  /** The position of each shard among all those of its job, ascending. */
  readonly ranks: readonly number[];
  readonly joint: JointSeqs;
}

export function groupOf(all: readonly PinnedShard[], ranks: readonly number[]): ShardGroup {
  const shards = ranks.map((rank) => all[rank] as PinnedShard);
  return { shards, ranks, joint: jointSeqsOf(shards) };
}

/** Returns the shard that has a range of joint seqs, and the range in its own seqs. */
export function rangeInShard(
  { shards, ranks, joint }: ShardGroup,
  range: SeqRange,
): SeqRange & { shard: PinnedShard; rank: number } {
  const at = shardAt(joint, range.fromSeq);
  return {
    ...shifted(range, -(joint.starts[at] as number)),
    shard: shards[at] as PinnedShard,
    rank: ranks[at] as number,
  };
}

export const shardOf = (stream: string): ShardName => ({
  stream,
  topic: topicOfStream(stream),
  index: shardIndexOf(stream),
});

/**
 * Pins a range of a stream here for another replica. The erasures are those that this replica has applied, because a page token
 * may be older than some that this replica would hide.
 */
export function pinnedShareOf({ name, epoch, erasures }: StreamView, { fromSeq, toSeq }: SeqRange): PinnedShard {
  return { ...shardOf(name), epoch, firstSeq: fromSeq, nextSeq: toSeq, erasedLsn: erasures.lastLsn };
}

const unreachable: ReadonlySet<Reason> = new Set([
  'NOT_LEADER',
  'LEADERSHIP_LOST',
  'NODE_UNREACHABLE',
  'REPLICA_LAGGING',
  'SEGMENT_UNAVAILABLE',
  'PARTITION_NOT_FOUND',
  'PARTITION_STOPPED',
  'STATE_STORE_FAILED',
  'SHUTTING_DOWN',
  'ACCESS_UNAVAILABLE',
]);

/** Whether another replica, or the same one a little later, may succeed. */
export const isUnreachable = (error: unknown): error is LogboomError =>
  isLogboomError(error) && unreachable.has(error.reason);

/**
 * Returns the error for a partition that the query gives up on. NOT_LEADER loses its leader hint, because that node
 * cannot help.
 */
export function finalErrorOf(partition: number, error: LogboomError): LogboomError {
  if (error.reason !== 'NOT_LEADER') return error;
  return new LogboomError('NOT_LEADER', `partition ${partition} has no leader that answers`);
}

/** @param shard with an empty name for the unknown topics of a partition */
export function gapOf({ topic, index }: ShardName, { reason, message }: Pick<Gap, 'reason' | 'message'>): Gap {
  return { topic, shard: index, reason, message, fromSeq: 0, toSeq: 0 };
}

/** The error has no leader hint, because a client would follow it and no other node would do better. */
export function errorOfGap({ topic, shard, reason, message }: Gap, cause?: LogboomError): LogboomError {
  const what = topic === '' ? 'Some topics' : `Shard ${shard} of topic ${JSON.stringify(topic)}`;
  const advice = reason === 'DATA_CORRUPT' ? 'Search another time range, or allow' : 'Try again later, or allow';
  const seqs = Object.entries(cause?.facts ?? {}).filter(([name]) => name === 'from_seq' || name === 'to_seq');
  return new LogboomError(
    reason as Reason,
    `${what} cannot be searched: ${message.replace(/\.$/, '')}. ${advice} partial results.`,
    { facts: topic === '' ? {} : { topic, shard, ...Object.fromEntries(seqs) } },
  );
}
