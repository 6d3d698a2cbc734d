/** The reasons of the log itself: streams, topics, access, the cluster and its storage. */
import { GrpcStatus, type ErrorClass } from './error-class.js';

export const logReasons = {
  INVALID_ARGUMENT: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A field of the request is missing, malformed or out of its range.',
  },
  BATCH_MALFORMED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A record batch is not validly encoded, or its content does not match its header.',
  },
  BATCH_EMPTY: { status: GrpcStatus.invalidArgument, retryable: false, explanation: 'An append holds no record.' },
  BATCH_TOO_LARGE: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A batch exceeds limits.batchBytes or limits.batchRecords; split it.',
  },
  RECORD_TOO_LARGE: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A record exceeds limits.recordBytes, or is too large for any batch.',
  },
  ATTRIBUTES_TOO_LARGE: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: "A record's attributes exceed the limit on their number or size.",
  },
  CODEC_NOT_SUPPORTED: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'The server does not know this compression codec.',
  },
  REQUEST_TOO_LARGE: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: "A sender's request exceeds the limit that the error names; send less at a time.",
  },
  WORKER_FAILED: {
    status: GrpcStatus.internal,
    retryable: false,
    explanation: 'A worker ran out of memory or failed on this request. Other requests are not affected.',
  },
  STREAM_NAME_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A stream name is empty, too long or has characters that are not allowed.',
  },
  STREAM_NOT_FOUND: { status: GrpcStatus.notFound, retryable: false, explanation: 'There is no stream of this name.' },
  STREAM_ALREADY_EXISTS: {
    status: GrpcStatus.alreadyExists,
    retryable: false,
    explanation: 'A stream of this name exists with a different configuration.',
  },
  STREAM_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'The number of streams has reached limits.streams.',
  },
  STREAM_IS_SHARD: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The stream is one of several shards of a topic: change its retention, or delete it, through the topic.',
  },
  TOPIC_PROTECTED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The topic is protected against deletion and shorter retention. Lift the protection first.',
  },
  TOPIC_CHANGE_INTERRUPTED: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'A topic change has reached only some of its shards so far. Send the same request again to finish it.',
  },
  TOPIC_SHARD_MISSING: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'A restore has left a topic without one of its shards. Any update of the topic creates it again, empty.',
  },
  STREAM_EPOCH_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The stream was deleted and re-created, or restored from a snapshot or a backup, since the caller last saw it.',
  },
  ERASURE_PENDING: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'Earlier erasures of the stream must be done first. `logboom erase list` shows what they wait for.',
  },
  SEQ_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: "The stream's next seq is not the one that the conditional append expected.",
  },
  FENCING_TOKEN_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: "The request's fencing token does not match the stream's.",
  },
  PRODUCER_CONFLICT: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The producer has already stored these record numbers, with different content.',
  },
  PRODUCER_GAP: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: "The batch skips record numbers after the producer's last stored record.",
  },
  PRODUCER_OVERLAP: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      "Some of the batch's record numbers are already stored and others are new; continue from the next expected number.",
  },
  PRODUCER_FENCED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'A newer instance of this producer has appended with a higher epoch.',
  },
  PRODUCER_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'The stream has reached limits.producersPerStream.',
  },
  PRODUCER_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'The context of the same producer was requested for a record that was appended without a producer id.',
  },
  CHECKPOINT_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      "The change does not follow the stored version of the producer's checkpoint; read it and resume from there.",
  },
  CHECKPOINT_TOO_LARGE: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation:
      "An entry, a change or the whole of a producer's checkpoint, or the metadata of a group's checkpoint, exceeds its limit. The error says which.",
  },
  PAGE_TOKEN_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A page token is truncated, altered or of another version.',
  },
  PAGE_TOKEN_WRONG_DIRECTION: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A page token made for one direction was used for the other.',
  },
  PAGE_TOKEN_WRONG_STREAM: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A page token of one stream was used for another.',
  },
  RECORD_TRIMMED: {
    status: GrpcStatus.outOfRange,
    retryable: false,
    explanation: 'Retention has deleted the record at this position.',
  },
  RECORDS_LOST: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation: 'The answer would lack records that were declared lost, because no copy of their segment was left.',
  },
  SEQ_BEYOND_END: {
    status: GrpcStatus.outOfRange,
    retryable: false,
    explanation: 'The position is beyond the end of the stream.',
  },
  NOT_LEADER: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: "This replica is not the partition's leader. The error names the leader if it is known.",
  },
  LEADERSHIP_LOST: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      'The replica lost its leadership while the append was in flight, so the outcome is unknown. Retrying is safe with a producer id.',
  },
  QUEUE_FULL: {
    status: GrpcStatus.resourceExhausted,
    retryable: true,
    explanation:
      'A queue is full, or a topic or token has reached one of its limits; retry after the delay that the error gives.',
  },
  DISK_FULL: {
    status: GrpcStatus.resourceExhausted,
    retryable: true,
    explanation:
      'Free disk space is below disk.lowWaterMarkBytes, or too small for the operation. Appends are rejected until there is space again; reads continue.',
  },
  DATA_CORRUPT: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation: 'Stored bytes fail their checksum; they are not served.',
  },
  PARTITION_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'There is no partition of this number.',
  },
  PARTITION_STOPPED: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: "The partition has stopped after a fault. The node's log gives the cause.",
  },
  SHUTTING_DOWN: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'The node is shutting down; retry on another node, or after the restart.',
  },
  DEADLINE_EXCEEDED: {
    status: GrpcStatus.deadlineExceeded,
    retryable: true,
    explanation: 'The deadline expired. An append may still have been stored; retrying is safe with a producer id.',
  },
  CANCELLED: { status: GrpcStatus.cancelled, retryable: false, explanation: 'The caller cancelled the call.' },
  UNIMPLEMENTED: {
    status: GrpcStatus.unimplemented,
    retryable: false,
    explanation: 'This version of the server does not implement the call.',
  },
  INTERNAL: {
    status: GrpcStatus.internal,
    retryable: false,
    explanation: "A bug or an unexpected failure on the node. The node's log has the details.",
  },
  CONFIGURATION_INVALID: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A setting is unknown, malformed, out of range or contradicts another.',
  },
  STATE_DIRECTORY_LOCKED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'Another agent is running with the same state directory.',
  },
  DATA_DIRECTORY_LOCKED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'Another process uses the data directory.',
  },
  DATA_DIRECTORY_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The data directory belongs to another node, or has a newer format than this version reads.',
  },
  WAL_CORRUPT: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation:
      'The write-ahead log is corrupt, and the cause is not a torn write at its end. The node does not start.',
  },
  WAL_FAILED: {
    status: GrpcStatus.unavailable,
    retryable: false,
    explanation: 'A write or sync of the write-ahead log failed; the node stops.',
  },
  STATE_STORE_CORRUPT: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation: 'A state store is inconsistent with the Raft log, or a value in it is corrupt.',
  },
  STATE_STORE_FAILED: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'A state store failed and is being reopened at its persisted LSN.',
  },
  ADDRESS_IN_USE: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'Another process listens on the address.',
  },
  CLUSTER_ALREADY_INITIALIZED: {
    status: GrpcStatus.alreadyExists,
    retryable: false,
    explanation: 'The cluster is already formed, with a different cluster id than the one in the request.',
  },
  NODE_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'The cluster has no node of this id, or it was removed.',
  },
  NODE_REMOVED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The node was removed from the cluster or replaced. It can join again only with an empty data directory.',
  },
  NODE_INCARNATION_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The node id is registered with a different data directory: two nodes have the same id, or the disk was wiped. Check the id and the mount. Replace a node that lost its disk with `logboom cluster replace`.',
  },
  NODE_RUNS_TWICE: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'Two processes run as the same node, with copies of one data directory. Stop the one that uses the copy, and delete the copy.',
  },
  NODE_HAS_REPLICAS: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The node still holds replicas; drain it first.',
  },
  NODE_LIMIT_REACHED: {
    status: GrpcStatus.resourceExhausted,
    retryable: false,
    explanation: 'The cluster has reached the maximum number of nodes.',
  },
  QUORUM_WOULD_BE_LOST: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The change would leave a partition without a quorum.',
  },
  REPLICATION_FACTOR_TOO_HIGH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'There are, or would be, fewer active nodes than the replication factor.',
  },
  PLACEMENT_INVALID: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The requested placement of replicas is not valid. The error says why.',
  },
  PLACEMENT_IN_PROGRESS: {
    status: GrpcStatus.failedPrecondition,
    retryable: true,
    explanation: 'A replica of the partition is moving; only one moves at a time.',
  },
  REPLICA_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'The partition never had a replica of this id.',
  },
  NODE_HAS_NO_REPLICA: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation:
      'The node chosen for a leadership transfer or a verification has no replica of the partition, or no other replica exists to become leader.',
  },
  REPLICA_IS_LEARNER: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The target of a leadership transfer is a learner, not a voter.',
  },
  REPLICA_NOT_ANSWERING: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'The target of a leadership transfer or a verification does not respond.',
  },
  REPLICA_BEHIND: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'The target of a leadership transfer is too far behind the leader. It catches up automatically.',
  },
  REPLICA_LAGGING: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      "The replica has not yet applied the read's minimum LSN, or is installing a snapshot. Another replica may be able to answer.",
  },
  SEGMENT_UNAVAILABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      "This node's copy of a sealed segment is damaged or missing, and is being fetched from another replica or the repository.",
  },
  TRANSFER_IN_PROGRESS: {
    status: GrpcStatus.aborted,
    retryable: true,
    explanation: 'A leadership transfer to another replica is in progress.',
  },
  TRANSFER_FAILED: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      'The leadership transfer did not finish in time. The old leader remains, or another replica was elected.',
  },
  METADATA_VERSION_MISMATCH: {
    status: GrpcStatus.aborted,
    retryable: false,
    explanation: 'The metadata was modified after the caller read it. Read it again before repeating the change.',
  },
  FEATURE_LEVEL_UNSUPPORTED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'A node is too old for the feature level of the cluster.',
  },
  REPOSITORY_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The cluster uses another snapshot repository.',
  },
  HISTORY_DIVERGED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'Another copy of the cluster has written to its prefix of the snapshot repository.',
  },
  REPOSITORY_UNAVAILABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      'The snapshot repository is unreachable, timed out, or the node cannot open it. The message has the cause.',
  },
  REPOSITORY_REFUSED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The snapshot repository denies access, is full, or is misconfigured. An operator must fix it.',
  },
  SNAPSHOT_CORRUPT: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation:
      'An object in the snapshot repository is corrupt, missing or inconsistent with others. An older snapshot may be intact.',
  },
  SNAPSHOT_NOT_FOUND: {
    status: GrpcStatus.notFound,
    retryable: false,
    explanation: 'The snapshot does not exist in the repository, or was deleted.',
  },
  SNAPSHOT_VERSION_UNSUPPORTED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'An object of the snapshot repository was written in a newer format than this build reads.',
  },
  SNAPSHOT_EXPIRED: {
    status: GrpcStatus.aborted,
    retryable: true,
    explanation:
      'Writing a snapshot took longer than half of snapshots.collectGraceMs, so garbage collection could delete its chunks. The snapshot was abandoned.',
  },
  NODE_UNREACHABLE: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      "The node that received the request has no working peer connection to the node that can answer it. If the error's `outcome` is `unknown`, the request was already forwarded and may have been executed.",
  },
  REPOSITORY_NOT_CONFIGURED: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'No snapshot repository is configured.',
  },
  SNAPSHOT_PENDING: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      'A single node that has trimmed its log and has a repository must take snapshots before a second node can join. They are not finished yet.',
  },
  SNAPSHOT_NOT_CONFIRMED: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      'A snapshot was written, but no quorum of replicas has confirmed its state; it does not count as archived.',
  },
  STATE_DIVERGED: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation:
      "A replica's state differs from that of the majority. It stops serving and is rebuilt with a new replica id.",
  },
  STATE_DISPUTED: {
    status: GrpcStatus.dataLoss,
    retryable: false,
    explanation: 'The replicas of a partition have different states, and no state has a majority. The partition stops.',
  },
  CLUSTER_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The node belongs to another cluster, or to none.',
  },
  CLUSTER_NOT_FORMED: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation: 'The node does not belong to a cluster yet.',
  },
  NODE_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The node at this address is not the expected one.',
  },
  LINK_VERSION_MISMATCH: {
    status: GrpcStatus.failedPrecondition,
    retryable: false,
    explanation: 'The two nodes have no version of the peer protocol in common; upgrade the older one.',
  },
  LINK_CORRUPT: {
    status: GrpcStatus.unavailable,
    retryable: true,
    explanation:
      'Data on a peer connection was corrupted in transit, or does not come from a Logboom node. The connection is reopened.',
  },
  TOKEN_MISSING: {
    status: GrpcStatus.unauthenticated,
    retryable: false,
    explanation: 'The node requires a token, and the call has none.',
  },
  TOKEN_INVALID: {
    status: GrpcStatus.unauthenticated,
    retryable: false,
    explanation: 'The node does not know the token: it is mistyped, was never issued, or was revoked.',
  },
  TOKEN_EXPIRED: {
    status: GrpcStatus.unauthenticated,
    retryable: false,
    explanation: 'The token has expired. The error says when.',
  },
  PERMISSION_DENIED: {
    status: GrpcStatus.permissionDenied,
    retryable: false,
    explanation:
      'The token lacks the permission that the error names, on the stream or the cluster. The HTTP API also gives this reason for a disallowed Origin or Host header.',
  },
  NODE_CERTIFICATE_MISMATCH: {
    status: GrpcStatus.permissionDenied,
    retryable: false,
    explanation: "A peer's certificate does not match the node that the peer claims to be.",
  },
  MESSAGE_TOO_LARGE: {
    status: GrpcStatus.invalidArgument,
    retryable: false,
    explanation: 'A request or response between nodes exceeds the size limit.',
  },
} as const satisfies Record<string, ErrorClass>;
