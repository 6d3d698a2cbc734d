/** A partition's metrics. */
import type { PartitionId } from '../../../lib/base/ids.js';
import type { Leadership, StorageFault } from '../../raft/types.js';
import { latencyBoundsSeconds, type Metrics } from '../../../lib/base/ports/metrics.js';
import type { ReplicaStatus } from './types.js';
import type { WatermarkValues } from './watermarks.js';
import { isHeldUp } from './trim-holds.js';

/**
 * Values that can change while the watermarks do not, such as trim holds, are reported at least once per this many
 * samples.
 */
const fullSampleEvery = 10;

export interface PartitionMetrics {
  groupApplied(entries: number, durationMs: number): void;
  storeReopened(): void;
  proposalApplied(durationMs: number): void;
  steppedDown(reason: StorageFault): void;
  /** Updates the gauges if a watermark or the leadership has changed, if `all` is set, and periodically otherwise. */
  sample(status: () => ReplicaStatus, watermarks: WatermarkValues, leadership: Leadership, all: boolean): void;
}

/** @param unarchivedBytes undefined without a snapshot repository */
export function partitionMetrics(
  metrics: Metrics,
  partitionId: PartitionId,
  unarchivedBytes: (() => number) | undefined,
): PartitionMetrics {
  const labels = { partition: String(partitionId) };
  const entriesApplied = metrics.counter('logboom_partition_applied_entries_total', 'Entries applied.');
  const applySeconds = metrics.histogram(
    'logboom_partition_apply_seconds',
    'Time to apply one group of Raft entries to the state store.',
    latencyBoundsSeconds,
  );
  const proposalSeconds = metrics.histogram(
    'logboom_partition_proposal_seconds',
    'Time from proposing a Raft entry until it is applied.',
    latencyBoundsSeconds,
  );
  const reopened = metrics.counter('logboom_partition_store_reopened_total', 'State stores reopened after a failure.');
  const lsn = metrics.gauge('logboom_partition_lsn', 'LSNs of the replica on this node, by kind.');
  const lsnLabels = {
    durable: { ...labels, kind: 'durable' },
    commit: { ...labels, kind: 'commit' },
    applied: { ...labels, kind: 'applied' },
    persisted: { ...labels, kind: 'persisted' },
    trimPoint: { ...labels, kind: 'trim_point' },
    archived: { ...labels, kind: 'archived' },
  };
  const leader = metrics.gauge('logboom_partition_leader', '1 if the replica on this node is the leader.');
  const stepDowns = metrics.counter(
    'logboom_partition_leadership_given_up_total',
    "Times the replica stepped down as leader because its node's disk hung or was full, or its applies stalled, by reason.",
  );
  const trimHeld = metrics.gauge(
    'logboom_partition_trim_held',
    '1 while trimming is blocked for a reason other than trim.delayMs. "logboom trim explain" gives the reason.',
  );
  const unarchived = metrics.gauge(
    'logboom_partition_unarchived_bytes',
    'Bytes that this process has applied since the newest snapshot of the partition. Only with a snapshot repository.',
  );
  const unarchivedAge = metrics.gauge(
    'logboom_partition_unarchived_age_seconds',
    'On the leader, the age of the oldest record or change that is in no snapshot; 0 if there is none, and on followers. Only with a snapshot repository.',
  );
  const unarchivedAgeMax = metrics.gauge(
    'logboom_snapshot_max_age_seconds',
    'The setting snapshots.maxAgeMs. Only with automatic snapshots.',
  );
  const lagSeconds = metrics.gauge(
    'logboom_partition_lag_seconds',
    'On the leader, the age of the oldest committed entry that some follower lacks; 0 on followers.',
  );
  const lagBytes = metrics.gauge(
    'logboom_partition_lag_bytes',
    'On the leader, the most bytes of its log that a follower lacks. On a follower, the rest of a snapshot that it fetches.',
  );
  const reportAge = ({ role, unarchived: age }: ReplicaStatus): void => {
    // A follower that lags or is cut off does not know of the newest snapshot.
    if (age) unarchivedAge.set(role === 'leader' ? (age.ageMs ?? 0) / 1000 : 0, labels);
    if (age?.ageMsMax !== undefined) unarchivedAgeMax.set(age.ageMsMax / 1000);
  };
  const report = (status: ReplicaStatus): void => {
    lsn.set(status.durableLsn, lsnLabels.durable);
    lsn.set(status.commitLsn, lsnLabels.commit);
    lsn.set(status.appliedLsn, lsnLabels.applied);
    lsn.set(status.persistedLsn, lsnLabels.persisted);
    lsn.set(status.trimPoint, lsnLabels.trimPoint);
    if (status.archivedLsn !== undefined) lsn.set(status.archivedLsn, lsnLabels.archived);
    if (unarchivedBytes) unarchived.set(unarchivedBytes(), labels);
    reportAge(status);
    lagSeconds.set(Math.max(0, ...status.lags.map(({ ageMs }) => ageMs)) / 1000, labels);
    lagBytes.set(Math.max(0, ...status.lags.map(({ bytes }) => bytes)), labels);
    leader.set(status.role === 'leader' ? 1 : 0, labels);
    trimHeld.set(isHeldUp(status.trimHolds) ? 1 : 0, labels);
  };
  let reported: readonly unknown[] = [];
  let samplesLeft = 0;
  return {
    groupApplied: (entries, durationMs) => {
      entriesApplied.add(entries, labels);
      applySeconds.observe(durationMs / 1000);
    },
    storeReopened: () => reopened.add(1, labels),
    proposalApplied: (durationMs) => proposalSeconds.observe(durationMs / 1000),
    steppedDown: (reason) => stepDowns.add(1, { ...labels, reason }),
    sample: (status, { durable, commit, applied, persisted }, leadership, all) => {
      samplesLeft -= 1;
      const now = [durable, commit, applied, persisted, leadership];
      if (!all && samplesLeft > 0 && now.every((value, index) => value === reported[index])) return;
      reported = now;
      samplesLeft = fullSampleEvery;
      report(status());
    },
  };
}

/** Metrics over all replicas of a node. */
export interface ManagerMetrics {
  quietReplicas(count: number): void;
  wokenBySilence(count: number): void;
}

export function managerMetrics(metrics: Metrics): ManagerMetrics {
  const quiet = metrics.gauge(
    'logboom_partition_quiet_replicas',
    'Quiesced replicas on this node: their Raft groups are idle and exchange no heartbeats.',
  );
  const woken = metrics.counter(
    'logboom_partition_woken_by_silence_total',
    'Times a quiesced replica on this node woke because another node missed its heartbeats or stopped a leader.',
  );
  return { quietReplicas: (count) => quiet.set(count), wokenBySilence: (count) => woken.add(count) };
}
