/** Says how much a restore from snapshots would lose. */
import type { NodeInfo, PartitionInfo } from '../../client/index.js';
import { hasReported, isMetadata, partitionsText, unarchivedAgeOf } from '../../server/api/diagnosis/reports.js';
import { formatDuration, plural } from '../common/format.js';

const hasSnapshot = ({ replicas }: PartitionInfo): boolean => replicas.some(({ archivedLsn = 0 }) => archivedLsn > 0);

export function recoveryPointText(nodes: readonly NodeInfo[], partitions: readonly PartitionInfo[]): string {
  const known = partitions.filter((partition) => unarchivedAgeOf(partition) !== undefined);
  if (known.length === 0)
    return nodes.some((node) => node.lacksRepository)
      ? 'none: there is no backup until snapshots.repository is set'
      : 'not known';
  if (nodes.filter(hasReported).every(({ repositoryProblem }) => repositoryProblem?.code === 'MISMATCH'))
    return 'not known: the repository is not the one that has the snapshots';
  // A restore can do without a snapshot of the metadata.
  const lacking = known.filter((partition) => !isMetadata(partition) && !hasSnapshot(partition));
  const saved = known.filter((partition) => !lacking.includes(partition));
  const unknown = partitions.length - known.length;
  const rest = unknown > 0 ? `; not known for ${plural(unknown, 'partition')}` : '';
  if (saved.every(isMetadata))
    return lacking.length === 0
      ? 'not known'
      : `none yet: \`logboom snapshot create --all\` takes the first snapshots${rest}`;
  const gap = lacking.length > 0 ? `none yet for ${partitionsText(lacking, partitions)}; for the others, ` : '';
  // A note below this line says that the metadata has no snapshot, which would otherwise seem to contradict it.
  const metadata = saved.every(hasSnapshot)
    ? ''
    : '; the metadata has no snapshot yet, but a restore works without one';
  return `${gap}a restore from snapshots would lose ${lossText(saved)}${metadata}${rest}`;
}

function lossText(partitions: readonly PartitionInfo[]): string {
  const oldestMs = Math.max(...partitions.map((partition) => unarchivedAgeOf(partition) ?? 0));
  if (oldestMs === 0) return 'nothing';
  // On a single node, `snapshot create --all` leaves out the metadata partition.
  const isOnlyMetadata = partitions.every((partition) => isMetadata(partition) || unarchivedAgeOf(partition) === 0);
  const scope = isOnlyMetadata ? ' of metadata, which `logboom snapshot create 0` saves' : '';
  return `the last ${formatDuration(oldestMs)}${scope}`;
}
