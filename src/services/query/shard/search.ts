/** One pass over a range of a local shard. The main thread chooses, and loads batches; workers read segments and records. */
import { orAborted } from '../../../lib/async/abort.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { Batch, SeqRange, TimeRange } from '../common/records.js';
import type { Segment, SegmentIndex } from '../common/segments.js';
import { noWork } from '../common/shard-search.js';
import type { LocalShard, ShardResult, ShardSearch, Work } from '../common/shard-search.js';
import { overlap, recordsIn, touches } from '../common/spans.js';
import type { ScanOutput } from '../scan/batch-scan.js';
import type { Subject } from '../scan/goal.js';
import { firstKey, HitPage, isBehind, keyOrder } from '../scan/hit-page.js';
import { packBatches, unpackHits } from '../scan/packing.js';
import type { LeftBlocks } from '../scan/segment-search.js';
import { Frontier } from './frontier.js';
import { partialsOf, type Partials } from './partials.js';
import { batchesPart, partsOf, type BatchesPart, type Part, type SegmentPart } from './parts.js';
import { scanTask, searchSegmentsTask } from './pool-tasks.js';

export interface SearcherOptions {
  readonly workers: Workers;
  readonly index: SegmentIndex;
  readonly configuration: { readonly query: Pick<Configuration['query'], 'threads' | 'series' | 'resultBytes'> };
  readonly clock: Clock;
}

const mib = 2 ** 20;
const loadBytes = mib;
/** Uncompressed bytes of a task. Within these bounds it is sized to take `taskMs`, since other queries wait behind it. */
const taskBytes = { min: mib / 16, first: 2 * mib, max: 16 * mib };
const taskMs = 30;
/** Of one task. The first task of a page gets few, which are mostly enough. */
const segmentsMax = { first: 16, later: 64 };
const progressMs = 100;

/** Some blocks of the segment are in the result already, and the others are no range of seqs that could be scanned instead. */
export class SegmentFailed extends Error {
  readonly segment: Segment;
  readonly why: 'unreadable' | 'textless';

  constructor(segment: Segment, why: SegmentFailed['why']) {
    super(`the segment ${segment.path} is ${why}`);
    this.segment = segment;
    this.why = why;
  }
}

export class Search {
  readonly #options: SearcherOptions;
  readonly #shard: LocalShard;
  readonly #subject: Subject;
  /** Aborts with the caller's signal and with the first failure. */
  readonly #stop: AbortController;
  readonly #onProgress: (work: Work) => void;
  readonly #frontier: Frontier;
  readonly #page: HitPage | undefined;
  readonly #partials: Partials;
  readonly #trimmed: SeqRange[] = [];
  readonly #work: Record<keyof Work, number> = { ...noWork };
  #range: SeqRange = { fromSeq: 0, toSeq: 0 };
  #jobs = 0;
  #segmentJobs = 0;
  /**
   * Jobs that came to an end. A page often needs one block only, so a search for hits begins with one small job at a time, and
   * takes more and larger ones as this grows.
   */
  #effort: number;
  #taskBytes = taskBytes.first;
  /** Which times a metric query needs is known only to those who have parsed it. */
  #time: TimeRange | undefined;
  #needsText = false;
  #reportedMs = -Infinity;
  #onIdle: () => void = () => undefined;

  constructor(
    options: SearcherOptions,
    shard: LocalShard,
    search: ShardSearch,
    stop: AbortController,
    onProgress: (work: Work) => void,
  ) {
    const { name } = shard.stream();
    const { series, resultBytes } = options.configuration.query;
    this.#options = options;
    this.#shard = shard;
    this.#subject = { search, topic: topicOfStream(name), shard: shardIndexOf(name), limits: { series, resultBytes } };
    this.#stop = stop;
    this.#onProgress = onProgress;
    this.#frontier = new Frontier(search);
    this.#page = search.type === 'hits' ? new HitPage(search) : undefined;
    this.#partials = partialsOf(options.workers, this.#subject, stop.signal);
    this.#time = search.type === 'samples' ? undefined : search.time;
    this.#effort = search.type === 'hits' ? 0 : Infinity;
  }

