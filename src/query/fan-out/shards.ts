/** The shards of a query, and what its caller is told of those that cannot be searched. */
import { isLogboomError, LogboomError, type Reason } from '../../base/errors.js';
import { shardIndexOf, topicOfStream } from '../../base/shards.js';
import type { Gap } from '../../proto/generated/logboom/v1/query.js';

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
}

export const shardOf = (stream: string): ShardName => ({
  stream,
  topic: topicOfStream(stream),
  index: shardIndexOf(stream),
});

/** The order of hits with one time. */
export function compareShards(left: ShardName, right: ShardName): number {
  if (left.topic === right.topic) return left.index - right.index;
  return Buffer.compare(Buffer.from(left.topic), Buffer.from(right.topic));
}

const unreachable: ReadonlySet<Reason> = new Set([
  'NOT_LEADER',
  'LEADERSHIP_LOST',
  'NODE_UNREACHABLE',
  'REPLICA_LAGGING',
  'PARTITION_NOT_FOUND',
  'PARTITION_STOPPED',
  'STATE_STORE_FAILED',
  'SHUTTING_DOWN',
]);

/** Another replica, or the same one a little later, may answer. */
export const isUnreachable = (error: unknown): error is LogboomError =>
  isLogboomError(error) && unreachable.has(error.reason);

/** @param shard with an empty name for the unknown topics of a partition */
export function gapOf({ topic, index }: ShardName, { reason, message }: Pick<Gap, 'reason' | 'message'>): Gap {
  return { topic, shard: index, reason, message, fromSeq: 0, toSeq: 0 };
}

/** It has no hint of a leader, which a client would follow: no other node is better to ask. */
export function failureOf({ topic, shard, reason, message }: Gap): LogboomError {
  const what = topic === '' ? 'Some topics' : `Shard ${shard} of topic ${JSON.stringify(topic)}`;
  return new LogboomError(
    reason as Reason,
    `${what} cannot be searched: ${message.replace(/\.$/, '')}. Try again later, or allow partial results.`,
    { facts: topic === '' ? {} : { topic, shard } },
  );
}
