/** What a query is, and which shards it needs. */
import type { CallContext } from '../../../server/api/common/context.js';
import type { Gap } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { QueryParts } from '../common/parts.js';
import { topicLabel } from '../common/records.js';
import type { Query } from '../common/syntax.js';
import { leavesOf } from '../logql/leaves.js';
import { planTask } from '../shard/pool-tasks.js';
import { listShards, topicsOf, type ListingParts, type ListingRequest, type ShardListing } from './shard-listing.js';
import type { PinnedShard } from './shards.js';

type PlanParts = Pick<QueryParts, 'workers'>;

/** Dashboards, pages and the shards of one query repeat its text. What it parses to depends on nothing else. */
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
  /** Of `shards`, those of each range aggregation. A log query has one list. */
  readonly byLeaf: readonly (readonly PinnedShard[])[];
}

/** As `listShards`, without the topics that the query cannot match. */
export async function matchingShards(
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
  // A worker's answer takes about a millisecond, which shows in a query that the index answers.
  const topics =
    topicsOf(query)?.map((topic) => [topic]) ??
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
