/** Maps the failures of group requests to Kafka's error codes, also where a request names many groups. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { isLogboomError } from '../../../../lib/base/errors.js';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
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

/** Serves the groups one at a time, and each name once, so that a small request cannot ask for much memory. */
export async function forEachGroup<Response extends object>(
  parts: KafkaParts,
  names: Iterable<string>,
  context: RequestContext,
  serve: (name: string) => Promise<Response>,
): Promise<{ groupId: string; errorCode?: ErrorCode }[]> {
  const responses = [];
  for (const groupId of new Set(names)) {
    // The loop yields, because a refusal involves no I/O, and thousands in a row would block consensus.
    if (responses.length > 0) await nextTurn();
    if (context.signal?.aborted) break;
    try {
      responses.push({ ...(await serve(groupId)), groupId });
    } catch (error) {
      responses.push({ groupId, errorCode: groupErrorCode(parts, error, { GROUP_IN_USE: ErrorCode.nonEmptyGroup }) });
    }
  }
  return responses;
}
