/** Reports snapshots that fail or are in progress, and logs that are not trimmed. */
import { formatBytes, plural } from '../../../lib/base/format.js';
import type { Cause, Node, Partition } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { finding, type Finding } from './finding.js';
import { idsOf, leaderOf, ofLeaders, partitionsText, progressText, unarchivedAgeOf } from './reports.js';
import { explainHolds, naming, onSingleNode, withoutRepository } from './trim-advice.js';

/** A log that is trimmed stays about below this size. */
const logBytesMin = 2 ** 30;
/** A snapshot may be this late, for example after a restart or an election. */
const overdueAfterMs = 600_000;

export function snapshotFindings(partitions: readonly Partition[]): Finding[] {
  const failures = ofLeaders(partitions, ({ snapshotFailure: cause }) => {
    if (cause === '') return [];
    const action =
      'Fix the cause. The snapshot is retried automatically; `logboom snapshot create --all` retries now. The Raft logs of all ' +
      'nodes grow until one succeeds.';
    const what = `the last snapshot failed: ${cause}`;
    return [finding({ code: 'SNAPSHOT_FAILED', severity: 'degraded', what, action, details: { cause } })];
  });
  const inProgress = ofLeaders(partitions, ({ snapshot }) => {
    if (snapshot === undefined) return [];
    const { lsn, bytesDone, bytesTotal } = snapshot;
    const details = { lsn: `${lsn}`, bytes_done: `${bytesDone}`, bytes_total: `${bytesTotal}` };
    const what = `taking a snapshot${progressText(snapshot)}`;
    return [finding({ code: 'SNAPSHOT_UNDER_WAY', severity: 'note', what, details })];
  });
  return [...failures, ...overdueFindings(partitions), ...inProgress];
}

/** The alert rule LogboomRecoveryPointMissed has the same limit. */
function isOverdue(partition: Partition): boolean {
  const { unarchivedAgeMs = 0, snapshotMaxAgeMs = 0 } = leaderOf(partition) ?? {};
  return snapshotMaxAgeMs > 0 && unarchivedAgeMs > snapshotMaxAgeMs + overdueAfterMs;
}

function overdueFindings(partitions: readonly Partition[]): Finding[] {
  const late = partitions.filter(isOverdue);
  if (late.length === 0) return [];
  const ageMs = Math.max(...late.map((partition) => unarchivedAgeOf(partition) ?? 0));
  return [
    finding({
      code: 'SNAPSHOT_OVERDUE',
      severity: 'degraded',
      what: `${partitionsText(late, partitions)}: a record from ${plural(Math.floor(ageMs / 60_000), 'minute')} ago is in no snapshot yet`,
      action:
        'If snapshots fail, fix the cause. If they are slow, raise snapshots.concurrent, or snapshots.bytesPerSecond if you have set it.',
      partitions: idsOf(late),
      details: { unarchived_age_ms: `${ageMs}` },
    }),
  ];
}

/** A node's write-ahead log grows for as long as trimming is held, until the disk is full. */
export function logFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  const isHeld = partitions.some((partition) => (leaderOf(partition)?.trimHeldBecause ?? '') !== '');
  return nodes
    .filter(({ walBytes, diskFreeBytes }) => walBytes >= logBytesMin && walBytes >= diskFreeBytes)
    .map(({ id, name, walBytes, diskFreeBytes }) =>
      finding({
        code: 'LOG_FILLS_DISK',
        severity: 'degraded',
        what: `node ${id} (${name}): its write-ahead log takes ${formatBytes(walBytes)}, and only ${formatBytes(diskFreeBytes)} of its disk is free`,
        action: isHeld
          ? 'Trimming is blocked, see below; `logboom trim explain` says what to do.'
          : '`logboom partition list` shows which partition is trimmed the least; take snapshots more often (snapshots.logBytes).',
        nodes: [id],
        details: { wal_bytes: `${walBytes}`, disk_free_bytes: `${diskFreeBytes}` },
      }),
    );
}

/** These holds last until an operator acts. A failed snapshot has its own finding, and `trim.mode` none is a choice. */
const lastingHolds = new Set([
  'NO_REPOSITORY',
  'SECOND_NODE',
  'REPOSITORY_PROBLEM',
  'REPOSITORY_NOT_PROVED',
  'SNAPSHOT_NOT_READABLE',
]);

/**
 * Reports a log that nothing will trim, once its size matters: a cluster that is only being tried out needs no
 * repository.
 */
export function growthFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  return nodes.flatMap((node) => {
    const { id, name, walBytes, diskFreeBytes } = node;
    const matters = walBytes >= logBytesMin || walBytes > diskFreeBytes || node.problem?.code === 'DISK_FULL';
    const held = partitions.filter(
      (partition) => partition.replicas.some(({ nodeId }) => nodeId === id) && lastingHoldOf(partition) !== undefined,
    );
    const hold = held[0] && lastingHoldOf(held[0]);
    if (!matters || hold === undefined) return [];
    return finding({
      code: 'LOG_GROWS_UNBOUNDED',
      severity: 'degraded',
      what: `node ${id} (${name}): its write-ahead log takes ${formatBytes(walBytes)} and will grow until the disk is full: ${hold.message}`,
      action:
        '`logboom trim explain` says what to do. Deleting streams or records does not shrink the write-ahead log.',
      nodes: [id],
      partitions: idsOf(held),
      details: { wal_bytes: `${walBytes}`, hold: hold.code },
    });
  });
}

const lastingHoldOf = (partition: Partition): Cause | undefined =>
  leaderOf(partition)?.trimHolds.find(({ code }) => lastingHolds.has(code));

/** Snapshots have findings of their own, and the other two holds pass by themselves. */
const unreportedHolds = new Set(['SNAPSHOT_FAILED', 'SNAPSHOT_UNDER_WAY', 'REPLICA_BEHIND', 'DELAY']);

export function trimFindings(nodes: readonly Node[], partitions: readonly Partition[]): Finding[] {
  const lacking = withoutRepository(nodes, partitions.map(leaderOf));
  return ofLeaders(partitions, ({ nodeId, trimHolds, trimHeldBecause }) =>
    explainHolds(trimHolds, trimHeldBecause)
      .filter(({ kind }) => !unreportedHolds.has(kind))
      // No node can prove anything to a leader that cannot use the repository itself.
      .filter(
        ({ kind }) => kind !== 'REPOSITORY_NOT_PROVED' || !trimHolds.some(({ code }) => code === 'REPOSITORY_PROBLEM'),
      )
      .map((held) => naming(held, lacking?.get(nodeId)))
      .map((held) => (nodes.length === 1 ? onSingleNode(held) : held))
      .map(({ kind, reason, action, details }) => {
        const what = `the Raft log is not trimmed: ${reason}`;
        return finding({ code: 'TRIM_HELD', severity: 'note', what, action, details: { ...details, hold: kind } });
      }),
  );
}
