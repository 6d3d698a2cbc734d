/**
 * Snapshots of one partition, and with them the trimming of its log. On every replica it answers what the replica has at a
 * checkpoint; on the leader it takes snapshots, has them confirmed, and proposes how far the log is archived and trimmed.
 *
 * A snapshot counts as archived only when (1) all its chunks and then its manifest are stored, (2) the manifest was read back and
 * its chunks were found again, (3) a quorum of replicas has the leader's state hash at its LSN, (4) a confirmation of that is
 * stored beside it, without which nobody begins with it, and (5) the group has committed so much. Only then the trim point may
 * follow, and only while all voters' nodes have proved, or have recorded, that they see this repository, and the manifest is still there.
 * Whatever fails on the way leaves a manifest that nobody relies on.
 */
import { isLogboomError, LogboomError } from '../../base/errors.js';
import { asLsn, type Lsn, type PartitionId, type ReplicaId, type Term } from '../../base/ids.js';
import { sleep } from '../../base/ports/clock.js';
import type { Environment } from '../../base/ports/environment.js';
import { nextInteger } from '../../base/ports/random.js';
import type { LogicalView, StateReader, StateScan } from '../../base/state-machine.js';
import { membersOf } from '../../raft/index.js';
import type { ConfState, RaftStatus } from '../../raft/types.js';
import type { ManifestEntry, SnapshotFacts } from '../../snapshot/index.js';
import { equalStateHashes } from '../../state-store/index.js';
import type { StateSnapshot } from '../../state-store/types.js';
import { GarbageCollection } from './garbage-collection.js';
import { archiveKey, decodeArchive, type ArchiveState } from '../common/archive-state.js';
import { BootstrapHolds } from './bootstrap-holds.js';
import { decodeCheckpointMessage, type CheckpointRequest } from '../checkpoint/checkpoint-messages.js';
import type { ArchivingMetrics } from '../common/archiving-metrics.js';
import type { RepositoryAccess } from './repository-access.js';
import { RepositoryProbe } from './repository-probe.js';
import { askEveryMs, type StateAgreement } from '../checkpoint/state-agreement.js';
import { diverged, isFencing, noMajority } from '../common/state-errors.js';
import type { ArchivingOptions } from '../common/snapshot-options.js';
import type { SnapshotThrottle } from './snapshot-throttle.js';
import { isTrimmedToMargin, proposeTrim, withArchived, type ArchivedAt, type TrimProposal } from './trim.js';
import { holdsText, trimHolds, type TrimHold } from '../common/trim-holds.js';
import type { SnapshotUnderWay } from '../common/types.js';

/** A state of exactly one LSN, to be closed. */
export interface Checkpoint {
  readonly state: StateSnapshot;
  readonly lsn: Lsn;
  readonly term: Term;
  readonly confState: ConfState;
}

/** What an archiver needs to know of its replica, and does with it. */
export interface ArchivedReplica {
  readonly replicaId: ReplicaId;
  readonly isLeader: boolean;
  readonly confState: ConfState;
  readonly raftStatus: RaftStatus;
  readonly persistedLsn: Lsn;
  readonly appliedBytes: number;
  /** Of its own log. */
  readonly trimPoint: Lsn;
  /** Its state is wrong, and it must not serve any more. */
  fail(error: unknown): void;
}

export interface ArchiverParts {
  readonly partitionId: PartitionId;
  readonly environment: Environment;
  readonly replica: ArchivedReplica;
  readonly agreement: StateAgreement;
  readonly options: ArchivingOptions;
  /** Undefined: no repository is configured. */
  readonly repository: RepositoryAccess | undefined;
  readonly pace: SnapshotThrottle;
  /** Of the node of another replica, as recorded; empty: nothing. */
  readonly recordedRepository: (replica: ReplicaId) => string;
  readonly facts: Pick<SnapshotFacts, 'nodeId' | 'softwareVersion'>;
  readonly metrics: ArchivingMetrics;
  /** Whether the log is trimmed by what is archived. */
  readonly trims: boolean;
  /** @throws LogboomError NOT_LEADER, LEADERSHIP_LOST, ... */
  readonly checkpoint: () => Promise<Checkpoint>;
  /** Resolves when it is applied. @throws LogboomError */
  readonly proposeArchive: (archive: ArchiveState) => Promise<void>;
  readonly logicalView: (state: StateScan) => Promise<LogicalView>;
}

