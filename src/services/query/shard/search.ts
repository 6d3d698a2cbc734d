/**
 * Schedules the jobs of one pass over local shards, in their joint seqs. The main thread runs the jobs, which load batches and
 * give tasks to the workers.
 */
import type { HitKey, ShardBudget, ShardRest, ShardResult } from '../common/shard-search.js';
import { isIn, joinSeqRanges } from '../common/spans.js';
import { firstKey, isBehind, keyOrder } from '../scan/top-hits.js';
import { directionOfSearch, isBegun } from './frontier.js';
import type { BatchesPart, SegmentPart, ShardPart } from './parts.js';
import { BatchJobs } from './batch-jobs.js';
import { MemberWalks } from './member-walks.js';
import type { PassContext } from './pass-context.js';
import { PendingParts, type SegmentPolicy } from './pending-parts.js';
import { ResultBuilder } from './result-builder.js';
import { rangesOfPart } from './resumed-parts.js';
import { SegmentJobs } from './segment-jobs.js';
import { isRuledOut } from './shard-walk.js';
import { ShareJobs } from './share-jobs.js';

/** The number of segments that are read from the repository at once. Their jobs mostly wait, and hold no thread then. */
const remoteJobsMax = 32;
const progressMs = 100;
/**
 * For this long, a search stays with one worker while summaries decide it. Such tasks are too short to gain from another
 * worker, which would have to decode and judge the same sources again.
 */
const oneWorkerMs = 500;

export class SearchPass {
  readonly #context: PassContext;
  readonly #stop: AbortController;
  readonly #walks: MemberWalks;
  readonly #result: ResultBuilder;
  readonly #pending: PendingParts;
  readonly #segments: SegmentJobs;
  readonly #batches: BatchJobs;
  readonly #budget: PassBudget | undefined;
  readonly #wantsHits: boolean;
  readonly #startedMs: number;
  #shares: ShareJobs | undefined;
  #jobs = 0;
  #shareJobs = 0;
  /** These jobs are not counted in `#jobs`. */
  readonly #remoteJobs = { running: 0, ended: 0 };
  #reportedMs = -Infinity;
  #onIdle: () => void = () => undefined;

  /** @param stop is the controller of the context's signal */
  constructor(context: PassContext, stop: AbortController, policy: SegmentPolicy) {
    this.#context = context;
    this.#stop = stop;
    this.#walks = new MemberWalks(context);
    this.#result = new ResultBuilder(context, this.#walks);
    this.#pending = new PendingParts(context, this.#walks, this.#result, policy);
    this.#segments = new SegmentJobs(context, this.#walks, this.#result, this.#pending);
    this.#batches = new BatchJobs(context, this.#walks, this.#result, this.#pending);
    const { budget } = context.caller;
    this.#budget = budget && new PassBudget(context, budget, this.#result, this.#pending);
    this.#wantsHits = context.taskInput.search.type === 'hits';
    this.#startedMs = context.clock.monotonicMs();
  }

