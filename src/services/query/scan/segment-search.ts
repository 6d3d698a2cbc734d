/** Searches segments block by block, within a time slice. */
import { unsure, type BlockRows } from '../columns/block-rows.js';
import type { ColumnPipeline } from '../columns/column-pipeline.js';
import { SegmentPeriod } from '../columns/period.js';
import type { Labels, SeqRange, TimeRange } from '../common/records.js';
import type { SearchSegment, RecordSpan, WantedRanges } from '../common/segments.js';
import { noSearchStats, type HitKey, type HitsSearch, type SearchStats } from '../common/shard-search.js';
import { bothSpans, touches } from '../common/spans.js';
import { usesIndex } from '../filter/needles.js';
import { oneShard, type JointSeqs } from '../common/joint-seqs.js';
import { wantedRangesOf, WantedRecords } from '../common/wanted-records.js';
import type { FetchedFile, MissingRanges } from '../../../lib/base/ports/segment-codec.js';
import { catchMissing, FetchedBytes } from '../segment/fetched-bytes.js';
import type { Run } from '../segment/group-reader.js';
import { withSegmentFile, type SegmentFile } from '../segment/segment-file.js';
import { sourcesOfBlock } from '../segment/source-totals.js';
import { summaryOf } from '../segment/summary.js';
import { addHits, narrowToPage } from './block-hits.js';
import { compileSearch, type ScanCollector, type CompiledSearch, type SearchTaskInput } from './compiled-search.js';
import type { SourceCollector } from './source-counts.js';
import { SourceFilter } from './source-verdicts.js';
import { countSources } from './whole-counts.js';
import { firstKey, TopHits, isBehind, keyOrder } from './top-hits.js';
import { pageBoundOf } from './page-bound.js';
import { packHits, type PackedHits } from './packing.js';
import { scanFailureOf, SegmentBlocks, type ScanFailure } from './segment-blocks.js';

export interface SegmentWork {
  readonly segment: SearchSegment;
  /**
   * The numbers of the blocks that an earlier task has left, in the order to search them in. Undefined means all
   * blocks.
   */
  readonly blocks?: readonly number[] | undefined;
  /** These two replace the task's `topic` and `range`, in a search of several shards. */
  readonly topic?: string | undefined;
  readonly wanted?: WantedRanges | undefined;
}

export interface SegmentsInput extends SearchTaskInput {
  readonly works: readonly SegmentWork[];
  readonly range: SeqRange;
  /** The current `TopHits.bound` of the search. */
  readonly bound?: HitKey | undefined;
  /** After this time, the task stops at the end of the current block. */
  readonly budgetMs: number;
  /** See `duringSearch`. */
  readonly searchNumber?: number;
  /** The ranges fetched so far of a segment in the repository. `works` then has only that segment. */
  readonly fetched?: FetchedFile | undefined;
}

/** The blocks of a segment that remain to be searched. */
export interface LeftBlocks extends RecordSpan {
  readonly blocks: readonly number[];
  readonly rowCount: number;
}

export type SegmentsOutput =
  | {
      readonly type: 'searched';
      /** The number of `works` that the task has started. */
      readonly begun: number;
      /** The number of those that their summaries have ruled out. */
      readonly ruledOut: number;
      /** The remaining blocks of the last segment that was started. */
      readonly left: readonly LeftBlocks[];
      /** The ranges that must be fetched for the remaining blocks. */
      readonly missing: MissingRanges | undefined;
      readonly hits: PackedHits;
      /** The offsets at which a later page resumes: for each shard, the lowest seq of a possible hit that was left out. */
      readonly restFromSeqs: Float64Array;
      readonly partial: Uint8Array;
      readonly work: SearchStats;
      /** No record outside this time range affects the result. */
      readonly time: TimeRange;
    }
  /** The work at index `at` has failed, and the results of the whole task are discarded. */
  | (ScanFailure & { readonly at: number });

/**
 * The first blocks mostly fill a page, so a search for hits requests this much at first, and then doubles the fetched
 * amount.
 */
const pageFetchBytesMin = 256 * 2 ** 10;

