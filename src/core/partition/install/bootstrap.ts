/**
 * Catches up a replica that needs trimmed entries. This is called a bootstrap. It resumes an interrupted import, or
 * fetches the newest confirmed snapshot that is recent enough. If that is unusable it tries older ones, and finally the
 * leader's own state. It builds a new store beside the current one, and hands it to the replica to install. It retries
 * for as long as the snapshot is needed, and never falls back to an empty state.
 */
import type { BackgroundJobs } from '../../../lib/async/background-jobs.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError, LogboomError, messageOf, type Reason } from '../../../lib/base/errors.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LogStart } from '../../raft/types.js';
import type { ChunkSource, Manifest, ManifestEntry, PartitionArchive, SnapshotProgress } from '../../snapshot/index.js';
import { noRepository } from '../archive/archiver.js';
import type { ArchivingMetrics } from '../common/archiving-metrics.js';
import { bootstrapProblemCode } from './bootstrap-problem.js';
import type { ImportPermits } from './import-permits.js';
import type { SnapshotReceiver } from './snapshot-receiver.js';
import type { RepositoryAccess } from '../archive/repository-access.js';
import type { BootstrapProblemCode, BootstrapStatus } from '../common/types.js';

export interface BootstrapParts {
  readonly partitionId: PartitionId;
  readonly environment: Environment;
  readonly repository: RepositoryAccess | undefined;
  readonly metrics: ArchivingMetrics;
  readonly jobs: BackgroundJobs;
  /** The node's import permits. One is held for the duration of an import. */
  readonly permits: ImportPermits;
  readonly retryMsMin: number;
  readonly retryMsMax: number;
  /**
   * Fetches the segments, and builds a complete, closed, durable store in the staging directory. Resumes an interrupted import.
   * `from` is as for `install`.
   */
  readonly restore: (
    source: ChunkSource,
    manifest: Manifest,
    options: { readonly signal: AbortSignal; readonly onProgress: (progress: SnapshotProgress) => void },
    from?: ReplicaId,
  ) => Promise<void>;
  readonly removeStaging: () => Promise<void>;
  /** Deletes the segments that only an import has needed. Otherwise they stay for the next one. */
  readonly discardSegments: () => Promise<void>;
  /** The LSN of the partially imported snapshot; undefined if there is none. */
  readonly stagedLsn: () => Promise<Lsn | undefined>;
  /** The group's leader, if this replica knows it. */
  readonly leader: () => ReplicaId | undefined;
  /** Returns undefined if the replica's release cannot tell. @throws LogboomError if it does not answer */
  readonly archivedLsnOf: (replica: ReplicaId, signal: AbortSignal) => Promise<Lsn | undefined>;
  /** Requests another replica's state, at `minLsn` or above. @throws LogboomError as `SnapshotReceiver.open` does */
  readonly openPeer: (
    replica: ReplicaId,
    minLsn: Lsn,
    options: {
      readonly signal: AbortSignal;
      readonly onPreparing: (lsn: Lsn, progress: SnapshotProgress) => void;
    },
  ) => Promise<SnapshotReceiver>;
  /** Whether the log still lacks entries that the leader has trimmed. If it does not, the core is notified. */
  readonly isNeeded: (start: LogStart) => boolean;
  /**
   * Installs the staged store. Resolves with false if nothing was installed, for example because the log has caught up.
   * `from` is the replica that sent the state; undefined if it came from the repository.
   */
  readonly install: (start: LogStart, from: ReplicaId | undefined) => Promise<boolean>;
}

/** Attempts on an unavailable repository before another replica is asked for its state. */
const repositoryTries = 3;
/** Consecutive attempts on an unreachable replica whose state is already partially imported. */
const peerTries = 3;
const leaderUnknown = 'the leader of the group is not known';

type Status = Omit<BootstrapStatus, 'problem' | 'problemCode'>;

