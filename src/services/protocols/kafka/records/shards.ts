/** Maps a Kafka partition to its shard, and looks up the shard's state. */
import { LogboomError } from '../../../../lib/base/errors.js';
import { shardName, topicShardsMax } from '../../../../lib/base/shards.js';
import { leaderEpochsOf, type LeaderEpoch } from '../cluster/leader-epochs.js';
import type { Api, RequestContext } from '../../../../server/api/for-protocols.js';

/** @throws LogboomError STREAM_NAME_INVALID, STREAM_NOT_FOUND */
export function streamOf(topic: string, partition: number): string {
  if (topic === '' || topic.includes('#')) {
    throw new LogboomError('STREAM_NAME_INVALID', 'A topic name may not be empty or contain #.');
  }
  if (partition >= 0 && partition < topicShardsMax) return shardName(topic, partition);
  throw new LogboomError('STREAM_NOT_FOUND', `The topic has no partition ${partition}.`);
}

export interface KafkaShardState {
  readonly stream: string;
  readonly epoch: number;
  readonly leaderEpochs: readonly LeaderEpoch[];
  readonly firstSeq: number;
  readonly nextSeq: number;
  readonly storedBytes: number;
  /** The LSN of the shard's last erasure. */
  readonly erasedLsn: number | undefined;
  /** Kafka clients know the topic as compacted. */
  readonly keepsAll: boolean;
  /** A replica that has applied this LSN is at least as new as this state. */
  readonly lsn: number;
}

/**
 * Returns a state that includes every append acknowledged before the call. A stale end stalls consumers, and an end
 * that moves back fails Spark's jobs.
 *
 * @param atLeastLsn lets any replica that has applied this LSN serve a consumer that is known to lag
 */
export async function currentState(
  api: Api,
  name: string,
  context: RequestContext,
  atLeastLsn?: number,
): Promise<KafkaShardState> {
  const bound = atLeastLsn === undefined ? undefined : { atLeastLsn };
  const { stream, epochs, appliedLsn } = await api.call('GetStream', { name, bound }, context);
  if (stream === undefined || stream.deleting)
    throw new LogboomError('STREAM_NOT_FOUND', 'The topic is being deleted.');
  const { epoch, firstSeq, nextSeq, storedBytes, erasedLsn } = stream;
  return {
    stream: name,
    epoch,
    leaderEpochs: leaderEpochsOf(epochs),
    firstSeq,
    nextSeq,
    storedBytes,
    erasedLsn,
    keepsAll: stream.config?.keepAll === true,
    lsn: appliedLsn,
  };
}
