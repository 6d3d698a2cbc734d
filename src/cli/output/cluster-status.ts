/** Fetches and formats the diagnosis that `status`, `cluster status` and `partition list` show. */
import { diagnose } from '../../server/api/diagnosis/diagnose.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { Diagnosis, Finding, LogboomClient } from '../../client/index.js';
import { CommandError } from '../common/failure.js';
import type { Palette } from '../common/format.js';

export async function diagnoseCluster({ cluster }: LogboomClient, signal: AbortSignal): Promise<Diagnosis> {
  try {
    return await cluster.diagnose({ signal });
  } catch (error) {
    if (!isLogboomError(error, 'UNIMPLEMENTED')) throw error;
  }
  // A server of the first release has no Diagnose method, so the findings are computed here.
  const describe = async (): Promise<Diagnosis['cluster']> => {
    const { slotPartitions: _slots, ...described } = await cluster.describe({ signal });
    return described;
  };
  return diagnose(
    {
      describe,
      partitions: () => cluster.partitions({ signal, withMetadata: true }),
      membership: () => cluster.membership({ signal }),
    },
    signal,
  );
}

/** A severity that this build does not know counts as needing attention. */
export function verdictText(findings: readonly Finding[], palette: Palette): string {
  if (findings.some(({ severity }) => severity === 'blocked')) return palette.red('something is blocked, see below');
  if (findings.some(({ severity }) => severity !== 'note')) return palette.yellow('serving, but needs attention');
  return palette.green('all is well');
}

/** Scripts that watch only the exit code must not miss records of which no copy is found. @throws CommandError */
export function requireNoLoss(findings: readonly Finding[]): void {
  const loss = findings.find(
    ({ code, severity }) =>
      code === 'SEGMENT_LOST' || code === 'SEGMENT_MISSING' || (code === 'REPLICA_CORRUPT' && severity === 'blocked'),
  );
  if (loss !== undefined)
    throw new CommandError(loss.code, 'some records are damaged or missing in every copy; see the findings');
}

export function findingsText(findings: readonly Finding[], palette: Palette): string {
  return findings.map((finding) => findingText(finding, palette)).join('');
}

function findingText({ severity, what, action }: Finding, palette: Palette): string {
  const colour = severity === 'blocked' ? 'red' : severity === 'note' ? 'dim' : 'yellow';
  return `${palette[colour](severity)}: ${what}\n${action === '' ? '' : `  ${action}\n`}`;
}
