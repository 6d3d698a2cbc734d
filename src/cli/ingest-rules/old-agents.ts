/** Finds the agents whose checkpoints can show what a mask for all writers hides. */
import { plural } from '../../lib/base/format.js';
import type { LogboomClient } from '../../client/index.js';

/** Returns a warning, if any is due. The server knows only the agents that have a group. */
export async function oldAgentsWarning(
  { agents }: LogboomClient,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  let count = 0;
  try {
    for await (const { programVersion, silent } of agents.list({ signal, deadlineMs: 2000 }))
      if (!silent && /^0\.[1-4]\./.test(programVersion)) count += 1;
  } catch {
    // The list only serves a warning, so its failure must not hide that the rules are stored.
  }
  if (count === 0) return undefined;
  return (
    `unfinished records can be unmasked in the checkpoints of ${plural(count, 'agent')} older than 0.5.0; ` +
    'upgrade those that `logboom agent list` shows, or give their pipelines these masks too'
  );
}
