/** Kafka's error codes, and which of them stands for a failure of the internal API. */
import { GrpcStatus, isLogboomError, LogboomError, type Reason } from '../../../../lib/base/errors.js';
import { isTransient } from '../../../ingest/errors.js';

export const ErrorCode = {
  unknownServerError: -1,
  none: 0,
  offsetOutOfRange: 1,
  corruptMessage: 2,
  unknownTopicOrPartition: 3,
  leaderNotAvailable: 5,
  notLeaderOrFollower: 6,
  requestTimedOut: 7,
  messageTooLarge: 10,
  offsetMetadataTooLarge: 12,
  coordinatorLoadInProgress: 14,
  coordinatorNotAvailable: 15,
  notCoordinator: 16,
  invalidTopic: 17,
  invalidRequiredAcks: 21,
  illegalGeneration: 22,
  inconsistentGroupProtocol: 23,
  invalidGroupId: 24,
  unknownMemberId: 25,
  invalidSessionTimeout: 26,
  rebalanceInProgress: 27,
  invalidCommitOffsetSize: 28,
  topicAuthorizationFailed: 29,
  groupAuthorizationFailed: 30,
  invalidTimestamp: 32,
  unsupportedSaslMechanism: 33,
  illegalSaslState: 34,
  unsupportedVersion: 35,
  topicAlreadyExists: 36,
  invalidPartitions: 37,
  invalidReplicationFactor: 38,
  invalidReplicaAssignment: 39,
  invalidConfig: 40,
  invalidRequest: 42,
  unsupportedForMessageFormat: 43,
  policyViolation: 44,
  outOfOrderSequenceNumber: 45,
  duplicateSequenceNumber: 46,
  invalidProducerEpoch: 47,
  invalidTxnState: 48,
  transactionalIdAuthorizationFailed: 53,
  saslAuthenticationFailed: 58,
  nonEmptyGroup: 68,
  groupIdNotFound: 69,
  fetchSessionIdNotFound: 70,
  fencedLeaderEpoch: 74,
  unsupportedCompressionType: 76,
  memberIdRequired: 79,
  groupMaxSizeReached: 81,
  fencedInstanceId: 82,
  groupSubscribedToTopic: 86,
  invalidRecord: 87,
  unknownTopicId: 100,
  fencedMemberEpoch: 110,
  unreleasedInstanceId: 111,
  unsupportedAssignor: 112,
  unsupportedEndpointType: 115,
  invalidRegularExpression: 128,
} as const;
export type ErrorCode = (typeof ErrorCode)[keyof typeof ErrorCode];

const codeNames = new Map(Object.entries(ErrorCode).map(([name, code]) => [code, name]));

/** A failure for which Kafka has a more exact code than any reason gives. */
export class KafkaRefusal extends LogboomError {
  readonly kafkaCode: ErrorCode;

  /**
   * @param message may be omitted if the response has no field for one
   * @param reason the label in the metrics of refused records
   */
  constructor(kafkaCode: ErrorCode, message = codeNames.get(kafkaCode) ?? '', reason: Reason = 'INVALID_ARGUMENT') {
    super(reason, message);
    this.kafkaCode = kafkaCode;
  }
}

/** The subject of a request. Clients retry different codes for each. */
export type ErrorScope = 'partition' | 'group' | 'topic';

const byReason: Readonly<Record<string, ErrorCode>> = {
  BATCH_MALFORMED: ErrorCode.invalidRecord,
  BATCH_EMPTY: ErrorCode.invalidRecord,
  ATTRIBUTES_TOO_LARGE: ErrorCode.invalidRecord,
  BATCH_TOO_LARGE: ErrorCode.messageTooLarge,
  RECORD_TOO_LARGE: ErrorCode.messageTooLarge,
  REQUEST_TOO_LARGE: ErrorCode.messageTooLarge,
  CODEC_NOT_SUPPORTED: ErrorCode.unsupportedCompressionType,
  STREAM_NAME_INVALID: ErrorCode.invalidTopic,
  STREAM_NOT_FOUND: ErrorCode.unknownTopicOrPartition,
  TOPIC_SHARD_MISSING: ErrorCode.unknownTopicOrPartition,
  STREAM_ALREADY_EXISTS: ErrorCode.topicAlreadyExists,
  TOPIC_PROTECTED: ErrorCode.policyViolation,
  STREAM_LIMIT_REACHED: ErrorCode.policyViolation,
  PRODUCER_LIMIT_REACHED: ErrorCode.policyViolation,
  PRODUCER_GAP: ErrorCode.outOfOrderSequenceNumber,
  PRODUCER_OVERLAP: ErrorCode.outOfOrderSequenceNumber,
  PRODUCER_CONFLICT: ErrorCode.outOfOrderSequenceNumber,
  PRODUCER_FENCED: ErrorCode.invalidProducerEpoch,
  RECORD_TRIMMED: ErrorCode.offsetOutOfRange,
  SEQ_BEYOND_END: ErrorCode.offsetOutOfRange,
  FEATURE_LEVEL_UNSUPPORTED: ErrorCode.unsupportedVersion,
  UNIMPLEMENTED: ErrorCode.unsupportedVersion,
};

/**
 * Whether the error is a fault of the node. The listener checks what clients say of a partition, so an invalid argument
 * there is one of its own.
 */
export function isInternal(error: unknown, scope: ErrorScope): boolean {
  if (!isLogboomError(error)) return true;
  if (error instanceof KafkaRefusal) return false;
  return error.status === GrpcStatus.internal || (scope === 'partition' && error.reason === 'INVALID_ARGUMENT');
}

/**
 * A transient or internal failure gets a code that every client retries. For a partition that is
 * NOT_LEADER_OR_FOLLOWER, which also makes the client ask for metadata; for a group, COORDINATOR_NOT_AVAILABLE or
 * NOT_COORDINATOR, which make it find the coordinator.
 */
export function errorCodeOf(error: unknown, scope: ErrorScope): ErrorCode {
  if (error instanceof KafkaRefusal) return error.kafkaCode;
  if (!isLogboomError(error) || isTransient(error) || isInternal(error, scope)) {
    if (scope === 'topic') return ErrorCode.requestTimedOut;
    if (scope === 'partition') return ErrorCode.notLeaderOrFollower;
    return isLogboomError(error, 'NOT_LEADER') ? ErrorCode.notCoordinator : ErrorCode.coordinatorNotAvailable;
  }
  const { reason, status } = error;
  if (status === GrpcStatus.permissionDenied || status === GrpcStatus.unauthenticated) {
    return scope === 'group' ? ErrorCode.groupAuthorizationFailed : ErrorCode.topicAuthorizationFailed;
  }
  return (
    byReason[reason] ??
    (status === GrpcStatus.invalidArgument ? ErrorCode.invalidRequest : ErrorCode.unknownServerError)
  );
}

/** Returns the `errorMessage` for a response. Only the message of a LogboomError is safe to show. */
export function errorMessageOf(error: unknown): string {
  return isLogboomError(error) ? error.message : "an unexpected failure; the node's log has the details";
}
