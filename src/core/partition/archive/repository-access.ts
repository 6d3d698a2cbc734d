/**
 * A node's access to the snapshot repository. It connects when it can, and periodically rechecks the id. A repository
 * that is not the cluster's is only read (safety rule "A cluster knows its repository").
 */
import { BackgroundJobs, SingleFlight } from '../../../lib/async/background-jobs.js';
import { backoffMs } from '../../../lib/async/backoff.js';
import { LogboomError, messageOf } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { PartitionArchive, SnapshotRepository } from '../../snapshot/index.js';

export interface RepositoryAccess {
  /** The location for display, without secrets; empty if it is not known yet. */
  readonly location: string;
  /** The id of the repository that the node has recently reached, even if it is not the cluster's; otherwise empty. */
  readonly seenId: string;
  /** This equals `seenId` while there is no `problem`, and is empty otherwise. */
  readonly verifiedId: string;
  /** Whether the cluster has pinned the repository of `verifiedId`. */
  readonly isPinned: boolean;
  /**
   * The repository id to record in the metadata, where it counts while this node is unreachable. It equals
   * `seenId`, but is empty while the repository lacks a snapshot that one of the node's groups relies on. The id
   * alone proves too little, because a copy of the repository has the same id. If the cluster's prefix holds another
   * history, a space and the prefix follow the id, which stops all nodes.
   */
  readonly recordableId: string;
  /** Records whether a check found the partition's archived snapshot in the repository. */
  noteArchived(partitionId: PartitionId, isThere: boolean): void;
  /** Records for `logboom status` why a read of records has failed, or with an empty text that one has succeeded. */
  noteRead(problem: string): void;
  /** The reason why the repository cannot be used now; empty if it can. */
  readonly problem: string;
  /** Resolves when the first check after the start has succeeded or failed. */
  readonly firstCheck: Promise<unknown>;
  /** The first check has neither succeeded nor failed. */
  readonly isConnecting: boolean;
  /** Reads the repository's id now, or joins the check in progress. Returns whether the repository was reached. */
  check(): Promise<boolean>;
  /** The pin is undefined for replicas that run without a cluster's metadata. */
  readonly pin: RepositoryPin | undefined;
  /** Says that a node has found another history in the cluster's prefix; empty if none has. */
  readonly divergence: string;
  /** Records that another copy of the cluster has written to the archive's prefix. That is a `problem` until a fork. */
  noteOtherHistory(archive: PartitionArchive): void;
  /** The partition's archives in the histories from which the cluster has forked, newest first. They are only read. */
  inherited(partitionId: PartitionId): readonly PartitionArchive[];
  /** @throws LogboomError REPOSITORY_UNAVAILABLE, REPOSITORY_MISMATCH, HISTORY_DIVERGED */
  archive(partitionId: PartitionId): PartitionArchive;
  /**
   * Like `archive`, but the repository need not be the cluster's, so the caller must not write or delete. A segment is
   * checked against its hash, and may therefore come from a copy, as it does during a move.
   *
   * @throws LogboomError REPOSITORY_UNAVAILABLE
   */
  readable(partitionId: PartitionId): PartitionArchive;
  /** Waits for one of the node's snapshot slots, and returns its release function. Rejects when `signal` aborts. */
  takeSlot(signal: AbortSignal): Promise<() => void>;
}

/** What the cluster's metadata says about its repository. */
export interface RepositoryPin {
  /** Whether this node has the metadata yet. */
  readonly isKnown: boolean;
  /** The id is empty while the cluster has no repository. */
  readonly repositoryId: string;
  /** The prefixes of the cluster's histories, the current one first. It is empty before the metadata is known. */
  readonly histories: readonly string[];
  /** The `recordableId` that the metadata has of each node. */
  readonly records: readonly string[];
  /** Whether the cluster's feature level allows claims, and manifests with pages. */
  readonly mayClaim: boolean;
}

export interface RepositoryConnectionOptions {
  readonly clusterId: string;
  /** Replicas that run without a cluster's metadata have no pin, and keep to the first repository that they reach. */
  readonly pin?: (() => RepositoryPin) | undefined;
  /** Names the repository until it has been reached. */
  readonly location?: string;
  /** Opens the repository again and reads its id. */
  readonly open: (signal: AbortSignal) => Promise<SnapshotRepository>;
  /** How often the repository's id is read. */
  readonly checkEveryMs: number;
  readonly retryMsMin: number;
  readonly retryMsMax: number;
  readonly snapshotsMax: number;
}

const recordOf = (repositoryId: string, divergedPrefix: string): string => `${repositoryId} ${divergedPrefix}`;

const checksMissedMax = 3;
const notReachedYet = 'the snapshot repository has not been reached yet';

