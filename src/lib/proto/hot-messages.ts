/**
 * The messages of the methods that carry records. Unlike the generated codecs, these leave records encoded and hand out
 * views of the bytes. Comments are in proto/logboom/v1/streams.proto.
 */
import { field, message, type MessageValue } from './schema.js';

export const producerPosition = message({
  id: field.string(1),
  epoch: field.uint64(2),
  firstRecordNumber: field.uint64(3),
});

/** The record set is taken as bytes, which is the same on the wire: records are decoded only when they are needed. */
export const recordBatch = message({
  codec: field.enum(1),
  recordCount: field.uint32(2),
  uncompressedBytes: field.uint32(3),
  records: field.optionalBytes(4),
  compressed: field.optionalBytes(5),
});
export type RecordBatchMessage = MessageValue<typeof recordBatch>;

/** At most one of the two fields is set. */
export const readBound = message({ atLeastLsn: field.optionalUint64(1), stale: field.optionalBool(2) });

export const checkpointEntry = message({ key: field.string(1), value: field.bytes(2) });
export const checkpointChange = message({
  version: field.uint64(1),
  set: field.messages(2, checkpointEntry),
  remove: field.strings(3),
});

export const appendId = message({
  sender: field.uint64(1),
  slot: field.uint64(2),
  number: field.uint64(3),
  oldestOpen: field.uint64(4),
  sentMs: field.uint64(5),
  isRetry: field.bool(6),
});

export const appendRequest = message({
  stream: field.string(1),
  batch: field.message(2, recordBatch),
  producer: field.message(3, producerPosition),
  expectedNextSeq: field.optionalUint64(4),
  fencingToken: field.optionalString(5),
  expectedEpoch: field.optionalUint64(6),
  checkpoint: field.message(7, checkpointChange),
  checkpointedBatch: field.message(8, recordBatch),
  fromKafka: field.optionalBool(9),
  paced: field.optionalBool(10),
  fromIngest: field.optionalBool(11),
  keyed: field.optionalBool(12),
  id: field.message(13, appendId),
  topicEpoch: field.optionalUint64(14),
});
export const appendResponse = message({
  firstSeq: field.uint64(1),
  lastSeq: field.uint64(2),
  streamEpoch: field.uint64(3),
  lsn: field.uint64(4),
  appendTimeUnixMs: field.int64(5),
  durability: field.enum(6),
  repeated: field.bool(7),
  throttleMs: field.optionalUint32(8),
});
export type AppendResponseMessage = MessageValue<typeof appendResponse>;

export const appendError = message({
  code: field.int32(1),
  message: field.string(2),
  reason: field.string(3),
  facts: field.stringMap(4),
  retryable: field.bool(5),
  retryAfterMs: field.uint32(6),
});
export const sessionAppend = message({ requestId: field.uint64(1), append: field.message(2, appendRequest) });
export const appendSessionRequest = message({ ...sessionAppend.fields, appends: field.messages(3, sessionAppend) });
export const sessionAnswer = message({
  requestId: field.uint64(1),
  ok: field.message(2, appendResponse),
  error: field.message(3, appendError),
});
export type SessionAnswer = MessageValue<typeof sessionAnswer>;
export const appendSessionResponse = message({
  ...sessionAnswer.fields,
  answers: field.messages(4, sessionAnswer),
  appendsMax: field.uint32(5),
});

export const readRequest = message({
  stream: field.string(1),
  fromSeq: field.optionalUint64(2),
  sinceUnixMs: field.optionalInt64(3),
  last: field.optionalUint64(4),
  pageToken: field.optionalString(5),
  direction: field.enum(6),
  limit: field.optionalUint32(7),
  maxBytes: field.optionalUint32(8),
  acceptCodecs: field.enums(9),
  expectedEpoch: field.optionalUint64(10),
  wholeBatches: field.bool(14),
  bound: field.message(15, readBound),
});
export const batchSlice = message({
  firstSeq: field.uint64(1),
  appendTimeUnixMs: field.int64(2),
  lsn: field.uint64(3),
  batch: field.message(4, recordBatch),
  windowOffset: field.uint32(5),
  windowCount: field.uint32(6),
  producer: field.message(7, producerPosition),
  shard: field.uint32(8),
});
export type BatchSliceMessage = MessageValue<typeof batchSlice>;
export const readResponse = message({
  batches: field.messages(1, batchSlice),
  recordCount: field.uint32(2),
  nextPageToken: field.string(3),
  end: field.enum(4),
  firstSeq: field.uint64(5),
  nextSeq: field.uint64(6),
  streamEpoch: field.uint64(7),
  topicShards: field.optionalUint32(11),
  appliedLsn: field.uint64(15),
});

export const tailRequest = message({
  stream: field.string(1),
  fromSeq: field.optionalUint64(2),
  sinceUnixMs: field.optionalInt64(3),
  last: field.optionalUint64(4),
  pageToken: field.optionalString(5),
  maxBytes: field.optionalUint32(6),
  acceptCodecs: field.enums(7),
  expectedEpoch: field.optionalUint64(8),
  wholeBatches: field.bool(14),
  bound: field.message(15, readBound),
});
export const tailResponse = message({
  batches: field.messages(1, batchSlice),
  recordCount: field.uint32(2),
  nextPageToken: field.string(3),
  firstSeq: field.uint64(4),
  nextSeq: field.uint64(5),
  streamEpoch: field.uint64(6),
  topicShards: field.optionalUint32(11),
  appliedLsn: field.uint64(15),
});

// The fields of topics have the numbers of those of streams: the response for a topic of one shard is that of its
// stream.
const { stream: topic, wholeBatches: _read, ...readFields } = readRequest.fields;
const { stream: _, wholeBatches: _tail, ...tailFields } = tailRequest.fields;
const { topicShards: _ofRead, ...readPageFields } = readResponse.fields;
const { topicShards: _ofTail, ...tailPageFields } = tailResponse.fields;
export const readTopicRequest = message({ topic, ...readFields });
export const readTopicResponse = message({ ...readPageFields, shardCount: field.uint32(8) });
const { bound: _bound, ...archiveFields } = readTopicRequest.fields;
const { appliedLsn: _lsn, ...archivePageFields } = readTopicResponse.fields;
export const readArchiveRequest = message({ ...archiveFields, archive: field.string(11), oneShard: field.bool(12) });
export const readArchiveResponse = message({
  ...archivePageFields,
  filter: field.string(9),
  hasEarlierTopic: field.bool(10),
});
export const tailTopicRequest = message({ topic, ...tailFields });
export const tailTopicResponse = message({ ...tailPageFields, shardCount: field.uint32(8) });

export const getContextRequest = message({
  stream: field.string(1),
  seq: field.uint64(2),
  before: field.uint32(3),
  after: field.uint32(4),
  scope: field.enum(5),
  maxBytes: field.optionalUint32(6),
  acceptCodecs: field.enums(7),
  expectedEpoch: field.optionalUint64(8),
  bound: field.message(15, readBound),
});
export const getContextResponse = message({
  batches: field.messages(1, batchSlice),
  beforeCount: field.uint32(2),
  afterCount: field.uint32(3),
  moreBefore: field.bool(4),
  moreAfter: field.bool(5),
  firstSeq: field.uint64(6),
  nextSeq: field.uint64(7),
  streamEpoch: field.uint64(8),
  appliedLsn: field.uint64(15),
});
