/** Reports partitions without a majority, without a leader, or without a voter to spare. */
import type { Node, Partition, Replica } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { isIsolated } from './cut-findings.js';
import { finding, type Finding } from './finding.js';
import {
  idsOf,
  isMetadata,
  isRunning,
  isSilent,
  leaderNodeOf,
  mayBeCutOff,
  nodeNameOf,
  partitionsText,
  votersOf,
} from './reports.js';

function missingVotersOf(nodes: readonly Node[], partition: Partition): Replica[] {
  const voters = votersOf(partition);
  const isDown = (voter: Replica): boolean => isSilent(voter) && !isRunning(nodes, voter.nodeId);
  // A sole voter is its own majority, so it needs no peer connection.
  return voters.filter((voter) => isDown(voter) || (voters.length > 1 && isIsolated(voter.nodeId, nodes)));
}

function mayHaveLeader(nodes: readonly Node[], partition: Partition): boolean {
  if (leaderNodeOf(partition) !== undefined) return true;
  // An older server does not say whom it follows, so any voter that runs without reporting may lead.
  if (partition.leaderNode !== undefined) return false;
  return votersOf(partition).some((voter) => isSilent(voter) && isRunning(nodes, voter.nodeId));
}

/** The consequence of having no leader, for each kind of partition. */
const waitingOf = {
  streams: 'so appends and reads wait',
  metadata: 'so nodes cannot join or leave, and replicas cannot move',
};

/** Groups the partitions by their problem, so that the loss of a node does not fill the screen. */
export function quorumFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  const withoutReserve = partitions.filter(
    (partition) => missingVotersOf(nodes, partition).length > 0 && reserveOf(nodes, partition) === 0,
  );
  const findings = [
    ...leaderFindings(nodes, partitions.filter(isMetadata), waitingOf.metadata),
    ...leaderFindings(
      nodes,
      partitions.filter((partition) => !isMetadata(partition)),
      waitingOf.streams,
    ),
  ];
  if (withoutReserve.length === 0) return findings;
  const noReserve = finding({
    code: 'NO_RESERVE',
    severity: 'degraded',
    what: `${partitionsText(withoutReserve, partitions)}: one more node failure would lose the quorum`,
    action: `Bring ${silentNames(nodes, withoutReserve)} back.`,
    nodes: silentVoters(nodes, withoutReserve),
    partitions: idsOf(withoutReserve),
  });
  return [...findings, noReserve];
}

/** Explains why partitions have no leader. `waiting` is the consequence that they share. */
function leaderFindings(nodes: readonly Node[], partitions: readonly Partition[], waiting: string): Finding[] {
  const withoutQuorum = partitions.filter((partition) => reserveOf(nodes, partition) < 0);
  const withoutLeader = partitions.filter(
    (partition) => !withoutQuorum.includes(partition) && !mayHaveLeader(nodes, partition),
  );
  const findings: Finding[] = [];
  if (withoutQuorum.length > 0) {
    findings.push(
      finding({
        code: 'NO_MAJORITY',
        severity: 'blocked',
        what: `${partitionsText(withoutQuorum, partitions)}: a majority of the replicas does not answer, ${waiting}`,
        action:
          `Start enough of ${silentNames(nodes, withoutQuorum)} for a majority of each partition. ` +
          (mayBeCutOff(nodes) ? 'If they are running, ask one of them: the node that you asked is cut off. ' : '') +
          'If their data is permanently lost, `logboom snapshot restore --survivor DIR` makes a new cluster from the other nodes: see docs/operate/restore.md.',
        nodes: silentVoters(nodes, withoutQuorum),
        partitions: idsOf(withoutQuorum),
      }),
    );
  }
  if (withoutLeader.length > 0) {
    findings.push(
      finding({
        code: 'NO_LEADER',
        severity: 'blocked',
        what: `${partitionsText(withoutLeader, partitions)}: no leader now, ${waiting}`,
        action:
          'An election takes about a second. If this persists, check that the nodes can reach each other’s peer ports, and see their logs.',
        partitions: idsOf(withoutLeader),
      }),
    );
  }
  return findings;
}

/**
 * Returns why the metadata cannot change now, or undefined if it can.
 *
 * @param partitions must include the metadata partition
 */
export function metadataBlock(nodes: readonly Node[], partitions: readonly Partition[]): Finding | undefined {
  return leaderFindings(nodes, partitions.filter(isMetadata), waitingOf.metadata)[0];
}

/** Returns the nodes whose voters do not respond. */
function silentVoters(nodes: readonly Node[], partitions: readonly Partition[]): number[] {
  const silent = partitions.flatMap((partition) => missingVotersOf(nodes, partition).map(({ nodeId }) => nodeId));
  return [...new Set(silent)].toSorted((left, right) => left - right);
}

function silentNames(nodes: readonly Node[], partitions: readonly Partition[]): string {
  return silentVoters(nodes, partitions)
    .map((id) => nodeNameOf(nodes, id))
    .join(', ');
}

/** Returns how many more voters may fail. A negative number means that no majority is left. */
function reserveOf(nodes: readonly Node[], partition: Partition): number {
  const voters = votersOf(partition);
  return voters.length - missingVotersOf(nodes, partition).length - (Math.floor(voters.length / 2) + 1);
}
