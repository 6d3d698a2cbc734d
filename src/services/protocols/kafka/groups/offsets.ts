/** Handles OffsetCommit and OffsetFetch. An offset is stored as the shard checkpoint that native consumers use too. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { isLogboomError, LogboomError, type Reason } from '../../../../lib/base/errors.js';
import { inParallel } from '../../../../lib/async/in-parallel.js';
import { topicShardsMax } from '../../../../lib/base/shards.js';
import type { ExternalCommit } from '../../../groups/external-groups.js';
import { commitsMax, groupLimits } from '../../../groups/table/limits.js';
import type { CommitResult, GroupCheckpoint } from '../../../../lib/proto/generated/logboom/v1/groups.js';
import { currentEpoch, isOwnEpoch, noEpoch, truncationOf } from '../cluster/leader-epochs.js';
import { currentState, streamOf } from '../records/shards.js';
import { ErrorCode } from '../wire/error-codes.js';
import { handler, type Handler, type KafkaParts } from '../wire/handler.js';
import type { KafkaRequestOf, ResponseInit } from '../wire/schema.js';
import { byTopic } from './consumer-protocol.js';
import type { ClassicCoordinator } from './coordinator.js';
import { forEachGroup, groupErrorCode } from './refusal.js';
import { senderOf } from './membership.js';
import { offsetCommit, offsetFetch } from './messages.js';

/** Unless the member is a classic one, `generationId` is its epoch. */
type CommitRequest = KafkaRequestOf<typeof offsetCommit> & { readonly isClassic: boolean };
type PartitionCommit = CommitRequest['topics'][number]['partitions'][number];

interface ShardCommit {
  checkpoint: GroupCheckpoint;
  readonly remove: boolean;
  /** The leader epoch in which the consumer read up to the offset, or -1 if it sent none. */
  readonly leaderEpoch: number;
  /** The error code, if the commit is refused before it reaches the group. */
  code: ErrorCode | undefined;
}

/**
 * Committing this offset removes the checkpoint. Kafka stores it instead, and in both cases consumers then follow
 * `auto.offset.reset`.
 */
const noOffset = -1;
const earliest = -2;
const memberEpochsFromVersion = 9;
const lookupsAtOnce = 128;
/**
 * This many commits are checked per turn of the event loop, on the consensus thread. A request is not atomic in Kafka
 * either.
 */
const commitsAtOnce = 500;

export function offsetHandlers(parts: KafkaParts, coordinator: ClassicCoordinator): Handler[] {
  return [
    handler(offsetCommit, (request, { context, version }) => {
      const isClassic = version < memberEpochsFromVersion || isClassicGroup(parts, coordinator, request.groupId);
      return commit(parts, coordinator, { ...request, isClassic }, coordinator.bounded(context));
    }),
    handler(offsetFetch, async (request, { context, version }) => {
      if (version < 8) return fetchOffsets(parts, request, coordinator.bounded(context));
      const asked = new Map(request.groups.map(({ groupId, topics }) => [groupId, topics]));
      const groups = await forEachGroup(parts, asked.keys(), context, (groupId) =>
        fetchOffsets(parts, { groupId, topics: asked.get(groupId) ?? null }, coordinator.bounded(context)),
      );
      return { groups };
    }),
  ];
}

/** A classic consumer that joins a group of the consumer protocol is a member for a moment, until it is refused. */
function isClassicGroup({ groups }: KafkaParts, coordinator: ClassicCoordinator, name: string): boolean {
  return coordinator.isActive && coordinator.find(name) !== undefined && groups.members.peek(name) === undefined;
}

const commitCodesOf = ({ isClassic }: CommitRequest): Record<string, ErrorCode> => ({
  // Kafka responds with this code to a commit from outside a group that has members.
  GROUP_IN_USE: ErrorCode.unknownMemberId,
  GROUP_LIMIT_REACHED: ErrorCode.invalidCommitOffsetSize,
  // Clients would repeat the commit after STALE_MEMBER_EPOCH, although the partition is lost.
  ...(!isClassic && { MEMBER_FENCED: ErrorCode.unknownMemberId }),
});

