/** Parses a query, and finds the shards that it needs. */
import type { CallContext } from '../../../server/api/index.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import { topicLabel } from '../common/records.js';
import { leavesOf, type Query } from '../common/syntax.js';
import { planTask } from '../shard/pool-tasks.js';
import {
  listShards,
  selectedTopicsOf,
  type ListingParts,
  type ListingRequest,
  type ShardListing,
} from './shard-listing.js';
import type { PinnedShard } from './shards.js';

type PlanParts = Pick<QueryParts, 'workers'>;

/**
 * Parsed queries are cached, because dashboards, pages and shards repeat the same text, and the result depends on
 * nothing else.
 */
const parsed = new Map<string, Query>();
const parsedMax = { queries: 256, length: 2048 };

/** @throws LogboomError QUERY_INVALID, QUERY_NOT_SUPPORTED */
export async function parseInWorker({ workers }: PlanParts, query: string, signal: AbortSignal): Promise<Query> {
  const known = parsed.get(query);
  if (known !== undefined) return known;
  const plan = await workers.run(planTask, { query, topics: [] }, [], signal);
  if (parsed.size >= parsedMax.queries) parsed.clear();
  if (query.length <= parsedMax.length) parsed.set(query, plan.query);
  return plan.query;
}

export interface MatchingShards extends ShardListing {
  /** The subset of `shards` for each range aggregation. A log query has one list. */
  readonly byLeaf: readonly (readonly PinnedShard[])[];
}

/** Lists shards like `listShards`, but omits the topics that the query cannot match. The others count as read. */
export async function matchingShards(
  parts: PlanParts & ListingParts,
  request: ListingRequest & { readonly text: string },
  context: CallContext,
): Promise<MatchingShards> {
  const matching = await listMatching(parts, request, context);
  if (context.onRead !== undefined) for (const { topic } of matching.shards) context.onRead(topic);
  return matching;
}

async function listMatching(
  parts: PlanParts & ListingParts,
  { text, ...request }: ListingRequest & { readonly text: string },
  context: CallContext,
): Promise<MatchingShards> {
  const { shards, gaps } = await listShards(parts, request, context);
  const { query } = request;
  // A query that does not name the label rules out no topic.
  if (!text.includes(topicLabel))
    return { shards, gaps, byLeaf: query.type === 'log' ? [shards] : leavesOf(query).map(() => shards) };
  const listed = [...new Set([...shards, ...gaps].map(({ topic }) => topic))];
  // A round trip to a worker takes about a millisecond, which is noticeable in a query that only needs the index.
  const topics =
    selectedTopicsOf(query)?.map((topic) => [topic]) ??
    (await parts.workers.run(planTask, { query: text, topics: listed }, [], context.signal)).topics;
  const of = <Item extends PinnedShard | Gap>(items: readonly Item[], names: readonly string[]): Item[] => {
    const wanted = new Set(names);
    return items.filter(({ topic }) => wanted.has(topic));
  };
  const matching = topics.flat();
  return {
    shards: of(shards, matching),
    gaps: of(gaps, [...matching, '']),
    byLeaf: topics.map((names) => of(shards, names)),
  };
}
