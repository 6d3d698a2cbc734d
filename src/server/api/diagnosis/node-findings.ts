/** The findings about single nodes: silent, refusing appends, unfit to lead, or keeping diverged state. */
import type { Cause, Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { freeSpaceAction } from './disk-findings.js';
import { finding, type Finding } from './finding.js';
import { isMetadata, isRunning, isSilent, leaderNodeOf, nodeProblemOf, partitionsText, votersOf } from './reports.js';

/** Reports nodes that send no report, or that refuse appends, and says whether clients notice. */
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

/** The causes that are not listed have findings of their own: a full disk, a corrupt replica, and a node that stops. */
const unfitActions: Readonly<Record<string, string>> = {
  UNREACHABLE: 'Check its advertisedAddresses and its certificate, and that no firewall blocks its gRPC port.',
  CLOCK: 'Set its clock right, and keep it so with NTP.',
  REPOSITORY: 'Compare its snapshots.repository, mount and credentials with those of the other nodes.',
  SLOW_DISK: 'Check the disk of its data directory, and what else uses that disk.',
  SLOW_LINK:
    'Check its network. If it is meant to be far away, name the zones that lead with `logboom cluster set leader-zones`.',
  UNSTEADY: 'See its log, and check its network. Then wait, or restart the node if you have mended the cause.',
  RECOVERING: 'Wait, or restart the node if you have mended the cause.',
};

/** Reports the nodes that are unfit to lead. */
export function fitnessFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, unfitCauses }) => {
    const causes = unfitCauses.filter(({ code }) => code in unfitActions);
    if (causes.length === 0) return [];
    const codes = [...new Set(causes.map(({ code }) => code))];
    return finding({
      code: 'NODE_UNFIT',
      severity: codes.every((code) => code === 'RECOVERING' || code === 'UNSTEADY') ? 'note' : 'degraded',
      what: `node ${id} (${name}) is unfit to lead: ${causes.map(({ message }) => message).join('; ')}`,
      action: `${codes.map((code) => unfitActions[code]).join(' ')} Meanwhile it stores and votes, and leads only where no fitter node can.`,
      nodes: [id],
      details: { causes: codes.join(',') },
    });
  });
}

/** Reports the nodes that keep the data of diverged replicas (safety rule "Committed entries are kept"). */
export function divergedFindings(nodes: readonly Node[]): Finding[] {
  return nodes.flatMap(({ id, name, divergedStates }) => {
    const partitions = [...new Set(divergedStates.map(({ partition }) => partition))].toSorted((a, b) => a - b);
    if (partitions.length === 0) return [];
    const which = `${partitions.length === 1 ? 'partition' : 'partitions'} ${partitions.join(', ')}`;
    return finding({
      code: 'DIVERGED_STATE_KEPT',
      severity: 'degraded',
      what: `node ${id} (${name}) may have acknowledged records that the cluster has lost: it keeps a diverged state of ${which}`,
      action: 'Keep its disk. `logboom partition salvage` lists those records, and saves them with --topic or --file.',
      nodes: [id],
      partitions,
    });
  });
}
