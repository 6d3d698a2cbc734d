/** Derives a cluster's problems, and advice on them, from the reports of its nodes alone. */
import type { Cause, Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { growthFindings, logFindings, snapshotFindings, trimFindings } from './archive-findings.js';
import { clockFindings } from './clock-findings.js';
import { diskFindings, freeSpaceAction } from './disk-findings.js';
import { finding, worstFirst, type Finding } from './finding.js';
import { peerFindings } from './peer-findings.js';
import { quorumFindings } from './quorum-findings.js';
import { replicaFindings } from './replica-findings.js';
import { nodeProblemOf, runsUnseen } from './reports.js';
import { repositoryFindings } from './repository-findings.js';
import { sealingFindings } from './sealing-findings.js';
import { tieringFindings } from './tiering-findings.js';

/**
 * Returns the findings, worst first.
 *
 * @param explained the nodes that are unreachable for a known reason, for which the general advice would be wrong
 */
export function clusterFindings(
  nodes: readonly Node[],
  partitions: readonly Partition[],
  explained: ReadonlySet<number> = new Set(),
): Finding[] {
  const findings = [
    ...nodes.filter(({ id }) => !explained.has(id)).flatMap(nodeFindings),
    ...diskFindings(nodes),
    ...certificateFindings(nodes),
    ...peerFindings(nodes),
    ...quorumFindings(nodes, partitions),
    ...replicaFindings(nodes, partitions),
    ...repositoryFindings(nodes),
    ...snapshotFindings(partitions),
    ...sealingFindings(nodes, partitions),
    ...tieringFindings(nodes, partitions),
    ...logFindings(nodes, partitions),
    ...growthFindings(nodes, partitions),
    ...trimFindings(nodes, partitions),
    ...clockFindings(nodes, partitions),
  ];
  return findings.toSorted(worstFirst);
}

function nodeFindings(node: Node): Finding[] {
  const problem = nodeProblemOf(node);
  if (problem === undefined) return [];
  const { id, name } = node;
  const about = { what: `node ${id} (${name}): ${problem.message}`, nodes: [id] };
  if (problem.code === 'UNREACHABLE') {
    const action = unreachableAction(node, problem);
    const details = { ...problem.details, cause: problem.message };
    return [finding({ ...about, code: 'NODE_UNREACHABLE', severity: 'degraded', action, details })];
  }
  const action = problem.code === 'DISK_FULL' ? freeSpaceAction : `See the log of ${name}.`;
  const details = { problem: problem.code, cause: problem.message };
  return [finding({ ...about, code: 'NODE_REFUSES_APPENDS', severity: 'blocked', action, details })];
}

function certificateFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, certificateProblems }) =>
    certificateProblems
      .filter(({ code }) => code === 'USAGE_MISSING')
      .map(({ message, details }) =>
        finding({
          code: 'CERTIFICATE_USAGE_MISSING',
          // A single node has no peer that could refuse it.
          severity: nodes.length > 1 ? 'degraded' : 'note',
          what: `node ${id} (${name}): ${message}`,
          action:
            'Replace the certificate with one that has extendedKeyUsage=serverAuth,clientAuth. The node needs no restart.',
          nodes: [id],
          details,
        }),
      ),
  );
}

function unreachableAction(node: Node, { details }: Cause): string {
  const address = node.advertisedAddresses[0] ?? 'its address';
  if (details['failure'] !== 'CERTIFICATE') {
    return (
      `Start the node if it is down. Otherwise check that the other nodes can reach ${address}, and see its log. ` +
      'If its disk is lost, see "A node is lost" in docs/operate/recovery.md.'
    );
  }
  const check = `Check that its certificate is valid for ${address} and allows serverAuth, and that tls.nodeCaFile on every other node has the CA that signed it.`;
  if (!runsUnseen(node)) return check;
  return `${check} It is running, but the node that you asked cannot forward requests to it or show its replicas.`;
}
