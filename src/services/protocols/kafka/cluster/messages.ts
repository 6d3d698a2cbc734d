/** The messages about the cluster and its topics. */
import { array, bool, defineApi, int16, int32, int64, int8, string, uuid } from '../wire/schema.js';

/** The default says that the client has not asked for its authorized operations. */
const operations = int32.default(-(2 ** 31));

export const metadata = defineApi({
  key: 3,
  name: 'Metadata',
  versions: [0, 12],
  flexibleFrom: 9,
  request: {
    /** Null asks for all topics. In version 0, empty does. */
    topics: array({ topicId: uuid.from(10), name: string.nullable(10) }).nullable(1),
    allowAutoTopicCreation: bool.from(4).default(true),
    includeClusterAuthorizedOperations: bool.from(8).to(10),
    includeTopicAuthorizedOperations: bool.from(8),
  },
  response: {
    throttleTimeMs: int32.from(3),
    brokers: array({ nodeId: int32, host: string, port: int32, rack: string.nullable().from(1) }),
    clusterId: string.nullable().from(2),
    controllerId: int32.from(1).default(-1),
    topics: array({
      errorCode: int16,
      name: string.nullable(12),
      topicId: uuid.from(10),
      isInternal: bool.from(1),
      partitions: array({
        errorCode: int16,
        partitionIndex: int32,
        leaderId: int32,
        leaderEpoch: int32.from(7).default(-1),
        replicaNodes: array(int32),
        isrNodes: array(int32),
        offlineReplicas: array(int32).from(5),
      }),
      topicAuthorizedOperations: operations.from(8),
    }),
    clusterAuthorizedOperations: operations.from(8).to(10),
  },
});

export const describeCluster = defineApi({
  key: 60,
  name: 'DescribeCluster',
  versions: [0, 2],
  flexibleFrom: 0,
  request: {
    includeClusterAuthorizedOperations: bool,
    endpointType: int8.from(1).default(1),
    includeFencedBrokers: bool.from(2),
  },
  response: {
    throttleTimeMs: int32,
    errorCode: int16,
    errorMessage: string.nullable(),
    endpointType: int8.from(1).default(1),
    clusterId: string,
    controllerId: int32.default(-1),
    brokers: array({ nodeId: int32, host: string, port: int32, rack: string.nullable(), isFenced: bool.from(2) }),
    clusterAuthorizedOperations: operations,
  },
});

export const createTopics = defineApi({
  key: 19,
  name: 'CreateTopics',
  versions: [0, 7],
  flexibleFrom: 5,
  request: {
    topics: array({
      name: string,
      numPartitions: int32.default(-1),
      replicationFactor: int16.default(-1),
      assignments: array({ partitionIndex: int32, brokerIds: array(int32) }),
      configs: array({ name: string, value: string.nullable() }),
    }),
    timeoutMs: int32,
    validateOnly: bool.from(1),
  },
  response: {
    throttleTimeMs: int32.from(2),
    topics: array({
      name: string,
      topicId: uuid.from(7),
      errorCode: int16,
      errorMessage: string.nullable().from(1),
      topicConfigErrorCode: int16.from(5).tag(0),
      numPartitions: int32.from(5).default(-1),
      replicationFactor: int16.from(5).default(-1),
      configs: array({ name: string, value: string.nullable(), readOnly: bool, configSource: int8, isSensitive: bool })
        .nullable()
        .from(5),
    }),
  },
});

export const deleteTopics = defineApi({
  key: 20,
  name: 'DeleteTopics',
  versions: [0, 6],
  flexibleFrom: 4,
  request: {
    topics: array({ name: string.nullable(), topicId: uuid }).from(6),
    topicNames: array(string).to(5),
    timeoutMs: int32,
  },
  response: {
    throttleTimeMs: int32.from(1),
    responses: array({
      name: string.nullable(6),
      topicId: uuid.from(6),
      errorCode: int16,
      errorMessage: string.nullable().from(5),
    }),
  },
});

export const createPartitions = defineApi({
  key: 37,
  name: 'CreatePartitions',
  versions: [0, 3],
  flexibleFrom: 2,
  request: {
    topics: array({ name: string, count: int32, assignments: array({ brokerIds: array(int32) }).nullable() }),
    timeoutMs: int32,
    validateOnly: bool,
  },
  response: {
    throttleTimeMs: int32,
    results: array({ name: string, errorCode: int16, errorMessage: string.nullable() }),
  },
});

export const describeConfigs = defineApi({
  key: 32,
  name: 'DescribeConfigs',
  versions: [0, 4],
  flexibleFrom: 4,
  request: {
    resources: array({ resourceType: int8, resourceName: string, configurationKeys: array(string).nullable() }),
    includeSynonyms: bool.from(1),
    includeDocumentation: bool.from(3),
  },
  response: {
    throttleTimeMs: int32,
    results: array({
      errorCode: int16,
      errorMessage: string.nullable(),
      resourceType: int8,
      resourceName: string,
      configs: array({
        name: string,
        value: string.nullable(),
        readOnly: bool,
        isDefault: bool.to(0),
        configSource: int8.from(1).default(-1),
        isSensitive: bool,
        synonyms: array({ name: string, value: string.nullable(), source: int8 }).from(1),
        configType: int8.from(3),
        documentation: string.nullable().from(3),
      }),
    }),
  },
});

const alteredResources = {
  throttleTimeMs: int32,
  responses: array({ errorCode: int16, errorMessage: string.nullable(), resourceType: int8, resourceName: string }),
};

export const alterConfigs = defineApi({
  key: 33,
  name: 'AlterConfigs',
  versions: [0, 2],
  flexibleFrom: 2,
  request: {
    resources: array({
      resourceType: int8,
      resourceName: string,
      configs: array({ name: string, value: string.nullable() }),
    }),
    validateOnly: bool,
  },
  response: alteredResources,
});

export const incrementalAlterConfigs = defineApi({
  key: 44,
  name: 'IncrementalAlterConfigs',
  versions: [0, 1],
  flexibleFrom: 1,
  request: {
    resources: array({
      resourceType: int8,
      resourceName: string,
      configs: array({ name: string, configOperation: int8, value: string.nullable() }),
    }),
    validateOnly: bool,
  },
  response: alteredResources,
});

export const describeLogDirs = defineApi({
  key: 35,
  name: 'DescribeLogDirs',
  versions: [0, 4],
  flexibleFrom: 2,
  request: { topics: array({ topic: string, partitions: array(int32) }).nullable() },
  response: {
    throttleTimeMs: int32,
    errorCode: int16.from(3),
    results: array({
      errorCode: int16,
      logDir: string,
      topics: array({
        name: string,
        partitions: array({ partitionIndex: int32, partitionSize: int64, offsetLag: int64, isFutureKey: bool }),
      }),
      totalBytes: int64.from(4).default(-1),
      usableBytes: int64.from(4).default(-1),
    }),
  },
});
