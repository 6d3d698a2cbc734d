/**
 * Sealing for all replicas of a node: the oldest batches of a stream move from the state store into immutable files,
 * called segments. The batches that are not sealed yet are the stream's tail.
 *
 * 1. The leader commits `begin-segment`, whose LSN names the file, and builds it (sealer.ts, seal.ts).
 * 2. The other replicas copy the file, and compare it with their own batches (file-reconciler.ts).
 * 3. Once a quorum has it synced, the leader commits `seal-segment`, which takes the batches out of the state.
 * 4. Each replica deletes its own batches when that entry is persisted and it has the file
 *    (streams/retention/physical-deletion.ts).
 *
 * So every replica can at all times read every retained record from its own disk, unless the user lets old segments
 * leave it for the repository (tiers.ts). Deleting the local file of such a segment is called eviction.
 *
 * Small segments are merged later, by the same steps (merger.ts).
 *
 * Every task retries after an operating error. An `InvariantViolation` is never retried: it stops the replica.
 */
import { setMaxListeners } from 'node:events';
import { orAborted, withAnySignal } from '../../lib/async/abort.js';
import { BackgroundJobs } from '../../lib/async/background-jobs.js';
import { PeriodicTask } from '../../lib/async/periodic-task.js';
import { Semaphore } from '../../lib/async/semaphore.js';
import { InvariantViolation } from '../../lib/base/assert.js';
import { isLogboomError, LogboomError } from '../../lib/base/errors.js';
import { LogRate } from '../../lib/base/log-rate.js';
import { FileReconciler, type MissingSegment } from './file-reconciler.js';
import { declareSegmentsLost } from './declare-lost.js';
import { SealingMetrics } from './metrics.js';
import type { ReindexRequest, ReindexStatus, ReindexStep } from './reindexer.js';
import type { RecoveredRange, Rewriter } from './rewriter.js';
import { SealingThrottle } from './throttle.js';
import { Scrub } from './scrub.js';
import { Sealer } from './sealer.js';
import { Tiers } from './tiers.js';
import type { SealedSegment } from '../streams/index.js';
import type { ExaminedSegment, DeclareLostRequest, ReplicaSealingParts, SealedReplica, SealingParts } from './types.js';

export type { RecoveredRange } from './rewriter.js';
export { describeRange } from './segment-loader.js';

/** The total size of a replica's segment files, by where they are stored. */
export interface TierBytes {
  readonly localBytes: number;
  /** The size of the files that the replica reads from the repository. */
  readonly remoteBytes: number;
}

export interface SealingStatus extends TierBytes, ReindexStatus {
  readonly segments: number;
  readonly fileBytes: number;
  /** The part of `remoteBytes` that belongs on the disk, and is being fetched. */
  readonly returningBytes: number;
  /** The reason why those downloads are paused; empty if they are not. */
  readonly returnProblem: string;
  /** The segments that neither the repository nor any replica has. */
  readonly lost: readonly { readonly segment: SealedSegment; readonly problem: string }[];
  /** The backlog fields are set only on the leader; see `Backlog`. */
  readonly backlogBytes: number;
  readonly backlogSegments: number;
  readonly growthBytes: number;
  readonly slowsAppends: boolean;
  /** The reason why the leader cannot seal; empty if it can. */
  readonly problem: string;
  readonly missing: readonly MissingSegment[];
}

export type NodeSealingParts = Pick<SealingParts, 'environment' | 'options' | 'featureLevel' | 'space'>;

const fetchesMax = 4;
const remoteReadsMax = 4;
const slowedRetryMs = 250;
const logEveryMs = 60_000;

export class Sealing {
  readonly #parts: SealingParts;
  readonly #rounds: PeriodicTask;
  /** The key is the partition id. */
  readonly #replicas = new Map<number, ReplicaSealing>();