/** The error's text without the random names of temporary objects, so that a cause reads the same on every attempt. */
export function repositoryProblemOf(error: unknown): string {
  const message = messageOf(error);
  return message.replaceAll(/(\.staging|logboom-probe)\/[\w-]+/g, '$1');
}

const otherHistoryIn = (location: string, prefix: string): string =>
  `${prefix}/ in the snapshot repository ${location} was written by another copy of this cluster: a backup was put back, or a clone has run`;

/** A failed read is reported for this long, unless another succeeds. Clients retry sooner. */
const readProblemMs = 20_000;

export function historyDiverged({ clusterId, tools }: PartitionArchive): LogboomError {
  const { description } = tools.store;
  return new LogboomError('HISTORY_DIVERGED', otherHistoryIn(description, clusterId), {
    facts: { repository: description, history: clusterId },
  });
}

/** An unreachable repository does not stop a node from starting or serving. Only snapshots and trimming wait for it. */
export class RepositoryConnection implements RepositoryAccess {
  firstCheck: Promise<unknown> = Promise.resolve();
  readonly #environment: Environment;
  readonly #options: RepositoryConnectionOptions;
  readonly #jobs = new BackgroundJobs();
  readonly #checking = new SingleFlight<boolean>(this.#jobs);
  readonly #slots: Semaphore;
  #repository: SnapshotRepository | undefined;
  /** One archive per partition is kept, because it remembers the chunks that this process has uploaded. */
  readonly #archives = new Map<PartitionId, PartitionArchive>();
  readonly #missing = new Set<PartitionId>();
  #problem = notReachedYet;
  /** The record of the last prefix in which a replica of this node has found another history. */
  #otherHistory = '';
  #loggedMismatch = '';
  #reachedMs = 0;
  #lastRead = { problem: '', atMs: 0 };

  constructor(environment: Environment, options: RepositoryConnectionOptions) {
    this.#environment = environment;
    this.#options = options;
    this.#slots = new Semaphore(options.snapshotsMax);
  }

  run(): void {
    void this.#jobs.track(this.#keepChecking());
  }

  get isConnecting(): boolean {
    return this.#problem === notReachedYet;
  }

  get location(): string {
    return this.#repository?.description ?? this.#options.location ?? '';
  }

  get seenId(): string {
    return this.#outage === '' ? (this.#repository?.id ?? '') : '';
  }

  get verifiedId(): string {
    return this.problem === '' ? this.seenId : '';
  }

  get isPinned(): boolean {
    return this.verifiedId !== '' && this.#options.pin?.().repositoryId !== '';
  }

  /** Describes how the repository that the node has reached differs from the cluster's; empty if it does not. */
  get mismatch(): string {
    const seenId = this.seenId;
    const pinnedId = this.#options.pin?.().repositoryId ?? '';
    if (seenId === '' || pinnedId === '' || seenId === pinnedId) return '';
    return `${this.location} is not this cluster's snapshot repository: its id is ${seenId}, and not ${pinnedId}`;
  }

