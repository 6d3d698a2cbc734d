/** Finds the shards of a page: the first page lists and pins them, and later ones take them from their token. */
import { LogboomError } from '../../../lib/base/errors.js';
import type { QueryRequest } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import type { Query } from '../common/syntax.js';
import { decodeQueryPageToken, type PageScope, type PageStart } from './page-token.js';
import type { QueryRun } from './query-run.js';
import { readPermission } from './shard-listing.js';
import { gapOf, shardOf } from './shards.js';

export async function pageStartOf(
  parts: QueryParts,
  run: QueryRun,
  request: QueryRequest,
  { query, scope }: { readonly query: Query; readonly scope: PageScope },
): Promise<PageStart> {
  if (request.pageToken !== '') return laterStart(run, scope, request);
  const { shards, gaps } = await run.listShards(parts, { ...request, text: request.query, query });
  return { shards, isPartial: gaps.length > 0 };
}

function laterStart(run: QueryRun, scope: PageScope, { pageToken, allowPartial, stale }: QueryRequest): PageStart {
  const position = decodeQueryPageToken(scope, pageToken);
  // The token may be another caller's.
  for (const topic of new Set(position.shards.map((shard) => shard.topic))) {
    run.context.caller.require(readPermission, topic);
    run.context.onRead?.(topic, 'page');
  }
  if (!position.isPartial) return position;
  if (!allowPartial && !stale) {
    const message = 'The page token is of a partial result. Allow partial results, or begin without a token.';
    throw new LogboomError('PAGE_TOKEN_INVALID', message);
  }
  const message = 'the shards that an earlier page could not reach are missing from every later page';
  run.miss(gapOf(shardOf(''), { reason: 'NODE_UNREACHABLE', message }));
  return position;
}
