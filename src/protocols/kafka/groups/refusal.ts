/** Why a request about a group fails, in Kafka's codes. */
import { isLogboomError } from '../../../base/errors.js';
import { ErrorCode, errorCodeOf } from '../wire/error-codes.js';

/** A refusal that only Kafka's protocol has a word for. */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly code: ErrorCode;

  constructor(code: keyof typeof ErrorCode) {
    super(code);
    this.code = ErrorCode[code];
  }
}

const byReason: Readonly<Record<string, ErrorCode>> = {
  GROUP_NAME_INVALID: ErrorCode.invalidGroupId,
  GROUP_NOT_FOUND: ErrorCode.groupIdNotFound,
  GROUP_LIMIT_REACHED: ErrorCode.groupMaxSizeReached,
  CHECKPOINT_TOO_LARGE: ErrorCode.offsetMetadataTooLarge,
  // A new or upgraded cluster reaches the level soon, and UNSUPPORTED_VERSION would end the consumer.
  FEATURE_LEVEL_UNSUPPORTED: ErrorCode.coordinatorNotAvailable,
  MEMBER_FENCED: ErrorCode.rebalanceInProgress,
};

/** @param ownCodes by reason, where a request has a code of its own */
export function groupErrorCode(error: unknown, ownCodes: Readonly<Record<string, ErrorCode>> = {}): ErrorCode {
  if (error instanceof Refusal) return error.code;
  const known = isLogboomError(error) ? (ownCodes[error.reason] ?? byReason[error.reason]) : undefined;
  return known ?? errorCodeOf(error, 'group');
}
