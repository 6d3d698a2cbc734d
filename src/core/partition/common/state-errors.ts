/**
 * Errors from comparing the states of a group's replicas (safety rule "Replicas are deterministic and compared").
 */
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import type { Lsn, PartitionId, ReplicaId } from '../../../lib/base/ids.js';
import { formatStateHash, type StateHash } from '../../state-store/index.js';

export type FencingReason = 'STATE_DIVERGED' | 'STATE_DISPUTED';

/** Whether a replica that stops with this error must stay out of service permanently. */
export function isFencing(error: unknown): error is LogboomError & { readonly reason: FencingReason } {
  return isLogboomError(error, 'STATE_DIVERGED') || isLogboomError(error, 'STATE_DISPUTED');
}

export function diverged(partition: PartitionId, lsn: Lsn, own: StateHash, agreed: StateHash): LogboomError {
  const has = formatStateHash(own);
  const majority = formatStateHash(agreed);
  return new LogboomError(
    'STATE_DIVERGED',
    `this replica of partition ${partition} has diverged from the majority: at LSN ${lsn} its state hash is ` +
      `${has}, and the majority's is ${majority}. It stops serving, and is rebuilt with a new replica id`,
    { facts: { partition, lsn, state_hash: has, agreed: majority } },
  );
}

export function lostByLeader(partition: PartitionId, lsn: Lsn): LogboomError {
  return new LogboomError(
    'STATE_DIVERGED',
    `this replica of partition ${partition} has committed entries, up to LSN ${lsn}, that the majority lacks: another ` +
      'node may have been put back from a backup. It stops serving and is rebuilt, and its data is kept',
    { facts: { partition, lsn } },
  );
}

export function perhapsLostByLeader(partition: PartitionId, lsn: Lsn): LogboomError {
  return new LogboomError(
    'STATE_DIVERGED',
    `this replica of partition ${partition} has entries, up to LSN ${lsn}, that the majority may lack: another node ` +
      'was put back from a backup, and the leader has trimmed its log, so they cannot be compared. Its data is kept',
    { facts: { partition, lsn } },
  );
}

export const salvageAdvice =
  '`logboom partition salvage` lists the records that only it has, and saves or dismisses them';

export function noMajority(partition: PartitionId, lsn: Lsn): LogboomError {
  return new LogboomError(
    'STATE_DISPUTED',
    `the replicas of partition ${partition} have different states at LSN ${lsn}, and no state has a majority, so ` +
      'the partition stops. Keep all data directories for `logboom snapshot restore --survivor DIR`: see STATE_DISPUTED in docs/operate/recovery.md',
    { facts: { partition, lsn } },
  );
}

export function snapshotNotConfirmed(partition: PartitionId, lsn: Lsn, unheard: readonly ReplicaId[]): LogboomError {
  return new LogboomError(
    'SNAPSHOT_NOT_CONFIRMED',
    `no quorum has confirmed the state of the snapshot at LSN ${lsn} in time; no answer from replica ` +
      `${unheard.join(', ')}`,
    { facts: { partition, lsn }, retryAfterMs: 1000 },
  );
}
