/** The errors with which a replica rejects requests. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import type { RaftRefusal } from '../../raft/types.js';

export function leadershipLost(): LogboomError {
  return new LogboomError(
    'LEADERSHIP_LOST',
    'this replica lost its leadership while the append was in flight; the append may or may not be stored',
    { retryAfterMs: 100 },
  );
}

/** The append is in the log, but `cause` blocks the state store. */
export function notApplied(cause: LogboomError): LogboomError {
  return new LogboomError('STATE_STORE_FAILED', `the append could not be applied: ${cause.message}`, {
    facts: cause.facts,
    ...(cause.retryAfterMs === undefined ? {} : { retryAfterMs: cause.retryAfterMs }),
  });
}

/** Appends were acknowledged by another replica or before this one started, but `cause` blocks the state store. */
export function notReadable(cause: LogboomError): LogboomError {
  return new LogboomError('STATE_STORE_FAILED', `this replica cannot serve the latest appends: ${cause.message}`, {
    facts: cause.facts,
    ...(cause.retryAfterMs === undefined ? {} : { retryAfterMs: cause.retryAfterMs }),
  });
}

export function shuttingDown(): LogboomError {
  return new LogboomError('SHUTTING_DOWN', 'the node is stopping; retry on another node, or later', {
    retryAfterMs: 500,
  });
}

export function partitionStopped(partitionId: PartitionId, fault: Error): LogboomError {
  if (fault instanceof LogboomError && fault.reason === 'SHUTTING_DOWN') return fault;
  return new LogboomError('PARTITION_STOPPED', `partition ${partitionId} has stopped after a fault: ${fault.message}`, {
    facts: { partition: partitionId },
    retryAfterMs: 1000,
    cause: fault,
  });
}

/** @param leader 0 when none is known */
export function notLeader(partitionId: PartitionId, leader: ReplicaId): LogboomError {
  return new LogboomError(
    'NOT_LEADER',
    leader === 0 ? `partition ${partitionId} has no leader now` : `replica ${leader} leads partition ${partitionId}`,
    { facts: { partition: partitionId, leader }, retryAfterMs: 50 },
  );
}

/** The Raft core rejected a proposal, a configuration change or a leadership transfer. */
export function refused(partitionId: PartitionId, { reason, leader }: RaftRefusal): LogboomError {
  switch (reason) {
    case 'uncommitted-limit':
      return new LogboomError('QUEUE_FULL', 'the leader has reached its limit of uncommitted bytes; retry later', {
        retryAfterMs: 50,
      });
    case 'reads-limit':
      return new LogboomError('QUEUE_FULL', 'the partition has too many reads waiting for a quorum; retry later', {
        retryAfterMs: 50,
      });
    case 'storage-fault':
      return new LogboomError('DISK_FULL', "the leader's disk is not accepting writes", { retryAfterMs: 1000 });
    case 'too-large':
      return new LogboomError('BATCH_TOO_LARGE', 'the command exceeds the size limit of a Raft entry');
    case 'not-a-voter':
      return new LogboomError('INVALID_ARGUMENT', `only a voter of partition ${partitionId} can become its leader`, {
        facts: { partition: partitionId },
      });
    case 'not-leader':
    case 'no-leader':
    case 'transferring':
    case 'removed':
    case 'forwarded':
      return notLeader(partitionId, leader);
  }
}