  /** @throws SegmentFailed, and as `ShardSearcher` */
  async run(): Promise<ShardResult> {
    await this.#pending.list();
    const { sharing } = this.#context.caller;
    this.#shares = sharing && new ShareJobs(this.#context, sharing, this.#walks, this.#result, this.#pending);
    await new Promise<void>((resolve) => {
      this.#onIdle = resolve;
      this.#startJobs();
    });
    this.#context.signal.throwIfAborted();
    const skipped = [...this.#pending.skip(() => true), ...(this.#budget?.finish() ?? [])];
    return { ...(await this.#result.finish(skipped)), rest: this.#budget?.restOf(skipped) };
  }

  /**
   * The number of finished jobs. A page often needs one block only, so a search for hits begins with one small job at a
   * time, and takes more and larger ones as this grows.
   */
  get #effort(): number {
    if (!this.#wantsHits) return Infinity;
    // The first task to succeed must be that of the first part, or a page could end at its budget without progress.
    return this.#result.hasOutput ? this.#segments.finished + this.#batches.finished : 0;
  }

  /**
   * This method never throws, because nothing awaits the end of a job. Locating a part fails if the replica has
   * stopped.
   */
  #startJobs(): void {
    try {
      this.#startShares();
      this.#startWhatFits();
    } catch (error) {
      this.#stop.abort(error);
    }
    if (this.#jobs + this.#remoteJobs.running > 0) return;
    if (this.#shareJobs === 0) this.#onIdle();
    else this.#shares?.onIdle();
  }

  /** Other replicas choose first, because a local task takes more segments than it begins. */
  #startShares(): void {
    if (this.#shares === undefined || this.#context.signal.aborted) return;
    this.#budget?.enforce();
    for (const job of this.#shares.update()) {
      this.#shareJobs += 1;
      this.#whenEnded(job, () => (this.#shareJobs -= 1));
    }
  }

  #startWhatFits(): void {
    while (!this.#context.signal.aborted) {
      if (this.#pending.shortLoads.length > 0) {
        if (this.#jobs > this.#context.threads) break;
        this.#jobs += 1;
        this.#whenEnded(
          this.#batches.scanShort(this.#pending.shortLoads.pop() as BatchesPart[]),
          () => (this.#jobs -= 1),
        );
        continue;
      }
      this.#budget?.enforce();
      const { next } = this.#pending.frontier;
      if (next === undefined || !this.#result.needs(next)) break;
      const isRemote = this.#walks.isRemote(next);
      const { outage } = this.#result.failures;
      if (isRemote && outage !== undefined)
        this.#pending.giveUpRemote(this.#pending.frontier.take() as ShardPart, outage);
      else if (!this.#hasCapacity(next, isRemote)) break;
      else if (next.type === 'bundle') {
        this.#pending.frontier.take();
        this.#pending.addWanted(next.open());
      } else this.#start(next, isRemote);
    }
  }

  #hasCapacity(part: ShardPart, isRemote: boolean): boolean {
    const { running, ended } = this.#remoteJobs;
    // The first remote job waits for the local ones, so a page that local files can fill costs no request.
    if (isRemote && this.#wantsHits && ended === 0) return this.#jobs + this.#shareJobs + running === 0;
    if (isRemote && part.type !== 'batches')
      return running < (this.#wantsHits ? Math.min(remoteJobsMax, 2 * ended) : remoteJobsMax);
    const isBySummaries = part.type !== 'batches' && this.#segments.isDecidedBySummaries;
    if (isBySummaries && this.#context.clock.monotonicMs() < this.#startedMs + oneWorkerMs) return this.#jobs === 0;
    // There is one more job than there are threads, so that one job loads while the others are scanned.
    return this.#jobs < Math.min(this.#context.threads + 1, Math.max(1, this.#effort));
  }

  #start(next: SegmentPart | BatchesPart, isRemote: boolean): void {
    const isRemoteJob = isRemote && next.type === 'segment';
    if (isRemoteJob) this.#remoteJobs.running += 1;
    else this.#jobs += 1;
    if (isRemote || next.type === 'batches') this.#pending.frontier.take();
    const job =
      next.type === 'batches'
        ? this.#batches.scan(next, isRemote, () => this.#startJobs())
        : isRemote
          ? this.#segments.searchRemote(next)
          : this.#segments.searchLocal(this.#effort);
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

  #report(): void {
    const nowMs = this.#context.clock.monotonicMs();
    if (nowMs - this.#reportedMs < progressMs) return;
    this.#reportedMs = nowMs;
    this.#context.caller.onProgress(this.#result.statsSoFar);
  }
}

/** Ends a search pass at its time budget, and reports what it leaves for the next page. */
class PassBudget {
  readonly #context: PassContext;
  readonly #budget: ShardBudget;
  readonly #result: ResultBuilder;
  readonly #pending: PendingParts;
  #deferred: ShardPart[] = [];
  readonly #unneeded: ShardPart[] = [];

  constructor(context: PassContext, budget: ShardBudget, result: ResultBuilder, pending: PendingParts) {
    this.#context = context;
    this.#budget = budget;
    this.#result = result;
    this.#pending = pending;
  }

  /**
   * Defers the parts that this pass will not start. A begun segment is finished, because a token cannot name blocks. So a
   * page that has finished one task has made progress.
   */
  enforce(): void {
    const { frontier } = this.#pending;
    if (this.#result.hasOutput && this.#context.clock.monotonicMs() >= this.#budget.endMs)
      this.#deferred = this.#deferred.concat(frontier.remove((part) => !isBegun(part)));
    // Begun parts come first, so one that is not needed would hide the parts behind it.
    while (frontier.next !== undefined && isBegun(frontier.next) && !this.#result.needs(frontier.next))
      this.#unneeded.push(frontier.take() as ShardPart);
  }

  /** Returns the parts that were taken from the frontier and not searched. */
  finish(): ShardPart[] {
    for (const part of this.#unneeded) this.#result.countSkipped(part);
    return [...this.#deferred, ...this.#unneeded];
  }

  /** @param skipped the parts that the pass has not searched */
  restOf(skipped: readonly ShardPart[]): ShardRest {
    const left = skipped.filter((part) => this.#result.mayImprovePage(part));
    const { listed } = this.#pending;
    const { bound } = this.#result;
    return {
      unsearched: joinSeqRanges(left.filter((part) => !this.#pending.isHeld(part)).flatMap(rangesOfPart)),
      next: this.#firstKeyOf(left),
      recordsLeft: this.#recordsIn(left) + (bound === undefined ? 0 : this.#recordsIn(listed, bound)),
      recordsTotal: this.#recordsIn(listed),
    };
  }

  #firstKeyOf(parts: readonly ShardPart[]): HitKey | undefined {
    const direction = directionOfSearch(this.#context.taskInput.search);
    return parts.map((part) => firstKey(part, { direction })).sort(keyOrder(direction))[0];
  }

  /** Counts the records of the parts that reach into the time range and beyond the key. A bundle on a border is opened. */
  #recordsIn(parts: readonly ShardPart[], after?: HitKey): number {
    const { time } = this.#result;
    const direction = directionOfSearch(this.#context.taskInput.search);
    const isOnBorder = (part: ShardPart): boolean =>
      (time !== undefined && !(isIn(part.minNanos, time) && isIn(part.maxNanos, time))) ||
      (after !== undefined && keyOrder(direction)(firstKey(part, { direction }), after) < 0);
    let records = 0;
    for (const part of parts) {
      if (isRuledOut(part, { time }) || isBehind(part, { direction, after })) continue;
      records += part.type === 'bundle' && isOnBorder(part) ? this.#recordsIn(part.open(), after) : part.records;
    }
    return records;
  }
}
