/**
 * Keeps one series of derived files for the node, with the records of all streams that no sealed segment makes
 * searchable. build-choice.ts has the rule. Passes and purges do not overlap, so one file is written at a time.
 */
import { backoffMs } from '../../../lib/async/backoff.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LogFields } from '../../../lib/base/ports/logger.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { DiskSpace } from '../../../core/disk-space/disk-space.js';
import type { StreamView } from '../../../core/streams/index.js';
import type { StreamsReplica } from '../../../server/cluster/index.js';
import type { Configuration } from '../../../server/config/index.js';
import type { SeqRange, TimeRange } from '../common/records.js';
import type {
  JointRange,
  JointSegments,
  ListedSegment,
  SearchIndex,
  SearchScope,
  SearchSegment,
} from '../common/segments.js';
import { gapsOf } from '../common/spans.js';
import { blocks, fileWeightMaxOf, finalWeightOf, intervals, toBeMerged } from './build-choice.js';
import { Catalog, unlessUnavailable, type IndexedReplica } from './catalog.js';
import { FileBuilder } from './file-builder.js';
import { IndexFolder } from './index-folder.js';
import { IndexMetrics } from './index-metrics.js';
import { countsOf, type DerivedFile, type IndexedStream } from './indexed-stream.js';
import { Purges } from './purges.js';
import { SealedChecks } from './sealed-checks.js';
import { needsIndex, Survey, weightMaxOf, type SurveyParts } from './survey.js';

export interface IndexerParts {
  readonly environment: Pick<Environment, 'disk' | 'clock' | 'logger' | 'metrics'>;
  readonly configuration: {
    readonly query: Pick<Configuration['query'], 'blockBytes' | 'indexIntervalMs'>;
    readonly sealing: Pick<Configuration['sealing'], 'segmentBytes'>;
  };
  readonly workers: Workers;
  readonly space: Pick<DiskSpace, 'reserve' | 'onShortage'>;
  readonly router: { replicas(): Iterable<StreamsReplica>; replicaOfStream(name: string): StreamsReplica };
  readonly dataDirectory: string;
  /** Whether the cluster's feature level and this node's settings let a leader seal. */
  readonly isSealing: () => boolean;
}

const logEveryMs = 60_000;

export class Indexer implements SearchIndex {
  readonly #parts: IndexerParts;
  readonly #rule: SurveyParts;
  readonly #catalog = new Catalog();
  readonly #folder: IndexFolder;
  readonly #builder: FileBuilder;
  readonly #sealedChecks = new SealedChecks();
  readonly #purges = new Purges();
  readonly #passes: PeriodicTask;
  readonly #metrics: IndexMetrics;
  readonly #logRates = new Map<string, LogRate>();
  readonly #lock = new Semaphore(1);
  readonly #stop = new AbortController();
  /** Resolves when the files of the last run are in the catalog. */
  #opening: Promise<unknown> | undefined;
  /** The state of the replicas when a pass last left nothing to do. */
  #settled: string | undefined;
  #sweepAtMs = 0;
  #failures = 0;
  #retryAtMs = 0;
  #mergeAtMs = 0;
  #unwatchedAtMs = 0;
  /** The indexer keeps the error of its last estimate, so that it does not load too few records for a file in every pass. */
  #overestimate = 0;
  /** Large gaps are served round-robin by this count. */
  #largeBuilds = 0;

