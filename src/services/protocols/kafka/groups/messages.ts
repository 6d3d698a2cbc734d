/** The messages about groups and their offsets. */
import { sixthFeatureLevel } from '../../../../lib/base/feature-level.js';
import { array, bool, bytes, defineApi, int16, int32, int64, int8, string } from '../wire/schema.js';
import { nullableStruct, struct, uuid } from '../wire/schema.js';

const errorCode = int16;
const throttleTimeMs = int32;
const nullableString = string.nullable();

export const offsetCommit = defineApi({
  key: 8,
  name: 'OffsetCommit',
  versions: [0, 9],
  flexibleFrom: 8,
  request: {
    groupId: string,
    generationId: int32.from(1).default(-1),
    memberId: string.from(1),
    groupInstanceId: nullableString.from(7),
    retentionTimeMs: int64.from(2).to(4).default(-1),
    topics: array({
      name: string,
      partitions: array({
        partitionIndex: int32,
        committedOffset: int64,
        committedLeaderEpoch: int32.from(6).default(-1),
        commitTimestamp: int64.from(1).to(1).default(-1),
        committedMetadata: nullableString,
      }),
    }),
  },
  response: {
    throttleTimeMs: throttleTimeMs.from(3),
    topics: array({ name: string, partitions: array({ partitionIndex: int32, errorCode }) }),
  },
});

const askedTopics = array({ name: string, partitionIndexes: array(int32) }).nullable(2);
const fetchedTopics = array({
  name: string,
  partitions: array({
    partitionIndex: int32,
    committedOffset: int64.default(-1),
    committedLeaderEpoch: int32.from(5).default(-1),
    metadata: nullableString.default(''),
    errorCode,
  }),
});

/** From version 8 on, a request can name several groups. */
export const offsetFetch = defineApi({
  key: 9,
  name: 'OffsetFetch',
  versions: [0, 9],
  flexibleFrom: 6,
  request: {
    groupId: string.to(7),
    topics: askedTopics.to(7),
    groups: array({
      groupId: string,
      memberId: nullableString.from(9),
      memberEpoch: int32.from(9).default(-1),
      topics: askedTopics,
    }).from(8),
    requireStable: bool.from(7),
  },
  response: {
    throttleTimeMs: throttleTimeMs.from(3),
    topics: fetchedTopics.to(7),
    errorCode: errorCode.from(2).to(7),
    groups: array({ groupId: string, topics: fetchedTopics, errorCode }).from(8),
  },
});

/** From version 4 on, a request can name several keys. */
export const findCoordinator = defineApi({
  key: 10,
  name: 'FindCoordinator',
  versions: [0, 6],
  flexibleFrom: 3,
  request: { key: string.to(3), keyType: int8.from(1), coordinatorKeys: array(string).from(4) },
  response: {
    throttleTimeMs: throttleTimeMs.from(1),
    errorCode: errorCode.to(3),
    errorMessage: nullableString.from(1).to(3),
    nodeId: int32.default(-1).to(3),
    host: string.to(3),
    port: int32.default(-1).to(3),
    coordinators: array({
      key: string,
      nodeId: int32.default(-1),
      host: string,
      port: int32.default(-1),
      errorCode,
      errorMessage: nullableString,
    }).from(4),
  },
});

export const joinGroup = defineApi({
  key: 11,
  name: 'JoinGroup',
  versions: [0, 9],
  flexibleFrom: 6,
  request: {
    groupId: string,
    sessionTimeoutMs: int32,
    rebalanceTimeoutMs: int32.from(1).default(-1),
    memberId: string,
    groupInstanceId: nullableString.from(5),
    protocolType: string,
    protocols: array({ name: string, metadata: bytes }),
    reason: nullableString.from(8),
  },
  response: {
    throttleTimeMs: throttleTimeMs.from(2),
    errorCode,
    generationId: int32.default(-1),
    protocolType: nullableString.from(7),
    protocolName: string.nullable(7),
    leader: string,
    skipAssignment: bool.from(9),
    memberId: string,
    members: array({ memberId: string, groupInstanceId: nullableString.from(5), metadata: bytes }),
  },
});

export const heartbeat = defineApi({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexibleFrom: 4,
  request: { groupId: string, generationId: int32, memberId: string, groupInstanceId: nullableString.from(3) },
  response: { throttleTimeMs: throttleTimeMs.from(1), errorCode },
});

export const leaveGroup = defineApi({
  key: 13,
  name: 'LeaveGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: {
    groupId: string,
    memberId: string.to(2),
    members: array({ memberId: string, groupInstanceId: nullableString, reason: nullableString.from(5) }).from(3),
  },
  response: {
    throttleTimeMs: throttleTimeMs.from(1),
    errorCode,
    members: array({ memberId: string, groupInstanceId: nullableString, errorCode }).from(3),
  },
});

