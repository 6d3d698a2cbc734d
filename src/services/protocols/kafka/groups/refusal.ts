/** Maps the failures of group requests to Kafka's error codes. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { ErrorCode, errorCodeOf } from '../wire/error-codes.js';
import type { KafkaParts } from '../wire/handler.js';

const byReason: Readonly<Record<string, ErrorCode>> = {
  GROUP_NAME_INVALID: ErrorCode.invalidGroupId,
  GROUP_NOT_FOUND: ErrorCode.groupIdNotFound,
  GROUP_LIMIT_REACHED: ErrorCode.groupMaxSizeReached,
  CHECKPOINT_TOO_LARGE: ErrorCode.offsetMetadataTooLarge,
  // A new or upgraded cluster reaches the level soon, and UNSUPPORTED_VERSION would end the consumer.
  FEATURE_LEVEL_UNSUPPORTED: ErrorCode.coordinatorNotAvailable,
  MEMBER_FENCED: ErrorCode.rebalanceInProgress,
};

/** @param ownCodes the codes that this type of request overrides, by error reason */
export function groupErrorCode(
  { faults }: KafkaParts,
  error: unknown,
  ownCodes: Readonly<Record<string, ErrorCode>> = {},
): ErrorCode {
  faults.note(error, 'group');
  const known = isLogboomError(error) ? (ownCodes[error.reason] ?? byReason[error.reason]) : undefined;
  return known ?? errorCodeOf(error, 'group');
}
