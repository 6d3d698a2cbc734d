/** One page of a log query. */
import type { Direction } from '../../../core/streams/index.js';
import { ResultType, type QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import type { SeqRange } from '../common/records.js';
import { heldHitsMax } from '../common/shard-search.js';
import type { LogQuery } from '../common/syntax.js';
import { HitMerge, keyInGroup, pageKeyOrder } from './hit-merge.js';
import { pageBudgetOf, type PageBudget } from './page-budget.js';
import { pageStartOf } from './page-start.js';
import { encodeQueryPageToken, type Backlog, type PageKey, type PageStart } from './page-token.js';
import type { QueryOutput, QueryRun, JointJob } from './query-run.js';
import { directionOf, limitOf, timeOf } from './requests.js';
import { rangeInShard, type PinnedShard } from './shards.js';
import { encodeTailToken, endOf } from './tail-token.js';

const defaultLimit = 100;

export async function logPage(
  parts: QueryParts,
  run: QueryRun,
  request: QueryRequest,
  log: LogQuery,
): Promise<QueryOutput> {
  const { hits: hitsMax, resultBytes: bytesMax } = parts.configuration.query;
  const { query, topics } = request;
  const limit = limitOf(request.limit ?? Math.min(defaultLimit, hitsMax), 'query.hits', hitsMax);
  const time = timeOf(request);
  const direction = directionOf(request.direction);
  const scope = { query, topics, time, direction };
  const start = await pageStartOf(parts, run, request, { query: log, scope });
  const { shards, last } = start;
  const budget = pageBudgetOf(parts, run, request, { direction, progress: start.progress });
  const horizon = start.progress?.backlog?.horizon;

  const merge = new HitMerge({ direction, limit, bytesMax }, horizon);
  const trimmed = new Map<number, readonly SeqRange[]>();
  const job: JointJob = {
    shards,
    budget,
    search: (group) => {
      const after = last && keyInGroup(last, group);
      return { type: 'hits', query, time, direction, after, untilNanos: merge.next?.timeNanos, limit, bytesMax };
    },
    untilNanos: () => merge.next?.timeNanos,
    take: (result, group) => {
      merge.add(group, result);
      for (const each of result.trimmed) {
        const range = rangeInShard(group, each);
        trimmed.set(range.rank, [...(trimmed.get(range.rank) ?? []), range]);
      }
    },
  };
  await run.searchTogether([job]);

  const { next, backlog, needsOvertime }: PageEnd =
    budget === undefined ? merge : endPage(merge, budget, start, direction);
  const progress = budget && { ...budget.records, backlog, needsOvertime };
  // A shard that has become a gap is not asked again, or each of many short pages would wait for it.
  const isGivenUp = (shard: PinnedShard, rank: number): boolean =>
    budget?.next !== undefined &&
    !budget.unsearched.has(rank) &&
    shard.firstSeq < shard.nextSeq &&
    !run.isDeleted(shard);
  const isPartial = start.isPartial || shards.some(isGivenUp);
  const lowestHits = new Map<number, number>();
  for (const { rank, seq } of merge.hits) lowestHits.set(rank, Math.min(seq, lowestHits.get(rank) ?? seq));
  // Each range advances past the records that were returned or ruled out. Later pages skip those, and retention may
  // delete them without a gap.
  const rest = shards.map((shard, rank) => {
    // A shard reports only on its backlog, but its other records may have hits beyond the horizon.
    const reported = horizon === undefined ? merge.restFromSeq(rank) : undefined;
    const restFromSeq = run.isDeleted(shard) || isGivenUp(shard, rank) ? shard.nextSeq : (reported ?? shard.firstSeq);
    const lost = trimmed.get(rank);
    const { stream, topic, index, epoch, nextSeq, lastAppendMs, erasedLsn } = shard;
    if (lost === undefined)
      return { stream, topic, index, epoch, firstSeq: restFromSeq, nextSeq, lastAppendMs, erasedLsn };
    const fromSeq = Math.min(restFromSeq, lost[0]?.fromSeq ?? Infinity);
    const toSeq = lost.at(-1)?.toSeq ?? 0;
    const firstSeq = Math.max(restFromSeq, toSeq);
    // A first page without a hit from before the deletion is what the query would have found a moment later.
    if (last === undefined && toSeq <= (lowestHits.get(rank) ?? toSeq)) {
      return { ...shard, firstSeq };
    }
    // Going backward the oldest records come last, and most readers never get there.
    if (direction === 'backward' && next !== undefined && firstSeq < shard.nextSeq)
      return { ...shard, firstSeq: fromSeq };
    run.lose(shard, { fromSeq, toSeq });
    return { ...shard, firstSeq };
  });
  return {
    type: ResultType.RESULT_TYPE_HITS,
    hits: merge.hits,
    messages: [],
    nextPageToken:
      next === undefined ? '' : encodeQueryPageToken(scope, { shards: rest, isPartial, last: next, progress }),
    searched: budget?.searched(next, time),
    tailToken: encodeTailToken(shards.map(endOf)),
  };
}

interface PageEnd {
  /** The key after which the next page begins, or undefined on the last page. */
  readonly next: PageKey | undefined;
  readonly backlog?: Backlog | undefined;
  readonly needsOvertime?: boolean;
}

/**
 * Decides where a page of hits with a time budget ends. It ends before the first record that may be unsearched, and
 * hits beyond that are held for a later page. Each page, or else the one in overtime after it, shortens the backlog,
 * returns a hit or reaches the horizon, so paging ends.
 *
 * Removes the hits that must wait from `merge`.
 */
function endPage(merge: HitMerge, budget: PageBudget, start: PageStart, direction: Direction): PageEnd {
  const order = pageKeyOrder(direction);
  const earlier = start.progress?.backlog;
  const mergeEnd = merge.next;
  const withEarlierBacklog = (next: PageKey | undefined): PageEnd => {
    if (next === undefined || earlier === undefined) return { next };
    if (earlier.horizon !== undefined && order(next, earlier.horizon) >= 0) return { next };
    return { next, backlog: { ...earlier, held: earlier.held.filter((key) => order(key, next) > 0) } };
  };
  if (budget.next === undefined || (mergeEnd !== undefined && order(mergeEnd, budget.next) < 0))
    return withEarlierBacklog(mergeEnd);

  // The next page begins after a key, so this is the one just before the first unsearched record.
  const reached = { ...budget.next, seq: budget.next.seq + (direction === 'forward' ? -1 : 1) };
  const next = start.last !== undefined && order(start.last, reached) > 0 ? start.last : reached;
  const held = [...merge.endAt(next), ...(earlier?.held ?? [])]
    .filter((key) => order(key, next) > 0 && (mergeEnd === undefined || order(key, mergeEnd) <= 0))
    .sort(order)
    .filter((key, at, all) => at === 0 || order(key, all[at - 1] as PageKey) !== 0);
  if (held.length > heldHitsMax) {
    // Where hits are dense, finding them again costs less than reading each by itself.
    if (merge.hits.length >= held.length) return withEarlierBacklog(next);
    // Keeping only the first hits costs a scan for every few of them, so it is the last resort.
    if (!start.progress?.needsOvertime) return { ...withEarlierBacklog(next), needsOvertime: true };
  }
  const unsearched = start.shards.map(({ firstSeq, nextSeq }, rank) => {
    if (firstSeq === nextSeq) return [];
    return budget.unsearched.get(rank) ?? earlier?.unsearched[rank] ?? [{ fromSeq: firstSeq, toSeq: nextSeq }];
  });
  const kept = held.slice(0, heldHitsMax);
  return { next, backlog: { unsearched, held: kept, horizon: kept.length < held.length ? kept.at(-1) : mergeEnd } };
}
