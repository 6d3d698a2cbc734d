/** Reports nodes that send no report, or that refuse appends, and says whether clients notice. */
import type { Cause, Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { freeSpaceAction } from './disk-findings.js';
import { finding, type Finding } from './finding.js';
import { isMetadata, isRunning, isSilent, leaderNodeOf, nodeProblemOf, partitionsText, votersOf } from './reports.js';

export function nodeFindings(node: Node, nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  const problem = nodeProblemOf(node) ?? missingReplicaReport(node, partitions);
  if (problem === undefined) return [];
  if (problem.code === 'UNREACHABLE') return [unreachableFinding(node, problem, isRunning(nodes, node.id))];
  return [refusalFinding(node, problem, nodes, partitions)];
}

/** A node reports on itself and on its replicas in two calls, and a busy one may answer only the first in time. */
function missingReplicaReport({ id }: Node, partitions: readonly Partition[]): Cause | undefined {
  const isMissing = partitions.some(({ replicas }) => replicas.some((one) => one.nodeId === id && isSilent(one)));
  return isMissing ? { code: 'UNREACHABLE', message: 'it has not reported on its replicas', details: {} } : undefined;
}

function unreachableFinding(node: Node, problem: Cause, runs: boolean): Finding {
  return finding({
    code: 'NODE_UNREACHABLE',
    severity: 'degraded',
    what: `node ${node.id} (${node.name})${runs ? ' is running, but sent no report' : ''}: ${problem.message}`,
    action: unreachableAction(node, problem, runs),
    nodes: [node.id],
    details: { ...problem.details, cause: problem.message },
  });
}

function unreachableAction(node: Node, { details }: Cause, runs: boolean): string {
  const address = node.advertisedAddresses[0] ?? 'its address';
  if (details['failure'] === 'CERTIFICATE') {
    const check = `Check that its certificate is valid for ${address} and allows serverAuth, and that tls.nodeCaFile on every other node has the CA that signed it.`;
    return runs ? `${check} Until then, the node that you asked cannot forward requests to it.` : check;
  }
  if (details['failure'] === 'CLUSTER_MISMATCH' || details['failure'] === 'NODE_MISMATCH') {
    const readdress = `Set advertisedAddresses of ${node.name} to an address that leads to it, and start it again. The other nodes forward nothing to ${address} meanwhile.`;
    if (runs || details['failure'] === 'NODE_MISMATCH') return readdress;
    return `${readdress} But if a restore has made the cluster at that address, the node that you asked belongs to the old one: stop it.`;
  }
  if (runs) {
    return (
      `Ask again, since it may be busy or starting. If this persists, check that ${address} is its gRPC address ` +
      '(advertisedAddresses) and that the other nodes can reach it, and see its log.'
    );
  }
  return (
    `Start the node if it is down. Otherwise check that the other nodes can reach ${address}, and see its log. ` +
    'If its disk is lost, see "A node is lost" in docs/operate/recovery.md.'
  );
}

function refusalFinding(
  { id, name }: Node,
  { code, message }: Cause,
  nodes: readonly Node[],
  partitions: readonly Partition[],
): Finding {
  const isFull = code === 'DISK_FULL';
  const about = { code: 'NODE_REFUSES_APPENDS' as const, nodes: [id], details: { problem: code, cause: message } };
  const seeLog = `See the log of ${name}.`;
  const ofStreams = partitions.filter((partition) => !isMetadata(partition));
  const refusing = ofStreams.filter((partition) => dependsOn(partition, id, nodes));
  // A server of the first release, whose code is OTHER, does not even forward appends.
  if (refusing.length > 0 || code === 'OTHER') {
    const effect = refusing.length > 0 ? `; appends to ${partitionsText(refusing, ofStreams)} are refused` : '';
    const action = isFull ? freeSpaceAction : seeLog;
    return finding({ ...about, severity: 'blocked', what: `node ${id} (${name}): ${message}${effect}`, action });
  }
  return finding({
    ...about,
    severity: 'degraded',
    // The message of a full node may say that appends are refused, which holds only where it leads.
    what: `node ${id} (${name}): ${isFull ? 'disk full' : message}; the other nodes take the appends`,
    action: isFull
      ? 'Enlarge its disk, or move other programs’ files off it; the node then resumes by itself. Leave its data directory as it is.'
      : seeLog,
  });
}

/** A follower forwards appends, so they fail only if the node leads, or if the sound voters are no majority. */
function dependsOn(partition: Partition, nodeId: number, nodes: readonly Node[]): boolean {
  if (leaderNodeOf(partition) === nodeId) return true;
  const voters = votersOf(partition).map((voter) => voter.nodeId);
  const sound = nodes.filter((node) => voters.includes(node.id) && isRunning(nodes, node.id) && !refusesAppends(node));
  return voters.includes(nodeId) && 2 * sound.length <= voters.length;
}

function refusesAppends(node: Node): boolean {
  const problem = nodeProblemOf(node);
  return problem !== undefined && problem.code !== 'UNREACHABLE';
}