function codeOfResult(parts: KafkaParts, request: CommitRequest, result: CommitResult | undefined): ErrorCode {
  if (result === undefined) return ErrorCode.unknownServerError;
  const { reason, message } = result;
  return reason === ''
    ? ErrorCode.none
    : groupErrorCode(parts, new LogboomError(reason as Reason, message), commitCodesOf(request));
}

/** Returns an error code for a partition or offset that no checkpoint can hold. */
function refusalOf({ partitionIndex, committedOffset }: PartitionCommit): ErrorCode | undefined {
  if (partitionIndex < 0 || partitionIndex >= topicShardsMax) return ErrorCode.unknownTopicOrPartition;
  return committedOffset < earliest ? ErrorCode.offsetOutOfRange : undefined;
}

async function commit(
  parts: KafkaParts,
  coordinator: ClassicCoordinator,
  request: CommitRequest,
  context: RequestContext,
): Promise<ResponseInit<typeof offsetCommit>> {
  const count = request.topics.reduce((sum, { partitions }) => sum + partitions.length, 0);
  if (count > commitsMax || request.topics.length > groupLimits.topicsOfGroup) return tooLarge(request);
  const topics = request.topics.map(({ name, partitions }) => ({
    name,
    commits: partitions.map((partition): ShardCommit => ({
      code: refusalOf(partition),
      remove: partition.committedOffset === noOffset,
      leaderEpoch: partition.committedLeaderEpoch,
      checkpoint: {
        topic: name,
        shard: partition.partitionIndex,
        nextSeq: partition.committedOffset === noOffset ? 0 : partition.committedOffset,
        streamEpoch: 0,
        metadata: partition.committedMetadata ?? '',
        commitTimeUnixMs: 0,
      },
    })),
  }));
  const all = topics.flatMap(({ commits }) => commits);
  await resolveOffsets(parts, all, context);
  const valid = all.filter(({ code }) => code === undefined).map(({ checkpoint, remove }) => ({ checkpoint, remove }));
  const codes: ErrorCode[] = [];
  while (codes.length < valid.length) {
    if (codes.length > 0) await nextTurn();
    const some = valid.slice(codes.length, codes.length + commitsAtOnce);
    try {
      const results = await store(parts, coordinator, request, some, context);
      codes.push(...some.map((_, index) => codeOfResult(parts, request, results[index])));
    } catch (error) {
      const code = groupErrorCode(parts, error, commitCodesOf(request));
      while (codes.length < valid.length) codes.push(code);
    }
  }
  let next = 0;
  return {
    topics: topics.map(({ name, commits }) => ({
      name,
      partitions: commits.map(({ code, checkpoint }) => ({
        partitionIndex: checkpoint.shard,
        errorCode: code ?? codes[next++] ?? ErrorCode.unknownServerError,
      })),
    })),
  };
}

/** Refuses an oversized commit before any work is done per offset, which would block consensus. */
function tooLarge({ topics }: CommitRequest): ResponseInit<typeof offsetCommit> {
  const errorCode = ErrorCode.invalidCommitOffsetSize;
  return {
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  };
}

/**
 * KafkaJS commits -2 for the start of the shard: to reset a group, and to recover when retention has overtaken it. An
 * offset from before a restore goes back to where the restore truncated the shard, so that the group skips none of the
 * records that came after it.
 */
async function resolveOffsets(parts: KafkaParts, all: readonly ShardCommit[], context: RequestContext): Promise<void> {
  const { api, stopped } = parts;
  const open = all.filter(
    ({ code, checkpoint, leaderEpoch }) =>
      code === undefined && (checkpoint.nextSeq === earliest || isOwnEpoch(leaderEpoch)),
  );
  if (open.length === 0) return;
  await inParallel(open, { width: lookupsAtOnce, signal: stopped, pause: nextTurn }, async (each) => {
    const { checkpoint, leaderEpoch } = each;
    try {
      const { firstSeq, leaderEpochs } = await currentState(api, streamOf(checkpoint.topic, checkpoint.shard), context);
      const nextSeq =
        checkpoint.nextSeq === earliest
          ? firstSeq
          : truncationOf(leaderEpochs, leaderEpoch, checkpoint.nextSeq)?.endOffset;
      if (nextSeq !== undefined) each.checkpoint = { ...checkpoint, nextSeq };
    } catch (error) {
      each.code = groupErrorCode(parts, error);
    }
  });
}

