/** Decides whether a diagnosis shows records that cannot be read. Those that an operator has declared lost do not count. */
import type { Finding, Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { isMetadata, isSilent, leaderOf } from './reports.js';

export interface Unreadable {
  /** The code of the finding that explains it. */
  readonly code: string;
  readonly message: string;
}

const damaged = 'some records are damaged or missing in every copy';
const notServed = 'the records of some partitions cannot be read now';
const outOfReach = 'the records that only the snapshot repository has cannot be read now';

export function findUnreadable(
  nodes: readonly Node[],
  partitions: readonly Partition[],
  findings: readonly Finding[],
): Unreadable | undefined {
  const ofStreams = partitions.filter((partition) => !isMetadata(partition));
  // Reads go to the leaders, so a follower without the repository costs no record.
  const coldReaders = nodes.filter(({ id }) =>
    ofStreams.map(leaderOf).some((leader) => leader?.nodeId === id && (leader.sealing?.remoteBytes ?? 0) > 0),
  );
  const blocksElections = findings.some(
    ({ code, severity }) => (code === 'PEER_DISCONNECTED' || code === 'DISK_ROLLED_BACK') && severity !== 'note',
  );
  const messageOf = (found: Finding): string | false => {
    const affected = ofStreams.filter(({ id }) => found.partitions.includes(id));
    const readers = coldReaders.filter(({ id }) => found.nodes.includes(id));
    switch (found.code) {
      case 'SEGMENT_LOST':
      case 'SEGMENT_MISSING':
        return damaged;
      case 'REPLICA_CORRUPT':
        return found.severity === 'blocked' && damaged;
      case 'DIVERGED_STATE_KEPT':
        return 'the cluster may have lost records that a node still keeps';
      case 'NO_MAJORITY':
        return affected.length > 0 && notServed;
      case 'NO_LEADER':
        // Clients wait out an ordinary election, so it must not fail a script.
        return affected.some((partition) => blocksElections || hasUnusableReplica(partition)) && notServed;
      case 'REPOSITORY_UNUSABLE':
      case 'TIERING_WITHOUT_REPOSITORY':
        return readers.some(cannotReadRepository) && outOfReach;
      case 'REPOSITORY_MISMATCH':
        return (
          readers.some(({ repositoryProblem }) => repositoryProblem?.code === 'MISMATCH') &&
          'the records that have left the disks cannot be read, unless this repository is a copy of the right one'
        );
      case 'HISTORY_DIVERGED':
        // No object is checked until the fork, so a loss would have no finding of its own.
        return (
          readers.length > 0 &&
          'another copy of the cluster may have deleted records that only the snapshot repository had, which a fork will show'
        );
      default:
        return false;
    }
  };
  for (const found of findings) {
    const message = messageOf(found);
    if (message !== false) return { code: found.code, message };
  }
  return undefined;
}

const hasUnusableReplica = ({ replicas }: Partition): boolean =>
  replicas.some((replica) => !isSilent(replica) && (replica.fault !== '' || replica.bootstrap !== undefined));

const cannotReadRepository = ({ lacksRepository, repositoryProblem: problem }: Node): boolean =>
  lacksRepository || (problem?.code === 'UNUSABLE' && problem.details['readable'] !== 'true');
