/** Operators who ask the leader of a partition to trim its log, or how far it would: the API's Trim. */
import { isLogboomError, type Reason } from '../../src/lib/base/errors.js';
import { SnapshotMethods } from '../../src/server/api/admin/snapshot-methods.js';
import type { TrimOutcome } from '../../src/core/partition/index.js';
import type { Cluster } from '../nodes/cluster.js';
import type { Action } from '../plan.js';

/** What the leader may answer instead, as clients are told, too; a cluster without a repository is never trimmed. */
const refusals: readonly Reason[] = [
  'LEADERSHIP_LOST',
  'NOT_LEADER',
  'PARTITION_STOPPED',
  'REPOSITORY_NOT_CONFIGURED',
  'SHUTTING_DOWN',
  'STATE_STORE_FAILED',
  'WAL_FAILED',
];

export function trimLog(cluster: Cluster, { partition, dryRun }: Extract<Action, { readonly kind: 'trim-log' }>): void {
  const node = cluster.leaderOf(partition);
  const manager = node?.manager;
  if (node === undefined || manager === undefined) return;
  const methods = new SnapshotMethods({ replicaOf: (id) => manager.replicaOf(id), repository: undefined });
  const answered = (outcome: TrimOutcome): void => {
    const { trimPoint, mode, heldBecause } = outcome;
    const status = manager.replicas.find(({ partitionId }) => partitionId === partition)?.status;
    const safeLsn =
      mode === 'archived' ? Math.max(outcome.archivedLsn, status?.archivedLsn ?? 0) : status?.persistedLsn;
    cluster.verdict.require(
      safeLsn === undefined || trimPoint <= safeLsn,
      'trim-within-safe-point',
      () => `an operator is told that partition ${partition} can be trimmed to ${trimPoint}, and ${safeLsn} is safe`,
    );
    cluster.count(dryRun ? 'operators told how far a log can be trimmed' : 'logs trimmed for operators');
    const what = dryRun ? 'asks how far the log can be trimmed' : 'has the log trimmed';
    cluster.note(node.id, `p${partition}: operator ${what}: ${trimPoint}${heldBecause && `, ${heldBecause}`}`);
  };
  const refused = (error: unknown): void => {
    if (isLogboomError(error) && refusals.includes(error.reason)) return cluster.count('trims refused to operators');
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
    cluster.verdict.broken('assertion', `an operator who trims a log is told: ${text}`);
  };
  node.clock.inProcess(() => {
    const patient = new AbortController();
    void methods.trim({ partition, dryRun }, patient).then((outcome) => answered(outcome as TrimOutcome), refused);
  });
}
