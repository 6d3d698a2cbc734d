/** The shards of a query, and what its caller is told of those that cannot be searched. */
import { isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';

/** Of one query. Lists of shards and tokens are handled on the thread that runs consensus. */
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
  /** As in the Stream message. A replica that has not applied it would show erased records. */
  readonly erasedLsn?: number | undefined;
}

export const shardOf = (stream: string): ShardName => ({
  stream,
  topic: topicOfStream(stream),
  index: shardIndexOf(stream),
});

/** The order of hits with one time. */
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

/** Another replica, or the same one a little later, may answer. */
export const isUnreachable = (error: unknown): error is LogboomError =>
  isLogboomError(error) && unreachable.has(error.reason);

/** For a partition that is given up. NOT_LEADER would name the node that is believed to lead, as if it could help. */
export function lastWordOn(partition: number, error: LogboomError): LogboomError {
  if (error.reason !== 'NOT_LEADER') return error;
  return new LogboomError('NOT_LEADER', `partition ${partition} has no leader that answers`);
}

/** @param shard with an empty name for the unknown topics of a partition */
export function gapOf({ topic, index }: ShardName, { reason, message }: Pick<Gap, 'reason' | 'message'>): Gap {
  return { topic, shard: index, reason, message, fromSeq: 0, toSeq: 0 };
}

/** It has no hint of a leader, which a client would follow: no other node is better to ask. */
export function failureOf({ topic, shard, reason, message }: Gap, cause?: LogboomError): LogboomError {
  const what = topic === '' ? 'Some topics' : `Shard ${shard} of topic ${JSON.stringify(topic)}`;
  const advice = reason === 'DATA_CORRUPT' ? 'Search another time range, or allow' : 'Try again later, or allow';
  const seqs = Object.entries(cause?.facts ?? {}).filter(([name]) => name === 'from_seq' || name === 'to_seq');
  return new LogboomError(
    reason as Reason,
    `${what} cannot be searched: ${message.replace(/\.$/, '')}. ${advice} partial results.`,
    { facts: topic === '' ? {} : { topic, shard, ...Object.fromEntries(seqs) } },
  );
}
