import { errorOfReason, errorOfStatus } from '../common/errors.js';
import type { appendError } from '../../lib/proto/hot-messages.js';
import { decodeErrorInfo, statusTrailer } from '../../lib/proto/status.js';
import type { MessageValue } from '../../lib/proto/schema.js';

/** A failed call as grpc-js reports it (`ServiceError`). */
export interface CallFailure {
  readonly code: number;
  readonly details: string;
  readonly metadata?: { get(key: string): (string | Buffer)[] };
}

/**
 * Returns the error that a failed call stands for: a LogboomError with reason and facts when the server sent them (as
 * google.rpc.ErrorInfo in `grpc-status-details-bin`), otherwise a ClientError.
 */
export function errorOfCall(failure: CallFailure): Error {
  const info = decodeErrorInfo(failure.metadata?.get(statusTrailer)[0]);
  // Details that cannot be read leave the status, which is enough to act on.
  return (
    (info && errorOfReason(info.reason, failure.details, info.facts, info.retryAfterMs)) ??
    errorOfStatus(failure.code, failure.details, failure)
  );
}

/** Works like {@link errorOfCall}, for a refused append of a session. */
export function errorOfAppend(refusal: MessageValue<typeof appendError>): Error {
  const retryAfterMs = refusal.retryAfterMs > 0 ? refusal.retryAfterMs : undefined;
  return (
    errorOfReason(refusal.reason, refusal.message, refusal.facts, retryAfterMs) ??
    errorOfStatus(refusal.code, refusal.message, undefined)
  );
}
