/** One run of a query over its shards: the searches, their stats, and the gaps in the result. */
import { setMaxListeners } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import type { CallContext } from '../../../server/api/index.js';
import { isLogboomError, type LogboomError } from '../../../lib/base/errors.js';
import type { PartitionId } from '../../../lib/base/ids.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import type { Gap, QueryStats, ResultType, Searched } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import type { EncodedHit, SeqRange } from '../common/records.js';
import {
  noSearchStats,
  type ShardBudget,
  type ShardRest,
  type ShardResult,
  type ShardSearch,
} from '../common/shard-search.js';
import type { QueryPermit } from './admission.js';
import { matchingShards, type MatchingShards } from './plan.js';
import { Tally } from './progress.js';
import type { RoutedSearches } from './routed-searches.js';
import { readPermission, type ListingRequest } from './shard-listing.js';
import { shardsAtOnce, ShardSearches, type ShardTurn } from './shard-searches.js';
import {
  errorOfGap,
  gapOf,
  groupOf,
  isUnreachable,
  rangeInShard,
  type PinnedShard,
  type ShardGroup,
} from './shards.js';

/** A search of sorted shards, of which each node takes its own together. The methods are called for each such group. */
export interface JointJob {
  readonly shards: readonly PinnedShard[];
  /** The time budget of the job's page, which learns what each group has left. */
  readonly budget?:
    { of(group: ShardGroup): ShardBudget; add(group: ShardGroup, rest: ShardRest | undefined): void } | undefined;
  /** Returns the time beyond which hits are no longer needed, since other shards have filled the page. */
  readonly untilNanos?: () => bigint | undefined;
  /** The run calls this when the group's search starts. */
  search(group: ShardGroup): ShardSearch;
  /** The run does not call this for a shard that becomes a gap. */
  take(result: ShardResult, group: ShardGroup): void | Promise<void>;
}

interface GroupJob {
  readonly job: JointJob;
  readonly group: ShardGroup;
}

/** The result of a Query call, ready to be sent. */
export interface QueryOutput {
  readonly type: ResultType;
  readonly hits?: readonly EncodedHit[];
  /** Encoded QueryResponses that have only series. */
  readonly messages: Iterable<Uint8Array>;
  readonly nextPageToken?: string;
  readonly tailToken?: string;
  readonly searched?: Searched | undefined;
}

/**
 * With partial results, a sealed segment that fails for one of these reasons leaves the rest of its shard in the
 * result.
 */
const segmentReasons: readonly string[] = ['DATA_CORRUPT', 'REPOSITORY_UNAVAILABLE'];

const isGone = ({ reason }: LogboomError): boolean =>
  reason === 'STREAM_NOT_FOUND' || reason === 'STREAM_EPOCH_MISMATCH';

const isOfShard = (error: LogboomError): boolean =>
  error.reason === 'UNIMPLEMENTED' || segmentReasons.includes(error.reason) || isUnreachable(error);

const recordsOf = ({ shards }: ShardGroup): number =>
  shards.reduce((sum, { firstSeq, nextSeq }) => sum + nextSeq - firstSeq, 0);

export class QueryRun {
  readonly permit: QueryPermit;
  /** The time limit counts from this monotonic time, which is before the wait for a permit. */
  readonly receivedMs: number;
  #context: CallContext;
  readonly #searches: RoutedSearches;
  readonly #clock: Clock;
  readonly #threads: number;
  readonly #allowsPartial: boolean;
  readonly #startMs: number;
  #tally = new Tally();
  readonly #failed = new Map<PartitionId, LogboomError>();
  /** Gaps are keyed by their content, because a metric query may search a shard several times. */
  readonly #gaps = new Map<string, Gap>();
  readonly #deleted = new Set<PinnedShard>();
  #shards = 0;

  constructor(
    searches: RoutedSearches,
    { clock, threads, receivedMs }: { readonly clock: Clock; readonly threads: number; readonly receivedMs: number },
    context: CallContext,
    permit: QueryPermit,
    allowsPartial: boolean,
  ) {
    this.permit = permit;
    this.receivedMs = receivedMs;
    this.#context = context;
    this.#searches = searches;
    this.#clock = clock;
    this.#threads = threads;
    this.#allowsPartial = allowsPartial;
    this.#startMs = clock.monotonicMs();
  }

  /** Within `attempt`, the context's signal is that of the attempt. */
  get context(): CallContext {
    return this.#context;
  }

