/** Fetches and formats the diagnosis that `status`, `cluster status` and `partition list` show. */
import { causesFirst, causesOf, diagnose, findUnreadable } from '../../server/api/diagnosis/index.js';
import { mayBeCutOff, nodeNameOf } from '../../server/api/diagnosis/reports.js';
import { isLogboomError } from '../../lib/base/errors.js';
import type { Diagnosis, Finding, LogboomClient, NodeInfo } from '../../client/index.js';
import { withClient, type CommonOptions } from '../common/context.js';
import { CommandError } from '../common/failure.js';
import type { Palette } from '../common/format.js';

/** The other nodes are probably down, so they get one attempt, which leaves them time to collect their reports. */
const secondOpinion = { deadlineMs: 3000, retry: { attemptsMax: 1 } };
const namedNodesMax = 3;

/** A node that is cut off takes all others for lost. If the user has given further addresses, those are asked too. */
export async function diagnoseCluster(
  client: LogboomClient,
  options: CommonOptions,
  signal: AbortSignal,
): Promise<Diagnosis> {
  const first = await diagnoseAtNode(client, signal);
  const addresses = options.address.split(',');
  if (addresses.length === 1 || !mayBeCutOff(first.cluster.nodes)) return first;
  const outcomes = await Promise.allSettled(
    addresses.map((address) =>
      withClient({ ...options, address }, (other) => diagnoseAtNode(other, signal), secondOpinion),
    ),
  );
  const answers = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? outcome.value : []));
  return (
    answers.find(({ cluster }) => cluster.clusterId === first.cluster.clusterId && !mayBeCutOff(cluster.nodes)) ?? first
  );
}

export async function diagnoseAtNode({ cluster }: LogboomClient, signal: AbortSignal): Promise<Diagnosis> {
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
export function verdictText(findings: readonly Finding[], nodes: readonly NodeInfo[], palette: Palette): string {
  if (findings.every(({ severity }) => severity === 'note')) return palette.green('all is well');
  const odd = oddNodesText(findings, nodes);
  if (findings.some(({ severity }) => severity === 'blocked'))
    return palette.red(`${odd === undefined ? '' : `${odd}; `}something is blocked, see below`);
  return palette.yellow(odd === undefined ? 'serving, but needs attention' : `${odd}; the cluster is serving`);
}

/** Returns the ids of the nodes that the verdict blames. */
export function oddNodesOf(findings: readonly Finding[], nodes: readonly NodeInfo[]): number[] {
  return [...new Set(causesOf(findings, nodes.length).flatMap((cause) => cause.nodes))];
}

function oddNodesText(findings: readonly Finding[], nodes: readonly NodeInfo[]): string | undefined {
  const ids = oddNodesOf(findings, nodes);
  if (ids.length === 0) return undefined;
  if (ids.length > namedNodesMax) return `${ids.length} nodes need attention`;
  const names = ids.map((id) => `node ${id} (${nodeNameOf(nodes, id)})`).join(', ');
  return `${names} ${ids.length === 1 ? 'needs' : 'need'} attention`;
}

/** Scripts that watch only the exit code must not miss records that cannot be read. @throws CommandError */
export function requireReadable({ cluster, partitions, findings }: Diagnosis): void {
  const unreadable = findUnreadable(cluster.nodes, partitions, findings);
  if (unreadable !== undefined) throw new CommandError(unreadable.code, `${unreadable.message}; see the findings`);
}

export function findingsText(findings: readonly Finding[], nodes: readonly NodeInfo[], palette: Palette): string {
  return causesFirst(findings, nodes.length)
    .map((finding) => findingText(finding, palette))
    .join('');
}

function findingText({ severity, what, action }: Finding, palette: Palette): string {
  const colour = severity === 'blocked' ? 'red' : severity === 'note' ? 'dim' : 'yellow';
  return `${palette[colour](severity)}: ${what}\n${action === '' ? '' : `  ${action}\n`}`;
}
