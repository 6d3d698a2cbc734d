/** A node's access to the snapshot repository. It connects when it can, and periodically rechecks the id. */
import { backoffMs } from '../../../lib/async/backoff.js';
import { LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { PartitionArchive, SnapshotRepository } from '../../snapshot/index.js';

export interface RepositoryAccess {
  /** The location for display, without secrets; empty if it is not known yet. */
  readonly location: string;
  /** The id of the repository to which the node has recently verified access; empty if there is none. */
  readonly verifiedId: string;
  /**
   * The repository id to record in the metadata, where it counts while this node is unreachable. It equals
   * `verifiedId`, but is empty while the repository lacks a snapshot that one of the node's groups relies on. The id
   * alone proves too little, because a copy of the repository has the same id.
   */
  readonly recordableId: string;
  /** Records whether a check found the partition's archived snapshot in the repository. */
  noteArchived(partitionId: PartitionId, isThere: boolean): void;
  /** The reason why the repository cannot be used now; empty if it can. */
  readonly problem: string;
  /** Resolves when the first check after the start has succeeded or failed. */
  readonly firstCheck: Promise<unknown>;
  /** @throws LogboomError REPOSITORY_UNAVAILABLE */
  archive(partitionId: PartitionId): PartitionArchive;
  /** Waits for one of the node's snapshot slots, and returns its release function. Rejects when `signal` aborts. */
  takeSlot(signal: AbortSignal): Promise<() => void>;
}

export interface RepositoryConnectionOptions {
  readonly clusterId: string;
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

const checksMissedMax = 3;
const notReachedYet = 'the snapshot repository has not been reached yet';

/** The error's text without the random names of temporary objects, so that a cause reads the same on every attempt. */
export function repositoryProblemOf(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  return message.replaceAll(/(\.staging|logboom-probe)\/[\w-]+/g, '$1');
}

/** An unreachable repository does not stop a node from starting or serving. Only snapshots and trimming wait for it. */
export class RepositoryConnection implements RepositoryAccess {
  firstCheck: Promise<unknown> = Promise.resolve();
  readonly #environment: Environment;
  readonly #options: RepositoryConnectionOptions;
  readonly #stopping = new AbortController();
  readonly #slots: Semaphore;
  #repository: SnapshotRepository | undefined;
  /** One archive per partition is kept, because it remembers the chunks that this process has uploaded. */
  readonly #archives = new Map<PartitionId, PartitionArchive>();
  readonly #missing = new Set<PartitionId>();
  #problem = notReachedYet;
  #reachedMs = 0;
  #loop: Promise<void> | undefined;

  constructor(environment: Environment, options: RepositoryConnectionOptions) {
    this.#environment = environment;
    this.#options = options;
    this.#slots = new Semaphore(options.snapshotsMax);
  }

  run(): void {
    this.#loop = this.#keepChecking();
  }

  /** The first check has neither succeeded nor failed. */
  get isConnecting(): boolean {
    return this.#problem === notReachedYet;
  }

  get location(): string {
    return this.#repository?.description ?? this.#options.location ?? '';
  }

  get verifiedId(): string {
    return this.problem === '' ? (this.#repository?.id ?? '') : '';
  }

  get recordableId(): string {
    return this.#missing.size === 0 ? this.verifiedId : '';
  }

  noteArchived(partitionId: PartitionId, isThere: boolean): void {
    if (isThere) this.#missing.delete(partitionId);
    else this.#missing.add(partitionId);
  }

  get problem(): string {
    if (this.#problem !== '') return this.#problem;
    // A hung check reports no failure, so the last successful check must expire.
    const sinceMs = this.#environment.clock.monotonicMs() - this.#reachedMs;
    if (sinceMs <= checksMissedMax * this.#options.checkEveryMs) return '';
    return `the snapshot repository has not answered for ${Math.floor(sinceMs)} ms`;
  }

  archive(partitionId: PartitionId): PartitionArchive {
    const { problem } = this;
    if (this.#repository === undefined || problem !== '') {
      throw new LogboomError('REPOSITORY_UNAVAILABLE', problem, { retryAfterMs: this.#options.retryMsMin });
    }
    let archive = this.#archives.get(partitionId);
    if (archive === undefined) {
      archive = this.#repository.partition(this.#options.clusterId, partitionId);
      this.#archives.set(partitionId, archive);
    }
    return archive;
  }

  takeSlot(signal: AbortSignal): Promise<() => void> {
    return this.#slots.acquire(1, signal);
  }

  async stop(): Promise<void> {
    this.#stopping.abort(new LogboomError('SHUTTING_DOWN', 'the node is stopping'));
    await this.#loop;
  }

  async #keepChecking(): Promise<void> {
    const { clock } = this.#environment;
    const { checkEveryMs, retryMsMin, retryMsMax } = this.#options;
    const { signal } = this.#stopping;
    let failures = 0;
    while (!signal.aborted) {
      const check = this.#check();
      if (this.isConnecting) this.firstCheck = check;
      const isReachable = await check;
      failures = isReachable ? 0 : failures + 1;
      await sleep(
        clock,
        isReachable ? checkEveryMs : backoffMs({ minMs: retryMsMin, maxMs: retryMsMax }, failures),
        signal,
      );
    }
  }

  async #check(): Promise<boolean> {
    const { logger } = this.#environment;
    const { signal } = this.#stopping;
    try {
      const repository = await this.#options.open(signal);
      const before = this.#repository;
      if (before !== undefined && before.id !== repository.id) {
        // A different repository is now at this location, and it lacks the archived snapshots.
        this.#reportProblem(
          `the id of the snapshot repository has changed from ${before.id} to ${repository.id}; if its file ` +
            'system was not mounted yet when this node started, restart the node',
        );
        return false;
      }
      this.#repository ??= repository;
      if (this.#problem !== '') logger.info('snapshot repository reached', { repository: repository.id });
      this.#problem = '';
      this.#reachedMs = this.#environment.clock.monotonicMs();
      return true;
    } catch (error) {
      if (!signal.aborted) this.#reportProblem(repositoryProblemOf(error));
      return false;
    }
  }

  #reportProblem(problem: string): void {
    // Log each problem once, because the check is retried indefinitely.
    if (problem !== this.#problem) this.#environment.logger.warn('the snapshot repository cannot be used', { problem });
    this.#problem = problem;
  }
}
