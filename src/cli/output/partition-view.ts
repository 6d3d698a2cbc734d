/** Formats the LSNs of partitions as a table. Problems are shown separately, as findings (cluster-status.ts). */
import type { PartitionInfo, ReplicaInfo } from '../../client/index.js';
import { isMetadata, isSilent, leaderOf, replicaLag } from '../../server/api/diagnosis/reports.js';
import { formatBytes, formatDuration, formatTable } from '../common/format.js';

/** A replica's trim point may lag the group's, because a replica trims only entries that it has persisted. */
const lagsGroupTrim = (replica: ReplicaInfo): boolean =>
  !isSilent(replica) && replica.groupTrimPoint > replica.trimPoint;

const roleOf = ({ role, learner }: ReplicaInfo): string => (learner && role === 'follower' ? 'learner' : role);

const lagCells = ({ lag }: ReplicaInfo): string[] =>
  lag ? [formatDuration(lag.ageMs), formatBytes(lag.bytes)] : ['-', '-'];

/** Shows every LSN of the safety rule "LSN order" in ascending order, and each replica's lag behind the commit LSN. */
export function partitionTable(partitions: readonly PartitionInfo[], width?: number): string {
  const replicas = partitions.flatMap((partition) => partition.replicas);
  // ARCHIVED is left out if there are no snapshots, and GROUP TRIM if it would repeat TRIM.
  const archives = replicas.some(({ archivedLsn }) => (archivedLsn ?? 0) > 0);
  const hasGroupTrim = replicas.some(lagsGroupTrim);
  // A moment of lag is normal, and would make the columns come and go.
  const showsLag = replicas.some(({ lag }) => (lag?.ageMs ?? 0) > 1000);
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
    ...(showsLag ? lagCells(replica) : []),
    formatBytes(replica.storeBytes),
    formatBytes(replica.dirtyBytes),
  ];
  const lsns = ['PERSISTED', 'APPLIED', 'COMMIT', 'DURABLE', 'LAG', ...(showsLag ? ['BEHIND', 'LACKS'] : [])];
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