  get stats(): QueryStats {
    return { ...this.#tally.work, shards: this.#shards, elapsedMs: this.#clock.monotonicMs() - this.#startMs };
  }

  get gaps(): Gap[] {
    return [...this.#gaps.values()];
  }

  /** Runs `work` as `QueryPermit.attempt` does. A second attempt starts with fresh statistics and gaps. */
  attempt<Result>(work: () => Promise<Result>): Promise<Result> {
    return this.permit.attempt((signal) => {
      this.#context = { ...this.#context, signal };
      this.#tally = new Tally();
      for (const known of [this.#failed, this.#gaps, this.#deleted]) known.clear();
      return work();
    });
  }

  isDeleted(shard: PinnedShard): boolean {
    return this.#deleted.has(shard);
  }

  /** Pins the shards that the query can match. Those that cannot be reached are missed. */
  async listShards(parts: QueryParts, request: ListingRequest & { readonly text: string }): Promise<MatchingShards> {
    const listing = await matchingShards({ ...parts, ...this.permit }, request, this.context);
    for (const gap of listing.gaps) this.miss(gap);
    return listing;
  }

  /** Records a shard that cannot be searched. @throws LogboomError unless partial results are allowed */
  miss(gap: Gap, cause?: LogboomError): void {
    if (!this.#allowsPartial) throw errorOfGap(gap, cause);
    this.#note(gap);
  }

  /** Adds a gap for records that could have been in the result, had retention not deleted them. */
  lose(shard: PinnedShard, { fromSeq, toSeq }: SeqRange): void {
    const message = `Retention deleted the records from seq ${fromSeq} to ${toSeq - 1} after the query began.`;
    this.#note({ ...gapOf(shard, { reason: 'RECORD_TRIMMED', message }), fromSeq, toSeq });
  }

  /** Empty shards are skipped. */
  async searchTogether(all: readonly JointJob[]): Promise<void> {
    const { signal, caller } = this.context;
    signal.throwIfAborted();
    const jobs = all.flatMap((job) =>
      this.#searches.groupsOf(job.shards).map((ranks) => ({ job, group: groupOf(job.shards, ranks) })),
    );
    const shards = new Set<PinnedShard>();
    for (const { group } of jobs) {
      this.#tally.expect(recordsOf(group));
      for (const shard of group.shards) shards.add(shard);
    }
    this.#shards = shards.size;
    try {
      for (let left = jobs; left.length > 0;)
        left = await (left.length === 1 ? this.#do(left[0] as GroupJob, signal) : this.#doAll(left));
    } finally {
      this.#tally.settle();
    }
    // The caller's permission may have been revoked meanwhile.
    for (const { topic } of shards) caller.require(readPermission, topic);
  }

  async #doAll(jobs: readonly GroupJob[]): Promise<GroupJob[]> {
    // A bundle serves several searches, and is given up only when all have ended.
    const ended = new AbortController();
    setMaxListeners(0, ended.signal);
    const searches = new ShardSearches(this.permit.workers, this.#threads, ended.signal);
    const options = { width: shardsAtOnce.begun, signal: this.context.signal, pause: setImmediate };
    try {
      const left = await inParallel(jobs, options, (job, signal) =>
        searches.run(signal, (turn) => this.#do(job, signal, turn)),
      );
      return left.flat();
    } catch (error) {
      ended.abort(error);
      throw error;
    }
  }

  /** Returns smaller jobs for a group that has failed, so that a gap or an error names only the shard that causes it. */
  async #do({ job, group }: GroupJob, signal: AbortSignal, turn?: ShardTurn): Promise<GroupJob[]> {
    // A search listens once for each of its loads and scans.
    setMaxListeners(0, signal);
    const { shards } = group;
    if (shards.length > 1) await turn?.awaitSlot();
    const { authorization, deadlineUnixMs, staleView } = this.context;
    const search = job.search(group);
    const onProgress = this.#tally.track();
    const permit = turn === undefined ? this.permit : { ...this.permit, workers: turn.workers };
    const how = {
      authorization,
      deadlineUnixMs,
      staleView,
      untilNanos: job.untilNanos,
      budget: job.budget?.of(group),
      gapReasons: this.#allowsPartial ? segmentReasons : [],
    };
    const call = {
      ...how,
      ...(turn && { awaitSlot: turn.awaitSlot }),
      shards,
      search,
      signal,
      permit,
      onProgress,
      failed: this.#failed,
    };
    const result = await this.#searches.search(call).catch((error: unknown) => {
      signal.throwIfAborted();
      if (shards.length === 1) this.#fail(shards[0] as PinnedShard, error);
      else if (!isLogboomError(error) || !(isGone(error) || isOfShard(error))) throw error;
    });
    if (result === undefined && shards.length > 1) {
      onProgress(noSearchStats);
      return this.#searches.split(group).map((ranks) => ({ job, group: groupOf(job.shards, ranks) }));
    }
    onProgress({ ...(result?.work ?? noSearchStats), recordsDone: recordsOf(group) });
    if (result === undefined) return [];
    for (const found of result.gaps) {
      const { shard, fromSeq, toSeq } = rangeInShard(group, found);
      const gap = { ...gapOf(shard, found), fromSeq, toSeq };
      // No retry brings lost records back, so they fail no query.
      if (gap.reason === 'RECORDS_LOST') this.#note(gap);
      else this.miss(gap);
    }
    // A count that misses only the beginning of a shard equals the count a moment later, so it has no gap. log-page.ts
    // decides for hits.
    for (const trimmed of search.type === 'hits' ? [] : result.trimmed) {
      const { shard, ...range } = rangeInShard(group, trimmed);
      if (range.fromSeq > shard.firstSeq) this.lose(shard, range);
    }
    job.budget?.add(group, result.rest);
    await job.take(result, group);
    return [];
  }

  #fail(shard: PinnedShard, error: unknown): void {
    if (!isLogboomError(error)) throw error;
    if (isGone(error)) {
      this.#deleted.add(shard);
      const message = `Topic ${JSON.stringify(shard.topic)} was deleted or restored after the query began.`;
      this.#note(gapOf(shard, { reason: 'STREAM_NOT_FOUND', message }));
    } else if (isOfShard(error)) {
      this.miss(gapOf(shard, error), error);
    } else throw error;
  }

  #note(gap: Gap): void {
    this.#gaps.set(JSON.stringify(gap), gap);
  }
}
