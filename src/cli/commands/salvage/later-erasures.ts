import { CommandError } from '../../common/failure.js';

/** An erasure's query is stored nowhere, so only the operator can tell whether it would have matched the records that it missed. */
export function refuseLaterErasures(ids: readonly string[]): void {
  if (ids.length === 0) return;
  throw new CommandError(
    'NOT_CONFIRMED',
    `nothing was copied, because erasure ${ids.join(', ')} may not have searched these records`,
    'See `logboom erase list`. Copy the records into a topic with --despite-erasures, and repeat each erasure there.',
  );
}
