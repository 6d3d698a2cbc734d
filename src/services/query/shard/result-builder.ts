/** Collects the hits, partial aggregates, statistics and gaps of a search pass, and tells which parts can still change them. */
import type { LogboomError } from '../../../lib/base/errors.js';
import type { EncodedHit, SeqRange, TimeRange } from '../common/records.js';
import {
  lostGap,
  noSearchStats,
  remoteWorkOf,
  type HitKey,
  type SearchStats,
  type ShardGap,
  type ShardResult,
} from '../common/shard-search.js';
import { joinSeqRanges, recordsIn, shifted } from '../common/spans.js';
import type { ScanOutput } from '../scan/batch-scan.js';
import { firstKey, TopHits, keyOrder } from '../scan/top-hits.js';
import { unpackHits } from '../scan/packing.js';
import { partialsOf, type Partials } from './partials.js';
import type { BatchesPart, ShardPart } from './parts.js';
import { isRuledOut } from './shard-walk.js';
import type { MemberWalks } from './member-walks.js';
import type { PassContext } from './pass-context.js';

export class ResultBuilder {
  readonly partials: Partials;
  readonly stats: Record<keyof SearchStats, number> = { ...noSearchStats };
  readonly failures: Failures;
  /** The time range of the search. If the caller gives none, a task may report it. */
  time: TimeRange | undefined;
  /** Whether a task has succeeded. */
  hasOutput = false;
  readonly #context: PassContext;
  readonly #walks: MemberWalks;
  readonly #page: TopHits | undefined;
  readonly #trimmed: SeqRange[] = [];
  readonly #lost: BatchesPart[] = [];

  constructor(context: PassContext, walks: MemberWalks) {
    this.#context = context;
    this.#walks = walks;
    const { workers, taskInput, caller, shards, signal } = context;
    const { search } = taskInput;
    this.failures = new Failures(caller.gapReasons ?? []);
    this.#page = search.type === 'hits' ? new TopHits(search, undefined, shards.joint) : undefined;
    this.partials = partialsOf(workers, taskInput, signal);
    this.time = search.type === 'samples' ? caller.time : search.time;
  }

  /** No hit after this key is needed. */
  get bound(): HitKey | undefined {
    this.#page?.endAt(this.#context.caller.untilNanos?.());
    return this.#page?.bound;
  }

