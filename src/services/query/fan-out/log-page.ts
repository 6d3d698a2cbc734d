/** One page of a log query. */
import { LogboomError } from '../../../lib/base/errors.js';
import { ResultType, type QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import type { SeqRange } from '../common/records.js';
import type { LogQuery } from '../common/syntax.js';
import { HitMerge, keyInGroup } from './hit-merge.js';
import { decodeQueryPageToken, encodeQueryPageToken, type PagePosition, type PageScope } from './page-token.js';
import { matchingShards } from './plan.js';
import type { QueryOutput, QueryRun, JointJob } from './query-run.js';
import { directionOf, limitOf, timeOf } from './requests.js';
import { readPermission } from './shard-listing.js';
import { gapOf, rangeInShard, shardOf } from './shards.js';
import { encodeTailToken } from './tail-token.js';

const defaultLimit = 100;

type Start = Omit<PagePosition, 'last'> & Partial<PagePosition>;

export async function logPage(
  parts: QueryParts,
  run: QueryRun,
  request: QueryRequest,
  log: LogQuery,
): Promise<QueryOutput> {
  const { hits: hitsMax, resultBytes: bytesMax } = parts.configuration.query;
  const { query, topics, pageToken } = request;
  const limit = limitOf(request.limit ?? Math.min(defaultLimit, hitsMax), 'query.hits', hitsMax);
  const time = timeOf(request);
  const direction = directionOf(request.direction);
  const scope = { query, topics, time, direction };
  const { shards, isPartial, last } =
    pageToken === '' ? await firstStart(parts, run, request, log) : laterStart(run, scope, request);

  const merge = new HitMerge({ direction, limit, bytesMax });
  const trimmed = new Map<number, readonly SeqRange[]>();
  const job: JointJob = {
    shards,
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

  const { next } = merge;
  const lowestHits = new Map<number, number>();
  for (const { rank, seq } of merge.hits) lowestHits.set(rank, Math.min(seq, lowestHits.get(rank) ?? seq));
  // Each range advances past the records that were returned or ruled out. Later pages skip those, and retention may
  // delete them without a gap.
  const rest = shards.map((shard, rank) => {
    const restFromSeq = run.isDeleted(shard) ? shard.nextSeq : (merge.restFromSeq(rank) ?? shard.firstSeq);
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
    nextPageToken: next === undefined ? '' : encodeQueryPageToken(scope, { shards: rest, isPartial, last: next }),
    tailToken: encodeTailToken(shards.map(({ stream, epoch, nextSeq }) => ({ stream, epoch, seq: nextSeq }))),
  };
}

async function firstStart(parts: QueryParts, run: QueryRun, request: QueryRequest, query: LogQuery): Promise<Start> {
  const { shards, gaps } = await matchingShards(
    { ...parts, ...run.permit },
    { ...request, text: request.query, query },
    run.context,
  );
  for (const gap of gaps) run.miss(gap);
  return { shards, isPartial: gaps.length > 0 };
}

function laterStart(run: QueryRun, scope: PageScope, { pageToken, allowPartial, stale }: QueryRequest): Start {
  const position = decodeQueryPageToken(scope, pageToken);
  // The token may be another caller's.
  for (const topic of new Set(position.shards.map((shard) => shard.topic))) {
    run.context.caller.require(readPermission, topic);
    run.context.onRead?.(topic, true);
  }
  if (!position.isPartial) return position;
  if (!allowPartial && !stale) {
    const message = 'The page token is of a partial result. Allow partial results, or begin without a token.';
    throw new LogboomError('PAGE_TOKEN_INVALID', message);
  }
  const message = 'the shards that the first page could not reach are missing from every page';
  run.miss(gapOf(shardOf(''), { reason: 'NODE_UNREACHABLE', message }));
  return position;
}