export class Bootstrap {
  readonly #parts: BootstrapParts;
  #running: Promise<void> | undefined;
  /** The attempt in progress, and the log position that it must reach. */
  #attempting: { readonly start: LogStart; readonly abort: AbortController } | undefined;
  /** A request that arrived while an earlier task was still running. */
  #next: LogStart | undefined;
  #status: BootstrapStatus | undefined;
  /** The reason why the last attempt failed. */
  #problem = '';
  #problemCode: BootstrapProblemCode | undefined;
  /** Attempts that found the repository unavailable, since the bootstrap began. */
  #repositoryFailures = 0;
  /** The replica whose state is partially imported, and the failed attempts to resume since the last progress. */
  #peer: { readonly replica: ReplicaId; failures: number } | undefined;
  /** An earlier process may have left a staging directory, from which a bootstrap can resume. */
  #mayHaveLeftovers = true;

  constructor(parts: BootstrapParts) {
    this.#parts = parts;
  }

  /** Returns undefined if no bootstrap is in progress. */
  get status(): BootstrapStatus | undefined {
    return this.#status;
  }

  /** Whether the last attempt found the disk full, and the next one has fetched nothing yet. */
  get lacksSpace(): boolean {
    return this.#status?.problemCode === 'DISK_FULL' && this.#status.progress === undefined;
  }

