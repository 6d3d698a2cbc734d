/**
 * Proposes a partition's trim point, on its leader. The trim point advances toward the archived LSN only if every
 * voter's node has reported, directly or in the metadata, that it can read this repository. The leader also reads the
 * snapshot back once more before it proposes.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { messageOf } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type ReplicaId } from '../../../lib/base/ids.js';
import { holdsText, trimHolds, type TrimHold } from '../common/trim-holds.js';
import type { Archiver } from './archiver.js';
import type { ArchivingContext } from './archiving-context.js';
import type { BootstrapHolds } from './bootstrap-holds.js';
import type { RepositoryAccess } from './repository-access.js';
import type { SpacePressure } from './space-pressure.js';
import { proposeTrim, withArchived, type ArchivedAt, type TrimProposal } from './trim.js';
import { silenceMs, VoterAccess, type ReportFilter } from './voter-access.js';

export interface TrimProposerParts extends ArchivingContext {
  readonly archiver: Pick<Archiver, 'holds'>;
  readonly bootstrapHolds: BootstrapHolds;
  readonly pressure: Pick<SpacePressure, 'isOn' | 'neededLsn'>;
}

export class TrimProposer {
  readonly #parts: TrimProposerParts;
  readonly #voters: VoterAccess;
  readonly #trimming: SingleFlight;
  /** LSNs that were archived while this process ran, and when; ascending. */
  #archived: readonly ArchivedAt[] = [];
  #trimHeld: readonly TrimHold[] = [];
  #nextVerifyMs = 0;
  /** When leadership has last changed. */
  #leadershipMs: number;

  constructor(parts: TrimProposerParts) {
    this.#parts = parts;
    this.#voters = new VoterAccess(parts);
    this.#trimming = new SingleFlight(parts.jobs);
    const { environment, committed, options } = parts;
    const { archivedLsn } = committed.state;
    this.#leadershipMs = environment.clock.monotonicMs();
    if (archivedLsn > 0) this.#archived = [{ lsn: archivedLsn, atMs: this.#leadershipMs }];
    committed.watch((lsn) => {
      const next = { lsn, atMs: environment.clock.monotonicMs() };
      this.#archived = withArchived(this.#archived, next, options.trimDelayMs);
    });
  }

  /** The reasons why this leader cannot archive or trim; empty on other replicas. */
  get holds(): readonly TrimHold[] {
    return this.#holdsWith(this.#trimHeld);
  }

  /** @param trimHeld the reasons why the log cannot be trimmed to the archived LSN */
  #holdsWith(trimHeld: readonly TrimHold[]): readonly TrimHold[] {
    const { replica, repository, archiver } = this.#parts;
    if (!replica.isLeader || repository === undefined) return [];
    return [...archiver.holds, ...trimHeld];
  }

  /** Call about once a second. */
  tick(): void {
    const { replica, repository, trims } = this.#parts;
    if (!replica.isLeader || repository === undefined) {
      this.#trimHeld = [];
    } else if (trims) {
      void this.#trimming.run(() => this.#trim(repository).catch((error: unknown) => replica.fail(error)));
    }
  }

  onLeadership(): void {
    this.#leadershipMs = this.#parts.environment.clock.monotonicMs();
  }

  /** Trims as far as allowed now; `dryRun` only computes how far. Returns the group's trim point and the holds. */
  async trim(dryRun: boolean): Promise<TrimProposal> {
    const { repository } = this.#parts;
    if (repository === undefined) return { trimPoint: this.#parts.committed.state.trimPoint, holds: this.holds };
    if (dryRun) {
      const { trimPoint, holds } = this.#proposable(repository);
      return { trimPoint, holds: this.#holdsWith(holds) };
    }
    await this.#trimming.run(() => this.#trim(repository));
    return { trimPoint: this.#parts.committed.state.trimPoint, holds: this.holds };
  }

  /** How far the group may trim, by what is known now. */
  #proposable(repository: RepositoryAccess, unverified = this.#unverified(repository.verifiedId)): TrimProposal {
    const { environment, options } = this.#parts;
    const archive = this.#parts.committed.state;
    const nowMs = environment.clock.monotonicMs();
    return proposeTrim({
      archive,
      archived: this.#archived.map(({ lsn, atMs }) => ({ lsn, forMs: nowMs - atMs })),
      marginEntries: options.trimMarginEntries,
      delayMs: options.trimDelayMs,
      unverified,
      bootstrapping: this.#parts.bootstrapHolds.at(nowMs),
      neededUpTo: this.#parts.pressure.isOn ? this.#neededLsn : undefined,
    });
  }

  /**
   * The LSN is capped so that active followers keep the entries that they need. An unreachable follower, which the
   * leader only probes, does not count.
   */
  get #neededLsn(): Lsn {
    const { progress } = this.#parts.replica.raftStatus;
    const following = progress.filter(({ state, recentActive }) => state === 'replicate' && recentActive);
    return asLsn(Math.min(this.#parts.pressure.neededLsn, ...following.map(({ match }) => match)));
  }

  /** Each wait may outdate what was known, so this decides three times: at once, with fresh reports, and after the read-back. */
  async #trim(repository: RepositoryAccess): Promise<void> {
    const { environment, options } = this.#parts;
    const archive = this.#parts.committed.state;
    if (archive.archivedLsn === 0) return;
    const nowMs = environment.clock.monotonicMs();
    const unverified = this.#unverified(repository.verifiedId);
    const { trimPoint, holds } = this.#proposable(repository, unverified);
    const heldBefore = this.#trimHeld;
    // While a failed trim is retried, keep reporting its earlier holds until it succeeds.
    if (trimPoint <= archive.trimPoint) this.#trimHeld = holds;
    if (unverified.length > 0 || nowMs >= this.#nextVerifyMs) {
      this.#nextVerifyMs = nowMs + options.verifyAccessMs;
      this.#parts.agreement.ask(archive.archivedLsn, undefined);
    }
    if (trimPoint <= archive.trimPoint) return;
    let failed = trimHolds.snapshotNotReadable;
    try {
      // Earlier reports may be out of date, so ask again.
      const reports = await this.#voters.ask(repository.verifiedId, archive.archivedLsn);
      // A newer snapshot may have been archived meanwhile. No node has reported on it, so trim at most to `reports.lsn`.
      const relied = this.#parts.committed.state;
      const proposed = this.#proposable(repository, this.#unverified(repository.verifiedId, reports));
      const seenTo = asLsn(Math.min(proposed.trimPoint, reports.lsn));
      // The snapshot may have been lost since it was archived, so verify it again before trimming.
      if (seenTo > relied.trimPoint) await this.#parts.committed.verify(repository, relied);
      // Decide again: a voter may have been added, or a node may have lost its repository, during the verification.
      const decided = this.#proposable(repository, this.#unverified(repository.verifiedId, reports));
      if (this.#parts.committed.state !== relied || seenTo <= relied.trimPoint || decided.trimPoint < seenTo) {
        this.#trimHeld = decided.holds;
        return;
      }
      failed = trimHolds.notCommitted;
      await this.#parts.committed.propose({ ...relied, trimPoint: seenTo });
      this.#trimHeld = [];
    } catch (error) {
      if (this.#parts.signal.aborted) return;
      this.#trimHeld = [failed(messageOf(error))];
      const reason = holdsText(this.#trimHeld);
      // Log each reason once, because the trim is retried about every second.
      if (reason !== holdsText(heldBefore)) environment.logger.warn('Raft log trimming failed', { reason });
    }
  }

  get #earlierReports(): ReportFilter {
    const ledMs = this.#parts.environment.clock.monotonicMs() - this.#leadershipMs;
    return {
      lsn: this.#parts.committed.state.archivedLsn,
      sinceMs: Number.NEGATIVE_INFINITY,
      isAway: ledMs >= silenceMs,
    };
  }

  #unverified(repositoryId: string, reports = this.#earlierReports): readonly ReplicaId[] {
    return this.#voters.unverified(repositoryId, reports);
  }
}
