/** The messages that carry records and offsets. */
import { array, defineApi, int16, int32, int64, int8, records, string, struct } from '../wire/schema.js';

/** These fields default to -1, because error responses omit them, and a client may take 0 for a success. */
const offset = int64.default(-1);
const timestamp = int64.default(-1);
const leaderEpoch = int32.default(-1);

/** Versions 0 to 2 are for the old formats, which are refused. Older librdkafka compresses only if they are advertised. */
export const produceApi = defineApi({
  key: 0,
  name: 'Produce',
  versions: [0, 11],
  flexibleFrom: 9,
  request: {
    transactionalId: string.nullable().from(3),
    acks: int16,
    timeoutMs: int32,
    topicData: array({ name: string, partitionData: array({ index: int32, records }) }),
  },
  response: {
    responses: array({
      name: string,
      partitionResponses: array({
        index: int32,
        errorCode: int16,
        baseOffset: offset,
        logAppendTimeMs: timestamp.from(2),
        logStartOffset: offset.from(5),
        recordErrors: array({ batchIndex: int32, batchIndexErrorMessage: string.nullable() }).from(8),
        errorMessage: string.nullable().from(8),
      }),
    }),
    throttleTimeMs: int32.from(1),
  },
});

export const initProducerIdApi = defineApi({
  key: 22,
  name: 'InitProducerId',
  versions: [0, 5],
  flexibleFrom: 2,
  request: {
    transactionalId: string.nullable(),
    transactionTimeoutMs: int32,
    /** As in Kafka, a producer without transactions gets a new id, even if it sends its old one. */
    producerId: int64.from(3).default(-1),
    producerEpoch: int16.from(3).default(-1),
  },
  response: {
    throttleTimeMs: int32,
    errorCode: int16,
    producerId: int64.default(-1),
    producerEpoch: int16.default(-1),
  },
});

/** librdkafka 2.6.0 sends version 12 even to a broker that offers 11. Later versions need topic ids. */
export const fetchApi = defineApi({
  key: 1,
  name: 'Fetch',
  versions: [4, 12],
  flexibleFrom: 12,
  request: {
    replicaId: int32.default(-1),
    maxWaitMs: int32,
    minBytes: int32,
    maxBytes: int32.default(0x7fff_ffff),
    isolationLevel: int8,
    sessionId: int32.from(7),
    sessionEpoch: int32.default(-1).from(7),
    topics: array({
      topic: string,
      partitions: array({
        partition: int32,
        currentLeaderEpoch: leaderEpoch.from(9),
        fetchOffset: int64,
        lastFetchedEpoch: leaderEpoch.from(12),
        logStartOffset: offset.from(5),
        partitionMaxBytes: int32,
      }),
    }),
    forgottenTopicsData: array({ topic: string, partitions: array(int32) }).from(7),
    rackId: string.from(11),
  },
  response: {
    throttleTimeMs: int32,
    errorCode: int16.from(7),
    sessionId: int32.from(7),
    responses: array({
      topic: string,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        highWatermark: offset,
        lastStableOffset: offset,
        logStartOffset: offset.from(5),
        divergingEpoch: struct({ leaderEpoch, endOffset: offset }).from(12).tag(0),
        abortedTransactions: array({ producerId: int64, firstOffset: int64 }).nullable().default([]),
        preferredReadReplica: int32.default(-1).from(11),
        records,
      }),
    }),
  },
});

export const listOffsetsApi = defineApi({
  key: 2,
  name: 'ListOffsets',
  versions: [1, 9],
  flexibleFrom: 6,
  request: {
    replicaId: int32.default(-1),
    isolationLevel: int8.from(2),
    topics: array({
      name: string,
      partitions: array({ partitionIndex: int32, currentLeaderEpoch: leaderEpoch.from(4), timestamp: int64 }),
    }),
  },
  response: {
    throttleTimeMs: int32.from(2),
    topics: array({
      name: string,
      partitions: array({
        partitionIndex: int32,
        errorCode: int16,
        timestamp,
        offset,
        leaderEpoch: leaderEpoch.from(4),
      }),
    }),
  },
});

export const offsetForLeaderEpochApi = defineApi({
  key: 23,
  name: 'OffsetForLeaderEpoch',
  versions: [0, 4],
  flexibleFrom: 4,
  request: {
    replicaId: int32.from(3).default(-2),
    topics: array({
      name: string,
      partitions: array({ partitionIndex: int32, currentLeaderEpoch: leaderEpoch.from(2), leaderEpoch }),
    }),
  },
  response: {
    throttleTimeMs: int32.from(2),
    topics: array({
      name: string,
      partitions: array({
        errorCode: int16,
        partitionIndex: int32,
        leaderEpoch: leaderEpoch.from(1),
        endOffset: offset,
      }),
    }),
  },
});

export const deleteRecordsApi = defineApi({
  key: 21,
  name: 'DeleteRecords',
  versions: [0, 2],
  flexibleFrom: 2,
  request: {
    topics: array({ name: string, partitions: array({ partitionIndex: int32, offset: int64 }) }),
    timeoutMs: int32,
  },
  response: {
    throttleTimeMs: int32,
    topics: array({
      name: string,
      partitions: array({ partitionIndex: int32, lowWatermark: offset, errorCode: int16 }),
    }),
  },
});
