/** A partition's snapshot metrics. */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Metrics } from '../../../lib/base/ports/metrics.js';

export interface ArchivingMetrics {
  snapshotDone(seconds: number): void;
  snapshotFailed(): void;
  uploaded(uploadedBytes: number, reusedBytes: number): void;
  bootstrapDone(seconds: number): void;
  bootstrapFailed(): void;
  /** The outcome is `open` if too few replicas have responded. */
  statesCompared(outcome: 'agreed' | 'open'): void;
}

const secondsBounds = [0.1, 0.5, 1, 5, 15, 60, 300, 1800, 7200];

export function archivingMetrics(metrics: Metrics, partitionId: PartitionId): ArchivingMetrics {
  const labels = { partition: String(partitionId) };
  const snapshots = metrics.counter(
    'logboom_snapshots_total',
    'Snapshots that this replica took as leader, by outcome.',
  );
  const seconds = metrics.histogram(
    'logboom_snapshot_seconds',
    'Time to take, store and confirm a snapshot.',
    secondsBounds,
  );
  const bytes = metrics.counter(
    'logboom_snapshot_bytes_total',
    'Stored bytes of snapshots, by kind: uploaded, or reused from an earlier snapshot.',
  );
  const bootstraps = metrics.counter('logboom_bootstraps_total', 'Snapshot installations on this replica, by outcome.');
  const comparisons = metrics.counter(
    'logboom_state_comparisons_total',
    "Consistency checks of a partition's replicas that this node ran as leader, by outcome. Excludes the checks that are part of a snapshot.",
  );
  const bootstrapSeconds = metrics.histogram('logboom_bootstrap_seconds', 'Time to install a snapshot.', secondsBounds);
  return {
    snapshotDone: (took) => {
      snapshots.add(1, { ...labels, outcome: 'archived' });
      seconds.observe(took);
    },
    snapshotFailed: () => snapshots.add(1, { ...labels, outcome: 'failed' }),
    uploaded: (uploadedBytes, reusedBytes) => {
      bytes.add(uploadedBytes, { ...labels, kind: 'uploaded' });
      bytes.add(reusedBytes, { ...labels, kind: 'reused' });
    },
    bootstrapDone: (took) => {
      bootstraps.add(1, { ...labels, outcome: 'installed' });
      bootstrapSeconds.observe(took);
    },
    bootstrapFailed: () => bootstraps.add(1, { ...labels, outcome: 'failed' }),
    statesCompared: (outcome) => comparisons.add(1, { ...labels, outcome }),
  };
}
