/** Builds the block index of every replica of this node behind the appends, one task at a time, and deletes what is not needed. */
import { dirname } from 'node:path';
import { isLogboomError } from '../../base/errors.js';
import { isDiskError } from '../../base/ports/disk.js';
import type { Environment } from '../../base/ports/environment.js';
import type { LogFields } from '../../base/ports/logger.js';
import { Rounds } from '../../base/rounds.js';
import { resumeMarkBytes } from '../../cluster/common/partition-options.js';
import type { StreamsReplica } from '../../cluster/common/partitions.js';
import type { Configuration } from '../../config/index.js';
import type { Workers } from '../../platform/worker-pool.js';
import type { StreamView } from '../../streams/index.js';
import { LogRate } from '../../transport/common/log-rate.js';
import type { BlockIndex, Segment } from '../common/blocks.js';
import { IndexMetrics } from './index-metrics.js';
import { Interrupted, StreamIndex, type StreamIndexParts } from './stream-index.js';

export interface IndexerParts {
  readonly environment: Pick<Environment, 'disk' | 'clock' | 'logger' | 'metrics'>;
  readonly configuration: {
    readonly query: Pick<Configuration['query'], 'blockBytes' | 'indexIntervalMs'>;
    readonly disk: Pick<Configuration['disk'], 'lowWaterMarkBytes'>;
  };
  readonly workers: Workers;
  readonly router: { replicas(): Iterable<StreamsReplica>; replicaOfStream(name: string): StreamsReplica };
  readonly dataDirectory: string;
}

/** A stream that is large enough to be looked at, or has a folder. */
interface Followed {
  readonly replica: StreamsReplica;
  readonly id: number;
  readonly epoch: number;
  readonly index: StreamIndex;
  /** As it was when nothing was left to be done. */
  settled: StreamView | undefined;
  failures: number;
  retryAtMs: number;
}

/** Streams are taken to compress so well, at most. One that has grown by less than a block at this rate is left alone. */
const compressionMax = 32;
/** After a round that wrote something. */
const busyPauseMs = 50;
/** In multiples of `query.indexIntervalMs`. */
const intervals = { grace: 5, sweep: 60, retryMax: 600 };
const logEveryMs = 60_000;
const folderPattern = /^(\d+)-(\d+)-(\d+)$/;

