/** Explains, from the reports of a partition's replicas, where its log begins and why it is not trimmed further. */
import type { Cause, Partition, Replica } from '../../../lib/proto/generated/logboom/v1/cluster.js';
import { isMetadata, isSilent, leaderNodeOf, leaderOf } from './reports.js';
import { explainHolds, naming, onSingleNode, type HeldReason } from './trim-advice.js';

export { withoutRepository, type HeldReason } from './trim-advice.js';

export interface TrimExplanation {
  readonly partition: number;
  /** The node is undefined if there is no leader, and then nothing is trimmed. */
  readonly leaderNode: number | undefined;
  readonly mode: string;
  /** The group's trim point. The logs of single replicas may begin earlier. */
  readonly trimPoint: number;
  /** 0 means that no snapshot is archived. */
  readonly archivedLsn: number;
  readonly commitLsn: number;
  readonly held: readonly HeldReason[];
  /** The replicas whose own log goes further back than necessary. */
  readonly behind: readonly ReplicaBehind[];
}

export interface ReplicaBehind {
  readonly node: number;
  readonly trimPoint: number;
  readonly why: string;
}

/** @param lacking nodes that lead without a repository, where others have one */
export function explainTrim(partition: Partition, lacking?: ReadonlyMap<number, string>): TrimExplanation {
  const leader = leaderOf(partition);
  const archived = leader?.trimMode === 'archived';
  const trimPoint = (archived ? leader?.groupTrimPoint : leader?.trimPoint) ?? 0;
  const behind = partition.replicas
    .filter((replica) => isSilent(replica) || (archived && replica.trimPoint < trimPoint))
    .map((replica) => behindOf(replica, trimPoint));
  return {
    partition: partition.id,
    leaderNode: leaderNodeOf(partition),
    mode: leader?.trimMode ?? '',
    trimPoint,
    archivedLsn: leader?.archivedLsn ?? 0,
    commitLsn: leader?.commitLsn ?? 0,
    held: heldOf(partition).map((held) => naming(held, lacking?.get(leader?.nodeId ?? 0))),
    behind,
  };
}

/** Returns the replicas that cannot trim up to `trimPoint` now. */
export function cannotFollow({ replicas }: Partition, trimPoint: number): ReplicaBehind[] {
  return replicas
    .filter((replica) => isSilent(replica) || replica.persistedLsn < trimPoint)
    .map((replica) => behindOf(replica, trimPoint));
}

const behindOf = (replica: Replica, trimPoint: number): ReplicaBehind => ({
  node: replica.nodeId,
  trimPoint: replica.trimPoint,
  why: whyBehind(replica, trimPoint),
});

/** Returns the holds of the whole group. The wait of a single replica is listed with that replica. */
export function heldInGroup(holds: readonly Cause[], heldBecause: string, partition?: Partition): HeldReason[] {
  const held = explainHolds(holds, heldBecause).filter(({ kind }) => kind !== 'REPLICA_BEHIND');
  return partition?.replicas.length === 1 && isMetadata(partition) ? held.map(onSingleNode) : held;
}

function heldOf(partition: Partition): HeldReason[] {
  const leader = leaderOf(partition);
  if (leader !== undefined) return heldInGroup(leader.trimHolds, leader.trimHeldBecause, partition);
  const reason =
    leaderNodeOf(partition) === undefined
      ? 'the partition has no leader now, and only a leader trims'
      : 'not known, because the leader has sent no report';
  return [{ kind: 'OTHER', reason, action: 'See `logboom cluster status` for what is missing.', details: {} }];
}

function whyBehind(replica: Replica, trimPoint: number): string {
  const { fault, bootstrap, persistedLsn } = replica;
  if (isSilent(replica)) return 'it does not answer, and keeps its log until it is back';
  if (fault !== '') return fault;
  if (bootstrap) return 'it is fetching a snapshot, which replaces its old log';
  if (persistedLsn < trimPoint)
    return `it trims by itself after its store's next flush; the last one reached LSN ${persistedLsn}`;
  return 'it has not received the new trim point yet';
}