export const syncGroup = defineApi({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexibleFrom: 4,
  request: {
    groupId: string,
    generationId: int32,
    memberId: string,
    groupInstanceId: nullableString.from(3),
    protocolType: nullableString.from(5),
    protocolName: nullableString.from(5),
    assignments: array({ memberId: string, assignment: bytes }),
  },
  response: {
    throttleTimeMs: throttleTimeMs.from(1),
    errorCode,
    protocolType: nullableString.from(5),
    protocolName: nullableString.from(5),
    assignment: bytes,
  },
});

export const describeGroups = defineApi({
  key: 15,
  name: 'DescribeGroups',
  versions: [0, 5],
  flexibleFrom: 5,
  request: { groups: array(string), includeAuthorizedOperations: bool.from(3) },
  response: {
    throttleTimeMs: throttleTimeMs.from(1),
    groups: array({
      errorCode,
      groupId: string,
      groupState: string,
      protocolType: string,
      protocolData: string,
      members: array({
        memberId: string,
        groupInstanceId: nullableString.from(4),
        clientId: string,
        clientHost: string,
        memberMetadata: bytes,
        memberAssignment: bytes,
      }),
      // The least integer stands for "not given".
      authorizedOperations: int32.from(3).default(-(2 ** 31)),
    }),
  },
});

export const listGroups = defineApi({
  key: 16,
  name: 'ListGroups',
  versions: [0, 5],
  flexibleFrom: 3,
  request: { statesFilter: array(string).from(4), typesFilter: array(string).from(5) },
  response: {
    throttleTimeMs: throttleTimeMs.from(1),
    errorCode,
    groups: array({ groupId: string, protocolType: string, groupState: string.from(4), groupType: string.from(5) }),
  },
});

export const deleteGroups = defineApi({
  key: 42,
  name: 'DeleteGroups',
  versions: [0, 2],
  flexibleFrom: 2,
  request: { groupsNames: array(string) },
  response: { throttleTimeMs, results: array({ groupId: string, errorCode }) },
});

export const offsetDelete = defineApi({
  key: 47,
  name: 'OffsetDelete',
  versions: [0, 0],
  request: { groupId: string, topics: array({ name: string, partitions: array({ partitionIndex: int32 }) }) },
  response: {
    errorCode,
    throttleTimeMs,
    topics: array({ name: string, partitions: array({ partitionIndex: int32, errorCode }) }),
  },
});

const partitionsById = array({ topicId: uuid, partitions: array(int32) });

/** A request sends null or -1 for a field that has not changed since the member's previous heartbeat. */
export const consumerGroupHeartbeat = defineApi({
  key: 68,
  name: 'ConsumerGroupHeartbeat',
  versions: [0, 1],
  flexibleFrom: 0,
  featureLevel: sixthFeatureLevel,
  request: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    instanceId: nullableString,
    rackId: nullableString,
    rebalanceTimeoutMs: int32.default(-1),
    subscribedTopicNames: array(string).nullable(),
    subscribedTopicRegex: nullableString.from(1),
    serverAssignor: nullableString,
    topicPartitions: partitionsById.nullable(),
  },
  response: {
    throttleTimeMs,
    errorCode,
    errorMessage: nullableString,
    memberId: nullableString,
    memberEpoch: int32,
    heartbeatIntervalMs: int32,
    assignment: nullableStruct({ topicPartitions: partitionsById }),
  },
});

const describedAssignment = struct({
  topicPartitions: array({ topicId: uuid, topicName: string, partitions: array(int32) }),
});

export const consumerGroupDescribe = defineApi({
  key: 69,
  name: 'ConsumerGroupDescribe',
  versions: [0, 1],
  flexibleFrom: 0,
  featureLevel: sixthFeatureLevel,
  request: { groupIds: array(string), includeAuthorizedOperations: bool },
  response: {
    throttleTimeMs,
    groups: array({
      errorCode,
      errorMessage: nullableString,
      groupId: string,
      groupState: string,
      groupEpoch: int32,
      assignmentEpoch: int32,
      assignorName: string,
      members: array({
        memberId: string,
        instanceId: nullableString,
        rackId: nullableString,
        memberEpoch: int32,
        clientId: string,
        clientHost: string,
        subscribedTopicNames: array(string),
        subscribedTopicRegex: nullableString,
        assignment: describedAssignment,
        targetAssignment: describedAssignment,
        // 1 stands for a member of the consumer protocol.
        memberType: int8.from(1).default(1),
      }),
      authorizedOperations: int32.default(-(2 ** 31)),
    }),
  },
});
