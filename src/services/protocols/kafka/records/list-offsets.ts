/** Handles the requests that ask the same of many partitions' offsets: ListOffsets, OffsetForLeaderEpoch and DeleteRecords. */
import { setImmediate } from 'node:timers/promises';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { Direction } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import type { Api, RequestContext } from '../../../../server/api/for-protocols.js';
import { currentEpoch, endOfEpoch, requireCurrentEpoch } from '../cluster/leader-epochs.js';
import { ErrorCode, KafkaRefusal } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaCall, type KafkaParts } from '../wire/handler.js';
import { deleteRecordsApi, listOffsetsApi, offsetForLeaderEpochApi } from './messages.js';
import { codeOf } from './refusal.js';
import { currentState, streamOf, type KafkaShardState } from './shards.js';

/**
 * The special values of a request's timestamp. The last two are about tiered storage, and Kafka's clients see no tiers
 * here.
 */
const marks = { latest: -1, earliest: -2, maxTimestamp: -3, earliestLocal: -4, latestTiered: -5 };

const searchesAtOnce = 4;
const nanosPerMs = 1_000_000n;

interface Found {
  readonly offset: number;
  readonly timestamp?: number;
}

/**
 * Handles ListOffsets, which asks for the ends of a shard, its record with the latest event time, or its first record
 * whose event time is at or after a time.
 */
export function listOffsetsHandler(parts: KafkaParts): Handler {
  const { api } = parts;
  return handler(listOffsetsApi, async (request, call) => {
    const searches = request.topics.some(({ partitions }) =>
      partitions.some(({ timestamp }) => timestamp >= 0 || timestamp === marks.maxTimestamp),
    );
    const topics = await eachPartition(
      parts,
      call,
      request.topics,
      async (stream, { currentLeaderEpoch, timestamp }, context) => {
        const shard = await currentState(api, stream, context);
        requireCurrentEpoch(shard.leaderEpochs, currentLeaderEpoch);
        const found = await find(api, shard, timestamp, context);
        // With the epoch, a consumer notices a restore even if it has read no record yet.
        return found && { ...found, leaderEpoch: currentEpoch(shard.leaderEpochs) };
      },
      searches ? searchesAtOnce : undefined,
    );
    return { topics };
  });
}

async function find(
  api: Api,
  shard: KafkaShardState,
  timeMs: number,
  context: RequestContext,
): Promise<Found | undefined> {
  if (timeMs === marks.latest) return { offset: shard.nextSeq };
  if (timeMs === marks.earliest || timeMs === marks.earliestLocal) return { offset: shard.firstSeq };
  if (timeMs === marks.latestTiered) return undefined;
  if (timeMs === marks.maxTimestamp) {
    const all = { fromSeq: shard.firstSeq, toSeq: shard.nextSeq };
    const newest = all.fromSeq < all.toSeq ? await search(api, shard, all, context) : undefined;
    // If several records have this time, Kafka returns the first.
    return newest && find(api, shard, Math.max(0, newest.timestamp ?? 0), context);
  }
  const nanos = BigInt(Math.max(0, timeMs)) * nanosPerMs;
  if (BigInt.asIntN(64, nanos) !== nanos) return undefined;
  return firstAtOrAfter(shard, (fromSeq, toSeq) => search(api, shard, { fromSeq, toSeq, nanos }, context));
}

/**
 * A search gives the match with the earliest time, which has the lowest offset only if times ascend. So the range before it is
 * searched again, which usually finds nothing. If it does, the range is halved from then on.
 */
async function firstAtOrAfter(
  { firstSeq, nextSeq }: KafkaShardState,
  searchIn: (fromSeq: number, toSeq: number) => Promise<Found | undefined>,
): Promise<Found | undefined> {
  let best: Found | undefined;
  // No match is below `low`, and `high` is the offset of the best.
  for (let low = firstSeq, high = nextSeq, round = 0; low < high; round += 1) {
    const to = round < 2 ? high : low + Math.ceil((high - low) / 2);
    const found = await searchIn(low, to);
    if (found === undefined) low = to;
    else [best, high] = [found, found.offset];
  }
  return best;
}

