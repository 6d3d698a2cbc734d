/**
 * Records in the metadata which snapshot repository this node has verified. A leader that is elected while this node is
 * down relies on that record to trim the log.
 *
 * A trim is unsafe if a voter's node cannot read the snapshot that it relies on, typically because the node uses a
 * different repository, such as a local directory. Four rules keep the record true:
 *
 * - A node reports only about itself, with the id that it read from the repository.
 * - It withdraws the record if an archived snapshot is missing there, as in a copy of the repository with the same id.
 * - The record belongs to one incarnation, so a replacement node starts without one.
 * - A leader counts the record only if it names the leader's own repository.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep, untilNextRoundMs } from '../../../lib/base/ports/clock.js';
import { pinRepository, registerRepository, type RegistrationParts } from './registration.js';
import type { RepositoryAccess } from '../../../core/partition/index.js';

const checkEveryMs = 1000;
/** A brief outage does not mean that the node uses a different repository, so the record is kept for this long. */
export const withdrawAfterMs = 60_000;

export interface RepositoryAccessCheck {
  /** The repository id in the metadata. */
  readonly recorded: string;
  /**
   * The id that the node sees now. It is empty if the repository is unreachable or incomplete, and undefined if none is
   * configured.
   */
  readonly seen: string | undefined;
  /** How long `seen` has been empty. */
  readonly unreachableForMs: number;
}

/** Returns the repository id that the metadata should record. */
export function verifiedRepository({ recorded, seen, unreachableForMs }: RepositoryAccessCheck): string {
  if (seen !== '') return seen ?? '';
  return unreachableForMs < withdrawAfterMs ? recorded : '';
}

/** Also pins the cluster's repository while this node leads the metadata. Ends when `parts.signal` aborts. */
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
        await pinRepository(parts);
        problem = '';
      } catch (error) {
        if (!isLogboomError(error)) throw error;
        // The table has changed meanwhile. The next check uses the new one.
        const isOutdated = error.reason === 'METADATA_VERSION_MISMATCH' || error.reason === 'REPOSITORY_MISMATCH';
        if (!error.retryable && !isOutdated && error.message !== problem)
          logger.warn('snapshot repository report rejected by the metadata leader', { error: error.message });
        problem = error.message;
      }
    }
    await sleep(clock, untilNextRoundMs(clock, checkEveryMs), signal);
  }
}
