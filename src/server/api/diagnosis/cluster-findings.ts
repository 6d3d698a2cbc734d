/** Derives a cluster's problems, and advice on them, from the reports of its nodes alone. */
import type { Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { growthFindings, logFindings, snapshotFindings, trimFindings } from './archive-findings.js';
import { inResponseOrder } from './causes.js';
import { clockFindings } from './clock-findings.js';
import { cutFindings, isBeyondCut } from './cut-findings.js';
import { diskFindings } from './disk-findings.js';
import { divergedFindings, fitnessFindings, nodeFindings } from './node-findings.js';
import { finding, type Finding } from './finding.js';
import { quorumFindings } from './quorum-findings.js';
import { lagFindings, replicaFindings } from './replica-findings.js';
import { repositoryFindings } from './repository-findings.js';
import { rollbackFindings } from './rollback-findings.js';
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
    ...nodes
      .filter((node) => !explained.has(node.id) && !isBeyondCut(node, nodes))
      .flatMap((node) => nodeFindings(node, nodes, partitions)),
    ...fitnessFindings(nodes),
    ...diskFindings(nodes),
    ...rollbackFindings(nodes, partitions),
    ...certificateFindings(nodes),
    ...cutFindings(nodes),
    ...quorumFindings(nodes, partitions),
    ...divergedFindings(nodes),
    ...replicaFindings(nodes, partitions),
    ...lagFindings(nodes, partitions),
    ...repositoryFindings(nodes),
    ...snapshotFindings(partitions),
    ...sealingFindings(nodes, partitions),
    ...tieringFindings(nodes, partitions),
    ...logFindings(nodes, partitions),
    ...growthFindings(nodes, partitions),
    ...trimFindings(nodes, partitions),
    ...clockFindings(nodes, partitions),
  ];
  return inResponseOrder(findings, nodes.length);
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
