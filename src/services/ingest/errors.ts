/** Refusals that all protocols share. */
import { GrpcStatus, isLogboomError, LogboomError, type Reason } from '../../lib/base/errors.js';

/**
 * Whether the node is to blame and not the request, so that the sender must be told to keep its records and send them
 * again. A fault of the node counts, too: senders discard their records on any other response.
 */
export function isTransient(error: unknown): boolean {
  if (!isLogboomError(error)) return true;
  const { retryable, status, reason } = error;
  return retryable || status === GrpcStatus.unavailable || reason === 'INTERNAL' || reason === 'CANCELLED';
}

const batchFaults: readonly Reason[] = [
  'WORKER_FAILED',
  'REQUEST_TOO_LARGE',
  'BATCH_TOO_LARGE',
  'RECORD_TOO_LARGE',
  'CODEC_NOT_SUPPORTED',
];

/**
 * Whether the batch itself may be the cause, and would block every sender for ever if it waited. All other failures (no
 * leader, a full disk, an expired token) are transient or can be repaired.
 */
export function isBatchFault(error: unknown): error is LogboomError {
  return isLogboomError(error) && batchFaults.includes(error.reason);
}

export function isRateLimited(error: unknown): error is LogboomError {
  return isLogboomError(error, 'QUEUE_FULL') && error.facts['limit'] === 'rate_limit';
}

export function bodyTooLarge(bytesMax: number, state: '' | 'decompressed ' = ''): LogboomError {
  return new LogboomError(
    'REQUEST_TOO_LARGE',
    `the ${state}body has more than the ${bytesMax} bytes of ingest.bodyBytes; send less at a time`,
    { facts: { limit: 'ingest.bodyBytes', max: bytesMax } },
  );
}

export function tooManyItems(what: string, max: number): LogboomError {
  const message = `the request has more than ${max} ${what}; nothing was stored, send less at a time`;
  return new LogboomError('REQUEST_TOO_LARGE', message, { facts: { max } });
}

/** The sender has seldom set a deadline itself, so "the deadline has passed" would tell it nothing. */
export function writeNotConfirmed(cause: LogboomError): LogboomError {
  const message =
    'the cluster did not confirm the write in time (ingest.waitMs): it may lack a leader or be overloaded; see `logboom status`, and send again';
  return new LogboomError('DEADLINE_EXCEEDED', message, { facts: cause.facts, cause });
}