export class Indexer implements BlockIndex {
  readonly #parts: IndexerParts;
  readonly #streamParts: StreamIndexParts;
  readonly #root: string;
  readonly #intervalMs: number;
  readonly #growthBytes: number;
  readonly #rounds: Rounds;
  readonly #metrics: IndexMetrics;
  readonly #logRates = new Map<string, LogRate>();
  /** By folder. */
  readonly #followed = new Map<string, Followed>();
  /** Taken from the front and put back at the end, so that streams take turns. */
  readonly #queue = new Set<Followed>();
  /** They had a block in the last interval, and until then are not left waiting for the next survey. */
  readonly #busy = new Map<Followed, number>();
  /** As of the last walk over all streams of a replica. */
  readonly #walked = new WeakMap<StreamsReplica, { readonly lsn: number; readonly records: number }>();
  #surveyAtMs = 0;
  #sweepAtMs = 0;
  #underWay = Promise.resolve();
  #isStopped = false;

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
      graceMs: intervals.grace * indexIntervalMs,
      requireSpace: () => this.#requireSpace(),
      onDamagedBatch: (stream, problem) =>
        this.#warn('a damaged batch is left out of the search index', { stream, problem }),
      onDiscarded: ({ path }) => {
        this.#metrics.rebuilds.add(1);
        this.#warn('a file of the search index is missing or damaged, and is built again', { path });
      },
    };
    const pauseMs = (): number => (this.#busy.size > 0 ? Math.min(busyPauseMs, indexIntervalMs) : indexIntervalMs);
    this.#rounds = new Rounds(environment.clock, pauseMs, () => this.#inTurn(false));
  }

  run(): void {
    this.#rounds.run();
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#rounds.stop();
    await this.#underWay;
  }

  /** Looks at all streams and folders now, and resolves when all is done that can be. */
  catchUp(): Promise<void> {
    return this.#inTurn(true);
  }

  async segmentsOf({ name, id, epoch }: StreamView): Promise<readonly Segment[]> {
    try {
      const replica = this.#parts.router.replicaOfStream(name);
      const stream = indexedStream({ replica, id, epoch });
      if (stream === undefined) return [];
      if (stream.storedBytes < this.#growthBytes && !this.#followed.has(this.#folderOf(replica, stream))) return [];
      return await this.#follow(replica, stream).index.segments(stream);
    } catch (error) {
      // The search goes on without the index, and meets by itself what is wrong with the replica.
      if (!isLogboomError(error)) this.#warn('the search index of a stream cannot be read', { stream: name, error });
      return [];
    }
  }

  discard(segment: Segment): void {
    const followed = this.#followed.get(dirname(segment.path));
    if (followed?.index.discard(segment) === true) followed.settled = undefined;
  }

  #inTurn(looksAtAll: boolean): Promise<void> {
    this.#underWay = this.#underWay
      .then(() => this.#round(looksAtAll))
      .catch((error: unknown) => this.#warn('a round of the search index failed', { error }));
    return this.#underWay;
  }

  async #round(looksAtAll: boolean): Promise<void> {
    const { clock } = this.#parts.environment;
    if (looksAtAll) this.#surveyAtMs = this.#sweepAtMs = 0;
    const isWhole = this.#busy.size === 0 || this.#surveyAtMs <= clock.monotonicMs();
    if (isWhole) await this.#survey();
    else for (const followed of this.#busy.keys()) this.#enqueueIfDue(followed, clock.monotonicMs());
    for (const followed of this.#queue) {
      if (this.#isStopped) return;
      const hasMore = await this.#step(followed);
      if (this.#surveyAtMs <= clock.monotonicMs()) await this.#survey();
      this.#queue.delete(followed);
      if (hasMore) this.#queue.add(followed);
    }
    if (!isWhole) return;
    this.#report();
    this.#metrics.rounds.add(1);
  }

  async #survey(): Promise<void> {
    const nowMs = this.#parts.environment.clock.monotonicMs();
    this.#surveyAtMs = nowMs + this.#intervalMs;
    for (const [followed, untilMs] of this.#busy) if (untilMs <= nowMs) this.#busy.delete(followed);
    const replicas = new Set(this.#parts.router.replicas());
    for (const replica of replicas) unlessUnavailable(() => this.#walk(replica));
    for (const [folder, followed] of this.#followed) {
      if (replicas.has(followed.replica) && unlessUnavailable(() => !indexedStream(followed)) !== true) continue;
      this.#unfollow(folder, followed);
      this.#sweepAtMs = 0;
    }
    if (this.#sweepAtMs <= nowMs) {
      this.#sweepAtMs = nowMs + intervals.sweep * this.#intervalMs;
      await this.#sweep().catch((error: unknown) => this.#warn('the search index cannot be tidied', { error }));
    }
    for (const followed of this.#followed.values()) this.#enqueueIfDue(followed, nowMs);
    if (this.#queue.size > 0) this.#report();
  }

  #walk(replica: StreamsReplica): void {
    const lsn = replica.lsns.applied;
    if (this.#walked.get(replica)?.lsn === lsn) return;
    let records = 0;
    for (const stream of replica.machine.streams()) {
      if (isDisabled(stream)) continue;
      records += stream.nextSeq - stream.firstSeq;
      if (stream.storedBytes >= this.#growthBytes) this.#follow(replica, stream);
    }
    this.#walked.set(replica, { lsn, records });
  }

  /** Deletes the folders of what this node does not index, and notices those that somebody else has deleted. */
  async #sweep(): Promise<void> {
    const { disk } = this.#parts.environment;
    const names = await disk.list(this.#root).catch((error: unknown) => {
      if (isDiskError(error, 'ENOENT')) return [];
      throw error;
    });
    const folders = new Set(names.map((name) => `${this.#root}/${name}`));
    for (const [folder, { index }] of this.#followed) {
      const [segment] = index.knownSegments;
      if (segment !== undefined && !folders.has(folder)) this.discard(segment);
    }
    const replicas = new Map(Array.from(this.#parts.router.replicas(), (each) => [Number(each.partitionId), each]));
    for (const name of names) {
      const [, partition, id, epoch] = (folderPattern.exec(name) ?? []).map(Number);
      if (id === undefined || epoch === undefined || this.#isStopped) continue;
      const replica = replicas.get(partition ?? 0);
      const isNeeded = (): boolean => {
        const stream = replica && indexedStream({ replica, id, epoch });
        if (replica && stream) this.#follow(replica, stream);
        return stream !== undefined;
      };
      if (unlessUnavailable(isNeeded) === false) await disk.removeTree(`${this.#root}/${name}`);
    }
  }

  #folderOf(replica: StreamsReplica, { id, epoch }: StreamView): string {
    return `${this.#root}/${replica.partitionId}-${id}-${epoch}`;
  }

  #follow(replica: StreamsReplica, stream: StreamView): Followed {
    const folder = this.#folderOf(replica, stream);
    const known = this.#followed.get(folder);
    if (known?.replica === replica) return known;
    if (known !== undefined) this.#unfollow(folder, known);
    const index = new StreamIndex(this.#streamParts, replica, folder);
    const { id, epoch } = stream;
    const followed = { replica, id, epoch, index, settled: undefined, failures: 0, retryAtMs: 0 };
    this.#followed.set(folder, followed);
    return followed;
  }

  #unfollow(folder: string, followed: Followed): void {
    this.#followed.delete(folder);
    this.#walked.delete(followed.replica);
    this.#queue.delete(followed);
    this.#busy.delete(followed);
  }

  #enqueueIfDue(followed: Followed, nowMs: number): void {
    const { settled, index, retryAtMs } = followed;
    const isDue = unlessUnavailable(() => {
      const stream = indexedStream(followed);
      if (stream === undefined || retryAtMs > nowMs) return false;
      if (stream.firstSeq !== settled?.firstSeq) return true;
      return stream.storedBytes - settled.storedBytes >= this.#growthBytes || index.needsCare(stream, nowMs);
    });
    if (isDue === true) this.#queue.add(followed);
  }

  /** Whether the stream is to have another turn. */
  async #step(followed: Followed): Promise<boolean> {
    let stream: StreamView | undefined;
    try {
      stream = this.#followed.get(followed.index.folder) === followed ? indexedStream(followed) : undefined;
      if (stream === undefined) return false;
      followed.settled = undefined;
      const hasMore = await followed.index.step(stream);
      followed.failures = 0;
      if (hasMore) this.#busy.set(followed, this.#parts.environment.clock.monotonicMs() + this.#intervalMs);
      else followed.settled = stream;
      return hasMore;
    } catch (error) {
      if (this.#isStopped || passes(error)) return false;
      const waitMs = this.#intervalMs * Math.min(intervals.retryMax, 2 ** followed.failures++);
      followed.retryAtMs = this.#parts.environment.clock.monotonicMs() + waitMs;
      this.#metrics.failures.add(1);
      this.#warn('the search index cannot be built for now: searches scan more', { stream: stream?.name, error });
      return false;
    }
  }

  async #requireSpace(): Promise<void> {
    const { environment, configuration, dataDirectory } = this.#parts;
    const freeBytes = await environment.disk.freeBytes(dataDirectory);
    // The mark at which appends are taken again: the index does not use up the space that they wait for.
    if (freeBytes >= resumeMarkBytes(configuration.disk.lowWaterMarkBytes)) return;
    throw new Error(`the disk has ${freeBytes} bytes free, which is close to or below disk.lowWaterMarkBytes`);
  }

  #report(): void {
    let records = 0;
    for (const replica of this.#parts.router.replicas()) records += this.#walked.get(replica)?.records ?? 0;
    const totals = { bytes: 0, blocks: 0, unindexedRecords: records, waitingStreams: this.#queue.size };
    for (const followed of this.#followed.values()) {
      const firstSeq = unlessUnavailable(() => indexedStream(followed)?.firstSeq) ?? 0;
      if (followed.failures > 0 && !this.#queue.has(followed)) totals.waitingStreams += 1;
      for (const { fileBytes, blockCount, fromSeq, toSeq } of followed.index.knownSegments) {
        totals.bytes += fileBytes;
        totals.blocks += blockCount;
        totals.unindexedRecords -= Math.max(0, toSeq - Math.max(fromSeq, firstSeq));
      }
    }
    this.#metrics.report(totals);
  }

  #warn(message: string, fields: LogFields): void {
    const { clock, logger } = this.#parts.environment;
    const rate = this.#logRates.get(message) ?? new LogRate(logEveryMs);
    this.#logRates.set(message, rate);
    const heldBack = rate.take(clock.monotonicMs());
    if (heldBack !== undefined) logger.warn(message, { ...fields, heldBack });
  }
}

const isDisabled = ({ config }: StreamView): boolean => config.indexDisabled === true;

/** As it is now; undefined when it is gone, or is to have no index. @throws LogboomError while the replica cannot be read */
function indexedStream({ replica, id, epoch }: Pick<Followed, 'replica' | 'id' | 'epoch'>): StreamView | undefined {
  const stream = replica.machine.streamById(id);
  return stream?.epoch === epoch && !isDisabled(stream) ? stream : undefined;
}

/** Undefined while a replica has stopped, or its store is being reopened. */
function unlessUnavailable<Answer>(look: () => Answer): Answer | undefined {
  try {
    return look();
  } catch (error) {
    if (isLogboomError(error)) return undefined;
    throw error;
  }
}

/** Retention, a deletion or a reopened store got in the way. */
function passes(error: unknown): boolean {
  if (!isLogboomError(error)) return error instanceof Interrupted;
  return ['RECORD_TRIMMED', 'STREAM_NOT_FOUND', 'SHUTTING_DOWN', 'PARTITION_STOPPED'].includes(error.reason);
}
