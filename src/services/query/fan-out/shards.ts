/** The shards of a query, and the gaps and errors for those that cannot be searched. */
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';

/** The shards of one query are limited, because shard lists and tokens are handled on the thread that runs consensus. */
export const shardsMax = 50_000;

export interface ShardName {
  readonly stream: string;
  readonly topic: string;
  readonly index: number;
}

/** A shard with the records that a query sees: from `firstSeq` up to, but without, `nextSeq`. */
export interface PinnedShard extends ShardName {
  readonly epoch: number;
  readonly firstSeq: number;
  readonly nextSeq: number;
  /** The LSN of the stream's last erasure. A replica that has not applied it would show erased records. */
  readonly erasedLsn?: number | undefined;
}

export const shardOf = (stream: string): ShardName => ({
  stream,
  topic: topicOfStream(stream),
  index: shardIndexOf(stream),
});

/** Defines the order of hits that have the same time. */
export function compareShards(left: ShardName, right: ShardName): number {
  if (left.topic === right.topic) return left.index - right.index;
  let at = 0;
  while (left.topic[at] === right.topic[at]) at += 1;
  // Code points are in the order of their UTF-8; the units that `<` compares are not.
  return (left.topic.codePointAt(at) ?? -1) - (right.topic.codePointAt(at) ?? -1);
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