  /** Starts a bootstrap, because the leader has trimmed entries that this replica needs. */
  begin(start: LogStart): void {
    if (this.#parts.jobs.signal.aborted) return;
    if (this.#running !== undefined) {
      this.#next = start;
      return;
    }
    this.#track(this.#run(start));
  }

  /** Removes an earlier process's staging directory, once, unless a bootstrap is using it. */
  discardLeftovers(): void {
    if (!this.#mayHaveLeftovers || this.#running !== undefined || this.#parts.jobs.signal.aborted) return;
    this.#track(this.#cleanUp());
  }

  /** Works like `discardLeftovers`, and returns whether no import is left. Does not wait for a running bootstrap. */
  async discardImport(): Promise<boolean> {
    const wasIdle = this.#running === undefined;
    this.discardLeftovers();
    if (wasIdle) await this.#running;
    return !this.#mayHaveLeftovers && this.#running === undefined;
  }

  /**
   * Aborts the current attempt if the replica has caught up from the log meanwhile, because a replica does not campaign
   * during a bootstrap. Must not be called while a store is being installed.
   */
  tick(): void {
    if (this.#attempting === undefined || this.#attempting.abort.signal.aborted) return;
    if (!this.#parts.isNeeded(this.#attempting.start))
      this.#attempting.abort.abort(new Error('the snapshot is no longer needed'));
  }

  /** Runs one task at a time. A failure outside the retried attempts is logged, and the leader must ask again. */
  #track(work: Promise<void>): void {
    const running = work
      .catch((error: unknown) => {
        this.#parts.environment.logger.warn('snapshot installation did not finish cleanly', { error: String(error) });
      })
      .finally(() => {
        this.#running = undefined;
        this.#status = undefined;
        // The import counts as ended even if the replica has stopped, because its partial data is soon removed, or the
        // process exits.
        this.#parts.permits.ended(this.#parts.partitionId);
        const next = this.#next;
        this.#next = undefined;
        if (next !== undefined) this.begin(next);
      });
    this.#running = this.#parts.jobs.track(running);
  }

  async #cleanUp(): Promise<void> {
    await this.#parts.removeStaging();
    this.#parts.permits.ended(this.#parts.partitionId);
    this.#mayHaveLeftovers = false;
  }

  async #run(start: LogStart): Promise<void> {
    const { environment, retryMsMin, retryMsMax, isNeeded, metrics } = this.#parts;
    const { signal } = this.#parts.jobs;
    const { logger, clock } = environment;
    let failures = 0;
    this.#mayHaveLeftovers = true;
    this.#problem = '';
    this.#problemCode = undefined;
    this.#repositoryFailures = 0;
    let isLogged = false;
    while (!signal.aborted && isNeeded(start)) {
      if (!isLogged) {
        logger.info('required Raft entries were trimmed; installing a snapshot', {
          neededLsn: start.lsn,
        });
      }
      isLogged = true;
      const delayMs = backoffMs({ minMs: retryMsMin, maxMs: retryMsMax }, failures + 1);
      const startedMs = clock.monotonicMs();
      this.#show(idle(start));
      const abort = new AbortController();
      this.#attempting = { start, abort };
      try {
        const installed = await this.#attempt(start, AbortSignal.any([signal, abort.signal]));
        if (installed) metrics.bootstrapDone((clock.monotonicMs() - startedMs) / 1000);
        break;
      } catch (error) {
        if (signal.aborted) return;
        if (abort.signal.aborted) continue;
        this.#problem = messageOf(error);
        this.#problemCode = bootstrapProblemCode(error);
        metrics.bootstrapFailed();
        logger.warn('snapshot installation failed; retrying', { error: this.#problem, retryInMs: delayMs });
        if (isLogboomError(error, 'DISK_FULL') && this.#parts.permits.isInTheWay(this.#parts.partitionId)) {
          logger.warn('partial snapshot import discarded to free space for other partitions', {});
          // If the removal fails, the next attempt resumes from the remaining files or removes them.
          await Promise.allSettled([this.#parts.discardSegments(), this.#cleanUp()]);
        }
      } finally {
        this.#attempting = undefined;
      }
      this.#show(idle(start));
      await sleep(clock, delayMs, signal);
      failures += 1;
    }
    if (!signal.aborted) await this.#cleanUp();
  }

  #show(status: Status): void {
    this.#status = { ...status, problem: this.#problem, problemCode: this.#problemCode };
  }

  /** The leader may have trimmed further since the bootstrap began. */
  #neededLsn(start: LogStart): Lsn {
    return asLsn(Math.max(start.lsn, this.#next?.lsn ?? 0));
  }

  async #attempt(start: LogStart, signal: AbortSignal): Promise<boolean> {
    const begun = this.#peer;
    if (begun !== undefined) {
      try {
        return await this.#fromPeer(begun.replica, start, signal);
      } catch (error) {
        if (signal.aborted || !isOfPeer(error)) throw error;
        begun.failures += 1;
        // Retry this peer, which may only be restarting. Switching sources would discard the partial import.
        if (isAbout(error, transientReasons) && begun.failures < peerTries) throw error;
        this.#peer = undefined;
      }
    }
    let failure: unknown;
    try {
      return await this.#fromRepository(start, signal);
    } catch (error) {
      if (signal.aborted || !isAbout(error, noRepositoryReasons)) throw error;
      failure = error;
    }
    // An unavailable repository may recover soon, and using it puts no load on the leader.
    if (isLogboomError(failure, 'REPOSITORY_UNAVAILABLE')) {
      this.#repositoryFailures += 1;
      if (this.#repositoryFailures < repositoryTries) throw failure;
    }
    return this.#fromLeader(failure, start, signal);
  }

  async #fromRepository(start: LogStart, signal: AbortSignal): Promise<boolean> {
    const { repository, partitionId, permits } = this.#parts;
    if (repository === undefined) throw noRepository(partitionId);
    // Throws if the repository is known to be unavailable, before taking a permit that other imports could use.
    const archive = repository.archive(partitionId);
    this.#show({ ...idle(start), isWaiting: true });
    const release = await permits.take(signal);
    try {
      return await this.#fromArchive(archive, start, signal);
    } finally {
      release();
    }
  }

  async #fromArchive(archive: PartitionArchive, start: LogStart, signal: AbortSignal): Promise<boolean> {
    const { partitionId, environment, restore, install, permits } = this.#parts;
    const candidates = await this.#candidates(archive, start, signal);
    // Prefer the partially imported snapshot. Under load there is a newer one after each interruption, so an import
    // that always restarted with the newest might never finish.
    const stagedLsn = await this.#parts.stagedLsn();
    if (stagedLsn !== undefined) permits.begun(partitionId);
    candidates.sort((one, other) => Number(other.lsn === stagedLsn) - Number(one.lsn === stagedLsn));
    let failure: unknown = noSnapshot(partitionId, start.lsn);
    for (const { name, lsn } of candidates) {
      const status = { ...idle(start), snapshotLsn: lsn };
      this.#show(status);
      try {
        const manifest = await archive.readConfirmed(name, { signal });
        await restore(archive, manifest, {
          signal,
          onProgress: (progress) => {
            permits.begun(partitionId);
            this.#show({ ...status, progress });
          },
        });
        environment.logger.info('snapshot imported', { lsn, manifest: name });
        const { term, confState } = manifest;
        return await install({ lsn, term, confState }, undefined);
      } catch (error) {
        if (signal.aborted || !isAbout(error, unusableReasons)) throw error;
        environment.logger.warn('a snapshot cannot be used; looking for another', {
          manifest: name,
          error: String(error),
        });
        failure = error;
      }
    }
    throw failure;
  }

  /**
   * Returns the snapshots that are recent enough and in the leader's history. After a rollback or beside a clone, the
   * repository has others too, and the leader may need this replica for the quorum with which it finds that out.
   */
  async #candidates(archive: PartitionArchive, start: LogStart, signal: AbortSignal): Promise<ManifestEntry[]> {
    const candidates = await archive.candidates(this.#neededLsn(start), { signal });
    const requested = candidates.filter(({ lsn, term }) => lsn === start.lsn && term === start.term);
    if (requested.length === candidates.length) return requested;
    try {
      const archivedLsn = (await this.#archivedLsnOfLeader(signal)) ?? Infinity;
      return candidates.filter((candidate) => candidate.lsn <= archivedLsn || requested.includes(candidate));
    } catch (error) {
      if (signal.aborted || !isLogboomError(error) || requested.length === 0) throw error;
      return requested;
    }
  }

  #archivedLsnOfLeader(signal: AbortSignal): Promise<Lsn | undefined> {
    const leader = this.#parts.leader();
    if (leader === undefined)
      throw new LogboomError('NOT_LEADER', leaderUnknown, { facts: { leader_reason: 'NO_LEADER' } });
    return this.#parts.archivedLsnOf(leader, signal);
  }

  /** @param failure the error from the repository */
  async #fromLeader(failure: unknown, start: LogStart, signal: AbortSignal): Promise<boolean> {
    const leader = this.#parts.leader();
    if (leader === undefined) throw nothingThere(failure, 'NO_LEADER', leaderUnknown);
    try {
      return await this.#fromPeer(leader, start, signal);
    } catch (error) {
      if (signal.aborted || !isOfPeer(error)) throw error;
      throw nothingThere(failure, error.reason, `from the leader, replica ${leader}: ${messageOf(error)}`);
    }
  }

  async #fromPeer(replica: ReplicaId, start: LogStart, signal: AbortSignal): Promise<boolean> {
    const { openPeer, restore, install, environment, permits, partitionId } = this.#parts;
    const status = { ...idle(start), fromReplica: replica };
    this.#show({ ...status, isPreparing: true });
    const peer = await openPeer(replica, this.#neededLsn(start), {
      signal,
      onPreparing: (lsn, progress) =>
        this.#show({ ...status, isPreparing: true, snapshotLsn: lsn === 0 ? undefined : lsn, progress }),
    });
    const { lsn, term, confState } = peer.manifest;
    this.#show({ ...status, snapshotLsn: lsn, isWaiting: true });
    // Take the permit only once the offer is ready, so that it is not held while the sender serves other nodes.
    const release = await this.#permitFor(peer, signal);
    const ended = new AbortController();
    // Requests for segments do not keep the offer alive, so send keepalives. Their errors are ignored: if the offer is
    // lost, the first chunk request fails.
    if (peer.manifest.segments.length > 0) peer.keepAlive(AbortSignal.any([signal, ended.signal])).catch(() => {});
    try {
      this.#show({ ...status, snapshotLsn: lsn });
      await restore(
        peer,
        peer.manifest,
        {
          signal,
          onProgress: (progress) => {
            permits.begun(partitionId);
            this.#peer = { replica, failures: 0 };
            this.#show({ ...status, snapshotLsn: lsn, progress });
          },
        },
        replica,
      );
      environment.logger.info('state imported from another replica', { lsn, replica });
      const isInstalled = await install({ lsn, term, confState }, replica);
      // Close only after installing: if the last small write fails, the next attempt can resume from the same state.
      void peer.close();
      this.#peer = undefined;
      return isInstalled;
    } finally {
      ended.abort();
      release();
    }
  }

