/**
 * Removes from the repository the data that a partition had hidden (logically deleted) up to an LSN.
 * src/core/snapshot/gc/sweep.ts shows why this needs no grace period. The log is trimmed by the same mechanism as for a
 * disk that is running out of space.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { asLsn, type Lsn } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { PurgeProgress, VersionsProgress } from '../../../lib/base/ports/purge.js';
import { needsSweep, removeOldVersions, sweep, takeInventory } from '../../snapshot/index.js';
import type { Archiving } from '../archive/archiving.js';
import { repositoryProblemOf, type RepositoryAccess } from '../archive/repository-access.js';
import { leadershipLost } from '../common/errors.js';
import { holdsText } from '../common/trim-holds.js';
import type { ReplicaStatus } from '../common/types.js';
import { noRepository } from '../archive/archiver.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import type { RepositoryUpkeep } from './upkeep.js';

export interface ArchivePurgeParts extends ArchivingContext {
  readonly archiving: Pick<Archiving, 'archiver' | 'trimProposer' | 'pressure'>;
  readonly upkeep: Pick<RepositoryUpkeep, 'history' | 'archivedSegments'>;
  /** Starts a flush of the store, and trims the log as far as is safe. */
  readonly flushAndTrim: () => void;
}

const pollEveryMs = 250;

/**
 * Describes the setting that an operator must change before this replica's log can be trimmed at all; undefined if
 * there is none.
 */
export function trimObstacle({ partitionId, trimHolds }: ReplicaStatus): string | undefined {
  const has = (code: string): boolean => trimHolds.some((hold) => hold.code === code);
  const keeps = `partition ${partitionId} keeps its whole Raft log`;
  if (has('MODE_NONE')) return `${keeps}, because trim.mode is none: set it to auto on every node, and restart them`;
  if (!has('NO_REPOSITORY') && !has('SECOND_NODE')) return undefined;
  return `${keeps}, because a cluster trims only to snapshots: set snapshots.repository on every node, and trim.mode to auto`;
}

export class ArchivePurge {
  readonly #parts: ArchivePurgeParts;
  readonly #ofLeader: PurgeRounds;
  readonly #ofLateUploads: PurgeRounds;
  readonly #ofVersions: PurgeRounds;
  /** The result of the last round of `#ofVersions`. */
  #remains = '';
  /** A sweep finds out whether the cluster was restored, which spares most erasures a round of `#ofVersions`. */
  #mayBeRestored = true;

  constructor(parts: ArchivePurgeParts) {
    this.#parts = parts;
    this.#ofLeader = new PurgeRounds(parts, (_, report) => this.#replaceSnapshots(report));
    this.#ofLateUploads = new PurgeRounds(parts, (lsn, report) => this.#sweepAgain(lsn, report));
    this.#ofVersions = new PurgeRounds(parts, (lsn, report) => this.#removeVersions(lsn, report));
  }

  /** See `PartitionReplica.purgeArchive`. */
  onLeader(lsn: Lsn, status: ReplicaStatus): PurgeProgress {
    const { partitionId, replica, repository, trims } = this.#parts;
    const waits = (waitsFor: string): PurgeProgress => ({ isDone: false, waitsFor });
    if (!replica.isLeader) return waits(`partition ${partitionId} waits for its leader`);
    const progress = repository === undefined ? undefined : this.#ofLeader.progress(lsn);
    if (progress?.isDone === false) return progress;
    const isTrimmed = (trims ? status.groupTrimPoint : status.trimPoint) >= lsn;
    if (isTrimmed) return { isDone: true, waitsFor: '' };
    const obstacle = trimObstacle(status);
    if (obstacle === undefined) this.#parts.flushAndTrim();
    return waits(obstacle ?? `partition ${partitionId} is flushing its state store`);
  }

  /**
   * A deposed leader may have uploaded an older state after its successor scanned the repository. A replica starts no
   * such upload once it has applied the LSN, so each replica then scans the repository itself.
   */
  onReplica(lsn: Lsn): PurgeProgress {
    return this.#parts.repository === undefined ? { isDone: true, waitsFor: '' } : this.#ofLateUploads.progress(lsn);
  }

