/**
 * Takes the snapshots of one partition, on its leader, and has them confirmed. A snapshot counts as archived only after
 * all of these steps:
 *
 * 1. Its chunks and segments are stored, and then its manifest. A segment is stored once, and is read back then.
 * 2. The manifest is read back, and its chunks and its audited segments are found in the repository.
 * 3. A quorum of replicas reports the leader's state hash at the snapshot's LSN.
 * 4. A confirmation is stored beside the manifest. No replica installs a snapshot without one.
 * 5. The group commits the new archived LSN.
 *
 * Only then may the trim point advance (trim-proposer.ts). A failure at any step leaves a manifest that no trim relies
 * on.
 */
import { linkAbort } from '../../../lib/async/abort.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError, LogboomError, messageOf } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import type { SealedSummary } from '../../../lib/base/state-machine.js';
import type { ArchiveState } from '../common/archive-state.js';
import { isFencing } from '../common/state-errors.js';
import { trimHolds, type TrimHold } from '../common/trim-holds.js';
import type { SnapshotInProgress } from '../common/types.js';
import type { ArchivingContext, RepositoryGuards } from './archiving-context.js';
import type { GarbageCollection } from './garbage-collection.js';
import type { SnapshotSchedule } from './snapshot-schedule.js';

export interface ArchiverParts extends ArchivingContext {
  readonly guards: RepositoryGuards;
  readonly schedule: SnapshotSchedule;
  readonly collection: Pick<GarbageCollection, 'tick' | 'job'>;
}

export class Archiver {
  readonly #parts: ArchiverParts;
  #job: { readonly done: Promise<ArchiveState>; readonly abort: AbortController } | undefined;
  #inProgress: SnapshotInProgress | undefined;
  /** Whether the job has asked for its checkpoint, so that it lacks the appends that are acknowledged from now on. */
  #hasAskedForCheckpoint = false;
  /**
   * The number of `snapshotOfLive` calls that wait for the current job. The next snapshot must satisfy them, whichever
   * caller begins it.
   */
  #waitingForLive = 0;
  #failure: { readonly message: string; readonly count: number; readonly retryAtMs: number } | undefined;

  constructor(parts: ArchiverParts) {
    this.#parts = parts;
  }

  /** Whether a snapshot is in progress or waits for a slot. */
  get isBusy(): boolean {
    return this.#job !== undefined;
  }

  get inProgress(): SnapshotInProgress | undefined {
    return this.#inProgress;
  }

  /** Error message of the last snapshot; empty if it did not fail. */
  get lastFailure(): string {
    return this.#failure?.message ?? '';
  }

