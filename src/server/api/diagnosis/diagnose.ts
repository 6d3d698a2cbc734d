/**
 * Collects the reports of a cluster and concludes its findings. A node runs this for Diagnose; the CLI runs it itself
 * against a server of the first release, which has no such method.
 */
import { isLogboomError } from '../../../lib/base/errors.js';
import type {
  DescribeMembershipResponse as Membership,
  Node,
  Partition,
} from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { growthFindings, logFindings, snapshotFindings, trimFindings } from './archive-findings.js';
import { inResponseOrder } from './causes.js';
import { clockFindings } from './clock-findings.js';
import { cutFindings, isBeyondCut } from './cut-findings.js';
import { diskFindings } from './disk-findings.js';
import { finding, type Finding } from './finding.js';
import { membershipFindings } from './membership-findings.js';
import { divergedFindings, fitnessFindings, nodeFindings } from './node-findings.js';
import { metadataBlock, quorumFindings } from './quorum-findings.js';
import { lagFindings, replicaFindings } from './replica-findings.js';
import { isMetadata } from './reports.js';
import { repositoryFindings } from './repository-findings.js';
import { rollbackFindings } from './rollback-findings.js';
import { sealingFindings, tieringFindings } from './sealing-findings.js';

export interface ReportSource<Cluster> {
  describe(): Promise<Cluster>;
  /** The result includes the metadata partition. */
  partitions(): Promise<readonly Partition[]>;
  membership(): Promise<Membership>;
}

export interface Diagnosed<Cluster> {
  readonly cluster: Cluster;
  readonly partitions: readonly Partition[];
  readonly membership: Membership | undefined;
  /** The worst finding comes first. */
  readonly findings: readonly Finding[];
}

export async function diagnose<Cluster extends { readonly nodes: readonly Node[] }>(
  source: ReportSource<Cluster>,
  signal: AbortSignal,
): Promise<Diagnosed<Cluster>> {
  const [cluster, partitions] = await Promise.all([source.describe(), source.partitions()]);
  const { nodes } = cluster;
  let membership: Membership | undefined;
  let unknown: Finding[] = [];
  try {
    // Without a way to the metadata's leader the response would not come for seconds, just when the rest is needed most.
    if (metadataBlock(nodes, partitions) === undefined && !isLeaderBeyondCut(nodes, partitions))
      membership = await source.membership();
  } catch (error) {
    signal.throwIfAborted();
    unknown = membershipUnknown(error);
  }
  const findings = inResponseOrder([...findingsOf(nodes, partitions, membership), ...unknown], nodes.length);
  return { cluster, partitions, membership, findings };
}

function isLeaderBeyondCut(nodes: readonly Node[], partitions: readonly Partition[]): boolean {
  const leaderNode = partitions.find(isMetadata)?.leaderNode;
  return nodes.some((node) => node.id === leaderNode && isBeyondCut(node, nodes));
}

function findingsOf(
  nodes: readonly Node[],
  partitions: readonly Partition[],
  membership: Membership | undefined,
): Finding[] {
  if (membership === undefined) return clusterFindings(nodes, partitions);
  const replaceable = membership.pending.filter(({ kind }) => kind === 'replace').map(({ id }) => id);
  return [...clusterFindings(nodes, partitions, new Set(replaceable)), ...membershipFindings(membership)];
}

const callerReasons: ReadonlySet<string> = new Set([
  'PERMISSION_DENIED',
  'TOKEN_MISSING',
  'TOKEN_INVALID',
  'TOKEN_EXPIRED',
]);

/** A check that could not be made is a finding, so that its silence is not taken for health. */
function membershipUnknown(error: unknown): Finding[] {
  const reason = isLogboomError(error) ? error.reason : 'INTERNAL';
  if (callerReasons.has(reason)) throw error;
  if (reason === 'CLUSTER_NOT_FORMED') return [];
  return [
    finding({
      code: 'MEMBERSHIP_UNKNOWN',
      severity: 'degraded',
      what: `joining nodes and moving replicas cannot be shown: the metadata leader did not answer (${reason})`,
      action: 'Try again. If this persists, see the log of the node that leads partition 0.',
      partitions: [0],
      details: { reason },
    }),
  ];
}

/**
 * Derives a cluster's problems, worst first, and advice on them, from the reports of its nodes alone.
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
