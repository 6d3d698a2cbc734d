/**
 * One pass over local shards, in their joint seqs. The main thread schedules jobs and loads batches; workers read segments and
 * records.
 */
import { assert } from '../../../lib/base/assert.js';
import { firstIndexWhere, isUnreadable } from '../../../core/streams/index.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { ColdUsage, FetchedFile } from '../../../lib/base/ports/segment-codec.js';
import { orAborted } from '../../../lib/async/abort.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { QueryBatch, SeqRange, TimeRange } from '../common/records.js';
import type { SearchSegment, SearchIndex } from '../common/segments.js';
import { isRemoteAt, lostGap, noSearchStats, remoteWorkOf } from '../common/shard-search.js';
import type {
  HitKey,
  LocalShards,
  ShardMember,
  ShardGap,
  ShardResult,
  ShardSearch,
  ShardSearchOptions,
  SearchStats,
} from '../common/shard-search.js';
import { joinSeqRanges, overlap, overlaps, rangeOfBatches, recordsIn, shifted } from '../common/spans.js';
import type { ScanOutput } from '../scan/batch-scan.js';
import type { SearchTaskInput } from '../scan/compiled-search.js';
import { firstKey, TopHits, isBehind, keyOrder } from '../scan/top-hits.js';
import { packBatches, unpackHits } from '../scan/packing.js';
import type { LeftBlocks, SegmentsOutput } from '../scan/segment-search.js';
import { Failures } from './failures.js';
import { Frontier } from './frontier.js';
import { partialsOf, type Partials } from './partials.js';
import { batchesPart, type BatchesPart, type ShardPart, type SegmentPart } from './parts.js';
import { scanTask, searchSegmentsTask } from './pool-tasks.js';
import {
  fallBackFromLocal,
  isRuledOut,
  loadFirstBatches,
  readSegment,
  remoteFileOf,
  type ShardWalk,
} from './shard-walk.js';
import { shardAt } from '../common/joint-seqs.js';
import { inLoads, isShort } from '../common/short-ranges.js';
import { batchesInstead, jointPartsOf } from './joint-parts.js';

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
const smallSearchRecords = 200_000;
const progressMs = 100;

