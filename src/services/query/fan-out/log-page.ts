/** One page of a log query. */
import { ResultType, type QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import type { SeqRange } from '../common/records.js';
import type { LogQuery } from '../common/syntax.js';
import { HitMerge, keyInGroup } from './hit-merge.js';
import { pageBudgetOf } from './page-budget.js';
import { endPage, type PageEnd } from './page-end.js';
import { pageStartOf } from './page-start.js';
import { encodeQueryPageToken } from './page-token.js';
import type { QueryOutput, QueryRun, JointJob } from './query-run.js';
import { directionOf, limitOf, timeOf } from './requests.js';
import { rangeInShard, type PinnedShard } from './shards.js';
import { encodeTailToken } from './tail-token.js';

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
    const { stream, topic, index, epoch, nextSeq, erasedLsn } = shard;
    if (lost === undefined) return { stream, topic, index, epoch, firstSeq: restFromSeq, nextSeq, erasedLsn };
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
    tailToken: encodeTailToken(shards.map(({ stream, epoch, nextSeq }) => ({ stream, epoch, seq: nextSeq }))),
  };
}
