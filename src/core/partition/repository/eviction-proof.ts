/**
 * Proves, on any replica, that the archived snapshot may hold the only copy of its segments. This takes what a trim
 * takes: every voter's node can read the snapshot, and it has just been read back. The cluster must also have pinned the
 * repository, and no other history may have written there.
 */
import { orAborted } from '../../../lib/async/abort.js';
import type { Lsn } from '../../../lib/base/ids.js';
import { unlessUnusable } from '../../snapshot/index.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { HistoryGuard } from './history-guard.js';
import type { RepositoryAccess } from '../archive/repository-access.js';
import { silenceMs, VoterAccess } from '../archive/voter-access.js';

export interface EvictionProofParts extends ArchivingContext {
  readonly history: Pick<HistoryGuard, 'verify'>;
}

/** The outcome of an attempt is reused for a while, because a proof takes several listings and many files may be due. */
interface Outcome {
  readonly repositoryId: string;
  readonly lsn: Lsn;
  readonly isProved: boolean;
  readonly untilMs: number;
}

export class EvictionProof {
  readonly #parts: EvictionProofParts;
  #last: Outcome | undefined;

  constructor(parts: EvictionProofParts) {
    this.#parts = parts;
  }

  /** Whether the proof holds for a snapshot of that LSN or a later one. @throws LogboomError if the repository fails */
  async covers(lsn: number, signal: AbortSignal): Promise<boolean> {
    const { repository, environment } = this.#parts;
    if (repository?.isPinned !== true) return false;
    const last = this.#last;
    const isRecent = last?.repositoryId === repository.verifiedId && environment.clock.monotonicMs() < last.untilMs;
    if (isRecent && last.lsn >= lsn) return last.isProved;
    this.#last = await orAborted(this.#prove(repository), signal);
    return this.#last.isProved && this.#last.lsn >= lsn;
  }

  async #prove(repository: RepositoryAccess): Promise<Outcome> {
    const { partitionId, environment, options, committed, signal } = this.#parts;
    const voters = new VoterAccess(this.#parts);
    const { archivedLsn: lsn, manifest } = committed.state;
    const repositoryId = repository.verifiedId;
    const reports = await voters.ask(repositoryId, lsn);
    const archive = repository.archive(partitionId);
    await archive.requireSameRepository({ signal });
    await this.#parts.history.verify(archive, signal);
    const isWhole = (await archive.readBack(manifest, { signal }).catch(unlessUnusable)) !== undefined;
    const isProved = isWhole && repository.isPinned && voters.unverified(repositoryId, reports).length === 0;
    const untilMs = environment.clock.monotonicMs() + (isProved ? options.verifyAccessMs : silenceMs);
    return { repositoryId, lsn, isProved, untilMs };
  }
}