/** What counts of what nodes have said: of which snapshot, since when, and whether one that is silent is taken for away. */
interface HeardOf {
  readonly lsn: Lsn;
  readonly sinceMs: number;
  readonly isAway: boolean;
}

/** A leader waits so long for the word of a node before it takes it for away. */
const silenceMs = 5000;
export class Archiver {
  readonly #parts: ArchiverParts;
  readonly #collection: GarbageCollection;
  readonly #stopping = new AbortController();
  readonly #sight: RepositoryProbe;
  /** Applied bytes at the newest checkpoints, by LSN. */
  readonly #bytesAt = new Map<Lsn, number>();
  #archive: ArchiveState;
  #archivedBytes = 0;
  /** LSNs that were archived while this process looked on, and when; ascending. */
  #archived: readonly ArchivedAt[] = [];
  readonly #bootstrapHolds: BootstrapHolds;
  #job: { readonly done: Promise<ArchiveState>; readonly abort: AbortController } | undefined;
  #underWay: SnapshotUnderWay | undefined;
  #trimming: Promise<void> | undefined;
  #failure: { readonly message: string; readonly count: number; readonly retryAtMs: number } | undefined;
  #trimHeld: readonly TrimHold[] = [];
  /** The archived LSN of a snapshot that was found to be missing or damaged in the repository. */
  #lostLsn: Lsn | undefined;
  #lastArchivedMs: number;
  #nextProofMs = 0;
  #isWanted = false;
  /** When leadership has last changed. */
  #leadershipMs: number;
  /** Spreads the snapshots of partitions that were started together. */
  readonly #jitter: number;