  get statsSoFar(): SearchStats {
    return { ...this.stats, ...remoteWorkOf(this.#walks.usage) };
  }

  mayImprovePage(part: ShardPart): boolean {
    return this.#comesBefore(part, this.bound);
  }

  needs(part: ShardPart): boolean {
    return this.mayImprovePage(part) && !this.#comesAfterFailure(part);
  }

  /** Whether the part sorts after a fatally failed part. Its hits then cannot fill the page before the failure matters. */
  #comesAfterFailure(part: ShardPart): boolean {
    const { search } = this.#context.taskInput;
    return (
      search.type === 'hits' && this.failures.fatal.some((failed) => !this.#comesBefore(part, firstKey(failed, search)))
    );
  }

  addHits({ hits, restFromSeqs }: Pick<ScanOutput, 'hits' | 'restFromSeqs'>): void {
    this.hasOutput = true;
    this.#page?.add(unpackHits(hits));
    this.#page?.settle();
    this.#page?.leaveOutRest(restFromSeqs);
  }

  /** @param restFromSeq is the lowest seq that the other replica has left out, if any */
  addSharedHits(hits: readonly EncodedHit[], restFromSeq: number | undefined): void {
    this.#page?.add(hits);
    this.#page?.settle();
    if (restFromSeq !== undefined) this.#page?.leaveOut(restFromSeq);
  }

  addStats(work: SearchStats): void {
    for (const name of Object.keys(noSearchStats) as (keyof SearchStats)[]) this.stats[name] += work[name];
  }

  addLost(part: BatchesPart): void {
    this.#lost.push(part);
    this.stats.recordsDone += recordsIn(part);
  }

  countSkipped({ blockCount, records }: ShardPart): void {
    this.stats.blocksSkipped += blockCount;
    this.stats.recordsDone += records;
  }

  /** Records the part of the range that retention has deleted, and returns the rest. */
  retained({ fromSeq, toSeq }: SeqRange): SeqRange {
    const { shard, start } = this.#walks.walkOf({ fromSeq });
    const firstSeq = Math.min(toSeq, start + shard.stream().firstSeq);
    if (firstSeq <= fromSeq) return { fromSeq, toSeq };
    this.#trimmed.push({ fromSeq, toSeq: firstSeq });
    this.stats.recordsDone += firstSeq - fromSeq;
    return { fromSeq: firstSeq, toSeq };
  }

  /**
   * Records a part that cannot be read. A search for hits continues, because its page may fill without the part.
   *
   * @throws the error if it is certain to fail the search
   */
  fail(part: ShardPart, error: LogboomError): void {
    this.failures.add(part, error);
    this.stats.recordsDone += part.records;
    if (this.#page === undefined && this.failures.fatal.length > 0) throw error;
  }

  async finish(skipped: readonly ShardPart[]): Promise<ShardResult> {
    const page = this.#page;
    for (const part of [...skipped, ...this.failures.parts]) {
      if (part.type === 'segment' && part.wanted !== undefined) page?.leaveOutAll(part.wanted, part);
      else page?.leaveOut(part.fromSeq);
    }
    const hits = page?.settle() ?? [];
    const matters = (part: ShardPart): boolean => this.mayImprovePage(part) && !isRuledOut(part, { time: this.time });
    const gaps = [
      ...this.failures.gaps(matters),
      ...joinSeqRanges(this.#lost.filter(matters)).map((lost) => this.#lostGap(lost)),
    ];
    const ends = this.#context.shards.members.map(({ start, range }) => start + range.toSeq);
    const restFromSeqs = ends.map((end, at) => Math.min(end, page?.restFromSeqs[at] ?? end));
    const partial = await this.partials.finish();
    return {
      hits,
      hasMore: page?.isFull === true && restFromSeqs.some((seq, at) => seq !== ends[at]),
      restFromSeqs,
      partial,
      work: this.statsSoFar,
      trimmed: joinSeqRanges(this.#trimmed),
      gaps,
    };
  }

  #comesBefore(part: ShardPart, key: HitKey | undefined): boolean {
    const { search } = this.#context.taskInput;
    return search.type !== 'hits' || key === undefined || keyOrder(search.direction)(firstKey(part, search), key) < 0;
  }

  /** The gap's range is in joint seqs, but its message quotes the shard's own seqs. */
  #lostGap(lost: SeqRange): ShardGap {
    return { ...lostGap(shifted(lost, -this.#walks.walkOf(lost).start)), ...lost };
  }
}

interface Failure {
  readonly part: ShardPart;
  readonly error: LogboomError;
}

/**
 * The parts of a search whose sealed segments cannot be read. A failed part matters only if the result could have
 * included its records.
 */
class Failures {
  /** Once the repository has failed a search, the search does not wait for it again. */
  outage: LogboomError | undefined;
  readonly #gapReasons: readonly string[];
  readonly #all: Failure[] = [];
  readonly #fatal: ShardPart[] = [];

  constructor(gapReasons: readonly string[]) {
    this.#gapReasons = gapReasons;
  }

  get parts(): ShardPart[] {
    return this.#all.map(({ part }) => part);
  }

  /** The failed parts whose errors must not be reported as gaps. */
  get fatal(): readonly ShardPart[] {
    return this.#fatal;
  }

  add(part: ShardPart, error: LogboomError): void {
    this.#all.push({ part, error });
    if (!this.#gapReasons.includes(error.reason)) this.#fatal.push(part);
    if (error.reason === 'REPOSITORY_UNAVAILABLE') this.outage ??= error;
  }

  /**
   * Returns the gaps in seq order, joining adjacent ones. @throws LogboomError of a part that matters and must not be a
   * gap
   */
  gaps(matters: (part: ShardPart) => boolean): ShardGap[] {
    const gaps: ShardGap[] = [];
    const failures = this.#all.filter(({ part }) => matters(part)).sort((a, b) => a.part.fromSeq - b.part.fromSeq);
    for (const { part, error } of failures) {
      const { reason, message } = error;
      if (!this.#gapReasons.includes(reason)) throw error;
      const last = gaps.at(-1);
      if (last?.reason !== reason || last.toSeq < part.fromSeq)
        gaps.push({ fromSeq: part.fromSeq, toSeq: part.toSeq, reason, message });
      else gaps[gaps.length - 1] = { ...last, toSeq: Math.max(last.toSeq, part.toSeq) };
    }
    return gaps;
  }
}