  constructor(parts: NodeSealingParts) {
    const { environment, options } = parts;
    this.#parts = {
      ...parts,
      builds: new Semaphore(options.builds),
      fetches: new Semaphore(fetchesMax),
      remoteReads: new Semaphore(remoteReadsMax),
      remoteMerges: new Semaphore(1),
      throttle: new SealingThrottle(environment.clock),
    };
    this.#rounds = new PeriodicTask(environment.clock, options.intervalMs, () => {
      for (const replica of this.#replicas.values()) replica.beginRounds();
    });
  }

  run(): void {
    this.#rounds.run('later');
  }

  stop(): Promise<void> {
    return this.#rounds.stop();
  }

  /** Starts the replica's tasks, and returns a function that stops them. */
  add(replica: SealedReplica, releaseNow: ReplicaSealingParts['releaseNow']): () => Promise<void> {
    const sealing = new ReplicaSealing(this.#parts, replica, releaseNow);
    const unwatch = this.#parts.throttle.watch(() => replica.movedBytes);
    this.#replicas.set(replica.partitionId, sealing);
    return () => {
      unwatch();
      if (this.#replicas.get(replica.partitionId) === sealing) this.#replicas.delete(replica.partitionId);
      return sealing.stop();
    };
  }

  statusOf(partitionId: number): SealingStatus | undefined {
    return this.#replicas.get(partitionId)?.status;
  }

  /** @throws LogboomError while the replica cannot be read */
  bytesOf(partitionId: number, streamId: number): TierBytes | undefined {
    return this.#replicas.get(partitionId)?.bytesOf(streamId);
  }

  /** @throws LogboomError PARTITION_NOT_FOUND; as {@link declareSegmentsLost} does */
  async declareLost(partitionId: number, request: DeclareLostRequest, signal: AbortSignal): Promise<ExaminedSegment[]> {
    return this.#require(partitionId).declareLost(request, signal);
  }

  /** @throws LogboomError PARTITION_NOT_FOUND; as `Reindexer.step` does */
  async reindex(partitionId: number, request: ReindexRequest, signal: AbortSignal): Promise<ReindexStep> {
    return this.#require(partitionId).reindex(request, signal);
  }

  /** Returns whether recovered files must reach a snapshot, and leave the disks, before more may come. */
  async waitsForSnapshot(partitionId: number): Promise<boolean> {
    return this.#require(partitionId).rewriter.waitsForSnapshot();
  }

  /** @throws LogboomError PARTITION_NOT_FOUND; as `Rewriter.recover` does */
  async recover(partitionId: number, range: RecoveredRange, signal: AbortSignal): Promise<void> {
    return this.#require(partitionId).recover(range, signal);
  }

  #require(partitionId: number): ReplicaSealing {
    const replica = this.#replicas.get(partitionId);
    if (replica !== undefined) return replica;
    throw new LogboomError('PARTITION_NOT_FOUND', `there is no partition ${partitionId} with segments`, {
      facts: { partition: partitionId },
    });
  }

  /** @throws LogboomError QUEUE_FULL while appends have outrun the partition's sealing too far */
  admitAppend(partitionId: number): void {
    if (this.#replicas.get(partitionId)?.slowsAppends !== true) return;
    const limit = 'sealing.backlogGrowthBytes';
    const max = this.#parts.options.backlogGrowthBytes;
    throw new LogboomError(
      'QUEUE_FULL',
      `partition ${partitionId} takes appends faster than it can seal them (${limit}: ${max}); retry after the suggested delay`,
      { facts: { limit, max }, retryAfterMs: slowedRetryMs },
    );
  }
}

/** A task keeps its callbacks, because a node with many partitions begins thousands of rounds a second. */
interface Task {
  readonly round: () => Promise<void>;
  readonly onEnd: () => void;
  readonly onFailure: (error: unknown) => void;
  inProgress: Promise<void> | undefined;
}

function taskOf(round: Task['round'], report: Task['onFailure']): Task {
  const task: Task = {
    round,
    onEnd: () => (task.inProgress = undefined),
    onFailure: (error) => {
      task.onEnd();
      report(error);
    },
    inProgress: undefined,
  };
  return task;
}

/** The periodic tasks of one replica. Each runs independently, so that a task which waits blocks no other. */
class ReplicaSealing {
  readonly #parts: ReplicaSealingParts;
  readonly #replica: SealedReplica;
  /** The jobs are the segments in progress, and the work for other replicas and for operators. */
  readonly #jobs = new BackgroundJobs();
  readonly #sealer: Sealer;
  readonly #reconciler: FileReconciler;
  readonly #tiers: Tiers;
  readonly #tasks: readonly Task[];
  readonly #unwatch: () => void;
  readonly #logRate = new LogRate(logEveryMs);
  #seen = { count: 0, fileBytes: 0 };

  constructor(nodeParts: SealingParts, replica: SealedReplica, release: ReplicaSealingParts['releaseNow']) {
    this.#replica = replica;
    const { signal } = this.#jobs;
    setMaxListeners(0, signal);
    const metrics = new SealingMetrics(nodeParts.environment.metrics, replica.partitionId);
    const parts = { ...nodeParts, replica, signal, metrics, releaseNow: () => orAborted(release(), signal) };
    this.#parts = parts;
    const tiers = new Tiers(parts);
    const sealer = new Sealer(parts, tiers, this.#jobs);
    const reconciler = new FileReconciler(parts, tiers);
    const scrub = new Scrub(parts, tiers);
    [this.#sealer, this.#reconciler, this.#tiers] = [sealer, reconciler, tiers];
    const rounds = [
      () => sealer.round(),
      () => sealer.rewrite(),
      () => sealer.reindexer.round(),
      () => reconciler.sweep(),
      () => reconciler.fetchMissing(),
      () => reconciler.download(),
      () => tiers.evict(),
      () => scrub.step(),
      () => this.#report(),
      () => this.#releaseIfShort(),
      () => sealer.takeOverLost(),
      () => sealer.merge(),
    ];
    this.#tasks = rounds.map((round) => taskOf(round, (error) => this.#failed(error)));
    this.#unwatch = replica.watchLeadership(() => sealer.onLeadership());
    replica.segments.onCopy = (...request) => {
      const copy = this.#jobs.track(reconciler.copy(...request));
      // The leader gets the error too, but would only retry.
      copy.catch((error: unknown) => {
        if (error instanceof InvariantViolation) replica.fail(error);
      });
      return copy;
    };
  }

  get rewriter(): Rewriter {
    return this.#sealer.rewriter;
  }

  get slowsAppends(): boolean {
    return this.#sealer.backlog.slowsAppends;
  }

  /** Returns undefined while the replica cannot be read. */
  get status(): SealingStatus | undefined {
    const { backlog, problem, reindexer } = this.#sealer;
    const { outdatedLocalBytes, outdatedRemoteBytes, reindexProblem } = reindexer.status;
    try {
      const { count, fileBytes } = this.#replica.machine.segments;
      const { missing, downloads, downloadProblem } = this.#reconciler;
      const remoteBytes = Math.min(fileBytes, this.#tiers.remoteBytes + downloads.bytes);
      // Every round of every replica reads this, so it avoids spreads, which are slow.
      return {
        backlogBytes: backlog.bytes,
        backlogSegments: backlog.segments,
        growthBytes: backlog.growthBytes,
        slowsAppends: backlog.slowsAppends,
        problem,
        localBytes: fileBytes - remoteBytes,
        remoteBytes,
        returningBytes: downloads.bytes,
        returnProblem: downloadProblem,
        outdatedLocalBytes,
        outdatedRemoteBytes,
        reindexProblem,
        segments: count,
        fileBytes,
        missing,
        lost: this.#lost,
      };
    } catch (error) {
      if (!isLogboomError(error)) throw error;
      return undefined;
    }
  }

  bytesOf(streamId: number): TierBytes {
    const fileBytes = this.#replica.machine.segments.fileBytesOf(streamId);
    const absentBytes = this.#tiers.remoteBytesOf(streamId) + this.#reconciler.downloads.bytesOf(streamId);
    const remoteBytes = Math.min(fileBytes, absentBytes);
    return { localBytes: fileBytes - remoteBytes, remoteBytes };
  }

  declareLost(request: DeclareLostRequest, signal: AbortSignal): Promise<ExaminedSegment[]> {
    const { takeover, tailRepair } = this.#sealer;
    return this.#serve(signal, (either) =>
      declareSegmentsLost(this.#parts, { reconciler: this.#reconciler, takeover, tailRepair }, request, either),
    );
  }

  reindex(request: ReindexRequest, signal: AbortSignal): Promise<ReindexStep> {
    return this.#serve(signal, (either) => this.#sealer.reindexer.step(request, either));
  }

  recover(range: RecoveredRange, signal: AbortSignal): Promise<void> {
    return this.#serve(signal, (either) => this.rewriter.recover(range, either));
  }

  #serve<Result>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<Result>): Promise<Result> {
    return this.#jobs.track(withAnySignal([signal, this.#jobs.signal], work));
  }

  get #lost(): SealingStatus['lost'] {
    const { machine, segments } = this.#replica;
    const { lost } = segments.remote;
    return machine.segments
      .withIds(lost)
      .flatMap((segment) => (segments.files.has(segment) ? [] : [{ segment, problem: lost.get(segment.id) ?? '' }]));
  }

  #report(): Promise<void> {
    const { status } = this;
    if (status !== undefined) {
      this.#sealer.backlog.countAppends();
      this.#parts.metrics.report({
        missingFiles: status.missing.length,
        lostFiles: status.lost.length,
        isFailing: status.problem !== '',
        ...status,
      });
    }
    return Promise.resolve();
  }

  /**
   * Reclaims the space of newly sealed batches and of replaced files at once. A follower may be short of space while its
   * leader is not.
   */
  async #releaseIfShort(): Promise<void> {
    const { count, fileBytes } = this.#replica.machine.segments;
    if (count === this.#seen.count && fileBytes === this.#seen.fileBytes) return;
    this.#seen = { count, fileBytes };
    if (await this.#parts.space.isShort()) await this.#parts.releaseNow();
  }

  beginRounds(): void {
    for (const task of this.#tasks) task.inProgress ??= task.round().then(task.onEnd, task.onFailure);
  }

  async stop(): Promise<void> {
    this.#replica.segments.onCopy = undefined;
    this.#unwatch();
    this.#jobs.abort(new LogboomError('SHUTTING_DOWN', 'the replica is stopping'));
    await Promise.allSettled(this.#tasks.flatMap(({ inProgress }) => inProgress ?? []));
    // The rounds end first, because one of them may still begin a segment.
    await this.#jobs.settled();
  }

  #failed(error: unknown): void {
    if (error instanceof InvariantViolation) return this.#replica.fail(error);
    // A store that is reopened, a stopped partition and lost leadership are reported elsewhere.
    if (this.#jobs.signal.aborted || isLogboomError(error)) return;
    const { clock, logger } = this.#parts.environment;
    const heldBack = this.#logRate.take(clock.monotonicMs());
    if (heldBack === undefined) return;
    logger.warn('the care of sealed segments failed', { partition: this.#replica.partitionId, error, heldBack });
  }
}
