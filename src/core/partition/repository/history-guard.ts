/**
 * Notices that another copy of the cluster has used this partition's prefix of the repository (safety rule "A prefix
 * holds one history"). docs/internals/safety.md shows why a failover is never taken for one.
 *
 * A claim is first committed to the log and then stored with put-if-absent. The next one is proposed only after this
 * one was found stored. So a stored claim that the log does not know comes from another history.
 */
import { SingleFlight } from '../../../lib/async/background-jobs.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import {
  hasRemoteSegments,
  unlessUnusable,
  type Claim,
  type PartitionArchive,
  type StoredClaim,
} from '../../snapshot/index.js';
import {
  checkpointsKept,
  checkpointsKey,
  claimKey,
  decodeCheckpoints,
  decodeOwnClaim,
} from '../common/archive-state.js';
import { leadershipLost } from '../common/errors.js';
import type { ArchivingContext } from '../archive/archiving-context.js';
import { historyDiverged } from '../archive/repository-access.js';

/** A new leader checks at once and claims after this pause, in which another partition may find the cluster to be a copy. */
const claimAfterMs = 1000;
/** A leader looks this often for a later claim, and for its archived snapshot. A quiesced one is ticked only twice a minute. */
const lookEveryMs = 20_000;
/** A running original has objected within this time after the start of its clone. */
const objectionWithinMs = 45_000;
const purgePollMs = 5000;

export class HistoryGuard {
  readonly #parts: ArchivingContext;
  readonly #job: SingleFlight;
  readonly #claiming = new Semaphore(1);
  readonly #startedMs: number;
  /** Where the log ended when this process started; 0 for a new replica. */
  readonly #startLsn: number;
  /** On a copied data directory, the number of the last claim that it shares with its original. */
  #sharedClaim: number | undefined;
  /** The archive in which this replica has found its claim, since it last became leader. */
  #held: PartitionArchive | undefined;
  /** The manifest that was archived when this process first checked as leader. */
  #inherited: string | undefined;
  /** This replica's objection, which it withdraws when the cluster has its snapshot elsewhere. */
  #objection: { readonly archive: PartitionArchive; readonly object: string; readonly lsn: number } | undefined;
  /** When this replica first saw each objection of another copy. */
  readonly #objectedMs = new Map<string, number>();
  #nextMs = 0;

  constructor(parts: ArchivingContext) {
    this.#parts = parts;
    this.#job = new SingleFlight(parts.jobs);
    this.#startLsn = parts.log.lastLsn;
    this.#startedMs = parts.environment.clock.monotonicMs();
  }