/** A task with a large result may run this many time slices longer. */
const extraSlicesMax = 4;

export function searchSegments(input: SegmentsInput): SegmentsOutput {
  const fetched = input.fetched && new FetchedBytes(input.fetched);
  const search = new SegmentSearch(input, fetched);
  let begun = 0;
  let left: LeftBlocks[] = [];
  for (const work of input.works) {
    if (begun > 0 && search.isLate) break;
    try {
      left = search.search(work);
    } catch (error) {
      return { ...scanFailureOf(error), at: begun };
    }
    begun += 1;
  }
  return {
    type: 'searched',
    begun,
    ruledOut: search.ruledOut,
    left,
    missing: fetched?.needed?.missing,
    ...search.finish(),
  };
}

class SegmentSearch {
  ruledOut = 0;
  readonly #input: SegmentsInput;
  readonly #compiled: CompiledSearch;
  readonly #columns: ColumnPipeline;
  readonly #period: SegmentPeriod;
  readonly #sourceFilter: SourceFilter;
  readonly #hits: { readonly search: HitsSearch; readonly page: TopHits } | undefined;
  readonly #work: Record<keyof SearchStats, number> = { ...noSearchStats };
  readonly #untilMs: number;
  readonly #joint: JointSeqs;
  /** The records to search in the current segment. */
  #ranges: WantedRanges = new Float64Array(0);
  readonly #fetched: FetchedBytes | undefined;
  /** The number of blocks that the collector has begun and not finished. */
  #halfCollected = 0;
  /** Hits are left out for others that are yet to be read, so the task must not end before its page is full. */
  #owesPage = false;
  /** Whether the current segment's index cannot test one of the line filters. */
  #hasUnindexedNeedle = false;

  constructor(input: SegmentsInput, fetched: FetchedBytes | undefined) {
    const { search } = input;
    this.#input = input;
    this.#fetched = fetched;
    this.#joint = input.joint ?? oneShard(input.shard);
    this.#compiled = compileSearch(input);
    this.#columns = this.#compiled.columns();
    this.#period = new SegmentPeriod(this.#compiled.time);
    this.#sourceFilter = new SourceFilter(this.#compiled.pipeline);
    this.#hits = search.type === 'hits' ? { search, page: new TopHits(search, input.bound, this.#joint) } : undefined;
    this.#untilMs = performance.now() + input.budgetMs;
  }

