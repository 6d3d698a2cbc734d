/**
 * Builds derived segments for the unsealed records of this node's replicas, and deletes those that are no longer
 * needed. The indexer polls the replicas at an interval, queues the streams that have changed, and starts one build per
 * stream, round-robin.
 */
import { basename, dirname } from 'node:path';
import { backoffMs } from '../../../lib/async/backoff.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import { sleep } from '../../../lib/base/ports/clock.js';
import { isDiskError, syncIfThere } from '../../../lib/base/ports/disk.js';
import type { Environment } from '../../../lib/base/ports/environment.js';
import type { LogFields } from '../../../lib/base/ports/logger.js';
import type { PurgeProgress } from '../../../lib/base/ports/purge.js';
import { PeriodicTask } from '../../../lib/async/periodic-task.js';
import { Semaphore } from '../../../lib/async/semaphore.js';
import type { StateReader } from '../../../lib/base/state-machine.js';
import { appendsNeedBytes, type SpaceSettings } from '../../../server/cluster/common/partition-options.js';
import type { StreamsReplica } from '../../../server/cluster/common/partitions.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { StreamView } from '../../../core/streams/index.js';
import { LogRate } from '../../../lib/base/log-rate.js';
import type { SeqRange } from '../common/records.js';
import { segmentWeightOf, type SearchIndex, type SearchSegment } from '../common/segments.js';
import { combined } from './combined-segments.js';
import { TailThrottle, endWeightFactor, endShareMin } from './tail-throttle.js';
import { IndexMetrics, noIndexTotals, indexTotalsOf, type IndexTotals } from './index-metrics.js';
import { Purges, type IndexPurgeRequest } from './purges.js';
import { SealForecast, type ForecastParts } from './seal-forecast.js';
import { SealedChecks } from './sealed-checks.js';
import { sealedViewOf, type SealedView } from './sealed-view.js';
import { Standby } from './standby.js';
import { Interrupted, StreamIndex, type StreamIndexParts } from './stream-index.js';

export interface IndexerParts {
  readonly environment: Pick<Environment, 'disk' | 'clock' | 'logger' | 'metrics' | 'compressor'>;
  readonly configuration: SpaceSettings & {
    readonly query: Pick<Configuration['query'], 'blockBytes' | 'indexIntervalMs' | 'threads'>;
  };
  readonly workers: Workers;
  readonly router: { replicas(): Iterable<StreamsReplica>; replicaOfStream(name: string): StreamsReplica };
  readonly dataDirectory: string;
  readonly sealing: Pick<ForecastParts, 'options' | 'isOn'>;
}

/** The indexer's state for a stream that is large enough to index, or that has a folder. */
interface TrackedStream {
  readonly replica: StreamsReplica;
  readonly id: number;
  readonly epoch: number;
  readonly standby: Standby;
  readonly index: StreamIndex;
  /** The stream's state when the indexer last found no work left for it. */
  settled: StreamView | undefined;
  settledAtMs: number;
  /** Whether the stream's newest records may be indexed now, which is allowed at most once per poll. */
  mayIndexEnd: boolean;
  /** The unsealed records that were skipped at the last step because the replica was on standby. */
  leftOnStandby: readonly SeqRange[];
  readonly throttle: TailThrottle;
  readonly forecast: SealForecast;
  /** The number of the last poll that found the stream due. */
  poll: number;
  failures: number;
  retryAtMs: number;
  /** The stream's current contribution to the metrics. */
  totals: IndexTotals;
}

interface TrackedReplica {
  readonly replica: StreamsReplica;
  /** The tracked streams, by id. */
  readonly streams: Map<number, TrackedStream>;
  /** The sealed views of streams that have indexing disabled and have been searched, by id. */
  readonly unindexed: Map<number, SealedView>;
  readonly standby: Standby;
  /** The replica's state when all its streams were last checked. */
  walked?: { readonly lsn: number; readonly reader: StateReader; readonly records: number };
}

