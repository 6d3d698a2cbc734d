/**
 * One pass over a range of a local shard. The main thread schedules jobs and loads batches; workers read segments and
 * records.
 */
import { assert } from '../../../lib/base/assert.js';
import { firstIndexWhere, isUnreadable } from '../../../core/streams/index.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ColdUsage, FetchedFile } from '../../../lib/base/ports/segment-codec.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { QueryBatch, SeqRange, TimeRange } from '../common/records.js';
import type { SearchSegment, SearchIndex } from '../common/segments.js';
import { isRemoteAt, lostGap, noSearchStats, remoteWorkOf } from '../common/shard-search.js';
import type {
  HitKey,
  LocalShard,
  ShardResult,
  ShardSearch,
  ShardSearchOptions,
  SearchStats,
} from '../common/shard-search.js';
import { joinSeqRanges, overlap, overlaps, rangeOfBatches, recordsIn } from '../common/spans.js';
import type { ScanOutput } from '../scan/batch-scan.js';
import type { SearchTaskInput } from '../scan/compiled-search.js';
import { firstKey, TopHits, isBehind, keyOrder } from '../scan/top-hits.js';
import { packBatches, unpackHits } from '../scan/packing.js';
import type { LeftBlocks, SegmentsOutput } from '../scan/segment-search.js';
import { Failures } from './failures.js';
import { Frontier } from './frontier.js';
import { partialsOf, type Partials } from './partials.js';
import { batchesPart, shardPartsOf, type BatchesPart, type ShardPart, type SegmentPart } from './parts.js';
import { scanTask, searchSegmentsTask } from './pool-tasks.js';
import {
  fallBackFromLocal,
  isRuledOut,
  loadFirstBatches,
  partToRead,
  readSegment,
  remoteFileOf,
  type ShardWalk,
} from './shard-walk.js';

export interface SearcherOptions {
  readonly workers: Workers;
  readonly index: SearchIndex;
  readonly configuration: { readonly query: Pick<Configuration['query'], 'threads' | 'series' | 'resultBytes'> };
  readonly clock: Clock;
}

const mib = 2 ** 20;
/**
 * The uncompressed bytes per task. Within these bounds a task is sized to take `taskMs`, because other queries wait
 * behind it.
 */
const taskBytes = { min: mib / 16, first: 2 * mib, max: 16 * mib };
const taskMs = 30;
/** Each task sorts and sends its own list, which takes longer than `taskMs` with thousands of sources. */
const sourcesTaskMs = 100;
/** The number of segments per task. The first task of a page gets few, which are mostly enough. */
const segmentsMax = { first: 16, later: 64 };
/** The number of segments that are read from the repository at once. Their jobs mostly wait, and hold no thread then. */
const remoteJobsMax = 32;
const progressMs = 100;

type Searched = SegmentsOutput & { readonly type: 'searched' };

/**
 * The search must restart: some blocks of the segment are already in the result, and the rest form no seq range to scan
 * instead.
 */
export class SegmentFailed extends Error {
  readonly segment: SearchSegment;
  readonly why: 'unreadable' | 'textless';

  constructor(segment: SearchSegment, why: SegmentFailed['why']) {
    super(`the segment ${segment.path} is ${why}`);
    this.segment = segment;
    this.why = why;
  }
}

export class SearchPass {
  readonly #options: SearcherOptions;
  readonly #shard: LocalShard;
  readonly #walk: ShardWalk;
  readonly #taskInput: SearchTaskInput;
  /** Aborts with the caller's signal and with the first failure. */
  readonly #stop: AbortController;
  readonly #caller: Pick<ShardSearchOptions, 'onProgress' | 'onRemote' | 'untilNanos'>;
  readonly #frontier: Frontier;
  readonly #page: TopHits | undefined;
  readonly #partials: Partials;
  readonly #trimmed: SeqRange[] = [];
  readonly #lost: BatchesPart[] = [];
  readonly #stats: Record<keyof SearchStats, number> = { ...noSearchStats };
  readonly #usage: ColdUsage = { requests: 0, bytes: 0, cachedBytes: 0 };
  readonly #failures: Failures;
  /** Local files that could not be read, and that the repository has too. */
  readonly #failedFiles = new Set<SearchSegment>();
  #range: SeqRange = { fromSeq: 0, toSeq: 0 };
  #jobs = 0;
  #segmentJobs = 0;
  /** These jobs are not counted in `#jobs`. */
  readonly #remoteJobs = { running: 0, ended: 0 };
  /**
   * The number of finished jobs. A page often needs one block only, so a search for hits begins with one small job at a
   * time, and takes more and larger ones as this grows.
   */
  #effort: number;
  #taskBytes = taskBytes.first;
  /** The time range of a metric query is unknown until a worker, which parses the query, reports it. */
  #time: TimeRange | undefined;
  #needsText = false;
  #reportedMs = -Infinity;
  #onIdle: () => void = () => undefined;

