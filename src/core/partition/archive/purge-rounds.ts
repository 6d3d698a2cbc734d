/**
 * Runs rounds of a purge in the background, one at a time, for as long as callers ask for a higher LSN than has been
 * purged.
 */
import { backoffMs } from '../../../lib/async/backoff.js';
import type { Lsn } from '../../../lib/base/ids.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ArchivingContext } from './archiving-context.js';
import { repositoryProblemOf } from './repository-access.js';

/** A round resolves with the LSN up to which it has purged, and passes each reason for waiting to `report`. */
export type PurgeRound = (lsn: Lsn, report: (waitsFor: string) => void) => Promise<Lsn>;

export class PurgeRounds {
  readonly #parts: ArchivingContext;
  readonly #round: PurgeRound;
  #purgedLsn = -1;
  #waitsFor = '';
  #failures = 0;
  #retryAtMs = 0;
  #inProgress: Promise<void> | undefined;

  constructor(parts: ArchivingContext, round: PurgeRound) {
    this.#parts = parts;
    this.#round = round;
  }

  progress(lsn: Lsn): PurgeProgress {
    const { partitionId, environment, replica, repository } = this.#parts;
    if (lsn <= this.#purgedLsn) return { isDone: true, waitsFor: '' };
    const waits = (text: string): PurgeProgress => ({ isDone: false, waitsFor: `partition ${partitionId} ${text}` });
    if (replica.raftStatus.applied < lsn) return waits(`has yet to apply LSN ${lsn}`);
    const problem = repository?.problem ?? '';
    if (problem !== '') return waits(`waits until the snapshot repository is back: ${problem}`);
    if (this.#inProgress === undefined && environment.clock.monotonicMs() >= this.#retryAtMs)
      this.#inProgress = this.#run(lsn).finally(() => (this.#inProgress = undefined));
    return waits(this.#waitsFor);
  }

  /** Resolves when nothing is in progress any more, after the signal has aborted. */
  async ended(): Promise<void> {
    await this.#inProgress;
  }

  async #run(lsn: Lsn): Promise<void> {
    const { environment, options, signal } = this.#parts;
    const report = (waitsFor: string): void => void (this.#waitsFor = waitsFor);
    try {
      // The cause of a failure stays visible until the next attempt reports progress.
      if (this.#failures === 0) report('is looking through its snapshots');
      this.#purgedLsn = Math.max(this.#purgedLsn, await this.#round(lsn, report));
      this.#failures = 0;
    } catch (error) {
      if (signal.aborted || isLogboomError(error, 'NOT_LEADER') || isLogboomError(error, 'LEADERSHIP_LOST')) return;
      this.#failures += 1;
      const delayMs = backoffMs({ minMs: options.retryMsMin, maxMs: options.retryMsMax }, this.#failures);
      this.#retryAtMs = environment.clock.monotonicMs() + delayMs;
      const problem = repositoryProblemOf(error);
      this.#waitsFor = `could not remove its older snapshots, and tries again: ${problem}`;
      environment.logger.warn('older snapshots could not be purged', { error: problem, retryInMs: delayMs });
    }
  }
}