  /** See `PartitionReplica.purgeVersions`. */
  ofVersions(lsn: Lsn): VersionsProgress {
    const { repository, partitionId } = this.#parts;
    const hasNone =
      repository === undefined ||
      (repository.problem === '' &&
        !this.#mayBeRestored &&
        repository.inherited(partitionId).length === 0 &&
        repository.archive(partitionId).tools.store.oldVersions === undefined);
    if (hasNone) return { isDone: true, waitsFor: '', remains: '' };
    return { ...this.#ofVersions.progress(lsn), remains: this.#remains };
  }

  async #replaceSnapshots(report: (waitsFor: string) => void): Promise<Lsn> {
    const { partitionId, replica, committed, trims, signal } = this.#parts;
    const { archiver, trimProposer, pressure } = this.#parts.archiving;
    // A snapshot that begins from now on contains no data that was logically deleted up to this LSN.
    const purgedLsn = replica.raftStatus.applied;
    await archiver.settled();
    const archive = this.#repository.archive(partitionId);
    const inventory = await takeInventory(archive, { signal });
    // If the node trims without snapshots and has never taken one, avoid taking one now: it would only make a second
    // copy of the records.
    const isUnused = !trims && committed.state.archivedLsn === 0;
    if (isUnused && !(await needsSweep(archive, inventory, { keptLsn: asLsn(Number.MAX_SAFE_INTEGER), signal })))
      return purgedLsn;
    if (archiver.lastFailure === '') report('is taking a snapshot');
    const archived = await archiver.snapshotOfLive();
    const { archivedLsn } = archived;
    while (trims && committed.state.trimPoint < archivedLsn) {
      if (!replica.isLeader) throw leadershipLost();
      pressure.onAsked(archivedLsn, true);
      const holds = trimProposer.holds.filter(({ code }) => code !== 'DELAY' && code !== 'MARGIN');
      report(holds.length === 0 ? 'is trimming its Raft log' : `cannot trim its Raft log yet: ${holdsText(holds)}`);
      await this.#pause();
    }
    await this.#parts.upkeep.history.awaitNoObjection(archive, report);
    report('is deleting its older snapshots');
    const manifest = await committed.verify(this.#repository, archived);
    await sweep(archive, inventory, { keptLsn: archivedLsn, signal }, manifest);
    return purgedLsn;
  }

  async #sweepAgain(lsn: Lsn, report: (waitsFor: string) => void): Promise<Lsn> {
    const { partitionId, replica, committed, upkeep, signal } = this.#parts;
    const { archiver, pressure } = this.#parts.archiving;
    // A repair that began before the segment was retired may store its old bytes again.
    await upkeep.archivedSegments.repairs.running;
    await archiver.settled();
    const archive = this.#repository.archive(partitionId);
    const inventory = await takeInventory(archive, { signal });
    this.#mayBeRestored &&= await archive.hasRestorePlan(signal);
    const rule = { keptLsn: lsn, signal };
    if (!(await needsSweep(archive, inventory, rule))) return lsn;
    report('waits for its leader to take a snapshot');
    await replica.awaitLinearizable(signal);
    const afterInventory = asLsn(Math.max(lsn, replica.raftStatus.applied) + 1);
    while (committed.state.archivedLsn < afterInventory) {
      pressure.askToPurge(afterInventory);
      await this.#pause();
    }
    await this.#parts.upkeep.history.verify(archive, signal);
    await sweep(archive, inventory, rule, await archive.readBack(committed.state.manifest, { signal }));
    return lsn;
  }

