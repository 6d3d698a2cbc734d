/** Finds a pinned shard among the replicas on this node. */
import { withTimeout } from '../../../server/api/index.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { requireEpoch, requireStream, requireStreamById, type StreamView } from '../../../core/streams/index.js';
import { localShard } from '../common/local-shard.js';
import type { QueryParts } from '../common/parts.js';
import { isRemoteAt, type LocalShard, type LocalShards, type ShardMember } from '../common/shard-search.js';
import { invalidField } from './requests.js';
import type { PinnedShard } from './shards.js';
import { isSystemStream } from '../../../lib/base/shards.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import { jointSeqsOf } from '../common/joint-seqs.js';
import { loadShortRanges } from '../common/short-ranges.js';

type Parts = Pick<QueryParts, 'environment' | 'services'>;

/** Whether a replica here has applied the shard's range and its erasures. Nothing else changes records, so it need not lead. */
export const holdsShard = (parts: Parts, shard: PinnedShard): boolean => streamOf(parts, shard) !== undefined;

/** @throws LogboomError NOT_LEADER, STREAM_NOT_FOUND, STREAM_EPOCH_MISMATCH, REPLICA_LAGGING, INVALID_ARGUMENT */
export async function openShard(parts: Parts, shard: PinnedShard, signal: AbortSignal): Promise<LocalShard> {
  const stream = streamOf(parts, shard) ?? (await confirmedStreamOf(parts, shard, signal));
  return localShard(parts.services.router.replicaOfStream(shard.stream), stream.id);
}

/** The shards must be sorted. @throws as `openShard` */
export async function openShards(
  parts: Parts,
  shards: readonly PinnedShard[],
  signal: AbortSignal,
): Promise<LocalShards> {
  const { router } = parts.services;
  const joint = jointSeqsOf(shards);
  const members: (ShardMember & { readonly replica: StreamsReplica })[] = [];
  for (const shard of shards) {
    const partition = shard.partition ?? router.partitionOf(shard.stream);
    const stream = streamOf(parts, shard, partition) ?? (await confirmedStreamOf(parts, shard, signal));
    const range = { fromSeq: shard.firstSeq, toSeq: shard.nextSeq };
    const start = joint.starts[members.length] as number;
    members.push({ stream, partition, replica: router.replica(partition), topic: shard.topic, range, start });
  }
  const memberAt = (at: number): (typeof members)[number] => members[at] as (typeof members)[number];
  return {
    members,
    joint,
    open: (at) => localShard(memberAt(at).replica, memberAt(at).stream.id),
    async loadShort(ranges) {
      const current = ranges.map(({ at, fromSeq, toSeq }) => {
        const { replica, stream } = memberAt(at);
        return { replica, stream: requireStreamById(replica.machine, stream.id), fromSeq, toSeq };
      });
      return (await loadShortRanges(current)).map((batches) => batches?.map(({ records }) => records));
    },
  };
}

/**
 * Whether the record is only in the repository, as far as a local replica knows. Such reads must not take the permits
 * of local reads.
 */
export function isInRepository({ services: { router, hasReplica } }: Parts, name: string, seq: number): boolean {
  if (!hasReplica(router.partitionOf(name))) return false;
  try {
    const replica = router.replicaOfStream(name);
    const stream = replica.machine.streamByName(name);
    return stream !== undefined && isRemoteAt(localShard(replica, stream.id), seq);
  } catch (error) {
    if (isLogboomError(error)) return false;
    throw error;
  }
}

function streamOf(
  { services }: Parts,
  shard: PinnedShard,
  partition = services.router.partitionOf(shard.stream),
): StreamView | undefined {
  const { stream: name, epoch, nextSeq, erasedLsn = 0 } = shard;
  const { router, hasReplica } = services;
  if (!hasReplica(partition) || isSystemStream(name)) return undefined;
  const stream = router.replica(partition).machine.streamByName(name);
  const isThere = stream?.epoch === epoch && stream.nextSeq >= nextSeq && stream.sharding?.isDeleting !== true;
  return isThere && stream.erasures.lastLsn >= erasedLsn ? stream : undefined;
}

/** A replica may lag, so it must catch up with a linearizable read before it reports that something is missing. */
async function confirmedStreamOf(
  { services, environment }: Parts,
  shard: PinnedShard,
  signal: AbortSignal,
): Promise<StreamView> {
  const replica = services.router.replicaOfStream(shard.stream);
  await withTimeout(
    environment.clock,
    { signal, deadlineUnixMs: Infinity },
    () => new LogboomError('REPLICA_LAGGING', `the replica of partition ${replica.partitionId} is behind`),
    (limited) => replica.awaitLinearizable(limited),
  );
  const stream = requireStream(replica.machine, shard.stream);
  requireEpoch(stream, shard.epoch);
  if (stream.nextSeq < shard.nextSeq) throw invalidField('to_seq', 'is beyond the end of the shard');
  return stream;
}