  get isLate(): boolean {
    // A task that stopped early would leave the next one to find the same series again.
    const extraMs = Math.min(this.#compiled.collector?.handOverMs?.() ?? 0, extraSlicesMax * this.#input.budgetMs);
    return performance.now() >= this.#untilMs + extraMs && (!this.#owesPage || this.#hits?.page.isFull === true);
  }

  /** Returns the blocks that remain because the time slice has ended or their bytes are missing. */
  search({ segment, blocks: given, topic = this.#input.topic, wanted: ranges }: SegmentWork): LeftBlocks[] {
    this.#ranges = ranges ?? wantedRangesOf(segment, this.#input.range);
    const wanted = new WantedRecords(this.#ranges, this.#joint);
    const span = wanted.jointSpanOf({ ...segment, fromSeq: 0, toSeq: Infinity });
    if (given === undefined && !(touches(span, this.#compiled.time) && this.#isWanted(span))) {
      this.#work.blocksSkipped += segment.blockCount;
      return [];
    }
    const search = (file: SegmentFile): LeftBlocks[] => {
      if (given !== undefined || !this.#sourceFilter.rulesOut(file, topic))
        return this.#searchFile(file, new SegmentBlocks(file, topic, wanted, this.#hits === undefined), given);
      this.ruledOut += 1;
      this.#work.blocksSkipped += segment.blockCount;
      return [];
    };
    return withSegmentFile(segment, search, this.#fetched);
  }

  finish(): Pick<SegmentsOutput & { type: 'searched' }, 'hits' | 'restFromSeqs' | 'partial' | 'work' | 'time'> {
    const page = this.#hits?.page;
    return {
      hits: packHits(page?.settle() ?? []),
      restFromSeqs: page?.restFromSeqs ?? new Float64Array(0),
      partial: this.#compiled.collector?.finish() ?? new Uint8Array(0),
      work: this.#work,
      time: this.#compiled.time,
    };
  }

  /** Returns how many sources the segment's summary has counted, or undefined if their labels and times do not decide all. */
  #countWhole(file: SegmentFile, { topic, wanted }: SegmentBlocks): number | undefined {
    const { pipeline, samples, sources } = this.#compiled;
    if (
      (samples ?? sources) === undefined ||
      !wanted.hasAll(file.directory) ||
      pipeline.requirements.literals.length > 0
    )
      return undefined;
    const summary = summaryOf(file, topic);
    if (summary === undefined) return undefined;
    return sources ? countSources(summary, sources) : samples?.count(summary);
  }

  #searchFile(file: SegmentFile, blocks: SegmentBlocks, given: readonly number[] | undefined): LeftBlocks[] {
    this.#hasUnindexedNeedle = this.#compiled.pipeline.requirements.needles.some(
      (each) => !usesIndex(each, file.directory.derivedVersion),
    );
    const counted = given === undefined ? this.#countWhole(file, blocks) : undefined;
    if (counted !== undefined) {
      this.#work[counted > 0 ? 'blocksCounted' : 'blocksSkipped'] += blocks.all.length;
      return [];
    }
    const { sources } = this.#compiled;
    // Hits need their text anyway. From the repository, the index would cost a further round of requests.
    const asksIndex = this.#hits === undefined && this.#fetched === undefined;
    try {
      return this.#searchBlocks(blocks, given ?? this.#choose(blocks), (number) =>
        sources ? this.#countRuns(file, blocks, number, sources) : this.#searchBlock(blocks.rowsOf(number, asksIndex)),
      );
    } finally {
      blocks.close();
    }
  }

  /** Counts a block's sources by the totals of its runs, and looks only at the rows of those that these do not decide. */
  #countRuns(file: SegmentFile, blocks: SegmentBlocks, number: number, sources: SourceCollector): void {
    const block = blocks.at(number);
    if (!blocks.wanted.hasAll(block)) return this.#searchBlock(blocks.rowsOf(number));
    const { totals, mayHaveAttribute } = sourcesOfBlock(file, block, blocks.topic);
    const { whole, undecided } = sources.sort({ totals, mayHaveAttribute });
    if (undecided.length === 0) this.#work[whole.length > 0 ? 'blocksCounted' : 'blocksSkipped'] += 1;
    else {
      const rows = blocks.rowsOf(number);
      const labelsAt = (at: number): Labels => totals.labelSets.at(totals.sources[at] as number);
      rows.runs = undecided.map((at) => ({ ...(rows.runs[at] as Run), labels: labelsAt(at) }));
      this.#searchBlock(rows, whole.length > 0);
    }
    // This comes last, because the block is searched again if bytes are missing.
    sources.countWhole(totals, whole);
  }

  #searchBlocks(blocks: SegmentBlocks, numbers: readonly number[], search: (number: number) => void): LeftBlocks[] {
    this.#fetched?.leaveIndex();
    if (this.#fetched !== undefined && this.#hits !== undefined) blocks.preferText(numbers);
    const left: number[] = [];
    for (const [at, number] of numbers.entries()) {
      if (this.#hits !== undefined && !this.#isWanted(blocks.spanAt(number))) this.#work.blocksSkipped += 1;
      else if (at > 0 && (this.isLate || this.#hasEnoughToFetch)) left.push(number);
      else if (catchMissing(() => search(number)) !== undefined) left.push(number);
    }
    // A collector cannot undo a partly collected block, so the whole task is repeated.
    if (this.#halfCollected > 0 && this.#fetched?.needed !== undefined) throw this.#fetched.needed;
    return this.#leave(blocks, left);
  }

  get #hasEnoughToFetch(): boolean {
    const fetched = this.#fetched;
    if (fetched === undefined || this.#hits === undefined) return false;
    return fetched.missingBytes > Math.max(pageFetchBytesMin, fetched.fetchedBytes);
  }

  /** Returns the blocks to search. For a page, the most promising come first. */
  #choose(blocks: SegmentBlocks): number[] {
    const numbers = blocks.select(this.#compiled.pipeline, this.#period);
    this.#work.blocksSkipped += blocks.all.length - numbers.length;
    const search = this.#hits?.search;
    if (search === undefined) return numbers;
    const order = keyOrder(search.direction);
    const sorted = numbers
      .map((number) => ({ number, key: firstKey(blocks.spanAt(number), search) }))
      .sort((a, b) => order(a.key, b.key))
      .map(({ number }) => number);
    return this.#boundPage(blocks, sorted);
  }

  /** Returns the blocks that may still have hits. From the repository, fetching all columns first would cost a round of requests. */
  #boundPage(blocks: SegmentBlocks, numbers: number[]): number[] {
    if (this.#hits === undefined || this.#fetched !== undefined || numbers.length < 2) return numbers;
    const { search, page } = this.#hits;
    const columns = this.#columns;
    const rows = numbers.reduce((sum, number) => sum + blocks.at(number).rowCount, 0);
    if (page.bound !== undefined || !columns.selectsHits || rows <= search.limit) return numbers;
    const { bound, empty } = pageBoundOf(blocks, numbers, {
      search,
      columns,
      period: this.#period,
    });
    page.bound = bound;
    this.#owesPage = bound !== undefined;
    this.#work.blocksSkipped += empty.size;
    return numbers.filter((number) => !empty.has(number));
  }

  /** A span that comes after the page is recorded as omitted. */
  #isWanted(span: RecordSpan): boolean {
    if (this.#hits === undefined) return true;
    const { search, page } = this.#hits;
    if (isBehind(span, search)) return false;
    if (page.bound === undefined || keyOrder(search.direction)(firstKey(span, search), page.bound) < 0) return true;
    page.leaveOutAll(this.#ranges, span);
    return false;
  }

  /** Splits the remaining blocks in two, so that two workers can continue, unless the blocks depend on fetched ranges. */
  #leave(blocks: SegmentBlocks, numbers: readonly number[]): LeftBlocks[] {
    const middle = this.#fetched === undefined ? Math.ceil(numbers.length / 2) : 0;
    return [numbers.slice(0, middle), numbers.slice(middle)]
      .filter((half) => half.length > 0)
      .map((half) => ({
        ...half.map((number) => blocks.spanAt(number)).reduce(bothSpans),
        blocks: half,
        rowCount: half.reduce((sum, number) => sum + blocks.at(number).rowCount, 0),
      }));
  }

  #searchBlock(rows: BlockRows, isCounted = false): void {
    const { pipeline, collector } = this.#compiled;
    const hits = this.#hits;
    if (collector?.sourceLabels !== undefined) rows.joinRuns(collector.sourceLabels);
    this.#columns.select(rows, this.#period);
    if (hits !== undefined) narrowToPage(rows, hits.page, hits.search);
    this.#columns.filterLines(rows, pipeline.requirements.values);
    if (hits !== undefined) addHits(rows, hits.page, hits.search, pipeline);
    else if (collector !== undefined) this.#collect(rows, collector);

    const work = this.#work;
    work[rows.isTextRead ? 'blocksScanned' : isCounted || rows.runs.length > 0 ? 'blocksCounted' : 'blocksSkipped'] +=
      1;
    if (!rows.isTextRead) return;
    if (this.#hasUnindexedNeedle) work.blocksUnfiltered += 1;
    work.recordsScanned += rows.countWanted();
    work.bytesScanned += rows.ownTextBytes();
  }

  #collect(rows: BlockRows, collector: ScanCollector): void {
    const { pipeline } = this.#compiled;
    const { states } = rows;
    this.#halfCollected += 1;
    for (const run of rows.runs) {
      collector.addRun(rows, run);
      if (!rows.hasUnsureIn(run)) continue;
      for (let row = run.from; row < run.to; row += 1) {
        if (states[row] !== unsure) continue;
        const entry = pipeline.run(rows.recordAt(run, row));
        if (entry !== undefined) collector.add(entry, rows.shardIndexAt(row));
      }
    }
    this.#halfCollected -= 1;
  }
}