  /** Call about once a second. */
  tick(): void {
    const { partitionId, environment, replica, repository } = this.#parts;
    if (this.#isCopy && replica.lsns.applied >= this.#startLsn) this.#sharedClaim ??= this.#own.number;
    if (!replica.isLeader || this.#job.isRunning || repository?.pin?.isKnown !== true) return;
    if (repository.problem !== '') return;
    const nowMs = environment.clock.monotonicMs();
    const archive = repository.archive(partitionId);
    if (nowMs < this.#nextMs && (this.#held ?? archive) === archive) return;
    this.#nextMs = nowMs + lookEveryMs;
    this.#job.start(
      () => (this.#held === archive ? this.#look(archive) : this.#takeOver(archive)),
      (error) => {
        if (!isLogboomError(error)) return replica.fail(error);
        environment.logger.debug('the claim on the snapshot repository was not checked', { error });
      },
    );
  }

  onLeadership(): void {
    this.#held = undefined;
    this.#nextMs = 0;
  }

  /**
   * Checks, on any replica, that no other history has written here. Call it before anything is deleted.
   *
   * @throws LogboomError HISTORY_DIVERGED; the errors of the repository and of a linearizable read
   */
  async verify(archive: PartitionArchive, signal: AbortSignal): Promise<void> {
    if (this.#isGuarded) await this.#check(archive, signal);
  }

  /**
   * Makes a new claim, on the leader. Call it after a snapshot's checkpoint and before its first upload: a copy that
   * knows the claim then has the snapshot in its history, and any other copy is noticed.
   *
   * @throws LogboomError as `verify`, and NOT_LEADER, LEADERSHIP_LOST
   */
  async claim(archive: PartitionArchive, signal: AbortSignal): Promise<void> {
    if (!this.#isGuarded) return;
    const release = await this.#claiming.acquire(1, signal);
    try {
      this.#inherited ??= this.#parts.committed.state.manifest;
      if (this.#isCopy) await this.#objectForOriginal(archive, signal);
      let { number } = await this.#settle(archive, signal);
      if (this.#parts.repository?.pin?.mayClaim === true) {
        // An earlier proposal with an unknown outcome may take the number first.
        const token = archive.claims.newToken();
        while (this.#own.token !== token) {
          signal.throwIfAborted();
          await this.#parts.commands.propose({ type: 'claim', number: number + 1, token });
          ({ number } = await this.#settle(archive, signal));
        }
        // A bucket may refuse deletions, and old claims do no harm.
        await archive.claims.deleteBelow(number, { signal }).catch(unlessOperational);
      }
      this.#held = archive;
    } finally {
      release();
    }
  }

  /**
   * Waits, on the leader, until a purge may delete without a grace period. The clone of a running node looks like that
   * node after a crash, until the original has seen the clone's claim and has objected.
   *
   * @throws LogboomError as `claim`
   */
  async awaitNoObjection(archive: PartitionArchive, report: (waitsFor: string) => void): Promise<void> {
    if (!this.#isGuarded) return;
    const { partitionId, environment, replica, repository, signal } = this.#parts;
    const earliestMs = (await this.#hasInheritedOnlyCopies(archive)) ? this.#startedMs + objectionWithinMs : 0;
    for (;;) {
      // After a fork, the objects here are the other copy's, so the purge begins again as it does under a new leader.
      const hasForked = repository?.archive(partitionId).clusterId !== archive.clusterId;
      if (!replica.isLeader || hasForked) throw leadershipLost();
      const earlyMs = earliestMs - environment.clock.monotonicMs();
      const [objection] = earlyMs > 0 ? [] : await this.#objections(archive);
      if (earlyMs <= 0 && objection === undefined) return this.verify(archive, signal);
      report(
        objection === undefined
          ? 'has just started, and gives another running copy of this cluster a minute to object'
          : 'keeps its older snapshots for snapshots.collectGraceMs, because another copy of this cluster may need them. If this ' +
              'one is the clone, run `logboom snapshot fork` now. Otherwise wait, or if the other ' +
              `copy is gone for good, delete ${objection} in the repository`,
      );
      await sleep(environment.clock, earlyMs > 0 ? earlyMs : purgePollMs, signal);
      signal.throwIfAborted();
    }
  }

  /** Replicas without a cluster's metadata have no prefix that could be forked. @throws LogboomError */
  get #isGuarded(): boolean {
    const pin = this.#parts.repository?.pin;
    if (pin?.isKnown !== false) return pin !== undefined;
    throw new LogboomError('REPOSITORY_UNAVAILABLE', 'this node has no metadata yet', { retryAfterMs: 1000 });
  }

  get #isCopy(): boolean {
    return this.#parts.isCopy && this.#startLsn > 0;
  }

  get #own(): Claim {
    return decodeOwnClaim(this.#parts.processor.lastStore.getIndex(claimKey));
  }

  /** A new leader claims too, so that a copy that was made while the cluster was stopped is out of date when it starts. */
  async #takeOver(archive: PartitionArchive): Promise<void> {
    const { partitionId, environment, repository, committed, signal } = this.#parts;
    this.#held = undefined;
    await this.#check(archive, signal);
    await sleep(environment.clock, claimAfterMs, signal);
    signal.throwIfAborted();
    if (repository?.archive(partitionId) !== archive) return;
    if (committed.remoteLsn === 0) this.#held = archive;
    else if (this.#held !== archive) await this.claim(archive, signal);
    // After a fork the prefix lacks the archived snapshot, and finding that out makes one due.
    if (committed.state.archivedLsn > 0 && repository.inherited(partitionId).length > 0)
      await committed.verify(repository, committed.state);
  }

  async #look(archive: PartitionArchive): Promise<void> {
    const { repository, committed, signal } = this.#parts;
    const objection = this.#objection;
    if (objection !== undefined && committed.state.archivedLsn > objection.lsn) {
      this.#objection = undefined;
      await objection.archive.claims.delete([objection.object], { signal });
    }
    if (committed.remoteLsn > 0 && (await archive.claims.has(this.#own.number + 1, { signal })))
      await this.#check(archive, signal);
    // An older copy of the repository has the right id and no later claim. Only the archived snapshot is missing from it.
    const { archivedLsn } = committed.state;
    if (archivedLsn === 0 || committed.isLost || (await archive.hasManifestOf(archivedLsn, { signal }))) return;
    if (repository !== undefined) await committed.verify(repository, committed.state);
  }

  /** Makes sure that the log's newest claim is the repository's newest, and returns it. */
  async #settle(archive: PartitionArchive, signal: AbortSignal): Promise<Claim> {
    const stored = await this.#check(archive, signal);
    const own = this.#own;
    if (own.number <= (stored?.number ?? 0)) return own;
    await this.#check(archive, signal, await archive.claims.store(own, { signal }));
    return own;
  }

  /**
   * Returns the repository's newest claim, unless the repository has another history.
   *
   * @param met a claim that the caller has read, which a listing that lags may still omit
   */
  async #check(archive: PartitionArchive, signal: AbortSignal, met?: StoredClaim): Promise<StoredClaim | undefined> {
    const listed = await archive.claims.newest({ signal });
    const stored = (met?.number ?? 0) > (listed?.number ?? 0) ? met : listed;
    // Older releases make no claims, so without a current one the snapshots themselves are the evidence.
    const confirmedLsn = stored?.number === this.#own.number ? 0 : await archive.claims.confirmedLsn({ signal });
    const isForeign = (): boolean => this.#isForeignClaim(stored) || this.#isForeignSnapshot(confirmedLsn);
    if (!isForeign()) return stored;
    // A replica that lags, or a deposed leader, has merely not heard of its own history's entries yet.
    await this.#parts.replica.awaitLinearizable(signal);
    if (!isForeign()) return stored;
    if (this.#held === archive && this.#own.number > 0) await this.#object(archive, signal);
    this.#parts.repository?.noteOtherHistory(archive);
    throw historyDiverged(archive);
  }

  #isForeignClaim(stored: StoredClaim | undefined): boolean {
    const own = this.#own;
    if (stored === undefined || stored.number < own.number) return false;
    return stored.number > own.number || (stored.token ?? own.token) !== own.token;
  }

  /** Every snapshot is taken at a checkpoint, and the state remembers the newest ones. */
  #isForeignSnapshot(lsn: number): boolean {
    if (lsn <= this.#parts.committed.state.archivedLsn) return false;
    const marks = decodeCheckpoints(this.#parts.processor.lastStore.getIndex(checkpointsKey)).map(
      (mark) => mark.lsn as number,
    );
    return !marks.includes(lsn) && (marks.length < checkpointsKept || lsn > Math.min(...marks));
  }

  /** Only a leader that was overtaken while it ran objects. A copy that is out of date at its start writes nothing. */
  async #object(archive: PartitionArchive, signal: AbortSignal): Promise<void> {
    const object = await archive.claims.object(this.#own, { signal });
    this.#objection = { archive, object, lsn: this.#parts.committed.state.archivedLsn };
  }

  /** A stopped original cannot object, so its copy does before it takes the prefix over. A fork's prefix has no claim yet. */
  async #objectForOriginal(archive: PartitionArchive, signal: AbortSignal): Promise<void> {
    const own = this.#own;
    this.#sharedClaim ??= own.number;
    if (own.number > this.#sharedClaim || (await this.#check(archive, signal)) === undefined) return;
    await archive.claims.object(own, { signal });
  }

  /** Returns the objections that this replica has known for less than the grace period, and deletes the others. */
  async #objections(archive: PartitionArchive): Promise<string[]> {
    const { environment, options, signal } = this.#parts;
    const all = await archive.claims.objections({ signal });
    const nowMs = environment.clock.monotonicMs();
    for (const object of all) if (!this.#objectedMs.has(object)) this.#objectedMs.set(object, nowMs);
    const { graceMs } = options.keptByCluster?.() ?? options;
    const expired = all.filter((object) => nowMs - (this.#objectedMs.get(object) ?? nowMs) >= graceMs);
    await archive.claims.delete(expired, { signal });
    return all.filter((object) => !expired.includes(object));
  }

  /** Whether this replica has just started, with segments that an original may have nowhere but in the repository. */
  async #hasInheritedOnlyCopies(archive: PartitionArchive): Promise<boolean> {
    const { environment, signal } = this.#parts;
    const isJustStarted = this.#startLsn > 0 && environment.clock.monotonicMs() < this.#startedMs + objectionWithinMs;
    if (!isJustStarted || !this.#inherited) return false;
    const manifest = await archive.read(this.#inherited, { signal }).catch(unlessUnusable);
    return manifest !== undefined && hasRemoteSegments(manifest);
  }
}

function unlessOperational(error: unknown): void {
  if (!isLogboomError(error)) throw error;
}