type MemberWalk = ShardWalk & ShardMember;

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
  readonly #shards: LocalShards;
  /** The members that were opened, by their position. */
  readonly #walks = new Map<number, MemberWalk>();
  /** Each item has the unindexed ends of many shards, which are loaded and scanned together. */
  #shortLoads: BatchesPart[][] = [];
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
  #time: TimeRange | undefined;
  #needsText = false;
  #isUsable: (segment: SearchSegment) => boolean = () => true;
  #reportedMs = -Infinity;
  #onIdle: () => void = () => undefined;

  constructor(
    options: SearcherOptions,
    shards: LocalShards,
    search: ShardSearch,
    stop: AbortController,
    caller: ShardSearchOptions,
  ) {
    const { members, joint } = shards;
    const { series, resultBytes } = options.configuration.query;
    this.#options = options;
    this.#shards = shards;
    this.#taskInput = {
      search,
      topic: (members[0] as ShardMember).topic,
      shard: joint.indexes[0] as number,
      joint: members.length > 1 ? joint : undefined,
      limits: { series, resultBytes },
    };
    this.#stop = stop;
    this.#caller = caller;
    this.#failures = new Failures(caller.gapReasons ?? []);
    this.#frontier = new Frontier(search);
    this.#page = search.type === 'hits' ? new TopHits(search, undefined, joint) : undefined;
    this.#partials = partialsOf(options.workers, this.#taskInput, stop.signal);
    this.#time = search.type === 'samples' ? caller.time : search.time;
    this.#effort = search.type === 'hits' ? 0 : Infinity;
  }

  /**
   * @param isUsable batches are scanned in place of the other segments
   * @param needsText batches are scanned in place of the segments that have none
   * @throws SegmentFailed, and as `ShardSearcher`
   */
  async run(isUsable: (segment: SearchSegment) => boolean, needsText: boolean): Promise<ShardResult> {
    const { signal } = this.#stop;
    this.#needsText = needsText;
    this.#isUsable = isUsable;
    await this.#listParts();

    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      this.#startJobs();
    });
    signal.throwIfAborted();

    const page = this.#page;
    for (const part of [...this.#skip(() => true), ...this.#failures.parts]) {
      if (part.type === 'segment' && part.wanted !== undefined) page?.leaveOutAll(part.wanted, part);
      else page?.leaveOut(part.fromSeq);
    }
    const hits = page?.settle() ?? [];
    const matters = (part: ShardPart): boolean => this.#mayImprovePage(part) && !isRuledOut(part, { time: this.#time });
    const gaps = [
      ...this.#failures.gaps(matters),
      ...joinSeqRanges(this.#lost.filter(matters)).map((lost) => this.#lostGap(lost)),
    ];
    const ends = this.#shards.members.map(({ start, range }) => start + range.toSeq);
    const restFromSeqs = ends.map((end, at) => Math.min(end, page?.restFromSeqs[at] ?? end));
    const partial = await this.#partials.finish();
    return {
      hits,
      hasMore: page?.isFull === true && restFromSeqs.some((seq, at) => seq !== ends[at]),
      restFromSeqs,
      partial,
      work: this.#statsSoFar,
      trimmed: joinSeqRanges(this.#trimmed),
      gaps,
    };
  }

  async #listParts(): Promise<void> {
    const members = this.#shards.members.map((member) => {
      const { range, start, stream } = member;
      this.#stats.recordsTotal += Math.max(0, recordsIn(range));
      if (stream.firstSeq <= range.fromSeq) return member;
      return { ...member, range: shifted(this.#retained(shifted(range, start)), -start) };
    });
    this.#range = (members[0] as ShardMember).range;
    const parts = await orAborted(jointPartsOf(this.#options.index, members, this.#time), this.#stop.signal);
    this.#stats.recordsDone = parts.reduce((left, { records }) => left - records, this.#stats.recordsTotal);
    const isEnd = (part: ShardPart): part is BatchesPart =>
      members.length > 1 && part.type === 'batches' && isShort(part) && !isRuledOut(part, { time: this.#time });
    this.#shortLoads = inLoads(parts.filter(isEnd));
    this.#addWanted(parts.filter((part) => !isEnd(part)));
  }

  /** Returns the member in which the range begins. */
  #walkOf({ fromSeq }: Pick<SeqRange, 'fromSeq'>): MemberWalk {
    const at = shardAt(this.#shards.joint, fromSeq);
    const walk = this.#walks.get(at) ?? {
      ...(this.#shards.members[at] as ShardMember),
      shard: this.#shards.open(at),
      index: this.#options.index,
      signal: this.#stop.signal,
      usage: this.#usage,
      onRemote: this.#caller.onRemote,
    };
    this.#walks.set(at, walk);
    return walk;
  }

  #isRemoteAt(fromSeq: number): boolean {
    const { shard, start } = this.#walkOf({ fromSeq });
    return isRemoteAt(shard, fromSeq - start);
  }

  /** The message has the shard's own seqs. */
  #lostGap(lost: SeqRange): ShardGap {
    return { ...lostGap(shifted(lost, -this.#walkOf(lost).start)), ...lost };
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
    const filter = { time: this.#time };
    for (const part of parts) {
      if (isRuledOut(part, filter) || (search.type === 'hits' && isBehind(part, search))) this.#countSkipped(part);
      else if (part.type !== 'segment') wanted.push(part);
      else if (!this.#isUsable(part.segment)) this.#scanInstead(part, 'unreadable');
      else if (this.#needsText && !part.segment.hasText) this.#scanInstead(part, 'textless');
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
      if (this.#shortLoads.length > 0) {
        if (this.#jobs > this.#options.configuration.query.threads) break;
        this.#jobs += 1;
        this.#whenEnded(this.#scanShort(this.#shortLoads.pop() as BatchesPart[]), () => (this.#jobs -= 1));
        continue;
      }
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
    this.#whenEnded(job, () => {
      if (isRemoteJob) this.#remoteJobs.running -= 1;
      else this.#jobs -= 1;
      if (isRemote) this.#remoteJobs.ended += 1;
    });
  }

  #whenEnded(job: Promise<void>, count: () => void): void {
    void job
      .then(() => this.#report())
      .catch((error: unknown) => this.#stop.abort(error))
      .then(() => {
        count();
        this.#startJobs();
      });
  }

  /** Whether the part begins in the repository. */
  #isRemote(part: ShardPart): boolean {
    if (part.type !== 'segment') return this.#isRemoteAt(part.fromSeq);
    return remoteFileOf(this.#walkOf(part).shard, part.segment, this.#failedFiles.has(part.segment)) !== undefined;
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
    const isLocal = (index: number): boolean => !this.#isRemoteAt(part.fromSeq + index);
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

  /** Whether one task will probably do all. What it leaves is then split. */
  get #isSmall(): boolean {
    const { recordsTotal, recordsDone, blocksCounted, blocksScanned } = this.#stats;
    return blocksCounted + blocksScanned === 0 && recordsTotal - recordsDone <= smallSearchRecords;
  }

  async #searchSegments(): Promise<void> {
    // One task mostly lists all sources, and a second would cost more to merge than it saves.
    const isList = this.#taskInput.search.type === 'sources';
    const tasks =
      isList || this.#isSmall ? 1 : Math.max(1, this.#options.configuration.query.threads - this.#segmentJobs);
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
    const outputs = readSegment<Searched>(
      this.#walkOf(whole),
      whole.segment,
      (fetched) => this.#runTask([part], fetched),
      true,
    );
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
    const works = parts.map(({ segment, blocks, topic, wanted }) => ({ segment, blocks, topic, wanted }));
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
    if (fallBackFromLocal(this.#walkOf(failed), failed.segment, why) === undefined)
      return this.#scanInstead(failed, why);
    this.#failedFiles.add(failed.segment);
    this.#frontier.add([failed]);
  }

  #scanInstead(part: SegmentPart, why: SegmentFailed['why']): void {
    if (part.blocks !== undefined) throw new SegmentFailed(part.segment, why);
    // The times of a sealed file are in its descriptor, and stay true whatever has happened to the file.
    const known = why === 'textless' ? part : part.segment.isSealed ? { ...part, blockCount: 0 } : undefined;
    const parts = batchesInstead(part, known);
    const together = new Set(parts.length > 1 ? parts.filter(isShort) : []);
    this.#shortLoads.push(...inLoads([...together]));
    this.#frontier.add(parts.filter((each) => !together.has(each)));
  }

  #addHits({ hits, restFromSeqs }: Pick<ScanOutput, 'hits' | 'restFromSeqs'>): void {
    this.#page?.add(unpackHits(hits));
    this.#page?.settle();
    this.#page?.leaveOutRest(restFromSeqs);
  }

  async #scan(part: BatchesPart, isRemote: boolean): Promise<void> {
    const walk = this.#walkOf(part);
    const { start, topic } = walk;
    const lost = walk.shard.lostIn(shifted(part, -start));
    if (lost !== undefined) {
      this.#lost.push(this.#cutOut(part, shifted(lost, start)));
      this.#stats.recordsDone += recordsIn(lost);
      return;
    }
    let batches: TopicBatch[];
    try {
      if (isRemote) this.#caller.onRemote?.();
      batches = (await loadFirstBatches(walk, shifted(part, -start))).map((batch) => jointBatch(batch, start, topic));
    } catch (error) {
      return this.#skipFailedLoad(part, error);
    }
    this.#stats.blocksScanned += part.blockCount;
    const loaded = overlap(part, rangeOfBatches(batches));
    this.#frontier.add([batchesPart({ fromSeq: loaded.toSeq, toSeq: part.toSeq }, { ...part, blockCount: 0 })]);
    this.#startJobs();
    await this.#scanAll(batches, part);
  }

  /** A part that cannot be loaded with the others is left to `#scan`. */
  async #scanShort(parts: readonly BatchesPart[]): Promise<void> {
    const { members, joint } = this.#shards;
    const ranges = parts.map(({ fromSeq, toSeq }) => {
      const at = shardAt(joint, fromSeq);
      const { start, topic } = members[at] as ShardMember;
      return { at, start, topic, fromSeq: fromSeq - start, toSeq: toSeq - start };
    });
    const loaded = await orAborted(this.#shards.loadShort(ranges), this.#stop.signal);
    this.#frontier.add(parts.filter((_, at) => loaded[at] === undefined));
    const batches = ranges.flatMap(
      ({ start, topic }, at) => loaded[at]?.map((batch) => jointBatch(batch, start, topic)) ?? [],
    );
    await this.#scanAll(
      batches.sort((a, b) => a.appendTimeMs - b.appendTimeMs),
      { fromSeq: 0, toSeq: Number.MAX_SAFE_INTEGER },
    );
  }

  async #scanAll(batches: TopicBatch[], { fromSeq, toSeq }: SeqRange): Promise<void> {
    const { search } = this.#taskInput;
    const isBackward = search.type === 'hits' && search.direction === 'backward';
    while (batches.length > 0)
      await this.#scanBatches(takeBatches(batches, this.#taskBytes, isBackward), { fromSeq, toSeq });
    this.#effort += 1;
  }

  /**
   * Continues without the records that could not be loaded. @throws the load's error, unless it affects only some
   * records
   */
  #skipFailedLoad(part: BatchesPart, error: unknown): void {
    if (isUnreadable(error)) {
      const { shard, start } = this.#walkOf(part);
      const sealed = shard.rangeOfSealed(Number(error.facts['segment']));
      const lost = sealed && shifted(sealed, start);
      if (lost === undefined || !overlaps(lost, part)) throw error;
      return this.#failWithin(part, overlap(lost, part), error);
    }
    if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
    const rest = batchesPart(this.#retained(part), part);
    if (rest.fromSeq === part.fromSeq) throw error;
    if (recordsIn(rest) === 0) this.#stats.blocksSkipped += part.blockCount;
    this.#frontier.add([rest]);
  }

  async #scanBatches(batches: readonly TopicBatch[], range: SeqRange): Promise<void> {
    const topics = this.#taskInput.joint && batches.map(({ topic }) => topic);
    const packed = packBatches(batches);
    const { hits, restFromSeqs, partial, elapsedMs } = await this.#options.workers.run(
      scanTask,
      { ...this.#taskInput, batches: packed, topics, range, bound: this.#bound },
      [packed.headers.buffer, packed.payloads.buffer],
      this.#stop.signal,
    );
    this.#addHits({ hits, restFromSeqs });
    const bytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
    const records = batches.reduce((sum, batch) => sum + recordsIn(overlap(range, rangeOfBatches([batch]))), 0);
    const stats = this.#stats;
    stats.bytesScanned += bytes;
    stats.recordsScanned += records;
    stats.recordsDone += records;
    stats.recordsUnindexed += records;
    // A small task that was quick says little of a large one.
    if (elapsedMs > taskMs || 2 * bytes > this.#taskBytes) {
      const fitting = (bytes * taskMs) / Math.max(1, elapsedMs);
      this.#taskBytes = Math.max(taskBytes.min, Math.min(taskBytes.max, (this.#taskBytes + fitting) / 2));
    }
    await this.#partials.add((batches[0] as TopicBatch).firstSeq, partial);
  }

  /** Records the part of the range that retention has deleted, and returns the rest. */
  #retained({ fromSeq, toSeq }: SeqRange): SeqRange {
    const { shard, start } = this.#walkOf({ fromSeq });
    const firstSeq = Math.min(toSeq, start + shard.stream().firstSeq);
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

interface TopicBatch extends QueryBatch {
  readonly topic: string;
}

function jointBatch(batch: QueryBatch, start: number, topic: string): TopicBatch {
  const { firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload } = batch;
  return { firstSeq: start + firstSeq, recordCount, appendTimeMs, codec, uncompressedBytes, payload, topic };
}

/** Removes batches from one end until their uncompressed size reaches `bytesMax`, and returns them. */
function takeBatches(batches: TopicBatch[], bytesMax: number, fromEnd: boolean): TopicBatch[] {
  let count = 0;
  for (let bytes = 0; count < batches.length && bytes < bytesMax; count++) {
    bytes += batches.at(fromEnd ? -1 - count : count)?.uncompressedBytes ?? 0;
  }
  return batches.splice(fromEnd ? -count : 0, count);
}