/**
 * Finds the earliest record at or after `nanos`, or the latest record if `nanos` is undefined. The search index skips
 * blocks by their least and greatest event time. The search needs a replica on this node.
 */
async function search(
  api: Api,
  { stream, epoch }: KafkaShardState,
  { fromSeq, toSeq, nanos }: { fromSeq: number; toSeq: number; nanos?: bigint },
  context: RequestContext,
): Promise<Found | undefined> {
  const direction = nanos === undefined ? Direction.DIRECTION_BACKWARD : Direction.DIRECTION_FORWARD;
  const startUnixNanos = nanos?.toString();
  const request = { stream, epoch, fromSeq, toSeq, query: '{}', startUnixNanos, hits: { limit: 1, direction } };
  for await (const { hits } of api.stream('SearchShard', request, context)) {
    const [hit] = hits;
    if (hit !== undefined) return { offset: hit.seq, timestamp: Number(BigInt(hit.timeUnixNanos) / nanosPerMs) };
  }
  return undefined;
}

/** This is below the 30 s after which Java's clients give up on a request. */
const timeoutMs = 25_000;
const lookupsAtOnce = 128;

interface AskedPartition {
  readonly partitionIndex: number;
}

/** A failure becomes the error code of its partition. */
async function eachPartition<Asked extends AskedPartition>(
  { environment, stopped, faults }: KafkaParts,
  call: KafkaCall,
  topics: readonly { readonly name: string; readonly partitions: readonly Asked[] }[],
  serve: (stream: string, asked: Asked, context: RequestContext) => Promise<object | undefined>,
  width = lookupsAtOnce,
): Promise<{ name: string; partitions: AskedPartition[] }[]> {
  const context = { ...call.context, deadlineUnixMs: environment.clock.wallMs() + timeoutMs };
  const all = topics.flatMap(({ name, partitions }) => partitions.map((asked) => ({ name, asked })));
  const responses = await inParallel(all, { width, signal: stopped, pause: setImmediate }, async ({ name, asked }) => {
    const { partitionIndex } = asked;
    try {
      return { partitionIndex, ...(await serve(streamOf(name, partitionIndex), asked, context)) };
    } catch (error) {
      faults.note(error, 'partition');
      return { partitionIndex, errorCode: codeOf(error) };
    }
  });
  let next = 0;
  return topics.map(({ name, partitions: { length } }) => ({
    name,
    partitions: responses.slice(next, (next += length)),
  }));
}

/** Handles OffsetForLeaderEpoch, by which a consumer checks its position when a partition has another leader or epoch. */
export function epochEndsHandler(parts: KafkaParts): Handler {
  return handler(offsetForLeaderEpochApi, async (request, call) => ({
    topics: await eachPartition(parts, call, request.topics, async (stream, asked, context) => {
      // The end that a follower knows could be below the position, and an election would then look like a truncation.
      const { leaderEpochs, nextSeq } = await currentState(parts.api, stream, context);
      requireCurrentEpoch(leaderEpochs, asked.currentLeaderEpoch);
      // A leader of an earlier release reports no epochs. A response without an end offset would make the consumer
      // reset its position.
      if (leaderEpochs.length === 0) return { leaderEpoch: asked.leaderEpoch, endOffset: nextSeq };
      return endOfEpoch(leaderEpochs, asked.leaderEpoch);
    }),
  }));
}

const highWatermark = -1;

/** Handles DeleteRecords. Only whole batches are deleted, and the response has the partition's new start. */
export function deleteRecordsHandler(parts: KafkaParts): Handler {
  const { api } = parts;
  return handler(deleteRecordsApi, async (request, call) => ({
    topics: await eachPartition(parts, call, request.topics, async (name, { offset }, context) => {
      if (offset < highWatermark) throw new KafkaRefusal(ErrorCode.offsetOutOfRange);
      const { nextSeq, keepsAll } = await currentState(api, name, context);
      // Kafka refuses this too, because the oldest record may hold the present value of its key.
      if (keepsAll) throw new KafkaRefusal(ErrorCode.policyViolation);
      const deleteBeforeSeq = offset === highWatermark ? nextSeq : offset;
      return { lowWatermark: (await api.call('UpdateStream', { name, deleteBeforeSeq }, context)).stream?.firstSeq };
    }),
  }));
}