  /**
   * @param needsText batches are scanned in place of the segments that have none
   * @throws SegmentFailed, and as `ShardSearcher`
   */
  async run(range: SeqRange, segments: readonly Segment[], needsText: boolean): Promise<ShardResult> {
    const { signal } = this.#stop;
    this.#needsText = needsText;
    this.#work.recordsTotal = Math.max(0, recordsIn(range));
    this.#range = this.#retained(range);
    this.#addWanted(partsOf(this.#range, segments));

    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      this.#startJobs();
    });
    signal.throwIfAborted();

    const page = this.#page;
    for (const { fromSeq } of this.#skip(() => true)) page?.leaveOut(fromSeq);
    const hits = page?.settle() ?? [];
    const restFromSeq = Math.min(range.toSeq, page?.restFromSeq ?? Infinity);
    const partial = await this.#partials.finish();
    return {
      hits,
      hasMore: page?.isFull === true && restFromSeq < range.toSeq,
      restFromSeq,
      partial,
      work: this.#work,
      trimmed: joined(this.#trimmed),
    };
  }

  /** Most of a long history is of other times, and is not put in order. */
  #addWanted(parts: Iterable<Part>): void {
    const { search } = this.#subject;
    const wanted: Part[] = [];
    for (const part of parts) {
      const isOfOtherTime = this.#time !== undefined && !touches(part, this.#time);
      const lacksText = part.type === 'segment' && this.#needsText && !part.segment.hasText;
      if (isOfOtherTime || (search.type === 'hits' && isBehind(part, search))) this.#countSkipped(part);
      else wanted.push(lacksText ? batchesPart(part, part) : part);
    }
    this.#frontier.add(wanted);
  }

  #startJobs(): void {
    // One more than there are threads, so that a job loads while the others are scanned.
    const jobsMax = Math.min(this.#options.configuration.query.threads + 1, Math.max(1, this.#effort));
    while (this.#jobs < jobsMax && !this.#stop.signal.aborted) {
      const { next } = this.#frontier;
      if (next === undefined || !this.#mayImprovePage(next)) break;
      if (next.type === 'bundle') {
        this.#frontier.take();
        this.#addWanted(next.open());
        continue;
      }
      this.#jobs += 1;
      const job = next.type === 'segment' ? this.#searchSegments() : this.#scan(this.#frontier.take() as BatchesPart);
      void job
        .then(() => this.#report())
        .catch((error: unknown) => this.#stop.abort(error))
        .then(() => {
          this.#jobs -= 1;
          this.#startJobs();
        });
    }
    if (this.#jobs === 0) this.#onIdle();
  }

  #mayImprovePage(part: Part): boolean {
    const { search } = this.#subject;
    const bound = this.#page?.bound;
    return (
      search.type !== 'hits' || bound === undefined || keyOrder(search.direction)(firstKey(part, search), bound) < 0
    );
  }

  async #searchSegments(): Promise<void> {
    const { workers, configuration } = this.#options;
    const share = Math.ceil(this.#frontier.size / Math.max(1, configuration.query.threads - this.#segmentJobs));
    const parts = this.#frontier.takeSegments(
      this.#effort < 2 ? segmentsMax.first : Math.min(segmentsMax.later, share),
    );
    const works = parts.map(({ segment, blocks }) => ({ segment, blocks }));
    const input = { ...this.#subject, works, range: this.#range, bound: this.#page?.bound, budgetMs: taskMs };
    this.#segmentJobs += 1;
    const output = await workers.run(searchSegmentsTask, input, [], this.#stop.signal);
    this.#segmentJobs -= 1;
    this.#effort += 1;
    if (output.type !== 'searched') return this.#replace(parts, output.at, output.type);

    const begun = parts.slice(0, output.begun);
    const left = leftParts(begun.at(-1) as SegmentPart, output.left);
    this.#frontier.add([...left, ...parts.slice(output.begun)]);
    for (const name of Object.keys(noWork) as (keyof Work)[]) this.#work[name] += output.work[name];
    for (const { records } of begun) this.#work.recordsDone += records;
    for (const { records } of left) this.#work.recordsDone -= records;
    this.#addHits(output);
    if (this.#time === undefined) this.#skip((part) => !touches(part, output.time));
    this.#time ??= output.time;
    await this.#partials.add(parts[0]?.fromSeq ?? 0, output.partial);
  }

  /** One of the parts has failed its task, and its batches take its place. */
  #replace(parts: readonly SegmentPart[], at: number, why: SegmentFailed['why']): void {
    const failed = parts[at] as SegmentPart;
    if (why === 'unreadable') this.#options.index.discard(failed.segment);
    if (failed.blocks !== undefined) throw new SegmentFailed(failed.segment, why);
    this.#frontier.add(
      parts.map((part) => (part !== failed ? part : batchesPart(part, why === 'textless' ? part : undefined))),
    );
  }

  #addHits({ hits, restFromSeq }: Pick<ScanOutput, 'hits' | 'restFromSeq'>): void {
    this.#page?.add(unpackHits(hits));
    this.#page?.settle();
    this.#page?.leaveOut(restFromSeq);
  }

  async #scan(part: BatchesPart): Promise<void> {
    let batches: Batch[];
    try {
      batches = await orAborted(this.#shard.load(part, loadBytes), this.#stop.signal);
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
      const rest = batchesPart(this.#retained(part), part);
      if (rest.fromSeq === part.fromSeq) throw error;
      if (recordsIn(rest) === 0) this.#work.blocksSkipped += part.blockCount;
      this.#frontier.add([rest]);
      return;
    }
    this.#work.blocksScanned += part.blockCount;
    const loaded = overlap(part, rangeOf(batches));
    this.#frontier.add([batchesPart({ fromSeq: loaded.toSeq, toSeq: part.toSeq }, { ...part, blockCount: 0 })]);
    this.#startJobs();

    const { search } = this.#subject;
    const isBackward = search.type === 'hits' && search.direction === 'backward';
    while (batches.length > 0) await this.#scanBatches(takeBatches(batches, this.#taskBytes, isBackward), part);
    this.#effort += 1;
  }

  async #scanBatches(batches: readonly Batch[], part: BatchesPart): Promise<void> {
    const range = overlap(part, rangeOf(batches));
    const packed = packBatches(batches);
    const { hits, restFromSeq, partial, elapsedMs } = await this.#options.workers.run(
      scanTask,
      { ...this.#subject, batches: packed, range, bound: this.#page?.bound },
      [packed.headers.buffer, packed.payloads.buffer],
      this.#stop.signal,
    );
    this.#addHits({ hits, restFromSeq });
    const bytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
    const work = this.#work;
    work.bytesScanned += bytes;
    work.recordsScanned += recordsIn(range);
    work.recordsDone += recordsIn(range);
    work.recordsUnindexed += recordsIn(range);
    // A small task that was quick says little of a large one.
    if (elapsedMs > taskMs || 2 * bytes > this.#taskBytes) {
      const fitting = (bytes * taskMs) / Math.max(1, elapsedMs);
      this.#taskBytes = Math.max(taskBytes.min, Math.min(taskBytes.max, (this.#taskBytes + fitting) / 2));
    }
    await this.#partials.add(range.fromSeq, partial);
  }

  /** Notes what retention has deleted of the range, and answers the rest. */
  #retained({ fromSeq, toSeq }: SeqRange): SeqRange {
    const firstSeq = Math.min(toSeq, this.#shard.stream().firstSeq);
    if (firstSeq <= fromSeq) return { fromSeq, toSeq };
    this.#trimmed.push({ fromSeq, toSeq: firstSeq });
    this.#work.recordsDone += firstSeq - fromSeq;
    return { fromSeq: firstSeq, toSeq };
  }

  /** Answers the parts that it skipped. */
  #skip(isUnwanted: (part: Part) => boolean): Part[] {
    const parts = this.#frontier.remove(isUnwanted);
    for (const part of parts) this.#countSkipped(part);
    return parts;
  }

  #countSkipped({ blockCount, records }: Part): void {
    this.#work.blocksSkipped += blockCount;
    this.#work.recordsDone += records;
  }

  #report(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#reportedMs < progressMs) return;
    this.#reportedMs = nowMs;
    this.#onProgress({ ...this.#work });
  }
}