  get recordableId(): string {
    if (this.divergence !== '') return recordOf(this.seenId, this.#history);
    return this.#missing.size === 0 ? this.seenId : '';
  }

  get pin(): RepositoryPin | undefined {
    return this.#options.pin?.();
  }

  get divergence(): string {
    const record = recordOf(this.seenId, this.#history);
    const isFound = this.#otherHistory === record || this.pin?.records.includes(record) === true;
    return isFound ? otherHistoryIn(this.location, this.#history) : '';
  }

  noteOtherHistory({ clusterId: prefix, tools }: PartitionArchive): void {
    const record = recordOf(tools.repositoryId ?? '', prefix);
    if (record !== this.#otherHistory) {
      const problem = otherHistoryIn(this.location, prefix);
      this.#environment.logger.error('the snapshot repository holds another history; see `logboom status`', {
        problem,
      });
    }
    this.#otherHistory = record;
  }

  inherited(partitionId: PartitionId): readonly PartitionArchive[] {
    return (
      this.pin?.histories.slice(1).flatMap((prefix) => this.#repository?.partition(prefix, partitionId) ?? []) ?? []
    );
  }

  get #history(): string {
    return this.pin?.histories[0] ?? this.#options.clusterId;
  }

  noteArchived(partitionId: PartitionId, isThere: boolean): void {
    if (isThere) this.#missing.delete(partitionId);
    else this.#missing.add(partitionId);
  }

  noteRead(problem: string): void {
    this.#lastRead = { problem: this.problem === '' ? problem : '', atMs: this.#environment.clock.monotonicMs() };
  }

  /** Why a recent read has failed although the last check succeeded; empty if none has. It stops no work. */
  get readProblem(): string {
    const { problem, atMs } = this.#lastRead;
    return this.#environment.clock.monotonicMs() - atMs < readProblemMs ? problem : '';
  }

  get problem(): string {
    return this.#outage || this.mismatch || this.divergence;
  }

  get #outage(): string {
    if (this.#problem !== '') return this.#problem;
    // A hung check reports no failure, so the last successful check must expire.
    const sinceMs = this.#environment.clock.monotonicMs() - this.#reachedMs;
    if (sinceMs <= checksMissedMax * this.#options.checkEveryMs) return '';
    return `the snapshot repository has not answered for ${Math.floor(sinceMs)} ms`;
  }

  archive(partitionId: PartitionId): PartitionArchive {
    const { mismatch } = this;
    if (mismatch !== '')
      throw new LogboomError('REPOSITORY_MISMATCH', mismatch, { facts: { repository: this.location } });
    const archive = this.readable(partitionId);
    if (this.divergence !== '') throw historyDiverged(archive);
    return archive;
  }

  readable(partitionId: PartitionId): PartitionArchive {
    const problem = this.#outage;
    if (this.#repository === undefined || problem !== '') {
      throw new LogboomError('REPOSITORY_UNAVAILABLE', problem, { retryAfterMs: this.#options.retryMsMin });
    }
    let archive = this.#archives.get(partitionId);
    if (archive?.clusterId !== this.#history) {
      archive = this.#repository.partition(this.#history, partitionId);
      this.#archives.set(partitionId, archive);
    }
    return archive;
  }

  takeSlot(signal: AbortSignal): Promise<() => void> {
    return this.#slots.acquire(1, signal);
  }

  stop(): Promise<void> {
    return this.#jobs.stop(new LogboomError('SHUTTING_DOWN', 'the node is stopping'));
  }

  async #keepChecking(): Promise<void> {
    const { clock } = this.#environment;
    const { retryMsMin, retryMsMax } = this.#options;
    const { signal } = this.#jobs;
    let failures = 0;
    while (!signal.aborted) {
      const check = this.check();
      if (this.isConnecting) this.firstCheck = check;
      failures = (await check) ? 0 : failures + 1;
      if (failures === 0) await this.#awaitNextCheck();
      else await sleep(clock, backoffMs({ minMs: retryMsMin, maxMs: retryMsMax }, failures), signal);
    }
  }

  /** A mismatch is checked again soon and without backoff, because the right file system may be mounted at any moment. */
  async #awaitNextCheck(): Promise<void> {
    const { clock } = this.#environment;
    const { checkEveryMs, retryMsMin } = this.#options;
    const { signal } = this.#jobs;
    const dueMs = clock.monotonicMs() + checkEveryMs;
    // The first check usually ends before the node has its metadata, without which no mismatch shows.
    while (this.pin?.isKnown === false && clock.monotonicMs() < dueMs && !signal.aborted)
      await sleep(clock, retryMsMin, signal);
    await sleep(clock, this.#logMismatch() ? retryMsMin : Math.max(0, dueMs - clock.monotonicMs()), signal);
  }

  check(): Promise<boolean> {
    return this.#checking.run(() => this.#check());
  }

  async #check(): Promise<boolean> {
    const { logger } = this.#environment;
    const { signal } = this.#jobs;
    try {
      const repository = await this.#options.open(signal);
      const before = this.#repository;
      if (before?.id !== repository.id) {
        if (before !== undefined && this.#options.pin === undefined) {
          this.#reportProblem(`the id of the snapshot repository has changed from ${before.id} to ${repository.id}`);
          return false;
        }
        this.#repository = repository;
        this.#archives.clear();
        this.#missing.clear();
        this.noteRead('');
      }
      if (this.#problem !== '') logger.info('snapshot repository reached', { repository: repository.id });
      this.#problem = '';
      this.#reachedMs = this.#environment.clock.monotonicMs();
      return true;
    } catch (error) {
      if (!signal.aborted) this.#reportProblem(repositoryProblemOf(error));
      return false;
    }
  }

  /** Returns whether there is a mismatch, and logs it if it is new. */
  #logMismatch(): boolean {
    const { mismatch } = this;
    if (mismatch !== '' && mismatch !== this.#loggedMismatch)
      this.#environment.logger.warn('the snapshot repository cannot be used', { problem: mismatch });
    this.#loggedMismatch = mismatch;
    return mismatch !== '';
  }

  #reportProblem(problem: string): void {
    // Log each problem once, because the check is retried indefinitely.
    if (problem !== this.#problem) this.#environment.logger.warn('the snapshot repository cannot be used', { problem });
    this.#problem = problem;
    this.noteRead('');
  }
}
