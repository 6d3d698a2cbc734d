/** Partitions for people: a table of their LSNs. What does not fit into it are findings, see cluster-status.ts. */
import type { PartitionInfo, ReplicaInfo } from '../../client/index.js';
import { isMetadata, isSilent, leaderOf, replicaLag } from '../../server/api/diagnosis/reports.js';
import { formatBytes, formatTable } from '../common/format.js';

/** The group may let go of more than this replica has: it waits until it has persisted what goes. */
const lagsGroupTrim = (replica: ReplicaInfo): boolean =>
  !isSilent(replica) && replica.groupTrimPoint > replica.trimPoint;

const roleOf = ({ role, learner }: ReplicaInfo): string => (learner && role === 'follower' ? 'learner' : role);

/**
 * Every LSN of the safety rule "LSN order", from the lowest to the highest, and how far each replica is behind what is
 * committed.
 */
export function partitionTable(partitions: readonly PartitionInfo[], width?: number): string {
  const replicas = partitions.flatMap((partition) => partition.replicas);
  // No columns of dashes where there are no snapshots, and none that repeats the one beside it.
  const archives = replicas.some(({ archivedLsn }) => (archivedLsn ?? 0) > 0);
  const hasGroupTrim = replicas.some(lagsGroupTrim);
  const lsnsOf = (replica: ReplicaInfo, leader: ReplicaInfo | undefined): (string | number)[] => [
    replica.term,
    replica.trimPoint,
    ...(hasGroupTrim ? [replica.groupTrimPoint] : []),
    ...(archives ? [replica.archivedLsn || '-'] : []),
    replica.persistedLsn,
    replica.appliedLsn,
    replica.commitLsn,
    replica.durableLsn,
    replicaLag(replica, leader) ?? '-',
    formatBytes(replica.storeBytes),
    formatBytes(replica.dirtyBytes),
  ];
  const lsns = ['PERSISTED', 'APPLIED', 'COMMIT', 'DURABLE', 'LAG'];
  const trims = ['TRIM', ...(hasGroupTrim ? ['GROUP TRIM'] : []), ...(archives ? ['ARCHIVED'] : [])];
  const columns = ['TERM', ...trims, ...lsns, 'STORE', 'DIRTY'];
  const rows = partitions.flatMap((partition) =>
    partition.replicas.map((replica) => [
      partition.id,
      replica.replicaId,
      replica.nodeId,
      roleOf(replica),
      ...(isSilent(replica) ? columns.map(() => '-') : lsnsOf(replica, leaderOf(partition))),
      isMetadata(partition) ? 'metadata' : partition.streamCount,
    ]),
  );
  return formatTable(['ID', 'REPLICA', 'NODE', 'ROLE', ...columns, 'STREAMS'], rows, width, 3);
}