/** A worker counts rows without regard to the range, so what is left has no more records than the part had. */
function leftParts(part: SegmentPart, left: readonly LeftBlocks[]): SegmentPart[] {
  let recordsMax = part.records;
  return left.map(({ rowCount, ...blocks }) => {
    const records = Math.min(rowCount, recordsMax);
    recordsMax -= records;
    return { ...part, ...blocks, ...overlap(blocks, part), blockCount: blocks.blocks.length, records };
  });
}

function rangeOf(batches: readonly Batch[]): SeqRange {
  const last = batches.at(-1) as Batch;
  return { fromSeq: (batches[0] as Batch).firstSeq, toSeq: last.firstSeq + last.recordCount };
}

/** Removes as few batches from one end as reach so many uncompressed bytes. */
function takeBatches(batches: Batch[], bytesMax: number, fromEnd: boolean): Batch[] {
  let count = 0;
  for (let bytes = 0; count < batches.length && bytes < bytesMax; count++) {
    bytes += batches.at(fromEnd ? -1 - count : count)?.uncompressedBytes ?? 0;
  }
  return batches.splice(fromEnd ? -count : 0, count);
}

function joined(ranges: readonly SeqRange[]): SeqRange[] {
  const result: SeqRange[] = [];
  for (const range of [...ranges].sort((a, b) => a.fromSeq - b.fromSeq)) {
    const before = result.at(-1)?.toSeq === range.fromSeq ? result.pop() : undefined;
    result.push({ fromSeq: (before ?? range).fromSeq, toSeq: range.toSeq });
  }
  return result;
}