  /** Keeps the sender's offer alive while waiting for a permit. Rejects if the sender releases the offer meanwhile. */
  async #permitFor(peer: SnapshotReceiver, signal: AbortSignal): Promise<() => void> {
    const lost = new AbortController();
    const taken = new AbortController();
    peer.keepAlive(AbortSignal.any([signal, taken.signal])).catch((error: unknown) => lost.abort(error));
    try {
      return await this.#parts.permits.take(AbortSignal.any([signal, lost.signal]));
    } finally {
      taken.abort();
    }
  }
}

const idle = ({ lsn }: LogStart): Status => ({
  neededLsn: lsn,
  snapshotLsn: undefined,
  progress: undefined,
  fromReplica: undefined,
  isPreparing: false,
  isWaiting: false,
});

/** This snapshot is unusable, but another one may be intact. */
const unusableReasons: readonly Reason[] = ['SNAPSHOT_CORRUPT', 'SNAPSHOT_NOT_FOUND', 'SNAPSHOT_VERSION_UNSUPPORTED'];
/** The repository has no usable snapshot, or cannot be accessed. */
const noRepositoryReasons: readonly Reason[] = [
  'REPOSITORY_MISMATCH',
  'HISTORY_DIVERGED',
  ...unusableReasons,
  'REPOSITORY_NOT_CONFIGURED',
  'REPOSITORY_UNAVAILABLE',
  'REPOSITORY_REFUSED',
];
/** The other replica cannot be reached now. */
const transientReasons: readonly Reason[] = [
  'NODE_UNREACHABLE',
  'DEADLINE_EXCEEDED',
  'LINK_CORRUPT',
  'QUEUE_FULL',
  'SHUTTING_DOWN',
];
/** Failures of this replica. All other reasons are attributed to the sending replica. */
const ownReasons: readonly Reason[] = ['DISK_FULL', 'STATE_STORE_FAILED', 'PARTITION_STOPPED'];

const isAbout = (error: unknown, reasons: readonly Reason[]): boolean =>
  isLogboomError(error) && reasons.includes(error.reason);

const isOfPeer = (error: unknown): error is LogboomError => isLogboomError(error) && !ownReasons.includes(error.reason);

function nothingThere(
  repositoryFailure: unknown,
  leaderReason: Reason | 'NO_LEADER',
  peerProblem: string,
): LogboomError {
  const reason = isLogboomError(repositoryFailure) ? repositoryFailure.reason : 'SNAPSHOT_NOT_FOUND';
  return new LogboomError(reason, `${messageOf(repositoryFailure)}; ${peerProblem}`, {
    facts: { leader_reason: leaderReason },
    cause: repositoryFailure,
  });
}

function noSnapshot(partition: PartitionId, lsn: Lsn): LogboomError {
  return new LogboomError(
    'SNAPSHOT_NOT_FOUND',
    `partition ${partition} has trimmed its Raft log up to LSN ${lsn}, and the repository has no snapshot of ` +
      'that LSN or a later one: take one with "logboom snapshot create", and check that all nodes use the same ' +
      'repository',
    { facts: { partition, lsn } },
  );
}