async function store(
  { api, groups }: KafkaParts,
  coordinator: ClassicCoordinator,
  request: CommitRequest,
  commits: readonly ExternalCommit[],
  context: RequestContext,
): Promise<readonly CommitResult[]> {
  const { groupId, generationId } = request;
  // A consumer that chooses its partitions itself, as Flink does, has no generation. Any node takes its commits.
  if (generationId < 0) {
    return (await api.call('CommitCheckpoints', { group: groupId, commits, allowBeyondEnd: true }, context)).results;
  }
  if (!request.isClassic) {
    coordinator.requireActive();
    return await groups.members.commit(groupId, { memberId: request.memberId, epoch: generationId }, commits, context);
  }
  return await coordinator.withGroup(groupId, [], context, (group) => {
    group.admitCommit(senderOf(request));
    return groups.commit(groupId, generationId, commits, context);
  });
}

/**
 * Offset -1 without an error makes a consumer reset its position, so it is given only for a shard that is known to have
 * no checkpoint.
 */
async function fetchOffsets(
  parts: KafkaParts,
  request: Pick<KafkaRequestOf<typeof offsetFetch>, 'groupId' | 'topics'>,
  context: RequestContext,
): Promise<ResponseInit<typeof offsetFetch>> {
  const asked = request.topics === null ? undefined : distinctShards(request.topics);
  if (asked?.size === 0) return {};
  try {
    const topics = [...(asked?.keys() ?? [])];
    const { checkpoints } = await parts.api.call('GetCheckpoints', { group: request.groupId, topics }, context);
    const wanted = checkpoints.filter(({ topic, shard }) => asked?.get(topic)?.has(shard) ?? true);
    const found = new Map(
      byTopic(await withLeaderEpochs(parts, wanted, context)).map(([topic, own]) => [
        topic,
        new Map(own.map((each) => [each.shard, each])),
      ]),
    );
    return {
      topics: [...(asked ?? found)].map(([name, shards]) => ({
        name,
        partitions: [...shards.keys()].map((partitionIndex) => {
          const checkpoint = found.get(name)?.get(partitionIndex);
          const { nextSeq: committedOffset, leaderEpoch: committedLeaderEpoch, metadata } = checkpoint ?? {};
          return { partitionIndex, committedOffset, committedLeaderEpoch, metadata };
        }),
      })),
    };
  } catch (error) {
    const code = groupErrorCode(parts, error);
    // Older Java clients retry only NOT_COORDINATOR here.
    const errorCode = code === ErrorCode.coordinatorNotAvailable ? ErrorCode.notCoordinator : code;
    const topics = [...(asked ?? [])].map(([name, shards]) => ({
      name,
      partitions: [...shards].map((partitionIndex) => ({ partitionIndex, errorCode })),
    }));
    return { errorCode, topics };
  }
}

/**
 * With the epoch, a consumer notices a restore even if it has read no record yet. An offset beyond the end gets none: the consumer
 * would take it for a truncation and skip to the end, whatever its `auto.offset.reset` says.
 */
function withLeaderEpochs(
  { api, stopped }: KafkaParts,
  checkpoints: readonly GroupCheckpoint[],
  context: RequestContext,
): Promise<(GroupCheckpoint & { readonly leaderEpoch: number })[]> {
  return inParallel(checkpoints, { width: lookupsAtOnce, signal: stopped, pause: nextTurn }, async (checkpoint) => {
    const shard = await currentState(api, streamOf(checkpoint.topic, checkpoint.shard), context).catch(
      (error: unknown) => {
        if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      },
    );
    const isValid = shard?.epoch === checkpoint.streamEpoch && checkpoint.nextSeq <= shard.nextSeq;
    return { ...checkpoint, leaderEpoch: isValid ? currentEpoch(shard.leaderEpochs) : noEpoch };
  });
}

/** Removes duplicates, so that a shard that is requested many times does not repeat its metadata in the response. */
function distinctShards(topics: NonNullable<KafkaRequestOf<typeof offsetFetch>['topics']>): Map<string, Set<number>> {
  const shards = new Map<string, Set<number>>();
  for (const { name, partitionIndexes } of topics) {
    const own = shards.get(name) ?? new Set();
    for (const index of partitionIndexes) own.add(index);
    shards.set(name, own);
  }
  return shards;
}
