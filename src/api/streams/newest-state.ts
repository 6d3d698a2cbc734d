/** What is refused because of the state that a replica shows, and may be owed to its age alone. */
import { isLogboomError, type Reason } from '../../base/errors.js';
import type { StreamsReplica } from '../../cluster/common/partitions.js';

/** Refusals for good that a newer state may lift. */
const liftedByNews: ReadonlySet<Reason> = new Set([
  'STREAM_NOT_FOUND',
  'STREAM_EPOCH_MISMATCH',
  'SEQ_BEYOND_END',
  'RECORD_TRIMMED',
]);

export const mayBeLiftedByNews = (error: unknown): boolean => isLogboomError(error) && liftedByNews.has(error.reason);

/**
 * What `make` answers for the state of a replica that leads. One that was replaced and has not heard of it yet lacks what others
 * have acknowledged since: what it refuses is refused only when a majority has confirmed that its state is the newest.
 *
 * Answers at once where it can: an append of many a second waits for no promise.
 *
 * @throws LogboomError as `make` does; NOT_LEADER and others of a replica that cannot be confirmed
 */
export function fromNewestState<Answer>(
  replica: Pick<StreamsReplica, 'awaitLinearizable'>,
  make: () => Answer,
  signal?: AbortSignal,
): Answer | Promise<Answer> {
  try {
    return make();
  } catch (error) {
    if (!mayBeLiftedByNews(error)) throw error;
    return replica.awaitLinearizable(signal).then(make);
  }
}