  constructor(parts: IndexerParts) {
    const { environment, configuration, workers, space, dataDirectory, isSealing } = parts;
    const { blockBytes, indexIntervalMs: intervalMs } = configuration.query;
    this.#parts = parts;
    this.#rule = { clock: environment.clock, blockBytes, intervalMs, isSealing };
    this.#metrics = new IndexMetrics(environment.metrics);
    this.#folder = new IndexFolder(environment, dataDirectory, this.#catalog);
    this.#builder = new FileBuilder({
      ...this.#rule,
      finalWeight: finalWeightOf(blockBytes, configuration.sealing.segmentBytes),
      weightMax: fileWeightMaxOf(blockBytes, configuration.sealing.segmentBytes),
      workers,
      space,
      catalog: this.#catalog,
      folder: this.#folder,
      signal: this.#stop.signal,
      onDamagedBatch: (stream, problem) => this.#warn('search indexer skipped a corrupt batch', { stream, problem }),
      onUnreadable: (segment) => this.discard(segment),
    });
    this.#passes = new PeriodicTask(environment.clock, intervalMs, () => this.#exclusively(() => this.#pass()));
    const heldBytes = (): number => [...this.#catalog.files.values()].reduce((sum, file) => sum + file.fileBytes, 0);
    space.onShortage('index', (bytes) => this.#evict(bytes), heldBytes);
  }

  run(): void {
    this.#passes.run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#passes.stop();
    await this.#lock.drained();
    await this.#sealedChecks.drained();
  }

  /** Checks all streams and files now, and resolves when no more work is possible. */
  catchUp(): Promise<void> {
    this.#sweepAtMs = 0;
    return this.#exclusively(() => this.#pass());
  }

  /**
   * The purge is done when no derived file can hold a record that was erased, had expired or was deleted at the LSN of
   * its partition.
   */
  purge(lsns: ReadonlyMap<number, number>): PurgeProgress {
    const wasAsked = this.#purges.isAsked;
    const progress = this.#purges.ask(lsns, this.#parts.router.replicas());
    if (!wasAsked) void this.#exclusively(() => this.#purgeIfAsked());
    return progress;
  }

  async segmentsOf(stream: StreamView, scope: SearchScope): Promise<readonly ListedSegment[]> {
    await this.#open();
    return find(this.#searched(stream, scope.range), stream)?.segmentsIn(scope) ?? [];
  }

  async jointSegmentsOf(ranges: readonly JointRange[], time: TimeRange | undefined): Promise<JointSegments> {
    await this.#open();
    const replicas: (IndexedReplica | undefined)[] = [];
    const streams = ranges.map(({ partition, stream }) =>
      find((replicas[partition] ??= this.#searched(stream)), stream),
    );
    return this.#catalog.jointSegmentsOf(ranges, streams, time);
  }

  discard({ path, shared }: SearchSegment): void {
    if (shared === undefined) this.#sealedChecks.check(this.#parts.router.replicas(), path).catch(this.#warnOfFiles);
    const file = this.#catalog.files.get(path);
    if (file === undefined) return;
    this.#folder.retire(file);
    this.#metrics.rebuilds.add(1);
    this.#warn('search index file outdated, missing or corrupt; rebuilding it', { path });
    // Where one file is gone, others may be.
    this.#sweepAtMs = 0;
  }

  /** Returns undefined if the replica cannot be read, which the search then runs into itself. */
  #searched({ name, id }: StreamView, range?: SeqRange): IndexedReplica | undefined {
    try {
      const own = this.#catalog.track(this.#parts.router.replicaOfStream(name));
      // A follower that only takes shares of sealed records needs no index of the newest ones.
      const isSealed = range !== undefined && gapsOf(range, own.find(id)?.sealed.ranges ?? []).length === 0;
      if (!isSealed) own.searchedAtMs = this.#rule.clock.monotonicMs();
      return own;
    } catch (error) {
      return unlessUnavailable(error);
    }
  }

  #open(): Promise<unknown> {
    return (this.#opening ??= this.#replicas());
  }

  async #replicas(): Promise<IndexedReplica[]> {
    const replicas = this.#catalog.trackAll([...this.#parts.router.replicas()]);
    await this.#folder.verify(replicas).catch(this.#warnOfFiles);
    return replicas;
  }

  get #isStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  #exclusively(work: () => Promise<void>): Promise<void> {
    return this.#lock
      .run(async () => (this.#isStopped ? undefined : this.#open().then(work)))
      .catch((error: unknown) => this.#warn('search indexer pass failed', { error }));
  }

  async #pass(): Promise<void> {
    const { clock, intervalMs } = this.#rule;
    // A pass with much to do takes the newest records once per interval, so that not every append gets a file.
    for (let hasMore = true, smallAtMs = 0; hasMore && !this.#isStopped;) {
      await this.#purgeIfAsked();
      const replicas = await this.#replicas();
      const state = replicas.map((own) => this.#stateOf(own)).join();
      await this.#deleteFiles();
      if (state === this.#settled) return this.#metrics.rounds.add(1);
      this.#settled = undefined;
      const survey = await this.#survey(replicas);
      this.#retireUnneeded();
      // This also runs while builds fail, since it gives space back.
      const hasRewritten = await this.#rewriteWasteful();
      await this.#folder.deleteRetired().catch(this.#warnOfFiles);
      const takesSmall = smallAtMs <= clock.monotonicMs();
      if (takesSmall) smallAtMs = clock.monotonicMs() + intervalMs;
      hasMore = await this.#attempt(async () => {
        const hasMoreSmall = takesSmall && (await this.#buildSmall(survey));
        if (hasMoreSmall) smallAtMs = 0;
        return [hasMoreSmall, await this.#buildLarge(survey), await this.#merge()].includes(true);
      });
      hasMore ||= hasRewritten;
      this.#report(survey, hasMore || this.#failures > 0);
      if (hasMore || survey.waitsForSealer) continue;
      if (takesSmall && this.#failures === 0 && !survey.hasUnwatched) this.#settled = state;
      // Whoever waits for this counter must not wait for as long as a stream grows.
      if (!survey.hasUnwatched || survey.takesUnwatched) this.#metrics.rounds.add(1);
    }
  }

  async #survey(replicas: readonly IndexedReplica[]): Promise<Survey> {
    const { clock, intervalMs } = this.#rule;
    const takesUnwatched = this.#unwatchedAtMs <= clock.monotonicMs();
    if (takesUnwatched) this.#unwatchedAtMs = clock.monotonicMs() + intervals.sealer * intervalMs;
    const survey = new Survey(this.#rule, takesUnwatched);
    for (const own of replicas) await survey.add(own).catch(unlessUnavailable);
    return survey;
  }

  /** A pass is skipped while this text stays the same for all replicas, until the next sweep. */
  #stateOf(own: IndexedReplica): string {
    const { partitionId, lsns, segments } = own.replica;
    return [
      partitionId,
      lsns.applied,
      own.isSurveyed,
      needsIndex(own, this.#rule),
      segments.files.damaged.length,
    ].join();
  }

  async #deleteFiles(): Promise<void> {
    const { clock, intervalMs } = this.#rule;
    if (this.#sweepAtMs <= clock.monotonicMs()) {
      for (const { segment } of (await this.#folder.sweep().catch(this.#warnOfFiles)) ?? []) this.discard(segment);
      this.#sweepAtMs = clock.monotonicMs() + intervals.sweep * intervalMs;
      this.#overestimate = 0;
      this.#settled = undefined;
    }
    await this.#folder.deleteRetired().catch(this.#warnOfFiles);
  }

  #retireUnneeded(): void {
    for (const file of this.#catalog.files.values()) {
      const { retained, needed } = countsOf(file);
      if (needed === 0) this.#folder.retire(file, retained === 0 ? 0 : intervals.grace * this.#rule.intervalMs);
      else if (retained < file.segment.toSeq) file.staleSinceMs ??= this.#rule.clock.monotonicMs();
    }
  }

  /** Returns whether there may be more to do, as the next two methods do. */
  async #buildSmall(survey: Survey): Promise<boolean> {
    const estimate = survey.small.reduce((sum, gap) => sum + weightMaxOf(gap), 0);
    if (estimate < this.#overestimate) this.#overestimate = 0;
    if (estimate - this.#overestimate < blocks.fileMin * this.#rule.blockBytes) return false;
    const { records, weight, hasMore } = await this.#builder.build(survey.small);
    this.#overestimate = records === 0 && weight > 0 && !hasMore ? estimate - weight : 0;
    survey.unindexedRecords -= records;
    return hasMore;
  }

  async #buildLarge(survey: Survey): Promise<boolean> {
    const { large } = survey;
    const { clock, intervalMs } = this.#rule;
    const untilMs = clock.monotonicMs() + intervalMs;
    let isUnfinished = false;
    for (let left = large.length; left > 0; left -= 1) {
      const at = this.#largeBuilds++ % large.length;
      const { records, hasMore } = await this.#builder.build(large.slice(at, at + 1));
      survey.unindexedRecords -= records;
      isUnfinished ||= hasMore;
      if (records > 0 && left > 1 && clock.monotonicMs() >= untilMs) return true;
    }
    return isUnfinished;
  }

  async #merge(): Promise<boolean> {
    const { clock, intervalMs, blockBytes } = this.#rule;
    const files = [...this.#catalog.files.values()];
    const merged = toBeMerged(
      files.filter(({ isUnmergeable, segment }) => isUnmergeable !== true && segment.hasText),
      finalWeightOf(blockBytes, this.#parts.configuration.sealing.segmentBytes),
    );
    if (merged.length === 0 || clock.monotonicMs() < this.#mergeAtMs) return false;
    const isMerged = await this.#builder.merge(merged);
    // The file that replaces an unreadable one may be no better, and would be built and discarded in every pass.
    if (!isMerged) this.#mergeAtMs = clock.monotonicMs() + intervals.sweep * intervalMs;
    return isMerged;
  }

  async #rewriteWasteful(): Promise<boolean> {
    const { clock, intervalMs } = this.#rule;
    const files = [...this.#catalog.files.values()];
    const dueMs = clock.monotonicMs() - intervals.deleted * intervalMs;
    const wasteful = files.find(
      (file) => 2 * countsOf(file).needed < file.segment.toSeq || (file.staleSinceMs ?? Infinity) <= dueMs,
    );
    if (wasteful !== undefined) await this.#rewrite(wasteful);
    return wasteful !== undefined;
  }

  /** A file that cannot be written anew is dropped, and its records are indexed again from their batches. */
  async #rewrite(file: DerivedFile): Promise<void> {
    const isReplaced = file.segment.hasText && (await this.#builder.merge([file]).catch(() => false));
    if (isReplaced || this.#isStopped) return;
    this.#folder.retire(file);
  }

  /** Returns false if the work fails, or must still wait after an earlier failure. */
  async #attempt(work: () => Promise<boolean>): Promise<boolean> {
    const { clock, intervalMs } = this.#rule;
    if (this.#retryAtMs > clock.monotonicMs()) return false;
    try {
      const result = await work();
      this.#failures = 0;
      return result;
    } catch (error) {
      if (this.#isStopped || isLogboomError(error, 'SHUTTING_DOWN')) return false;
      const waitMs = backoffMs({ minMs: intervalMs, maxMs: intervals.sweep * intervalMs }, ++this.#failures);
      this.#retryAtMs = clock.monotonicMs() + waitMs;
      this.#metrics.failures.add(1);
      this.#warn('search indexing failed; searches scan the unindexed records', { error });
      return false;
    }
  }

  async #purgeIfAsked(): Promise<void> {
    while (this.#purges.isAsked && !this.#isStopped) {
      await this.#purges.run(async (requests) => {
        await this.#replicas();
        for (const { replica } of requests.values()) {
          const own = replica && this.#catalog.track(replica);
          for (const id of own?.streams.keys() ?? []) own?.find(id);
        }
        this.#settled = undefined;
        const stale = [...this.#catalog.files.values()].filter((file) => countsOf(file).retained < file.segment.toSeq);
        const { clock, intervalMs } = this.#rule;
        let smallAtMs = clock.monotonicMs() + intervalMs;
        for (const file of stale) {
          if (this.#catalog.files.has(file.segment.path)) await this.#rewrite(file);
          this.#stop.signal.throwIfAborted();
          await this.#folder.deleteRetired();
          if (clock.monotonicMs() < smallAtMs) continue;
          // A purge can take minutes, during which searches would have ever more to scan.
          await this.#attempt(async () => this.#buildSmall(await this.#survey(await this.#replicas())));
          smallAtMs = clock.monotonicMs() + intervalMs;
        }
        await this.#folder.purge();
      });
    }
  }

  /** The oldest files go first, because most searches are for recent times. */
  #evict(bytes: number): void {
    if (this.#catalog.files.size === 0) return;
    let left = bytes;
    for (const file of [...this.#catalog.files.values()].sort((a, b) =>
      Number(a.segment.maxNanos - b.segment.maxNanos),
    )) {
      if (left > 0) this.#folder.retire(file);
      left -= file.fileBytes;
    }
    this.#sweepAtMs = 0;
    void this.#exclusively(() => this.#folder.deleteRetired(Infinity));
  }

  #report({ sealedBlocks, unindexedRecords, small, large }: Survey, isBehind: boolean): void {
    const files = [...this.#catalog.files.values()];
    const waiting = isBehind ? [...(this.#failures > 0 ? small : []), ...large] : [];
    this.#metrics.bytes.set(files.reduce((sum, { fileBytes }) => sum + fileBytes, 0));
    this.#metrics.blocks.set(files.reduce((sum, { segment }) => sum + segment.blockCount, sealedBlocks));
    this.#metrics.unindexedRecords.set(Math.max(0, unindexedRecords));
    this.#metrics.waitingStreams.set(new Set(waiting.map(({ owner }) => owner)).size);
  }

  readonly #warnOfFiles = (error: unknown): undefined => {
    if (!isLogboomError(error)) this.#warn('files of the search index cannot be listed or deleted', { error });
  };

  #warn(message: string, fields: LogFields): void {
    const { clock, logger } = this.#parts.environment;
    const rate = this.#logRates.get(message) ?? new LogRate(logEveryMs);
    this.#logRates.set(message, rate);
    const heldBack = rate.take(clock.monotonicMs());
    if (heldBack !== undefined) logger.warn(message, { ...fields, heldBack });
  }
}

function find(own: IndexedReplica | undefined, { id, epoch }: StreamView): IndexedStream | undefined {
  const stream = own?.find(id);
  return stream?.view.epoch === epoch ? stream : undefined;
}
