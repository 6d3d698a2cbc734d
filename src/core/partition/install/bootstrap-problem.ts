/** The reason why an attempt to fetch a snapshot failed, as a code that tells an operator what to change. */
import { isLogboomError } from '../../../lib/base/errors.js';
import { isDiskError } from '../../../lib/base/ports/disk.js';
import type { BootstrapProblemCode } from '../common/types.js';

/**
 * If both sources fail, the error has the repository's reason, and the leader's reason in the fact `leader_reason`. The
 * leader's reason takes precedence: if the leader could send its state, the replica would not need the repository.
 */
export function bootstrapProblemCode(error: unknown): BootstrapProblemCode {
  if (isLogboomError(error, 'DISK_FULL') || isOutOfSpace(error)) return 'DISK_FULL';
  if (!isLogboomError(error)) return 'OTHER';
  const leaderReason = error.facts['leader_reason'];
  if (leaderReason === 'DATA_CORRUPT' || leaderReason === 'STATE_STORE_CORRUPT') return 'LEADER_DAMAGED';
  if (leaderReason === 'NO_LEADER' || leaderReason === 'SNAPSHOT_NOT_CONFIRMED') return 'NO_MAJORITY';
  if (error.reason === 'REPOSITORY_NOT_CONFIGURED') return 'NO_REPOSITORY';
  return error.reason === 'SNAPSHOT_NOT_FOUND' ? 'NO_SNAPSHOT' : 'OTHER';
}

function isOutOfSpace(error: unknown): boolean {
  if (isDiskError(error, 'ENOSPC')) return true;
  // LevelDB reports a full disk as an I/O error with the system's message, and has no error code for it.
  return error instanceof Error && (error.message.includes('No space left on device') || isOutOfSpace(error.cause));
}