  /** The reasons why no snapshot can be archived now. */
  get holds(): readonly TrimHold[] {
    const problem = this.#parts.repository?.problem ?? '';
    const holds = problem === '' ? [] : [trimHolds.repositoryProblem(problem)];
    if (this.#failure !== undefined) holds.push(trimHolds.snapshotFailed(this.#failure.message));
    else if (this.#inProgress !== undefined && this.#parts.committed.state.archivedLsn === 0)
      holds.push(trimHolds.snapshotUnderWay);
    return holds;
  }

  /** Call about once a second. */
  tick(): void {
    const { replica, repository, options, schedule } = this.#parts;
    if (!replica.isLeader || repository === undefined) return this.#job?.abort.abort(notLeading());
    if (this.#job !== undefined || !options.automatic || this.#waitsToRetry) return;
    if (schedule.isDue) void this.snapshot().catch(() => {});
  }

  onLeadership(): void {
    this.#parts.schedule.onLeadership();
    if (!this.#parts.replica.isLeader) this.#job?.abort.abort(notLeading());
  }

  /** Resolves when the snapshot in progress has succeeded or failed. */
  async settled(): Promise<void> {
    await this.#job?.done.catch(() => {});
  }

  /**
   * Returns a confirmed snapshot of all that was committed before this call. A restore relies on that, so the call
   * joins only a snapshot whose checkpoint is yet to come, and takes another after an older one.
   *
   * @throws LogboomError NOT_LEADER, LEADERSHIP_LOST, REPOSITORY_UNAVAILABLE, STATE_DIVERGED, SNAPSHOT_NOT_CONFIRMED,
   * ...
   */
  async snapshot(): Promise<ArchiveState> {
    const { repository, collection, signal } = this.#parts;
    // The commit LSN cannot tell whether a job is older: a deposed leader may not know of its successor's entries.
    const older = this.#hasAskedForCheckpoint ? this.#job : undefined;
    while (this.#job !== undefined) {
      if (this.#job.abort.signal.aborted) {
        // This job was aborted when an earlier leadership ended. Wait for it to finish, then start a new one.
        await this.#job.done.catch(() => {});
      } else {
        if (this.#job !== older) return this.#job.done;
        await older.done;
        // Start garbage collection now if it is due. It deletes nothing during a snapshot, so back-to-back snapshots
        // would starve it.
        if (repository !== undefined && !signal.aborted) collection.tick(repository, this.isBusy);
      }
    }
    return this.#begin();
  }

  /** Takes a snapshot that begins after this call, and has no batch that was deleted or sealed before. @throws as `snapshot` does */
  async snapshotOfLive(): Promise<ArchiveState> {
    this.#waitingForLive += 1;
    await this.#job?.done.catch(() => {});
    const done = this.#job?.done ?? this.#begin();
    this.#waitingForLive -= 1;
    return done;
  }

  /** Begins a snapshot even if automatic snapshots are off, unless one is in progress or has just failed. */
  demand(): void {
    if (this.#job === undefined && !this.#waitsToRetry) void this.#begin().catch(() => {});
  }

  #begin(): Promise<ArchiveState> {
    const abort = new AbortController();
    const either = new AbortController();
    linkAbort(either, abort.signal);
    const unlink = linkAbort(either, this.#parts.signal);
    const running = this.#run(either.signal, this.#waitingForLive > 0).finally(() => {
      unlink();
      this.#job = undefined;
      this.#inProgress = undefined;
      this.#hasAskedForCheckpoint = false;
    });
    const done = this.#parts.jobs.track(running);
    this.#job = { done, abort };
    return done;
  }

  get #waitsToRetry(): boolean {
    return this.#failure !== undefined && this.#parts.environment.clock.monotonicMs() < this.#failure.retryAtMs;
  }

  async #run(signal: AbortSignal, isOnlyLive: boolean): Promise<ArchiveState> {
    const { environment, replica, metrics, throttle, schedule } = this.#parts;
    const ended = throttle.begin(() => (isOnlyLive ? Number.POSITIVE_INFINITY : schedule.owedBytes));
    const startedMs = environment.clock.monotonicMs();
    this.#inProgress = { lsn: undefined, progress: undefined };
    schedule.onBegun();
    try {
      const archived = await this.#archiveState(signal, isOnlyLive || schedule.wantsOnlyLive);
      this.#failure = undefined;
      metrics.snapshotDone((environment.clock.monotonicMs() - startedMs) / 1000);
      return archived;
    } catch (error) {
      if (signal.aborted || isLogboomError(error, 'NOT_LEADER') || isLogboomError(error, 'LEADERSHIP_LOST'))
        throw error;
      this.#failed(error);
      if (isFencing(error)) replica.fail(error);
      throw error;
    } finally {
      ended();
    }
  }

  #failed(error: unknown): void {
    const { environment, options, metrics, jitter } = this.#parts;
    const count = (this.#failure?.count ?? 0) + 1;
    const delayMs = backoffMs({ minMs: options.retryMsMin, maxMs: options.retryMsMax }, count);
    const message = messageOf(error);
    this.#failure = { message, count, retryAtMs: environment.clock.monotonicMs() + delayMs * jitter };
    metrics.snapshotFailed();
    environment.logger.warn('snapshot failed; the Raft log is not trimmed', {
      error: message,
      attempts: count,
      retryInMs: delayMs,
    });
  }

  async #archiveState(signal: AbortSignal, isOnlyLive: boolean): Promise<ArchiveState> {
    const { replica, repository, options, environment, metrics, throttle, committed } = this.#parts;
    const { nodeId, softwareVersion, machine, segments, commands, guards } = this.#parts;
    if (repository === undefined) throw noRepository(this.#parts.partitionId);
    let archive = repository.archive(this.#parts.partitionId);
    // A partition's snapshot does not overlap its garbage collection. Wait before taking a slot, so that no other
    // partition waits too.
    await this.#parts.collection.job.running;
    const release = await repository.takeSlot(signal);
    const unpin = segments.files.pin(replica.raftStatus.applied);
    try {
      await archive.requireSameRepository({ signal });
      this.#hasAskedForCheckpoint = true;
      let sealed: SealedSummary | undefined;
      const checkpoint = await commands.checkpoint(() => {
        if (repository.pin?.mayClaim === true) sealed = machine.sealedSummary?.(committed.state.archivedLsn);
      });
      const { state, lsn, term, confState } = checkpoint;
      this.#inProgress = { lsn, progress: undefined };
      let name: string;
      let hasDeadRecords: boolean;
      try {
        // A node that has just started may have learned only now which repository and prefix are the cluster's.
        archive = repository.archive(this.#parts.partitionId);
        await guards.history.claim(archive, signal);
        const written = await archive.write({
          state,
          view: await machine.logicalView(state),
          facts: {
            lsn,
            term,
            confState,
            stateHash: state.stateHash,
            replicaId: replica.replicaId,
            nodeId,
            softwareVersion,
          },
          loadSegment: (segment, loading) => segments.load(segment, loading),
          hasFile: (segment) => segments.files.takesSpace(segment),
          loadFromBeforeFork: (segment, loading) => guards.archivedSegments.loadFromBeforeFork(segment, loading),
          onAbsent: (ids) => guards.archivedSegments.noteAbsent(ids),
          remoteLsn: committed.remoteLsn,
          isFirst: committed.state.archivedLsn === 0,
          signal,
          bytesPerSecondMax: options.bytesPerSecondMax,
          share: () => throttle.share,
          // Reuse only the archived snapshot: an unconfirmed one may come from a diverged replica.
          mayReuse: (name) => name === committed.state.manifest,
          isOnlyLive,
          sealed,
          onProgress: (progress) => (this.#inProgress = { lsn, progress }),
        });
        ({ name, hasDeadRecords } = written);
        metrics.uploaded(written.uploadedBytes, written.reusedBytes);
        environment.logger.info('snapshot written', {
          lsn,
          uploadedBytes: written.uploadedBytes,
          reusedBytes: written.reusedBytes,
          manifest: name,
        });
      } finally {
        await state.close();
      }
      const manifest = await archive.readBack(name, { signal });
      await archive.requireSameRepository({ signal });
      await this.#parts.agreement.confirmState(lsn, signal);
      // Confirm before committing the archived LSN, so that a confirmed snapshot covers every trimmed entry.
      await archive.confirm(manifest, name, { signal });
      // A mount that has vanished since the last check has not got the confirmation.
      await archive.requireSameRepository({ signal });
      signal.throwIfAborted();
      // This is the `archive` entry. It has been applied here when the call resolves.
      await committed.propose({ archivedLsn: lsn, manifest: name, trimPoint: committed.state.trimPoint });
      this.#parts.schedule.onArchived(hasDeadRecords);
      repository.noteArchived(this.#parts.partitionId, true);
      committed.onRead?.(name, manifest);
      // Ask the other replicas now whether they can read the snapshot, so that the next trim check has their reports.
      this.#parts.agreement.ask(lsn, undefined);
      return committed.state;
    } finally {
      unpin();
      release();
    }
  }
}

function notLeading(): LogboomError {
  return new LogboomError('NOT_LEADER', "this replica is no longer the partition's leader", { retryAfterMs: 100 });
}

export function noRepository(partition: PartitionId): LogboomError {
  return new LogboomError(
    'REPOSITORY_NOT_CONFIGURED',
    'no snapshot repository is configured: set snapshots.repository on every node, to the same shared location',
    { facts: { partition } },
  );
}