  constructor(
    options: SearcherOptions,
    shard: LocalShard,
    search: ShardSearch,
    stop: AbortController,
    caller: ShardSearchOptions,
  ) {
    const { name } = shard.stream();
    const { series, resultBytes } = options.configuration.query;
    this.#options = options;
    this.#shard = shard;
    this.#walk = { shard, index: options.index, signal: stop.signal, usage: this.#usage, onRemote: caller.onRemote };
    this.#taskInput = {
      search,
      topic: topicOfStream(name),
      shard: shardIndexOf(name),
      limits: { series, resultBytes },
    };
    this.#stop = stop;
    this.#caller = caller;
    this.#failures = new Failures(caller.gapReasons ?? []);
    this.#frontier = new Frontier(search);
    this.#page = search.type === 'hits' ? new TopHits(search) : undefined;
    this.#partials = partialsOf(options.workers, this.#taskInput, stop.signal);
    this.#time = search.type === 'samples' ? undefined : search.time;
    this.#effort = search.type === 'hits' ? 0 : Infinity;
  }

  /**
   * @param needsText batches are scanned in place of the segments that have none
   * @throws SegmentFailed, and as `ShardSearcher`
   */
  async run(range: SeqRange, segments: readonly SearchSegment[], needsText: boolean): Promise<ShardResult> {
    const { signal } = this.#stop;
    this.#needsText = needsText;
    this.#stats.recordsTotal = Math.max(0, recordsIn(range));
    this.#range = this.#retained(range);
    this.#addWanted(shardPartsOf(this.#range, segments));

    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      this.#startJobs();
    });
    signal.throwIfAborted();

    const page = this.#page;
    for (const { fromSeq } of [...this.#skip(() => true), ...this.#failures.parts]) page?.leaveOut(fromSeq);
    const hits = page?.settle() ?? [];
    const matters = (part: ShardPart): boolean => this.#mayImprovePage(part) && !isRuledOut(part, { time: this.#time });
    const gaps = [...this.#failures.gaps(matters), ...joinSeqRanges(this.#lost.filter(matters)).map(lostGap)];
    const restFromSeq = Math.min(range.toSeq, page?.restFromSeq ?? Infinity);
    const partial = await this.#partials.finish();
    return {
      hits,
      hasMore: page?.isFull === true && restFromSeq < range.toSeq,
      restFromSeq,
      partial,
      work: this.#statsSoFar,
      trimmed: joinSeqRanges(this.#trimmed),
      gaps,
    };
  }

  /** No hit after this key is needed. */
  get #bound(): HitKey | undefined {
    this.#page?.endAt(this.#caller.untilNanos?.());
    return this.#page?.bound;
  }

  get #statsSoFar(): SearchStats {
    return { ...this.#stats, ...remoteWorkOf(this.#usage) };
  }

  /** Parts are filtered before they are sorted, because most of a long history is outside the time range. */
  #addWanted(parts: Iterable<ShardPart>): void {
    const { search } = this.#taskInput;
    const wanted: ShardPart[] = [];
    const filter = { time: this.#time, needsText: this.#needsText };
    for (const listed of parts) {
      const part = partToRead(listed, filter);
      if (part === undefined || (search.type === 'hits' && isBehind(part, search))) this.#countSkipped(listed);
      else wanted.push(part);
    }
    this.#frontier.add(wanted);
  }

  /**
   * This method never throws, because nothing awaits the end of a job. Locating a part fails if the replica has
   * stopped.
   */
  #startJobs(): void {
    try {
      this.#startWhatFits();
    } catch (error) {
      this.#stop.abort(error);
    }
    if (this.#jobs + this.#remoteJobs.running === 0) this.#onIdle();
  }

  #startWhatFits(): void {
    while (!this.#stop.signal.aborted) {
      const { next } = this.#frontier;
      if (next === undefined || !this.#mayImprovePage(next) || this.#comesAfterFailure(next)) break;
      const isRemote = this.#isRemote(next);
      const { outage } = this.#failures;
      if (isRemote && outage !== undefined) this.#giveUpRemote(this.#frontier.take() as ShardPart, outage);
      else if (!this.#hasCapacity(next, isRemote)) break;
      else if (next.type === 'bundle') {
        this.#frontier.take();
        this.#addWanted(next.open());
      } else this.#start(next, isRemote);
    }
  }

  #hasCapacity(part: ShardPart, isRemote: boolean): boolean {
    const { running, ended } = this.#remoteJobs;
    // The first remote job waits for the local ones, so a page that local files can fill costs no request.
    if (isRemote && this.#page !== undefined && ended === 0) return this.#jobs + running === 0;
    if (isRemote && part.type !== 'batches')
      return running < (this.#page === undefined ? remoteJobsMax : Math.min(remoteJobsMax, 2 * ended));
    // There is one more job than there are threads, so that one job loads while the others are scanned.
    return this.#jobs < Math.min(this.#options.configuration.query.threads + 1, Math.max(1, this.#effort));
  }

  #start(next: SegmentPart | BatchesPart, isRemote: boolean): void {
    const isRemoteJob = isRemote && next.type === 'segment';
    if (isRemoteJob) this.#remoteJobs.running += 1;
    else this.#jobs += 1;
    if (isRemote || next.type === 'batches') this.#frontier.take();
    const job =
      next.type === 'batches'
        ? this.#scan(next, isRemote)
        : isRemote
          ? this.#searchRemote(next)
          : this.#searchSegments();
    void job
      .then(() => this.#report())
      .catch((error: unknown) => this.#stop.abort(error))
      .then(() => {
        if (isRemoteJob) this.#remoteJobs.running -= 1;
        else this.#jobs -= 1;
        if (isRemote) this.#remoteJobs.ended += 1;
        this.#startJobs();
      });
  }

  /** Whether the part begins in the repository. */
  #isRemote(part: ShardPart): boolean {
    if (part.type !== 'segment') return isRemoteAt(this.#shard, part.fromSeq);
    return remoteFileOf(this.#shard, part.segment, this.#failedFiles.has(part.segment)) !== undefined;
  }

  #mayImprovePage(part: ShardPart): boolean {
    return this.#comesBefore(part, this.#bound);
  }

  /** Whether the part sorts after a fatally failed part. Its hits then cannot fill the page before the failure matters. */
  #comesAfterFailure(part: ShardPart): boolean {
    const { search } = this.#taskInput;
    return (
      search.type === 'hits' &&
      this.#failures.fatal.some((failed) => !this.#comesBefore(part, firstKey(failed, search)))
    );
  }

  #comesBefore(part: ShardPart, key: HitKey | undefined): boolean {
    const { search } = this.#taskInput;
    return search.type !== 'hits' || key === undefined || keyOrder(search.direction)(firstKey(part, search), key) < 0;
  }

  /** A page may turn out not to need the part. @throws the error if it is certain to fail the search */
  #fail(part: ShardPart, error: LogboomError): void {
    this.#failures.add(part, error);
    this.#stats.recordsDone += part.records;
    if (this.#page === undefined && this.#failures.fatal.length > 0) throw error;
  }

  /**
   * The oldest records leave the disks first, so those of a long part that are in the repository are found by binary
   * search.
   */
  #giveUpRemote(part: ShardPart, outage: LogboomError): void {
    const isLocal = (index: number): boolean => !isRemoteAt(this.#shard, part.fromSeq + index);
    const count = part.type === 'segment' ? recordsIn(part) : Math.max(1, firstIndexWhere(recordsIn(part), isLocal));
    const toSeq = part.fromSeq + count;
    if (toSeq === part.toSeq) this.#fail(part, outage);
    else if (part.type === 'bundle') this.#addWanted(part.open());
    else this.#failWithin(part, { fromSeq: part.fromSeq, toSeq }, outage);
  }

  #failWithin(part: ShardPart, range: SeqRange, error: LogboomError): void {
    this.#fail(this.#cutOut(part, range), error);
  }

  /** Returns the range as a part, and leaves the records around it to be scanned. */
  #cutOut(part: ShardPart, { fromSeq, toSeq }: SeqRange): BatchesPart {
    const within = (range: SeqRange): BatchesPart => batchesPart(range, { ...part, blockCount: 0 });
    this.#frontier.add([
      within({ fromSeq: part.fromSeq, toSeq: fromSeq }),
      within({ fromSeq: toSeq, toSeq: part.toSeq }),
    ]);
    return within({ fromSeq, toSeq });
  }

  async #searchSegments(): Promise<void> {
    // One task mostly lists all sources, and a second would cost more to merge than it saves.
    const isList = this.#taskInput.search.type === 'sources';
    const tasks = isList ? 1 : Math.max(1, this.#options.configuration.query.threads - this.#segmentJobs);
    const share = Math.ceil(this.#frontier.size / tasks);
    const parts = this.#frontier.takeSegments(
      this.#effort < 2 ? segmentsMax.first : Math.min(segmentsMax.later, share),
      (part) => !this.#isRemote(part),
    );
    this.#segmentJobs += 1;
    const output = await this.#runTask(parts, undefined);
    this.#segmentJobs -= 1;
    this.#effort += 1;
    assert(output.type !== 'missing', () => 'a local file lacks bytes');
    if (output.type !== 'searched') return this.#replace(parts, output.at, output.type);

    const begun = parts.slice(0, output.begun);
    const left = leftParts(begun.at(-1) as SegmentPart, output.left);
    this.#frontier.add([...left, ...parts.slice(output.begun)]);
    await this.#take(output, begun, left);
  }

  /** The blocks that a task leaves stay with this job, which has their ranges. */
  async #searchRemote(whole: SegmentPart): Promise<void> {
    let part = whole;
    const outputs = readSegment<Searched>(this.#walk, whole.segment, (fetched) => this.#runTask([part], fetched), true);
    try {
      for await (const output of outputs) {
        const left = leftParts(part, output.left);
        await this.#take(output, [part], left);
        if (left[0] === undefined) return;
        part = left[0];
        if (!this.#mayImprovePage(part)) return this.#frontier.add([part]);
      }
      this.#scanInstead(part, 'unreadable');
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.#fail(part, error);
    }
  }

  #runTask(parts: readonly SegmentPart[], fetched: FetchedFile | undefined): Promise<SegmentsOutput> {
    const works = parts.map(({ segment, blocks }) => ({ segment, blocks }));
    const input = {
      ...this.#taskInput,
      works,
      fetched,
      range: this.#range,
      bound: this.#bound,
      budgetMs: this.#taskInput.search.type === 'sources' ? sourcesTaskMs : taskMs,
    };
    return this.#options.workers.run(searchSegmentsTask, input, [], this.#stop.signal);
  }

  async #take(output: Searched, begun: readonly SegmentPart[], left: readonly SegmentPart[]): Promise<void> {
    for (const name of Object.keys(noSearchStats) as (keyof SearchStats)[]) this.#stats[name] += output.work[name];
    for (const { records } of begun) this.#stats.recordsDone += records;
    for (const { records } of left) this.#stats.recordsDone -= records;
    this.#addHits(output);
    if (this.#time === undefined) this.#skip((part) => isRuledOut(part, { time: output.time }));
    this.#time ??= output.time;
    await this.#partials.add(begun[0]?.fromSeq ?? 0, output.partial);
  }

  /** One of the parts has failed its task. The repository's copy takes its place, or else its batches. */
  #replace(parts: readonly SegmentPart[], at: number, why: SegmentFailed['why']): void {
    const failed = parts[at] as SegmentPart;
    this.#frontier.add(parts.filter((part) => part !== failed));
    if (fallBackFromLocal(this.#walk, failed.segment, why) === undefined) return this.#scanInstead(failed, why);
    this.#failedFiles.add(failed.segment);
    this.#frontier.add([failed]);
  }

  #scanInstead(part: SegmentPart, why: SegmentFailed['why']): void {
    if (part.blocks !== undefined) throw new SegmentFailed(part.segment, why);
    // The times of a sealed file are in its descriptor, and stay true whatever has happened to the file.
    const known =
      why === 'textless' ? part : part.segment.ordinal === undefined ? undefined : { ...part, blockCount: 0 };
    this.#frontier.add([batchesPart(part, known)]);
  }

  #addHits({ hits, restFromSeq }: Pick<ScanOutput, 'hits' | 'restFromSeq'>): void {
    this.#page?.add(unpackHits(hits));
    this.#page?.settle();
    this.#page?.leaveOut(restFromSeq);
  }

  async #scan(part: BatchesPart, isRemote: boolean): Promise<void> {
    const lost = this.#shard.lostIn(part);
    if (lost !== undefined) {
      this.#lost.push(this.#cutOut(part, lost));
      this.#stats.recordsDone += recordsIn(lost);
      return;
    }
    let batches: QueryBatch[];
    try {
      if (isRemote) this.#caller.onRemote?.();
      batches = await loadFirstBatches(this.#walk, part);
    } catch (error) {
      return this.#skipFailedLoad(part, error);
    }
    this.#stats.blocksScanned += part.blockCount;
    const loaded = overlap(part, rangeOfBatches(batches));
    this.#frontier.add([batchesPart({ fromSeq: loaded.toSeq, toSeq: part.toSeq }, { ...part, blockCount: 0 })]);
    this.#startJobs();

    const { search } = this.#taskInput;
    const isBackward = search.type === 'hits' && search.direction === 'backward';
    while (batches.length > 0) await this.#scanBatches(takeBatches(batches, this.#taskBytes, isBackward), part);
    this.#effort += 1;
  }

  /**
   * Continues without the records that could not be loaded. @throws the load's error, unless it affects only some
   * records
   */
  #skipFailedLoad(part: BatchesPart, error: unknown): void {
    if (isUnreadable(error)) {
      const lost = this.#shard.rangeOfSealed(Number(error.facts['segment']));
      if (lost === undefined || !overlaps(lost, part)) throw error;
      return this.#failWithin(part, overlap(lost, part), error);
    }
    if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
    const rest = batchesPart(this.#retained(part), part);
    if (rest.fromSeq === part.fromSeq) throw error;
    if (recordsIn(rest) === 0) this.#stats.blocksSkipped += part.blockCount;
    this.#frontier.add([rest]);
  }

  async #scanBatches(batches: readonly QueryBatch[], part: BatchesPart): Promise<void> {
    const range = overlap(part, rangeOfBatches(batches));
    const packed = packBatches(batches);
    const { hits, restFromSeq, partial, elapsedMs } = await this.#options.workers.run(
      scanTask,
      { ...this.#taskInput, batches: packed, range, bound: this.#bound },
      [packed.headers.buffer, packed.payloads.buffer],
      this.#stop.signal,
    );
    this.#addHits({ hits, restFromSeq });
    const bytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
    const stats = this.#stats;
    stats.bytesScanned += bytes;
    stats.recordsScanned += recordsIn(range);
    stats.recordsDone += recordsIn(range);
    stats.recordsUnindexed += recordsIn(range);
    // A small task that was quick says little of a large one.
    if (elapsedMs > taskMs || 2 * bytes > this.#taskBytes) {
      const fitting = (bytes * taskMs) / Math.max(1, elapsedMs);
      this.#taskBytes = Math.max(taskBytes.min, Math.min(taskBytes.max, (this.#taskBytes + fitting) / 2));
    }
    await this.#partials.add(range.fromSeq, partial);
  }

  /** Records the part of the range that retention has deleted, and returns the rest. */
  #retained({ fromSeq, toSeq }: SeqRange): SeqRange {
    const firstSeq = Math.min(toSeq, this.#shard.stream().firstSeq);
    if (firstSeq <= fromSeq) return { fromSeq, toSeq };
    this.#trimmed.push({ fromSeq, toSeq: firstSeq });
    this.#stats.recordsDone += firstSeq - fromSeq;
    return { fromSeq: firstSeq, toSeq };
  }

  /** Returns the skipped parts. */
  #skip(isUnwanted: (part: ShardPart) => boolean): ShardPart[] {
    const parts = this.#frontier.remove(isUnwanted);
    for (const part of parts) this.#countSkipped(part);
    return parts;
  }

  #countSkipped({ blockCount, records }: ShardPart): void {
    this.#stats.blocksSkipped += blockCount;
    this.#stats.recordsDone += records;
  }

  #report(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#reportedMs < progressMs) return;
    this.#reportedMs = nowMs;
    this.#caller.onProgress(this.#statsSoFar);
  }
}

/** A worker counts rows without regard to the range, so the remaining records are capped at those of the part. */
function leftParts(part: SegmentPart, left: readonly LeftBlocks[]): SegmentPart[] {
  let recordsMax = part.records;
  return left.map(({ rowCount, ...blocks }) => {
    const records = Math.min(rowCount, recordsMax);
    recordsMax -= records;
    return { ...part, ...blocks, ...overlap(blocks, part), blockCount: blocks.blocks.length, records };
  });
}

/** Removes batches from one end until their uncompressed size reaches `bytesMax`, and returns them. */
function takeBatches(batches: QueryBatch[], bytesMax: number, fromEnd: boolean): QueryBatch[] {
  let count = 0;
  for (let bytes = 0; count < batches.length && bytes < bytesMax; count++) {
    bytes += batches.at(fromEnd ? -1 - count : count)?.uncompressedBytes ?? 0;
  }
  return batches.splice(fromEnd ? -count : 0, count);
}
