/**
 * Where a partition's log may be trimmed to, as pure decisions (safety rules "LSN order",
 * "A cluster trims only what is archived" and "A replica keeps what it must replay").
 */
import { asLsn, type Lsn, type ReplicaId } from '../../base/ids.js';
import type { ArchiveState } from '../common/archive-state.js';
import type { ReplicaStatus, TrimMode } from '../common/types.js';
import { trimHolds, type TrimHold } from '../common/trim-holds.js';

export interface TrimFacts {
  readonly mode: TrimMode;
  /** Of this replica's own log. */
  readonly trimPoint: Lsn;
  readonly persistedLsn: Lsn;
  /** As applied here. */
  readonly archive: ArchiveState;
  /** Nodes that metadata knows, this one included. */
  readonly nodesKnown: number;
  /** Whether a snapshot repository is configured. */
  readonly hasRepository: boolean;
  /** What keeps this replica, as the leader, from archiving or from proposing to trim; empty: nothing. */
  readonly leaderHolds: readonly TrimHold[];
}

export interface TrimDecision {
  /** The trim point that is safe now; never below the present one, and equal to it when trimming is held. */
  readonly trimPoint: Lsn;
  /** Why the log is not trimmed further; empty when only the safe point itself holds it. */
  readonly holds: readonly TrimHold[];
}

/**
 * Decides how far this replica trims its own log. In mode `archived` it follows the partition's replicated trim point,
 * but not beyond its own persisted LSN (safety rule "A replica keeps what it must replay").
 */
export function decideTrim(facts: TrimFacts): TrimDecision {
  const { archive, persistedLsn } = facts;
  const held = (...holds: TrimHold[]): TrimDecision => ({ trimPoint: facts.trimPoint, holds });
  const upTo = (safePoint: Lsn, ...holds: TrimHold[]): TrimDecision => ({
    trimPoint: asLsn(Math.max(facts.trimPoint, safePoint)),
    holds,
  });
  switch (facts.mode) {
    case 'none':
      return held(trimHolds.modeNone);
    case 'persisted':
      return facts.nodesKnown > 1 ? held(trimHolds.secondNode) : upTo(persistedLsn);
    case 'archived': {
      const { leaderHolds } = facts;
      if (!facts.hasRepository) return held(trimHolds.noRepository);
      if (archive.archivedLsn === 0) return leaderHolds.length > 0 ? held(...leaderHolds) : held(trimHolds.noSnapshot);
      return persistedLsn < archive.trimPoint
        ? upTo(persistedLsn, trimHolds.replicaBehind(persistedLsn, archive.trimPoint), ...leaderHolds)
        : upTo(archive.trimPoint, ...leaderHolds);
    }
  }
}

/** A replica that is sent to a snapshot now. */
export interface BootstrapHold {
  readonly replica: ReplicaId;
  /** How long it has been fetching this one. */
  readonly forMs: number;
  /** How long it may keep the log from being trimmed for it. */
  readonly holdMs: number;
}

export interface TrimProposalFacts {
  readonly archive: ArchiveState;
  /** Archived LSNs with the time since this leader saw them archived, ascending. */
  readonly archived: readonly { readonly lsn: Lsn; readonly forMs: number }[];
  /** Entries below the archived LSN that are kept. */
  readonly marginEntries: number;
  /** How long an LSN is archived before the log is trimmed to it. */
  readonly delayMs: number;
  /** Voters whose nodes have not proved lately that they see the repository. */
  readonly unverified: readonly ReplicaId[];
  readonly bootstrapping: readonly BootstrapHold[];
}

export interface TrimProposal {
  /** What the log may be trimmed to now; the present trim point when there is nothing to do. */
  readonly trimPoint: Lsn;
  /** What else would be trimmed, and what holds it; empty: nothing is left to trim. */
  readonly holds: readonly TrimHold[];
}

/** Whether no trim will rely any more on what is archived now: what is left of the log below it is the margin. */
export function isTrimmedToMargin({ archivedLsn, trimPoint }: ArchiveState, marginEntries: number): boolean {
  return archivedLsn - marginEntries <= trimPoint;
}

/** What a leader may propose as the partition's trim point. */
export function proposeTrim(facts: TrimProposalFacts): TrimProposal {
  const { archive, marginEntries, delayMs } = facts;
  const held = (...holds: TrimHold[]): TrimProposal => ({ trimPoint: archive.trimPoint, holds });
  const withMargin = (lsn: number): number => Math.max(archive.trimPoint, lsn - marginEntries);
  if (isTrimmedToMargin(archive, marginEntries)) {
    const keepsMargin = archive.archivedLsn > archive.trimPoint && marginEntries > 0;
    return keepsMargin ? held(trimHolds.margin(marginEntries, archive.archivedLsn)) : held();
  }
  const byReplicas = heldByReplicas(facts);
  if (byReplicas.length > 0) return held(...byReplicas);
  const ripe = facts.archived.filter(({ forMs }) => forMs >= delayMs).at(-1);
  const trimPoint = asLsn(ripe === undefined ? archive.trimPoint : withMargin(Math.min(ripe.lsn, archive.archivedLsn)));
  if (trimPoint > archive.trimPoint) return { trimPoint, holds: [] };
  return held(trimHolds.delay(delayMs, archive.archivedLsn));
}

/** All that they hold it for: who removes one cause is to know of the other. */
function heldByReplicas({ unverified, bootstrapping }: TrimProposalFacts): TrimHold[] {
  const fetching = bootstrapping.filter(({ forMs, holdMs }) => forMs < holdMs).map(({ replica }) => replica);
  return [
    ...(unverified.length > 0 ? [trimHolds.repositoryNotProved(unverified)] : []),
    ...(fetching.length > 0 ? [trimHolds.bootstrap(fetching)] : []),
  ];
}

/** Whether a flush lets the log go. */
export function isHeldByPersistence(
  status: Pick<ReplicaStatus, 'trimMode' | 'trimHolds' | 'groupTrimPoint' | 'persistedLsn'>,
): boolean {
  const { trimMode, groupTrimPoint, persistedLsn } = status;
  return trimMode === 'archived' ? persistedLsn < groupTrimPoint : status.trimHolds.length === 0;
}

/** An LSN, and when a leader saw it archived, monotonic. */
export interface ArchivedAt {
  readonly lsn: Lsn;
  readonly atMs: number;
}

/** Of the time that an LSN has to wait, what two of them that are remembered are apart. */
const delayParts = 32;

/**
 * Archived LSNs with the new one: those whose time will come, and the newest whose time has come. However quickly snapshots
 * follow one another, they are few, and the log goes on with its delay and a thirty-second of it at most.
 */
export function withArchived(archived: readonly ArchivedAt[], next: ArchivedAt, delayMs: number): ArchivedAt[] {
  const ripe = archived.findLastIndex(({ atMs }) => next.atMs - atMs >= delayMs);
  const kept = archived.slice(Math.max(0, ripe));
  const [before, last] = kept.slice(-2);
  const isClose = before !== undefined && last !== undefined && last.atMs - before.atMs < delayMs / delayParts;
  return [...(isClose ? kept.slice(0, -1) : kept), next];
}