/** A stream is skipped if its growth is less than a block even at this compression ratio. */
const compressionMax = 32;
/** These durations are multiples of `query.indexIntervalMs`. */
const intervals = { grace: 5, fetch: 30, sweep: 60, check: 60, retryMax: 600, trimmed: 3600, searched: 3600 };
/** The indexer yields after this many streams, because checking a hundred thousand at once would delay consensus. */
const streamsPerYield = 4096;
/**
 * The index leaves this fraction of its own size free. It can be larger than the records, whose WAL and garbage need
 * space to grow.
 */
const leftFreeShare = 1 / 8;
const logEveryMs = 60_000;
const folderPattern = /^(\d+)-(\d+)-(\d+)$/;

export class Indexer implements SearchIndex {
  readonly #parts: IndexerParts;
  readonly #streamParts: StreamIndexParts;
  readonly #forecastParts: ForecastParts;
  readonly #sealedChecks = new SealedChecks();
  readonly #purges = new Purges();
  readonly #root: string;
  readonly #intervalMs: number;
  readonly #growthBytes: number;
  readonly #rounds: PeriodicTask;
  readonly #metrics: IndexMetrics;
  readonly #logRates = new Map<string, LogRate>();
  /** The tracked replicas, by partition. */
  readonly #replicas = new Map<number, TrackedReplica>();
  /** The streams that have pending work even if no entry is applied: a retry, a lost file, or replaced files. */
  readonly #unsettled = new Set<TrackedStream>();
  /** Streams are taken from the front and requeued at the end, so they are served round-robin. */
  readonly #queue = new Set<TrackedStream>();
  /** Each file that is being written holds one permit. */
  readonly #builds: Semaphore;
  #polls = 0;
  #endWeightFactor = 1;
  /**
   * Whether some stream's newest records were deferred since the last poll. Such a round is not counted in the metric
   * of completed passes.
   */
  #hasDeferredEnds = false;
  #pollAtMs = 0;
  #sweepAtMs = 0;
  readonly #lock = new Semaphore(1);
  readonly #stop = new AbortController();

