/** Serves the step of an erasure that takes the text of its records out of `@alerts`. */
import * as z from 'zod';
import { orAborted } from '../../lib/async/abort.js';
import type { PartitionId } from '../../lib/base/ids.js';
import { serveLeaderCall } from '../../server/api/common/leader-call.js';
import type { PassSharing } from '../../server/api/common/pass-sharing.js';
import type { LeaderTerm } from '../../server/api/leader-term.js';
import type { ClusterAccess } from '../../server/api/services.js';
import type { SystemTable } from '../../server/api/streams/system-table.js';
import type { AlertEngine } from './evaluation/engine.js';
import type { AlertEntries, AlertTableValue } from './state/entries.js';

/**
 * Resolves when no record of `@alerts` has text of the erased records, and returns its partition if the stream exists.
 * A system stream is never sealed, so a purge of that partition removes the dropped records from the files.
 * A call with the same `erasures` as the last one joins its work.
 */
export type ScrubAlerts = (erasures: string, signal: AbortSignal) => Promise<PartitionId | undefined>;

interface ScrubbingParts {
  readonly cluster: ClusterAccess;
  readonly pass: PassSharing;
  readonly table: SystemTable<AlertTableValue, AlertEntries>;
  readonly term: LeaderTerm<AlertEngine>;
}

export function serveScrubbing({ cluster, pass, table, term }: ScrubbingParts): ScrubAlerts {
  let last: { readonly erasures: string; readonly isStored: Promise<boolean> } | undefined;
  const scrub = async ({ withdrawals, parts: { signal } }: AlertEngine): Promise<boolean> => {
    const { epoch } = await table.read(signal);
    if (epoch === 0) return false;
    await pass.share(signal);
    await withdrawals.scrub();
    await table.compact(signal);
    return true;
  };
  const call = serveLeaderCall<string, boolean>(cluster, {
    name: 'alert-scrub',
    request: z.string(),
    answer: z.boolean(),
    handle: async (erasures, signal) => {
      // The work outlasts the call, because a large table may take longer than its caller waits.
      const current = last?.erasures === erasures ? last : { erasures, isStored: scrub(term.require()) };
      last = current;
      current.isStored.catch((error: unknown) => {
        if (last === current) last = undefined;
        term.stopIfBroken(error);
      });
      return orAborted(current.isStored, signal);
    },
  });
  return async (erasures, signal) => ((await call(term.partitionId, erasures, signal)) ? term.partitionId : undefined);
}
