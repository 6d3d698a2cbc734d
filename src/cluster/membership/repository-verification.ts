/**
 * Keeps in the metadata which snapshot repository this node has proved to see, so that leaders that have not heard it know: one
 * that takes over while this node is away trims the log on the record.
 *
 * What makes a trim unsafe is a voter whose node cannot read what the trim relies on, above all because its repository is
 * another one: a directory of its own. A node says of itself alone what it sees, by the id that is in the repository; a record
 * is withdrawn when what a group has archived is not found there, as in a copy that has the id of what it was made of;
 * it is of one data directory (incarnation), for a node that is replaced begins without one; and it counts only as long as it names the
 * repository of the leader that asks.
 */
import { isLogboomError } from '../../base/errors.js';
import { sleep, untilNextRoundMs } from '../../base/ports/clock.js';
import { registerRepository, type RegistrationParts } from './registration.js';
import type { RepositoryAccess } from '../../partition/index.js';

const checkEveryMs = 1000;
/** A store that is away for a moment is no other one. */
export const withdrawAfterMs = 60_000;

export interface RepositoryAccessCheck {
  /** What the metadata says. */
  readonly recorded: string;
  /** What the node sees now; empty: it does not reach its repository, or misses something there; undefined: none is configured. */
  readonly seen: string | undefined;
  /** For how long it has not reached it. */
  readonly unreachableForMs: number;
}

/** What the metadata is to say. */
export function verifiedRepository({ recorded, seen, unreachableForMs }: RepositoryAccessCheck): string {
  if (seen !== '') return seen ?? '';
  return unreachableForMs < withdrawAfterMs ? recorded : '';
}

/** Ends when `parts.signal` aborts. */
export async function keepRepositoryVerified(
  parts: RegistrationParts,
  repository: Pick<RepositoryAccess, 'recordableId'> | undefined,
): Promise<void> {
  const { environment, self, signal } = parts;
  const { clock, logger } = environment;
  let seenMs = clock.monotonicMs();
  let problem = '';
  while (!signal.aborted) {
    const seen = repository?.recordableId;
    if (seen !== '') seenMs = clock.monotonicMs();
    const known = parts.view.state?.nodes.get(self.id);
    if (known?.incarnation === self.incarnation && known.state !== 'removed') {
      const unreachableForMs = clock.monotonicMs() - seenMs;
      const repositoryId = verifiedRepository({ recorded: known.repositoryId, seen, unreachableForMs });
      try {
        if (repositoryId !== known.repositoryId) await registerRepository(parts, { ...known, repositoryId });
        problem = '';
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        // The entry has changed meanwhile: the next look is at the new one.
        const isOutdated = error.reason === 'METADATA_VERSION_MISMATCH';
        if (!error.retryable && !isOutdated && error.message !== problem)
          logger.warn('snapshot repository report rejected by the metadata leader', { error: error.message });
        problem = error.message;
      }
    }
    await sleep(clock, untilNextRoundMs(clock, checkEveryMs), signal);
  }
}
