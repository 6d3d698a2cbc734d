/** Serves a request that names many groups. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RequestContext } from '../../../../server/api/for-protocols.js';
import { ErrorCode } from '../wire/error-codes.js';
import type { KafkaParts } from '../wire/handler.js';
import { groupErrorCode } from './refusal.js';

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
