/** The jobs of a search pass that have workers search segment files, on the local disk or in the repository. */
import { assert } from '../../../lib/base/assert.js';
import { isUnreadable } from '../../../core/streams/index.js';
import type { FetchedFile } from '../../../lib/base/ports/segment-codec.js';
import { overlap } from '../common/spans.js';
import type { LeftBlocks, SegmentsOutput } from '../scan/segment-search.js';
import type { SegmentPart } from './parts.js';
import { searchSegmentsTask } from './pool-tasks.js';
import { fallBackFromLocal, isRuledOut, readSegment } from './shard-walk.js';
import type { MemberWalks } from './member-walks.js';
import { taskMs, type PassContext } from './pass-context.js';
import type { PendingParts, SegmentFailed } from './pending-parts.js';
import type { ResultBuilder } from './result-builder.js';

/** Each task sorts and sends its own list, which takes longer than `taskMs` with thousands of sources. */
const sourcesTaskMs = 100;
/** The number of segments per task. The first task of a page gets few, which are usually enough. */
const segmentsMax = { first: 16, later: 64 };
/** A count with a time budget starts several tasks before it knows how many segments one can begin. */
const firstCountReach = 4;
const smallSearchRecords = 200_000;

let searchCount = 0;

type Searched = SegmentsOutput & { readonly type: 'searched' };

export class SegmentJobs {
  /** The number of tasks on local files that have finished. */
  finished = 0;
  /** Whether summaries have ruled out all segments of the last task. */
  isDecidedBySummaries = false;
  readonly #context: PassContext;
  readonly #walks: MemberWalks;
  readonly #result: ResultBuilder;
  readonly #pending: PendingParts;
  readonly #searchNumber = ++searchCount;
  #running = 0;
  /** Whether the last task has begun all its segments, and read the text of fewer blocks than that. */
  #isSparse = false;
  /** With a time budget, a task gets about as many segments as it can begin, or the next task would skip far ahead of it. */
  #reach: number;

  constructor(context: PassContext, walks: MemberWalks, result: ResultBuilder, pending: PendingParts) {
    this.#context = context;
    this.#walks = walks;
    this.#result = result;
    this.#pending = pending;
    const isPagedCount = context.caller.budget !== undefined && context.taskInput.search.type === 'samples';
    this.#reach = isPagedCount ? firstCountReach : Infinity;
  }

  /** Takes the next local segments from the frontier, and searches them in one task. For `effort`, see `SearchPass`. */
  async searchLocal(effort: number): Promise<void> {
    // One task usually lists all sources, and a second would cost more to merge than it saves.
    const isList = this.#context.taskInput.search.type === 'sources';
    // If most segments are ruled out at once, a second task would cost more than it saves. The other threads take the next bundles.
    const staysWhole = isList || this.#isSmall || (this.#isSparse && this.#pending.frontier.hasBundle);
    const tasks = staysWhole ? 1 : Math.max(1, this.#context.threads - this.#running);
    const share = Math.ceil(this.#pending.frontier.size / tasks);
    const parts = this.#pending.frontier.takeSegments(
      Math.min(this.#reach, effort < 2 ? segmentsMax.first : Math.min(segmentsMax.later, share)),
      (part) => !this.#walks.isRemote(part),
    );
    this.#running += 1;
    const output = await this.#runTask(parts, undefined);
    this.#running -= 1;
    this.finished += 1;
    assert(output.type !== 'missing', () => 'a local file lacks bytes');
    if (output.type !== 'searched') return this.#replace(parts, output.at, output.type);

    const begun = parts.slice(0, output.begun);
    this.isDecidedBySummaries = output.ruledOut === output.begun;
    this.#isSparse = begun.length === parts.length && output.work.blocksScanned < begun.length;
    const left = leftParts(begun.at(-1) as SegmentPart, output.left);
    if (this.#context.caller.budget !== undefined)
      this.#reach =
        left.length > 0 || begun.length < parts.length ? begun.length : Math.max(this.#reach, 2 * begun.length);
    this.#pending.frontier.add([...left, ...parts.slice(output.begun)]);
    await this.#addOutput(output, begun, left);
  }

  /** If a task leaves blocks unread, this job continues with them, because it holds the byte ranges fetched for them. */
  async searchRemote(whole: SegmentPart): Promise<void> {
    let part = whole;
    const outputs = readSegment<Searched>(
      this.#walks.walkOf(whole),
      whole.segment,
      (fetched) => this.#runTask([part], fetched),
      true,
    );
    try {
      for await (const output of outputs) {
        const left = leftParts(part, output.left);
        await this.#addOutput(output, [part], left);
        if (left[0] === undefined) return;
        part = left[0];
        if (!this.#result.mayImprovePage(part)) return this.#pending.frontier.add([part]);
      }
      this.#pending.scanInstead(part, 'unreadable');
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.#result.fail(part, error);
    }
  }

  /** Whether one task will probably finish the search. If it does not, the rest is split among the threads. */
  get #isSmall(): boolean {
    const { recordsTotal, recordsDone, blocksCounted, blocksScanned } = this.#result.stats;
    return blocksCounted + blocksScanned === 0 && recordsTotal - recordsDone <= smallSearchRecords;
  }

  #runTask(parts: readonly SegmentPart[], fetched: FetchedFile | undefined): Promise<SegmentsOutput> {
    const works = parts.map(({ segment, blocks, topic, wanted }) => ({ segment, blocks, topic, wanted }));
    const input = {
      ...this.#context.taskInput,
      works,
      fetched,
      searchNumber: this.#searchNumber,
      range: this.#pending.range,
      bound: this.#result.bound,
      budgetMs: this.#context.taskInput.search.type === 'sources' ? sourcesTaskMs : taskMs,
    };
    return this.#context.workers.run(searchSegmentsTask, input, [], this.#context.signal);
  }

  async #addOutput(output: Searched, begun: readonly SegmentPart[], left: readonly SegmentPart[]): Promise<void> {
    this.#result.addStats(output.work);
    for (const { records } of begun) this.#result.stats.recordsDone += records;
    for (const { records } of left) this.#result.stats.recordsDone -= records;
    this.#result.addHits(output);
    if (this.#result.time === undefined) this.#pending.skip((part) => isRuledOut(part, { time: output.time }));
    this.#result.time ??= output.time;
    await this.#result.partials.add(begun[0]?.fromSeq ?? 0, output.partial);
  }

  /** One of the parts has failed its task. The repository's copy takes its place, or else its batches. */
  #replace(parts: readonly SegmentPart[], at: number, why: SegmentFailed['why']): void {
    const failed = parts[at] as SegmentPart;
    this.#pending.frontier.add(parts.filter((part) => part !== failed));
    if (fallBackFromLocal(this.#walks.walkOf(failed), failed.segment, why) === undefined)
      return this.#pending.scanInstead(failed, why);
    this.#walks.failedFiles.add(failed.segment);
    this.#pending.frontier.add([failed]);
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