  constructor(parts: ArchiverParts, reader: StateReader) {
    this.#parts = parts;
    const { clock, random } = parts.environment;
    this.#archive = decodeArchive(reader.getIndex(archiveKey));
    this.#sight = new RepositoryProbe(
      parts.partitionId,
      parts.repository,
      parts.environment.clock,
      this.#stopping.signal,
      (error) => parts.replica.fail(error),
    );
    this.#bootstrapHolds = new BootstrapHolds(parts.options.bootstrapHoldMs);
    this.#lastArchivedMs = clock.monotonicMs();
    this.#leadershipMs = this.#lastArchivedMs;
    this.#jitter = 0.8 + nextInteger(random, 400) / 1000;
    this.#collection = new GarbageCollection({
      partitionId: parts.partitionId,
      environment: parts.environment,
      options: parts.options,
      jitter: this.#jitter,
      isLeader: () => parts.replica.isLeader,
      isPinned: (manifest) => this.#isPinned(manifest),
      confirmArchived: async (repository) => {
        if (this.#archive.archivedLsn > 0) await this.#confirmArchived(repository, this.#archive).catch(ignoreLoss);
      },
      signal: this.#stopping.signal,
    });
    if (this.#archive.archivedLsn > 0) {
      this.#archived = [{ lsn: this.#archive.archivedLsn, atMs: this.#lastArchivedMs }];
    }
  }

  get archive(): ArchiveState {
    return this.#archive;
  }

  get underWay(): SnapshotUnderWay | undefined {
    return this.#underWay;
  }

  /** Why the last snapshot failed; empty when it did not. */
  get lastFailure(): string {
    return this.#failure?.message ?? '';
  }

  /** What keeps this leader from archiving or trimming; empty on other replicas. */
  get holds(): readonly TrimHold[] {
    return this.#holdsWith(this.#trimHeld);
  }

  /** @param trimHeld what keeps the log from being trimmed to what is archived */
  #holdsWith(trimHeld: readonly TrimHold[]): readonly TrimHold[] {
    const { replica, repository } = this.#parts;
    if (!replica.isLeader || repository === undefined) return [];
    const { problem } = repository;
    const holds = problem === '' ? [] : [trimHolds.repositoryProblem(problem)];
    if (this.#failure !== undefined) holds.push(trimHolds.snapshotFailed(this.#failure.message));
    else if (this.#underWay !== undefined && this.#archive.archivedLsn === 0) holds.push(trimHolds.snapshotUnderWay);
    return [...holds, ...trimHeld];
  }

  /** About once a second. */
  tick(): void {
    const { replica, repository, options, environment } = this.#parts;
    if (this.#stopping.signal.aborted) return;
    if (replica.isLeader) this.#bootstrapHolds.note(replica.raftStatus.progress, environment.clock.monotonicMs());
    // Before the next snapshot, which waits for it: under load one is due whenever the one before it has ended.
    if (repository !== undefined) this.#collection.tick(repository, this.#job !== undefined);
    if (!replica.isLeader || repository === undefined) {
      this.#job?.abort.abort(notLeading());
      this.#trimHeld = [];
      return;
    }
    if (this.#job === undefined && options.automatic && this.#isDue()) void this.snapshot().catch(() => {});
    if (this.#parts.trims && this.#trimming === undefined) {
      this.#trimming = this.#trim(repository)
        .catch((error: unknown) => replica.fail(error))
        .finally(() => (this.#trimming = undefined));
    }
  }

  /**
   * Takes a snapshot and has it confirmed, or joins the one that is under way.
   *
   * @throws LogboomError NOT_LEADER, LEADERSHIP_LOST, REPOSITORY_UNAVAILABLE, STATE_DIVERGED, SNAPSHOT_NOT_CONFIRMED, ...
   */
  async snapshot(): Promise<ArchiveState> {
    while (this.#job !== undefined) {
      if (!this.#job.abort.signal.aborted) return this.#job.done;
      // Of a leadership that was lost; the one that asks now has come since.
      await this.#job.done.catch(() => {});
    }
    return this.#begin();
  }

  #begin(): Promise<ArchiveState> {
    const abort = new AbortController();
    const signal = AbortSignal.any([abort.signal, this.#stopping.signal]);
    const done = this.#run(signal).finally(() => {
      this.#job = undefined;
      this.#underWay = undefined;
    });
    this.#job = { done, abort };
    return done;
  }

  /** Bytes that were applied since the newest snapshot, as far as this process knows. */
  get unarchivedBytes(): number {
    return this.#parts.replica.appliedBytes - this.#archivedBytes;
  }

  /** A snapshot is due at the next look, though little has come since the last one: its part of the log holds much else. */
  snapshotSoon(): void {
    const { replica, options } = this.#parts;
    const { archivedLsn } = this.#archive;
    // What is archived already only waits for its trim.
    const isAllArchived = archivedLsn > replica.trimPoint || archivedLsn >= replica.raftStatus.applied;
    if (replica.isLeader && options.automatic && !isAllArchived) this.#isWanted = true;
  }

  /** A checkpoint was applied. */
  onCheckpoint(lsn: Lsn): void {
    this.#bytesAt.set(lsn, this.#parts.replica.appliedBytes);
    if (this.#bytesAt.size > 16) this.#bytesAt.delete([...this.#bytesAt.keys()][0] as Lsn);
  }

  /** The replicated archive state may have changed: by an entry, or with the whole state. */
  onArchive(reader: StateReader): void {
    const before = this.#archive;
    const after = decodeArchive(reader.getIndex(archiveKey));
    // The log is replayed into a store that was reopened: what the group has committed since holds.
    if (after.archivedLsn < before.archivedLsn || after.trimPoint < before.trimPoint) return;
    this.#archive = after;
    if (after.archivedLsn === before.archivedLsn) return;
    const nowMs = this.#parts.environment.clock.monotonicMs();
    this.#lastArchivedMs = nowMs;
    this.#archivedBytes = this.#bytesAt.get(this.#archive.archivedLsn) ?? this.#parts.replica.appliedBytes;
    const next = { lsn: this.#archive.archivedLsn, atMs: nowMs };
    this.#archived = withArchived(this.#archived, next, this.#parts.options.trimDelayMs);
  }

  onLeadership(): void {
    this.#parts.agreement.reports.clear();
    this.#leadershipMs = this.#parts.environment.clock.monotonicMs();
    this.#isWanted = false;
    this.#bootstrapHolds.clear();
    this.#collection.onLeadership();
    if (!this.#parts.replica.isLeader) this.#job?.abort.abort(notLeading());
  }

  onMessage(from: ReplicaId, payload: Uint8Array): void {
    const message = decodeCheckpointMessage(payload);
    const { replica, environment, partitionId } = this.#parts;
    if (message?.type === 'disputed') {
      if (replica.raftStatus.leader === from) replica.fail(noMajority(partitionId, message.lsn));
    } else if (message?.type === 'report') {
      // Of members only: no more reports are kept than the group has replicas.
      if (replica.isLeader && membersOf(replica.confState).includes(from))
        this.#parts.agreement.reports.add(from, message, environment.clock.monotonicMs());
    } else if (message !== undefined) {
      this.#answer(from, message);
    }
  }

  halt(reason: LogboomError): void {
    this.#stopping.abort(reason);
  }

  /** Resolves when nothing is under way any more, after `halt`. */
  async ended(): Promise<void> {
    await Promise.allSettled([this.#job?.done, this.#trimming, this.#collection.ended(), this.#sight.ended()]);
  }

  /** What this replica has at a checkpoint, and the repository it sees. */
  #answer(to: ReplicaId, request: CheckpointRequest): void {
    const { replica } = this.#parts;
    const hashBefore = this.#parts.agreement.hashBefore(request.lsn);
    // What the majority has is for the leader to say: another's word, of an earlier term perhaps, stops nobody.
    const agreed = replica.raftStatus.leader === to ? request.agreed : undefined;
    if (hashBefore !== undefined && agreed !== undefined && !equalStateHashes(hashBefore, agreed)) {
      replica.fail(diverged(this.#parts.partitionId, request.lsn, hashBefore, agreed));
      return;
    }
    this.#parts.agreement.send(to, {
      type: 'report',
      lsn: request.lsn,
      hashBefore,
      appliedLsn: replica.raftStatus.applied,
      persistedLsn: replica.persistedLsn,
      repositoryId: request.type === 'compare' ? '' : this.#wordOn(to, request),
    });
  }

  #wordOn(to: ReplicaId, request: CheckpointRequest): string {
    const isTrimmed = isTrimmedToMargin(this.#archive, this.#parts.options.trimMarginEntries);
    const use = request.lsn !== this.#archive.archivedLsn ? 'none' : isTrimmed ? 'trimmed' : 'archived';
    return this.#sight.wordOn(request.lsn, use, () => this.#answer(to, request));
  }

  #isDue(): boolean {
    const { replica, options, environment } = this.#parts;
    const nowMs = environment.clock.monotonicMs();
    if (this.#failure !== undefined && nowMs < this.#failure.retryAtMs) return false;
    // Also of an idle partition: whoever needs it could not be brought back.
    if (this.#lostLsn !== undefined && this.#lostLsn === this.#archive.archivedLsn) return true;
    // The log of a group that was restored begins behind what it began with, which no repository has of it yet.
    if (this.#parts.trims && this.#archive.archivedLsn === 0 && replica.trimPoint > 0) return true;
    if (this.#isWanted) return true;
    const bytes = this.unarchivedBytes;
    if (bytes >= options.logBytes * this.#jitter) return true;
    const isAged = nowMs - this.#lastArchivedMs >= options.ageMs * this.#jitter;
    // What was applied before this process began counts as well: it may never have been archived.
    return isAged && (bytes > 0 || this.#archive.archivedLsn === 0) && replica.raftStatus.applied > 0;
  }

  async #run(signal: AbortSignal): Promise<ArchiveState> {
    const { environment, replica, metrics, pace } = this.#parts;
    const ended = pace.begin(() => this.unarchivedBytes);
    const startedMs = environment.clock.monotonicMs();
    this.#underWay = { lsn: undefined, progress: undefined };
    this.#isWanted = false;
    try {
      const archived = await this.#archiveState(signal);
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
    const { environment, options, metrics } = this.#parts;
    const count = (this.#failure?.count ?? 0) + 1;
    const delayMs = Math.min(options.retryMsMax, options.retryMsMin * 2 ** Math.min(count - 1, 20));
    const message = error instanceof Error ? error.message : String(error);
    this.#failure = { message, count, retryAtMs: environment.clock.monotonicMs() + delayMs * this.#jitter };
    metrics.snapshotFailed();
    environment.logger.warn('a snapshot failed; nothing is trimmed for it', {
      error: message,
      attempts: count,
      retryInMs: delayMs,
    });
  }

  async #archiveState(signal: AbortSignal): Promise<ArchiveState> {
    const { replica, repository, facts, options, environment, metrics, pace } = this.#parts;
    if (repository === undefined) throw noRepository(this.#parts.partitionId);
    const archive = repository.archive(this.#parts.partitionId);
    // One thing at a time is done to what is archived of a partition. No other partition waits for this.
    await this.#collection.ended();
    const release = await repository.takeSlot(signal);
    try {
      const checkpoint = await this.#parts.checkpoint();
      const { state, lsn, term, confState } = checkpoint;
      this.#underWay = { lsn, progress: undefined };
      let name: string;
      try {
        const written = await archive.write({
          state,
          view: await this.#parts.logicalView(state),
          facts: { lsn, term, confState, stateHash: state.stateHash, replicaId: replica.replicaId, ...facts },
          signal,
          bytesPerSecondMax: options.bytesPerSecondMax,
          share: () => pace.share,
          // What nobody has confirmed may be of a replica that diverged.
          mayReuse: (name) => name === this.#archive.manifest,
          onProgress: (progress) => (this.#underWay = { lsn, progress }),
        });
        name = written.name;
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
      await this.#parts.agreement.confirmState(lsn, signal);
      // Before the group relies on it, so that every LSN that was trimmed can be had from a confirmed snapshot.
      await archive.confirm(manifest, name, { signal });
      signal.throwIfAborted();
      await this.#parts.proposeArchive({ archivedLsn: lsn, manifest: name, trimPoint: this.#archive.trimPoint });
      repository.noteArchived(this.#parts.partitionId, true);
      // Whether they see it: by the next look at the log they have said so.
      this.#parts.agreement.ask(lsn, undefined);
      return this.#archive;
    } finally {
      release();
    }
  }

  /** Trims as far as may be, now; with `dryRun` only says how far that is. Answers the group's trim point then, and `holds`. */
  async trim(dryRun: boolean): Promise<TrimProposal> {
    const { repository } = this.#parts;
    if (repository === undefined) return { trimPoint: this.#archive.trimPoint, holds: this.holds };
    if (dryRun) {
      const { trimPoint, holds } = this.#decideTrim(repository);
      return { trimPoint, holds: this.#holdsWith(holds) };
    }
    this.#trimming ??= this.#trim(repository).finally(() => (this.#trimming = undefined));
    await this.#trimming;
    return { trimPoint: this.#archive.trimPoint, holds: this.holds };
  }

  #decideTrim(repository: RepositoryAccess, unproven = this.#unproven(repository.provenId)): TrimProposal {
    const { environment, options } = this.#parts;
    const archive = this.#archive;
    const nowMs = environment.clock.monotonicMs();
    return proposeTrim({
      archive,
      archived: this.#archived.map(({ lsn, atMs }) => ({ lsn, forMs: nowMs - atMs })),
      marginEntries: options.trimMarginEntries,
      delayMs: options.trimDelayMs,
      unproven,
      bootstrapping: this.#bootstrapHolds.at(nowMs),
    });
  }

  async #trim(repository: RepositoryAccess): Promise<void> {
    const { environment, options } = this.#parts;
    const archive = this.#archive;
    if (archive.archivedLsn === 0) return;
    const nowMs = environment.clock.monotonicMs();
    const unproven = this.#unproven(repository.provenId);
    const { trimPoint, holds } = this.#decideTrim(repository, unproven);
    const heldBefore = this.#trimHeld;
    // What a trim that is to be tried again was held by counts until it has come about.
    if (trimPoint <= archive.trimPoint) this.#trimHeld = holds;
    if (unproven.length > 0 || nowMs >= this.#nextProofMs) {
      this.#nextProofMs = nowMs + options.proofMs;
      this.#parts.agreement.ask(archive.archivedLsn, undefined);
    }
    if (trimPoint <= archive.trimPoint) return;
    let failed = trimHolds.snapshotNotReadable;
    try {
      // What a node has said before may have changed since.
      const heard = await this.#askAnew(repository.provenId, archive.archivedLsn);
      // That takes its time: a newer snapshot may be archived by now, of which no node has said yet that it sees it.
      const relied = this.#archive;
      const proposed = this.#decideTrim(repository, this.#unproven(repository.provenId, heard));
      const seenTo = asLsn(Math.min(proposed.trimPoint, heard.lsn));
      // What the trim relies on must be there now, and not only when it was archived.
      if (seenTo > relied.trimPoint) await this.#confirmArchived(repository, relied);
      // A voter may have come, or a repository gone, meanwhile.
      const decided = this.#decideTrim(repository, this.#unproven(repository.provenId, heard));
      if (this.#archive !== relied || seenTo <= relied.trimPoint || decided.trimPoint < seenTo) {
        this.#trimHeld = decided.holds;
        return;
      }
      failed = trimHolds.notCommitted;
      await this.#parts.proposeArchive({ ...relied, trimPoint: seenTo });
      this.#trimHeld = [];
    } catch (error) {
      if (this.#stopping.signal.aborted) return;
      this.#trimHeld = [failed(error instanceof Error ? error.message : String(error))];
      const reason = holdsText(this.#trimHeld);
      // Once for each reason: this is tried again about every second.
      if (reason !== holdsText(heldBefore)) environment.logger.warn('the log is not trimmed', { reason });
    }
  }

  /** What counts as archived must be there. When it is not, it is replaced by a newer one soon. */
  async #confirmArchived(repository: RepositoryAccess, { archivedLsn, manifest }: ArchiveState): Promise<void> {
    const { signal } = this.#stopping;
    const archived = repository.archive(this.#parts.partitionId);
    try {
      const found = await archived.readBack(manifest, { signal });
      // The group has committed that it was confirmed: what says so may be written again.
      await archived.confirm(found, manifest, { signal });
      // A leader is asked by nobody: what it may have missed before it led is here now.
      repository.noteArchived(this.#parts.partitionId, true);
    } catch (error) {
      const isLost = isLogboomError(error, 'SNAPSHOT_CORRUPT') || isLogboomError(error, 'SNAPSHOT_NOT_FOUND');
      if (isLost) {
        this.#lostLsn = archivedLsn;
        repository.noteArchived(this.#parts.partitionId, false);
      }
      throw error;
    }
  }

  /** Resolves when all voters' nodes say that they see the repository, or those that do not answer are taken for away. */
  async #askAnew(repositoryId: string, lsn: Lsn): Promise<HeardOf> {
    const { clock } = this.#parts.environment;
    const { signal } = this.#stopping;
    const sinceMs = clock.monotonicMs();
    for (;;) {
      const isAway = clock.monotonicMs() - sinceMs >= silenceMs;
      const heard = { lsn, sinceMs, isAway };
      if (isAway || this.#unproven(repositoryId, heard).length === 0) return heard;
      this.#parts.agreement.ask(lsn, undefined);
      await sleep(clock, askEveryMs, signal);
      signal.throwIfAborted();
    }
  }

  get #heardBefore(): HeardOf {
    const ledMs = this.#parts.environment.clock.monotonicMs() - this.#leadershipMs;
    return { lsn: this.#archive.archivedLsn, sinceMs: Number.NEGATIVE_INFINITY, isAway: ledMs >= silenceMs };
  }

  #unproven(repositoryId: string, heard = this.#heardBefore): readonly ReplicaId[] {
    const { replica, recordedRepository } = this.#parts;
    const { voters, votersOutgoing } = replica.confState;
    // What a node says counts; of one that has said nothing, and could have by now, what it had recorded.
    const repositoryOf = (voter: ReplicaId): string | undefined =>
      this.#parts.agreement.reports.repositoryOf(voter, heard.lsn, heard.sinceMs) ??
      (heard.isAway ? recordedRepository(voter) : undefined);
    const hasProved = (voter: ReplicaId): boolean =>
      repositoryId !== '' && (voter === replica.replicaId || repositoryOf(voter) === repositoryId);
    return [...new Set([...voters, ...votersOutgoing])].filter((voter) => !hasProved(voter));
  }

  /**
   * An import may take longer than the grace period. Which snapshot a replica fetches only its node knows; but one below the trim
   * point would not help it, and the trim point stands still while it fetches, for as long as `BootstrapHolds` says. Whether any
   * fetches one only the leader sees: for the others it may always be so.
   */
  #isPinned({ name, lsn }: ManifestEntry): boolean {
    const mayAnyFetch = this.#bootstrapHolds.isAnyFetching || !this.#parts.replica.isLeader;
    return (mayAnyFetch && lsn >= this.#archive.trimPoint) || name === this.#archive.manifest;
  }
}

/** The snapshot is taken anew; what is left is collected all the same. */
function ignoreLoss(error: unknown): void {
  if (!isLogboomError(error)) throw error;
}

function notLeading(): LogboomError {
  return new LogboomError('NOT_LEADER', 'this replica does not lead the partition any more', { retryAfterMs: 100 });
}

export function noRepository(partition: PartitionId): LogboomError {
  return new LogboomError(
    'REPOSITORY_NOT_CONFIGURED',
    'no snapshot repository is configured: set snapshots.repository on every node, to one place that all of them see',
    { facts: { partition } },
  );
}
