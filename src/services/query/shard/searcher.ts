/** Searches a range of one local shard. The main thread chooses and loads; workers read the index and the records. */
import { linkAbort, orAborted } from '../../../lib/async/abort.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { shardIndexOf, topicOfStream } from '../../../lib/base/shards.js';
import type { Configuration } from '../../../server/config/index.js';
import type { Workers } from '../../../lib/platform/worker-pool.js';
import type { BlockIndex } from '../common/blocks.js';
import type { Batch, SeqRange } from '../common/records.js';
import { noWork } from '../common/shard-search.js';
import type {
  LocalShard,
  ShardResult,
  ShardSearch,
  ShardSearcher,
  ShardSearchOptions,
  Work,
} from '../common/shard-search.js';
import type { Subject } from '../scan/goal.js';
import { HitPage, keyOrder } from '../scan/hit-page.js';
import { packBatches, unpackHits } from '../scan/packing.js';
import { firstKey, isBehind, overlap, recordsIn, touches } from '../scan/spans.js';
import { Frontier, partsOf, unindexed } from './frontier.js';
import type { Part, RecordsPart, SegmentPart } from './frontier.js';
import { partialsOf, type Partials } from './partials.js';
import { scanTask, selectBlocksTask } from './pool-tasks.js';

export interface SearcherOptions {
  readonly workers: Workers;
  readonly index: BlockIndex;
  readonly configuration: { readonly query: Pick<Configuration['query'], 'threads' | 'series' | 'resultBytes'> };
  readonly clock: Clock;
}

const mib = 2 ** 20;
const loadBytes = mib;
/** Uncompressed bytes of a task. Within these bounds it is sized to take `taskMs`, since other queries wait behind it. */
const taskBytes = { min: mib / 16, first: 2 * mib, max: 16 * mib };
const taskMs = 30;
const selectedBlocksMax = 2048;
const progressMs = 100;

export class Searcher implements ShardSearcher {
  readonly #options: SearcherOptions;

  constructor(options: SearcherOptions) {
    this.#options = options;
  }

  async search(
    shard: LocalShard,
    range: SeqRange,
    search: ShardSearch,
    { signal, onProgress, workers = this.#options.workers }: ShardSearchOptions,
  ): Promise<ShardResult> {
    signal.throwIfAborted();
    const stop = new AbortController();
    const unlink = linkAbort(stop, signal);
    try {
      return await new Search({ ...this.#options, workers }, shard, search, stop, onProgress).run(range);
    } finally {
      unlink();
    }
  }
}

class Search {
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
  /**
   * Jobs that came to an end. A page often needs one block only, so a search for hits begins with one small job at a time, and
   * takes more and larger ones as this grows.
   */
  #effort: number;
  #taskBytes = taskBytes.first;
  #isTimeKnown = false;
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
    this.#effort = search.type === 'hits' ? 0 : Infinity;
  }

  async run(range: SeqRange): Promise<ShardResult> {
    const { signal } = this.#stop;
    const { search } = this.#subject;
    const segments = await orAborted(this.#options.index.segmentsOf(this.#shard.stream()), signal);
    this.#work.recordsTotal = Math.max(0, recordsIn(range));
    this.#range = this.#retained(range);
    this.#frontier.add(partsOf(this.#range, segments));
    if (search.type !== 'samples') this.#skip((part) => !touches(part, search.time));
    if (search.type === 'hits') this.#skip((part) => isBehind(part, search));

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

  #startJobs(): void {
    // One more than there are threads, so that a job loads while the others are scanned.
    const jobsMax = Math.min(this.#options.configuration.query.threads + 1, Math.max(1, this.#effort));
    const isWanted = (part: Part): boolean => this.#mayImprovePage(part);
    while (this.#jobs < jobsMax && !this.#stop.signal.aborted) {
      const { next } = this.#frontier;
      if (next === undefined || !isWanted(next)) break;
      const growth = 2 ** this.#effort;
      this.#jobs += 1;
      const job =
        next.type === 'segment'
          ? this.#select(this.#frontier.takeSegments(Math.min(selectedBlocksMax, 16 * growth ** 2)))
          : this.#scan(this.#frontier.takeRecords(Math.min(this.#taskBytes, mib * growth), isWanted));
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

  async #select(parts: readonly SegmentPart[]): Promise<void> {
    const { workers, index } = this.#options;
    const input = { ...this.#subject, segments: parts.map(({ segment }) => segment), range: this.#range };
    const selection = await workers.run(selectBlocksTask, input, [], this.#stop.signal);
    this.#work.blocksSkipped += selection.blocksSkipped;
    this.#work.blocksCounted += selection.blocksCounted;
    this.#work.recordsDone += selection.recordsDone;
    for (const part of selection.unreadable.flatMap((at) => parts[at] ?? [])) {
      index.discard(part.segment);
      this.#frontier.add([unindexed(part)]);
    }
    this.#frontier.add(selection.blocks.map((block) => ({ ...block, type: 'indexed', blockCount: 1 })));
    if (selection.blocks.length === 0) this.#effort += 1;
    // Which times a metric query needs is known only to those who have parsed it.
    if (!this.#isTimeKnown) this.#skip((part) => !touches(part, selection.time));
    this.#isTimeKnown = true;
    await this.#partials.add(parts[0]?.fromSeq ?? 0, selection.partial);
  }

  async #scan(part: RecordsPart): Promise<void> {
    let batches: Batch[];
    try {
      batches = await orAborted(this.#shard.load(part, loadBytes), this.#stop.signal);
    } catch (error) {
      if (!isLogboomError(error, 'RECORD_TRIMMED')) throw error;
      const rest = { ...part, ...this.#retained(part) };
      if (rest.fromSeq === part.fromSeq) throw error;
      if (recordsIn(rest) === 0) this.#work.blocksSkipped += part.blockCount;
      this.#frontier.add([rest]);
      return;
    }
    this.#work.blocksScanned += part.blockCount;
    const loaded = overlap(part, rangeOf(batches));
    this.#frontier.add([{ ...part, fromSeq: loaded.toSeq, blockCount: 0 }]);
    this.#startJobs();

    const { search } = this.#subject;
    const isBackward = search.type === 'hits' && search.direction === 'backward';
    while (batches.length > 0) await this.#scanBatches(takeBatches(batches, this.#taskBytes, isBackward), part);
    this.#effort += 1;
  }

  async #scanBatches(batches: readonly Batch[], part: RecordsPart): Promise<void> {
    const range = overlap(part, rangeOf(batches));
    const packed = packBatches(batches);
    const { hits, restFromSeq, partial, elapsedMs } = await this.#options.workers.run(
      scanTask,
      { ...this.#subject, batches: packed, range, bound: this.#page?.bound },
      [packed.headers.buffer, packed.payloads.buffer],
      this.#stop.signal,
    );
    if (this.#page !== undefined) {
      this.#page.add(unpackHits(hits));
      this.#page.settle();
      this.#page.leaveOut(restFromSeq);
    }
    const bytes = batches.reduce((sum, batch) => sum + batch.uncompressedBytes, 0);
    const work = this.#work;
    work.bytesScanned += bytes;
    work.recordsScanned += recordsIn(range);
    work.recordsDone += recordsIn(range);
    if (part.type === 'unindexed') work.recordsUnindexed += recordsIn(range);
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
    for (const part of parts) {
      this.#work.blocksSkipped += part.blockCount;
      this.#work.recordsDone += recordsIn(part);
    }
    return parts;
  }

  #report(): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (nowMs - this.#reportedMs < progressMs) return;
    this.#reportedMs = nowMs;
    this.#onProgress({ ...this.#work });
  }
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
