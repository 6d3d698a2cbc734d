/**
 * Pure functions that decide how far a partition's log may be trimmed (safety rules "LSN order",
 * "A cluster trims only what is archived" and "A replica keeps what it must replay").
 */
import { asLsn, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import type { ArchiveState } from '../common/archive-state.js';
import type { ReplicaStatus, TrimMode } from '../common/types.js';
import { trimHolds, type TrimHold } from '../common/trim-holds.js';

export interface TrimFacts {
  readonly mode: TrimMode;
  /** Trim point of this replica's own log. */
  readonly trimPoint: Lsn;
  readonly persistedLsn: Lsn;
  /** The archive state as applied on this replica. */
  readonly archive: ArchiveState;
  /** The number of nodes in the metadata, including this one. */
  readonly nodesKnown: number;
  /** Whether a snapshot repository is configured. */
  readonly hasRepository: boolean;
  /** The reasons why this replica, as leader, cannot archive or propose a trim; empty if there are none. */
  readonly leaderHolds: readonly TrimHold[];
}

export interface TrimDecision {
  /** The trim point that is safe now; never below the present one, and equal to it when trimming is held. */
  readonly trimPoint: Lsn;
  /** The reasons why the log is not trimmed further; empty if it is trimmed as far as the trim mode allows. */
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

/** A replica that the leader has told to fetch a snapshot. */
export interface BootstrapHold {
  readonly replica: ReplicaId;
  /** How long it has been fetching this snapshot. */
  readonly forMs: number;
  /** How long it may block trimming. */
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
  /** Voters whose nodes have not recently verified their access to the repository. */
  readonly unverified: readonly ReplicaId[];
  readonly bootstrapping: readonly BootstrapHold[];
  /**
   * While a disk is running out, the margin and the delay are ignored up to this LSN. Their only purpose is to save an
   * absent replica from installing a snapshot.
   */
  readonly neededUpTo?: Lsn | undefined;
}

export interface TrimProposal {
  /** The LSN to which the log may be trimmed now; the current trim point if there is nothing to trim. */
  readonly trimPoint: Lsn;
  /** The reasons why the trim point cannot advance; empty if it can, or if nothing is left to trim. */
  readonly holds: readonly TrimHold[];
}

/** Whether only the margin is left below the archived LSN, so that no further trim will rely on that snapshot. */
export function isTrimmedToMargin({ archivedLsn, trimPoint }: ArchiveState, marginEntries: number): boolean {
  return archivedLsn - marginEntries <= trimPoint;
}

/** The trim point that a leader may propose for the partition. */
export function proposeTrim(facts: TrimProposalFacts): TrimProposal {
  const { archive, marginEntries, delayMs } = facts;
  const held = (...holds: TrimHold[]): TrimProposal => ({ trimPoint: archive.trimPoint, holds });
  const withMargin = (lsn: number): number => Math.max(archive.trimPoint, lsn - marginEntries);
  const needed = Math.min(facts.neededUpTo ?? 0, archive.archivedLsn);
  if (needed <= archive.trimPoint && isTrimmedToMargin(archive, marginEntries)) {
    const keepsMargin = archive.archivedLsn > archive.trimPoint && marginEntries > 0;
    return keepsMargin ? held(trimHolds.margin(marginEntries, archive.archivedLsn)) : held();
  }
  const byReplicas = heldByReplicas(facts);
  if (byReplicas.length > 0) return held(...byReplicas);
  const ripe = facts.archived.filter(({ forMs }) => forMs >= delayMs).at(-1);
  const usual = ripe === undefined ? archive.trimPoint : withMargin(Math.min(ripe.lsn, archive.archivedLsn));
  const trimPoint = asLsn(Math.max(usual, needed));
  if (trimPoint > archive.trimPoint) return { trimPoint, holds: [] };
  return held(trimHolds.delay(delayMs, archive.archivedLsn));
}

/** Returns both kinds of hold, so that an operator who fixes one cause also knows of the other. */
function heldByReplicas({ unverified, bootstrapping }: TrimProposalFacts): TrimHold[] {
  const fetching = bootstrapping.filter(({ forMs, holdMs }) => forMs < holdMs).map(({ replica }) => replica);
  return [
    ...(unverified.length > 0 ? [trimHolds.repositoryNotProved(unverified)] : []),
    ...(fetching.length > 0 ? [trimHolds.bootstrap(fetching)] : []),
  ];
}

/** Whether a state store flush would let the log be trimmed further. */
export function isHeldByPersistence(
  status: Pick<ReplicaStatus, 'trimMode' | 'trimHolds' | 'groupTrimPoint' | 'persistedLsn'>,
): boolean {
  const { trimMode, groupTrimPoint, persistedLsn } = status;
  return trimMode === 'archived' ? persistedLsn < groupTrimPoint : status.trimHolds.length === 0;
}

/** An LSN, and the monotonic time at which a leader saw it archived. */
export interface ArchivedAt {
  readonly lsn: Lsn;
  readonly atMs: number;
}

/** Remembered LSNs are spaced `delayMs / delayParts` apart. */
const delayParts = 32;

/**
 * Adds a newly archived LSN. Keeps the LSNs whose trim delay has not passed, and the newest one whose delay has. LSNs
 * that are close in time are merged, so the list stays short however frequent snapshots are. Merging postpones a trim
 * by at most 1/32 of the delay.
 */
export function withArchived(archived: readonly ArchivedAt[], next: ArchivedAt, delayMs: number): ArchivedAt[] {
  const ripe = archived.findLastIndex(({ atMs }) => next.atMs - atMs >= delayMs);
  const kept = archived.slice(Math.max(0, ripe));
  const [before, last] = kept.slice(-2);
  const isClose = before !== undefined && last !== undefined && last.atMs - before.atMs < delayMs / delayParts;
  return [...(isClose ? kept.slice(0, -1) : kept), next];
}