  async #removeVersions(lsn: Lsn, report: (waitsFor: string) => void): Promise<Lsn> {
    const { partitionId, committed, signal } = this.#parts;
    report('is deleting the old versions of its objects');
    const archive = this.#repository.archive(partitionId);
    const { archivedLsn, manifest } = committed.state;
    const archived = archivedLsn === 0 ? undefined : await archive.read(manifest, { signal });
    await this.#parts.upkeep.history.verify(archive, signal);
    const hasVersions = archive.tools.store.oldVersions !== undefined;
    const ofVersions = hasVersions ? await removeOldVersions(archive, { keptLsn: lsn, signal }, archived) : '';
    this.#remains = [ofVersions, ...(await this.#inLeftHistories()), await this.#inRestoreSource()].join(' ').trim();
    return lsn;
  }

  /** Another copy of the cluster may use a history that this one has left, so a purge only names it. */
  async #inLeftHistories(): Promise<string[]> {
    const { partitionId, signal } = this.#parts;
    const sentences: string[] = [];
    for (const left of this.#repository.inherited(partitionId)) {
      const { chunks, segments } = await takeInventory(left, { signal });
      if (chunks.length + segments.length === 0) continue;
      sentences.push(
        `The history ${left.clusterId}/ in ${left.tools.store.description}, from which this cluster has forked, may have the ` +
          'records. Check whether a copy uses it: if so, erase them there, and otherwise delete that prefix.',
      );
    }
    return sentences;
  }

  /** The cluster from which this one was restored may still run, so a purge only names its prefix. */
  async #inRestoreSource(): Promise<string> {
    const { partitionId, signal } = this.#parts;
    const first = this.#repository.inherited(partitionId).at(-1) ?? this.#repository.archive(partitionId);
    try {
      const source = await first.remainingRestoreSource(signal);
      if (source === undefined) return '';
      return (
        `The prefix ${source}/ in ${first.tools.store.description}, from which this cluster was restored, may have the ` +
        'records, as may those from which it was itself restored or forked. Check that no cluster uses them, and delete them when this ' +
        'one has a snapshot of every partition.'
      );
    } catch (error) {
      // A damaged plan must not keep an erasure open for ever.
      if (!isLogboomError(error) || error.retryable || signal.aborted) throw error;
      return `The cluster from which this one was restored may have the records, and cannot be checked: ${error.message}`;
    }
  }

  get #repository(): RepositoryAccess {
    const { repository, partitionId } = this.#parts;
    if (repository === undefined) throw noRepository(partitionId);
    return repository;
  }

  async #pause(): Promise<void> {
    const { environment, signal } = this.#parts;
    await sleep(environment.clock, pollEveryMs, signal);
    signal.throwIfAborted();
  }
}

/** A round resolves with the LSN up to which it has purged, and passes each reason for waiting to `report`. */
type PurgeRound = (lsn: Lsn, report: (waitsFor: string) => void) => Promise<Lsn>;

/** Runs rounds of a purge in the background, one at a time, for as long as callers ask for a higher LSN than has been purged. */
class PurgeRounds {
  readonly #parts: ArchivingContext;
  readonly #job: SingleFlight;
  readonly #round: PurgeRound;
  #purgedLsn = -1;
  #waitsFor = '';
  #failures = 0;
  #retryAtMs = 0;

  constructor(parts: ArchivingContext, round: PurgeRound) {
    this.#parts = parts;
    this.#job = new SingleFlight(parts.jobs);
    this.#round = round;
  }

  progress(lsn: Lsn): PurgeProgress {
    const { partitionId, environment, replica, repository } = this.#parts;
    if (lsn <= this.#purgedLsn) return { isDone: true, waitsFor: '' };
    const waits = (text: string): PurgeProgress => ({ isDone: false, waitsFor: `partition ${partitionId} ${text}` });
    if (replica.raftStatus.applied < lsn) return waits(`has yet to apply LSN ${lsn}`);
    const problem = repository?.problem ?? '';
    if (problem !== '') return waits(`waits until the snapshot repository is back: ${problem}`);
    if (!this.#job.isRunning && environment.clock.monotonicMs() >= this.#retryAtMs)
      void this.#job.run(() => this.#run(lsn));
    return waits(this.#waitsFor);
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
