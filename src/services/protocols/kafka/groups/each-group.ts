/** Serves a request that names many groups. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { RequestContext } from '../../../../server/api/api.js';
import { ErrorCode } from '../wire/error-codes.js';
import { groupErrorCode } from './refusal.js';

/** One after the other, and each name once, so that a small request cannot ask for much memory. */
export async function forEachGroup<Answer extends object>(
  names: Iterable<string>,
  context: RequestContext,
  serve: (name: string) => Promise<Answer>,
): Promise<{ groupId: string; errorCode?: ErrorCode }[]> {
  const answers = [];
  for (const groupId of new Set(names)) {
    // A refusal waits for nothing, and thousands of them would keep consensus from running.
    if (answers.length > 0) await nextTurn();
    if (context.signal?.aborted) break;
    try {
      answers.push({ ...(await serve(groupId)), groupId });
    } catch (error) {
      answers.push({ groupId, errorCode: groupErrorCode(error, { GROUP_IN_USE: ErrorCode.nonEmptyGroup }) });
    }
  }
  return answers;
}