  constructor(parts: IndexerParts) {
    const { environment, configuration, workers, dataDirectory } = parts;
    const { blockBytes, indexIntervalMs } = configuration.query;
    this.#parts = parts;
    this.#root = `${dataDirectory}/search-index`;
    this.#intervalMs = indexIntervalMs;
    this.#growthBytes = blockBytes / compressionMax;
    this.#metrics = new IndexMetrics(environment.metrics);
    this.#streamParts = {
      environment,
      workers,
      blockBytes,
      endWeightMin: () => this.#endWeightFactor * endShareMin * blockBytes,
      graceMs: intervals.grace * indexIntervalMs,
      trimmedMs: intervals.trimmed * indexIntervalMs,
      deferMs: intervals.retryMax * indexIntervalMs,
      fetchMs: intervals.fetch * indexIntervalMs,
      signal: this.#stop.signal,
      requireSpace: () => this.#requireSpace(),
      onDamagedBatch: (stream, problem) => this.#warn('search indexer skipped a corrupt batch', { stream, problem }),
      onDiscarded: ({ path }) => {
        this.#metrics.rebuilds.add(1);
        this.#warn('search index file outdated, missing or corrupt; rebuilding it', { path });
      },
    };
    const intervalMs = Math.max(indexIntervalMs, parts.sealing.options.intervalMs);
    this.#forecastParts = { ...parts.sealing, compressor: environment.compressor, intervalMs };
    this.#builds = new Semaphore(configuration.query.threads);
    this.#rounds = new PeriodicTask(environment.clock, indexIntervalMs, () => this.#runRound(false));
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#rounds.stop();
    await this.#lock.drained();
    await this.#sealedChecks.drained();
  }

  /** Checks all streams and folders now, and resolves when no more work is possible. */
  catchUp(): Promise<void> {
    return this.#runRound(true);
  }

  /**
   * The purge is done when no derived file can hold a record that was erased, had expired or was deleted at the LSN of
   * its partition.
   */
  purge(lsns: ReadonlyMap<number, number>): PurgeProgress {
    const wasAsked = this.#purges.isAsked;
    const progress = this.#purges.ask(lsns, this.#parts.router.replicas());
    if (!wasAsked && !this.#isStopped) void this.#lock.run(() => this.#purgeIfAsked());
    return progress;
  }

  async segmentsOf({ name, id, epoch }: StreamView): Promise<readonly SearchSegment[]> {
    try {
      const replica = this.#parts.router.replicaOfStream(name);
      const stream = indexedStream({ replica, id, epoch });
      if (stream === undefined) return this.#sealedOnly(replica, id, epoch);
      const own = this.#trackReplica(replica);
      own.standby.noteSearch(this.#parts.environment.clock.monotonicMs());
      if (this.#isSmall(replica, stream) && !own.streams.has(id)) return [];
      return await this.#track(own, stream).index.segments(stream);
    } catch (error) {
      // The search continues without derived files, and runs into any problem of the replica itself.
      if (!isLogboomError(error)) this.#warn('the search index of a stream cannot be read', { stream: name, error });
      return unlessUnavailable(() => this.#sealedOnly(this.#parts.router.replicaOfStream(name), id, epoch)) ?? [];
    }
  }

  discard(segment: SearchSegment): void {
    const owner = ownerOf(basename(dirname(segment.path)));
    if (owner === undefined) {
      const checking = this.#sealedChecks.check(this.#parts.router.replicas(), segment.path);
      checking.catch((error: unknown) => this.#warnUnlessUnavailable(error));
    }
    const tracked = owner && this.#replicas.get(owner.partition)?.streams.get(owner.id);
    if (tracked?.index.discard(segment) === true) this.#unsettled.add(tracked);
  }

  /** A topic keeps the columns that were sealed before its index was switched off. */
  #sealedOnly(replica: StreamsReplica, id: number, epoch: number): readonly SearchSegment[] {
    const stream = replica.machine.streamById(id);
    if (stream?.epoch !== epoch) return [];
    const { unindexed } = this.#trackReplica(replica);
    const view = sealedViewOf(replica, stream, unindexed.get(id));
    if (view.sealed.length > 0) unindexed.set(id, view);
    return combined(view, []);
  }

  #isSmall({ machine }: StreamsReplica, { id, storedBytes }: StreamView): boolean {
    return storedBytes < this.#growthBytes && machine.segments.of(id).length === 0;
  }

  get #isStopped(): boolean {
    return this.#stop.signal.aborted;
  }

  #runRound(checksAll: boolean): Promise<void> {
    return this.#lock
      .run(() => this.#round(checksAll))
      .catch((error: unknown) => this.#warn('search indexer pass failed', { error }));
  }

  async #round(checksAll: boolean): Promise<void> {
    const { clock } = this.#parts.environment;
    if (checksAll) this.#sweepAtMs = 0;
    await this.#poll();
    try {
      // A file that was written puts its stream back into the queue.
      for (; this.#queue.size > 0 && !this.#isStopped; await this.#builds.drained()) {
        for (const tracked of this.#queue) {
          if (this.#isStopped) return;
          this.#queue.delete(tracked);
          await this.#step(tracked, await this.#builds.acquire(1));
          if (this.#purges.isAsked) await this.#purgeIfAsked();
          if (this.#pollAtMs <= clock.monotonicMs()) await this.#poll();
        }
      }
    } finally {
      await this.#builds.drained();
    }
    this.#report();
    if (!this.#hasDeferredEnds) this.#metrics.rounds.add(1);
  }

  async #poll(): Promise<void> {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    this.#pollAtMs = nowMs + this.#intervalMs;
    this.#polls += 1;
    this.#hasDeferredEnds = false;
    const present = new Set(Array.from(this.#parts.router.replicas(), (replica) => this.#trackReplica(replica)));
    for (const own of this.#replicas.values()) {
      if (!present.has(own)) this.#untrackReplica(own);
      else await this.#walk(own, nowMs).catch((error: unknown) => this.#warnUnlessUnavailable(error));
    }
    this.#endWeightFactor = endWeightFactor([...present].reduce((sum, { streams }) => sum + streams.size, 0));
    if (this.#sweepAtMs <= nowMs) {
      this.#sweepAtMs = nowMs + intervals.sweep * this.#intervalMs;
      await this.#sweep().catch((error: unknown) => this.#warnUnlessUnavailable(error));
    }
    for (const tracked of this.#unsettled) this.#enqueueIfDue(tracked, nowMs);
    if (this.#queue.size > 0) this.#report();
  }

  /** Finds the streams that have grown, changed or gone. */
  async #walk(own: TrackedReplica, nowMs: number): Promise<void> {
    const { clock, disk } = this.#parts.environment;
    const { replica, streams } = own;
    const { reader, machine } = replica;
    if (own.standby.poll(nowMs)) {
      for (const tracked of streams.values()) if (tracked.leftOnStandby.length > 0) this.#unsettle(tracked);
    }
    const lsn = replica.lsns.applied;
    // Files are damaged, and leave the disk, without an entry in the log.
    const mayHaveNews =
      machine.segments.count > 0 && (replica.segments.files.damaged.length > 0 || this.#sweepAtMs <= nowMs);
    if (own.walked?.lsn === lsn && own.walked.reader === reader && !mayHaveNews) return;
    for (const id of own.unindexed.keys()) {
      const stream = machine.streamById(id);
      if (stream === undefined || !isDisabled(stream)) own.unindexed.delete(id);
    }
    const isSameStore = own.walked?.reader === reader;
    let [records, checked, found] = [0, 0, 0];
    for (const stream of machine.streams()) {
      if (++checked % streamsPerYield === 0) await sleep(clock, 0);
      if (isDisabled(stream)) continue;
      records += stream.nextSeq - stream.firstSeq;
      const known = streams.get(stream.id);
      if (known === undefined && this.#isSmall(replica, stream)) continue;
      found += 1;
      if (known?.settled !== stream || !isSameStore || known.index.hasSealedChanges(stream))
        this.#enqueueIfDue(this.#track(own, stream), nowMs);
    }
    for (const tracked of found === streams.size ? [] : streams.values()) {
      if (indexedStream(tracked) !== undefined) continue;
      this.#untrack(own, tracked);
      await disk.removeTree(tracked.index.folder);
    }
    own.walked = { lsn, reader, records };
  }

  /** Deletes the folders of streams that this node does not index, and detects folders that were deleted from outside. */
  async #sweep(): Promise<void> {
    const { clock, disk } = this.#parts.environment;
    const names = await this.#folders();
    const withFolder = new Set<TrackedStream>();
    for (const [at, name] of names.entries()) {
      if (at % streamsPerYield === streamsPerYield - 1) await sleep(clock, 0);
      if (this.#isStopped) return;
      const owner = ownerOf(name);
      if (owner === undefined) continue;
      const own = this.#replicas.get(owner.partition);
      const isNeeded = unlessUnavailable(() => {
        const stream = own && indexedStream({ ...owner, replica: own.replica });
        if (own && stream) withFolder.add(this.#track(own, stream));
        return stream !== undefined;
      });
      if (isNeeded === false) await disk.removeTree(`${this.#root}/${name}`);
    }
    for (const { replica, streams } of this.#replicas.values()) {
      if (unlessUnavailable(() => replica.machine) === undefined) continue;
      for (const tracked of streams.values()) {
        const segment = tracked.totals.blocks > 0 && !withFolder.has(tracked) && tracked.index.knownSegments[0];
        if (segment) this.discard(segment);
      }
    }
  }

  #folders(): Promise<string[]> {
    return this.#parts.environment.disk.list(this.#root).catch((error: unknown) => {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    });
  }

  /**
   * Runs between two steps, so that no build starts meanwhile. Running builds are awaited, because they may write
   * records loaded before the LSN.
   */
  async #purgeIfAsked(): Promise<void> {
    while (this.#purges.isAsked && !this.#isStopped) {
      await this.#builds.drained();
      await this.#purges.run((requests) => this.#purgeFolders(requests));
    }
  }

  async #purgeFolders(requests: ReadonlyMap<number, IndexPurgeRequest>): Promise<void> {
    const { disk } = this.#parts.environment;
    const names = await this.#folders();
    for (const name of names) {
      this.#stop.signal.throwIfAborted();
      const owner = ownerOf(name);
      if (owner === undefined || !requests.has(owner.partition)) continue;
      const replica = requests.get(owner.partition)?.replica;
      const stream = replica && indexedStream({ ...owner, replica });
      if (replica === undefined || stream === undefined) {
        await disk.removeTree(`${this.#root}/${name}`);
        continue;
      }
      const tracked = this.#track(this.#trackReplica(replica), stream);
      tracked.settled = undefined;
      this.#unsettled.add(tracked);
      await tracked.index.purge(stream);
    }
    // A sweep may have deleted the last folder.
    await syncIfThere(disk, this.#root);
  }

  #trackReplica(replica: StreamsReplica): TrackedReplica {
    const known = this.#replicas.get(replica.partitionId);
    if (known?.replica === replica) return known;
    if (known !== undefined) this.#untrackReplica(known);
    const standby = new Standby(replica, intervals.searched * this.#intervalMs);
    const own = {
      replica,
      standby,
      streams: new Map<number, TrackedStream>(),
      unindexed: new Map<number, SealedView>(),
    };
    this.#replicas.set(replica.partitionId, own);
    return own;
  }

  #untrackReplica(own: TrackedReplica): void {
    for (const tracked of own.streams.values()) this.#untrack(own, tracked);
    this.#replicas.delete(own.replica.partitionId);
    this.#sweepAtMs = 0;
  }

  #track(own: TrackedReplica, { id, epoch }: StreamView): TrackedStream {
    const { replica, streams } = own;
    const known = streams.get(id);
    if (known?.epoch === epoch) return known;
    if (known !== undefined) {
      this.#untrack(own, known);
      this.#sweepAtMs = 0;
    }
    const index = new StreamIndex(this.#streamParts, replica, `${this.#root}/${replica.partitionId}-${id}-${epoch}`);
    const tracked = {
      replica,
      id,
      epoch,
      standby: own.standby,
      index,
      settled: undefined,
      settledAtMs: 0,
      mayIndexEnd: true,
      leftOnStandby: [],
      poll: 0,
      throttle: new TailThrottle(segmentWeightOf(this.#streamParts.blockBytes), this.#intervalMs),
      forecast: new SealForecast(this.#forecastParts, replica),
      failures: 0,
      retryAtMs: 0,
      totals: noIndexTotals,
    };
    streams.set(id, tracked);
    this.#unsettled.add(tracked);
    return tracked;
  }

  #untrack(own: TrackedReplica, tracked: TrackedStream): void {
    own.streams.delete(tracked.id);
    for (const list of [this.#queue, this.#unsettled]) list.delete(tracked);
    this.#setTotals(tracked, noIndexTotals);
  }

  #unsettle(tracked: TrackedStream): void {
    tracked.settled = undefined;
    this.#unsettled.add(tracked);
  }

  #isTracked(tracked: TrackedStream): boolean {
    return this.#replicas.get(tracked.replica.partitionId)?.streams.get(tracked.id) === tracked;
  }

  #setTotals(tracked: TrackedStream, totals: IndexTotals): void {
    this.#metrics.replace(tracked.totals, totals);
    tracked.totals = totals;
  }

  #enqueueIfDue(tracked: TrackedStream, nowMs: number): void {
    const { settled, index } = tracked;
    const isDue = unlessUnavailable(() => {
      const stream = indexedStream(tracked);
      if (stream === undefined) return false;
      // A full disk is the usual failure, and it needs the space of that file now.
      if (index.hasTrimmedFile(stream)) tracked.retryAtMs = 0;
      if (tracked.retryAtMs > nowMs) return false;
      if (stream.firstSeq !== settled?.firstSeq) return true;
      return (
        this.#hasGrown(tracked, stream.storedBytes - settled.storedBytes, nowMs) ||
        index.needsMaintenance(stream, nowMs)
      );
    });
    if (isDue !== true) return;
    this.#queue.add(tracked);
    // A stream can be found due twice in one poll.
    if (tracked.poll === this.#polls) return;
    tracked.poll = this.#polls;
    const stream = indexedStream(tracked) as StreamView;
    tracked.forecast.observe(stream, nowMs);
    tracked.mayIndexEnd = !tracked.throttle.waits(stream.nextSeq, nowMs);
    this.#hasDeferredEnds ||= !tracked.mayIndexEnd;
  }

  /**
   * A check loads all unindexed new records. With many streams it therefore waits for more growth, up to a timeout in
   * case the stream goes idle.
   */
  #hasGrown(tracked: TrackedStream, grownBytes: number, nowMs: number): boolean {
    if (grownBytes < this.#growthBytes) return false;
    this.#unsettled.add(tracked);
    const hasWaited = nowMs - tracked.settledAtMs >= intervals.check * this.#intervalMs;
    return hasWaited || grownBytes >= this.#endWeightFactor * this.#growthBytes;
  }

  /** Begins the stream's next file, if it needs one. `release` is called when that is written. */
  async #step(tracked: TrackedStream, release: () => void): Promise<void> {
    const { index } = tracked;
    const isWaiting = tracked.retryAtMs > this.#parts.environment.clock.monotonicMs();
    const stream = this.#isTracked(tracked) && !isWaiting ? unlessUnavailable(() => indexedStream(tracked)) : undefined;
    if (stream === undefined) return release();
    this.#unsettle(tracked);
    let yieldsToSealer = false as boolean;
    const build = await this.#attempt(tracked, stream, async () => {
      const forecast = await tracked.forecast.of(stream, this.#parts.environment.clock.monotonicMs());
      const mayStandBy = forecast.isSealedInTime || forecast.isIncompressible === true;
      tracked.leftOnStandby = mayStandBy ? tracked.standby.leftOf(stream) : [];
      const left = [...forecast.left, ...tracked.leftOnStandby];
      const next = await index.nextBuild(stream, tracked.mayIndexEnd, { ...forecast, left });
      yieldsToSealer = forecast.isBacklog;
      this.#hasDeferredEnds ||= forecast.left.length > 0;
      if (next !== undefined || index.isBuilding || !this.#isTracked(tracked)) return next;
      tracked.failures = 0;
      if (index.hasEndLeft || forecast.left.length > 0) return undefined;
      tracked.settled = stream;
      tracked.settledAtMs = this.#parts.environment.clock.monotonicMs();
      if (!index.needsMaintenance(stream, Number.MAX_VALUE)) this.#unsettled.delete(tracked);
      return undefined;
    });
    if (build === undefined) return release();
    if (build.endWeight !== undefined) {
      tracked.mayIndexEnd = false;
      tracked.throttle.built(build.endWeight, this.#parts.environment.clock.monotonicMs());
    }
    // Another thread can continue with the same stream.
    this.#queue.add(tracked);
    const building = this.#attempt(tracked, stream, async () => {
      await build.run();
      if (this.#isTracked(tracked)) this.#queue.add(tracked);
    }).finally(release);
    // During a sealing backlog builds run one at a time, which leaves the other threads to the sealer.
    if (yieldsToSealer) await building;
  }

  /** Returns undefined if the work fails. */
  async #attempt<Result>(
    tracked: TrackedStream,
    stream: StreamView,
    work: () => Promise<Result>,
  ): Promise<Result | undefined> {
    try {
      return await work();
    } catch (error) {
      if (this.#isStopped || isInterruption(error)) return undefined;
      const waitMs = backoffMs(
        { minMs: this.#intervalMs, maxMs: intervals.retryMax * this.#intervalMs },
        ++tracked.failures,
      );
      tracked.retryAtMs = this.#parts.environment.clock.monotonicMs() + waitMs;
      this.#metrics.failures.add(1);
      this.#warn('search indexing failed; searches scan the unindexed records', { stream: stream.name, error });
      return undefined;
    } finally {
      const { index, leftOnStandby } = tracked;
      if (this.#isTracked(tracked))
        this.#setTotals(tracked, indexTotalsOf(index.knownSealed, index.knownSegments, leftOnStandby, stream.firstSeq));
    }
  }

  async #requireSpace(): Promise<void> {
    const { environment, configuration, dataDirectory } = this.#parts;
    const freeBytes = await environment.disk.freeBytes(dataDirectory);
    const leftFreeBytes = Math.ceil(appendsNeedBytes(configuration) + leftFreeShare * this.#metrics.bytes);
    if (freeBytes >= leftFreeBytes) return;
    throw new Error(
      `the disk has ${freeBytes} bytes free, and the index leaves ${leftFreeBytes} to appends; enlarge the disk, or switch the index of a topic off`,
    );
  }

  #report(): void {
    let records = 0;
    for (const { walked } of this.#replicas.values()) records += walked?.records ?? 0;
    const failed = [...this.#unsettled].filter((tracked) => tracked.failures > 0 && !this.#queue.has(tracked));
    this.#metrics.report({ records, waitingStreams: this.#queue.size + failed.length });
  }

  #warnUnlessUnavailable(error: unknown): void {
    if (!isLogboomError(error)) this.#warn('files of the search index cannot be listed or deleted', { error });
  }

  #warn(message: string, fields: LogFields): void {
    const { clock, logger } = this.#parts.environment;
    const rate = this.#logRates.get(message) ?? new LogRate(logEveryMs);
    this.#logRates.set(message, rate);
    const heldBack = rate.take(clock.monotonicMs());
    if (heldBack !== undefined) logger.warn(message, { ...fields, heldBack });
  }
}

function ownerOf(folder: string): { partition: number; id: number; epoch: number } | undefined {
  const [, partition, id, epoch] = folderPattern.exec(folder) ?? [];
  return epoch === undefined ? undefined : { partition: Number(partition), id: Number(id), epoch: Number(epoch) };
}

const isDisabled = ({ config }: StreamView): boolean => config.indexDisabled === true;

/**
 * Returns the stream's current state, or undefined if it is gone or has indexing disabled. @throws LogboomError while
 * the replica cannot be read
 */
function indexedStream({
  replica,
  id,
  epoch,
}: Pick<TrackedStream, 'replica' | 'id' | 'epoch'>): StreamView | undefined {
  const stream = replica.machine.streamById(id);
  return stream?.epoch === epoch && !isDisabled(stream) ? stream : undefined;
}

/** Returns undefined while a replica has stopped, or its store is being reopened. */
function unlessUnavailable<Result>(check: () => Result): Result | undefined {
  try {
    return check();
  } catch (error) {
    if (isLogboomError(error)) return undefined;
    throw error;
  }
}

/** Whether retention, a deletion, a shutdown or a reopened store interrupted the work, which is not a failure. */
function isInterruption(error: unknown): boolean {
  if (!isLogboomError(error)) return error instanceof Interrupted;
  return ['RECORD_TRIMMED', 'STREAM_NOT_FOUND', 'SHUTTING_DOWN', 'PARTITION_STOPPED'].includes(error.reason);
}
