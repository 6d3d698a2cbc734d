/** Handles Fetch: finds where each shard ends, waits for enough records, and returns them. There are no fetch sessions. */
import { setImmediate } from 'node:timers/promises';
import { withAnySignal } from '../../../../lib/async/abort.js';
import { LogboomError } from '../../../../lib/base/errors.js';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { requireCurrentEpoch, truncationOf, type LeaderEpoch } from '../cluster/leader-epochs.js';
import { ErrorCode } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import { fail, longPoll, type PartitionFetch } from './long-poll.js';
import { fetchApi } from './messages.js';
import { PrefetchCache } from './prefetch-cache.js';
import { RecordLoader, shardTimeoutMs } from './record-loader.js';
import { codeOf } from './refusal.js';
import { currentState, streamOf } from './shards.js';
import { Watches } from './watches.js';
import type { ResponseInit } from '../wire/schema.js';

interface RequestedPartition extends PartitionFetch {
  readonly topic: string;
  readonly partition: number;
  readonly currentLeaderEpoch: number;
  readonly lastFetchedEpoch: number;
  /** The client has read records that the shard no longer has. */
  divergingEpoch?: LeaderEpoch | undefined;
}

type TopicResponse = NonNullable<ResponseInit<typeof fetchApi>['responses']>[number];
type PartitionResponse = NonNullable<TopicResponse['partitions']>[number];

/** Concurrent lookups share the round in which the leader confirms its leadership. */
const lookupsAtOnce = 128;
/**
 * A client that has vanished holds its watches until its fetch ends. Clients treat an early response like any other
 * empty one.
 */
const waitMsMax = 60_000;

export function fetchHandler(parts: KafkaParts): Handler {
  const { clock } = parts.environment;
  const watches = new Watches(parts);
  const prefetched = new PrefetchCache(parts);
  const loader = new RecordLoader(parts, prefetched);
  return handler(fetchApi, async (request, call) => {
    // A response with session id 0 tells the client that it has no session, and must name its partitions every time.
    if (request.sessionEpoch > 0) return { errorCode: ErrorCode.fetchSessionIdNotFound };
    const untilMs = clock.monotonicMs() + Math.min(request.maxWaitMs, waitMsMax);
    const topics = request.topics.map(({ topic, partitions }) => ({
      topic,
      wanted: partitions.map((asked): RequestedPartition => ({
        topic,
        partition: asked.partition,
        currentLeaderEpoch: asked.currentLeaderEpoch,
        lastFetchedEpoch: asked.lastFetchedEpoch,
        offset: asked.fetchOffset,
        bytesMax: asked.partitionMaxBytes,
      })),
    }));
    const all = topics.flatMap(({ wanted }) => wanted);
    await lookUpShards(all, parts, prefetched, call);
    const { authorization } = call.context;
    await withAnySignal([call.context.signal, parts.draining], (signal) =>
      longPoll(all, { minBytes: request.minBytes, untilMs, authorization, signal }, watches, clock),
    );
    await loader.load(all, request.maxBytes, call);
    for (const { failure } of all) if (failure !== undefined) parts.faults.note(failure, 'partition');
    return { responses: topics.map(({ topic, wanted }) => ({ topic, partitions: wanted.map(responseOf) })) };
  });
}

async function lookUpShards(
  all: readonly RequestedPartition[],
  parts: KafkaParts,
  prefetched: PrefetchCache,
  call: KafkaCall,
): Promise<void> {
  const context = { ...call.context, deadlineUnixMs: parts.environment.clock.wallMs() + shardTimeoutMs };
  await inParallel(all, { width: lookupsAtOnce, signal: parts.stopped, pause: setImmediate }, async (wanted) => {
    try {
      const stream = streamOf(wanted.topic, wanted.partition);
      const cached = prefetched.find(call, stream, wanted.offset);
      const shard = await currentState(parts.api, stream, context, cached?.shard.lsn);
      requireCurrentEpoch(shard.leaderEpochs, wanted.currentLeaderEpoch);
      wanted.divergingEpoch = truncationOf(shard.leaderEpochs, wanted.lastFetchedEpoch, wanted.offset);
      if (wanted.divergingEpoch !== undefined) return;
      if (cached?.shard.epoch === shard.epoch && cached.shard.erasedLsn === shard.erasedLsn) wanted.page = cached.page;
      if (wanted.offset < shard.firstSeq) throw new LogboomError('RECORD_TRIMMED', 'The offset is below the start.');
      if (wanted.offset > shard.nextSeq) throw new LogboomError('SEQ_BEYOND_END', 'The offset is beyond the end.');
      wanted.shard = shard;
    } catch (error) {
      fail(wanted, error);
    }
  });
}

function responseOf(wanted: RequestedPartition): PartitionResponse {
  const { partition: partitionIndex, shard, failure, records, divergingEpoch } = wanted;
  if (divergingEpoch !== undefined) return { partitionIndex, divergingEpoch };
  if (shard === undefined) return { partitionIndex, errorCode: codeOf(failure) };
  // Without transactions every record is stable, and consumers of either isolation level read to the end.
  const { nextSeq, firstSeq } = shard;
  return { partitionIndex, highWatermark: nextSeq, lastStableOffset: nextSeq, logStartOffset: firstSeq, records };
}
