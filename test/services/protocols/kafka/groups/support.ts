/** Requests about groups, as a Kafka consumer sends them. */
import { expect } from 'vitest';
import {
  encodeAssignment,
  encodeSubscription,
} from '../../../../../src/services/protocols/kafka/groups/consumer-protocol.js';
import type { Shard } from '../../../../../src/services/protocols/kafka/groups/consumer-protocol.js';
import {
  describeGroups,
  joinGroup,
  offsetCommit,
  offsetFetch,
  syncGroup,
} from '../../../../../src/services/protocols/kafka/groups/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import type { KafkaClient, RequestInit, ResponseOf } from '../support/kafka-client.js';

export interface Sender {
  readonly groupId: string;
  readonly memberId?: string;
  readonly generationId?: number;
}

export function joinRequest(groupId: string, topics = ['web']): RequestInit<typeof joinGroup> {
  const protocols = [{ name: 'range', metadata: encodeSubscription(topics) }];
  return { groupId, sessionTimeoutMs: 600_000, rebalanceTimeoutMs: 600_000, protocolType: 'consumer', protocols };
}

/** Makes the client the only member of a stable group. */
export async function joinAlone(
  client: KafkaClient,
  groupId: string,
  shards: readonly Shard[],
): Promise<Required<Sender>> {
  const topics = [...new Set(shards.map(({ topic }) => topic))];
  const { errorCode, memberId, generationId } = await client.call(joinGroup, joinRequest(groupId, topics), 3);
  expect(errorCode).toBe(ErrorCode.none);
  const member = { groupId, memberId, generationId };
  const synced = await client.call(syncGroup, {
    ...member,
    assignments: [{ memberId, assignment: encodeAssignment(shards) }],
  });
  expect(synced.errorCode).toBe(ErrorCode.none);
  return member;
}

type Offset = readonly [topic: string, partition: number, offset: number, metadata?: string];

/** Returns the error codes. */
export async function commit(
  client: KafkaClient,
  sender: Sender,
  offsets: readonly Offset[],
  version?: number,
): Promise<number[]> {
  const topics = offsets.map(([name, partitionIndex, committedOffset, committedMetadata]) => ({
    name,
    partitions: [{ partitionIndex, committedOffset, committedMetadata }],
  }));
  const answer = await client.call(offsetCommit, { ...sender, topics }, version);
  return answer.topics.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode));
}

/** All offsets of the group, or those of the named partitions of `web`. It fails on an error code. */
export async function committed(
  client: KafkaClient,
  groupId: string,
  partitionIndexes?: number[],
  version?: number,
): Promise<Offset[]> {
  const topics = partitionIndexes === undefined ? null : [{ name: 'web', partitionIndexes }];
  const whole = await client.call(offsetFetch, { groupId, topics, groups: [{ groupId, topics }] }, version);
  const answer = whole.groups[0] ?? whole;
  expect(answer.errorCode).toBe(ErrorCode.none);
  return answer.topics.flatMap(({ name, partitions }) =>
    partitions.map(({ partitionIndex, committedOffset, metadata, errorCode }): Offset => {
      expect(errorCode).toBe(ErrorCode.none);
      return [name, partitionIndex, committedOffset, metadata ?? 'null'];
    }),
  );
}

export async function described(
  client: KafkaClient,
  groupId: string,
): Promise<ResponseOf<typeof describeGroups>['groups'][number]> {
  return (await client.call(describeGroups, { groups: [groupId] })).groups[0]!;
}
