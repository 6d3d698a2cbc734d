/** Finds the positions of an erasure with the pages of an ordinary log query, and then the other records that have its text. */
import { setImmediate } from 'node:timers/promises';
import { erasureFactsOf, mayDelete } from '../../../core/retention/deletion-rule.js';
import type { StreamsStateMachine } from '../../../core/streams/index.js';
import { ifInTime } from '../../../lib/async/if-in-time.js';
import { inParallel } from '../../../lib/async/in-parallel.js';
import { invalidField, isLogboomError, LogboomError, type Reason } from '../../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel, sixthFeatureLevel } from '../../../lib/base/feature-level.js';
import type { Clock } from '../../../lib/base/ports/clock.js';
import { auditTopics, topicOfStream } from '../../../lib/base/shards.js';
import type { Init } from '../../../lib/proto/codec.js';
import type { EraseRequest, OtherRecords } from '../../../lib/proto/generated/logboom/v1/erasures.js';
import type { QueryResponse } from '../../../lib/proto/generated/logboom/v1/query.js';
import type { GetStreamResponse } from '../../../lib/proto/generated/logboom/v1/streams.js';
import { methods } from '../../../lib/proto/methods.js';
import { callLeaderOf, type CallContext, type PassSharing } from '../../../server/api/index.js';
import { anyone, type Caller } from '../../../server/auth/authenticator.js';
import {
  decodeTailToken,
  formatQuery,
  hasOlderNodes,
  lowestNodeLevel,
  newSyntaxIn,
  inErasureMode,
  inLokiMode,
  isLokiMode,
  parseInWorker,
  planTask,
  selectedTopicsOf,
  type QueryParts,
} from '../../query/for-services.js';
import { topicLabel } from '../../query/common/records.js';
import type { LogQuery } from '../../query/for-any-thread.js';
import type { ErasureSearch, ShardPositions } from '../common/ports.js';
import { Found, Others, type HitSink } from './hits.js';
import { isMisreadByOlderNodes, textSearchOf } from './queries.js';

const callsAtOnce = 16;

/** This query matches nothing, but lists the shards. */
const nothing = { query: '{}', startUnixNanos: '0', endUnixNanos: '0', allowMissingTopics: true };

export function nodeSearch(parts: QueryParts, pass: PassSharing): ErasureSearch {
  return {
    async topicsNamed({ query: text, topics, purgeOnly }, signal) {
      if (purgeOnly) return topics;
      const query = await parseInWorker(parts, text, signal);
      if (query.type === 'log') return topics.length > 0 ? topics : (selectedTopicsOf(query) ?? []);
      const message = 'An erasure takes a log query, such as {topic="web"} |= "secret", and no metric query.';
      throw new LogboomError('QUERY_INVALID', message);
    },
    async find(request, context) {
      const scope = request.scopeToken === '' ? undefined : decodeTailToken(request.scopeToken);
      const query = request.purgeOnly ? undefined : await parseInWorker(parts, request.query, context.signal);
      if (query?.type === 'log') requireExactNodes(parts, query);
      const named = [...request.topics, ...((query && selectedTopicsOf(query)) ?? [])];
      const level = parts.cluster.featureLevel();
      const isSpared = (topic: string): boolean =>
        !named.includes(topic) && !mayDelete('unnamed-erasure', erasureFactsOf(machineOf(parts, topic), topic, level));
      const found = new Found(context.caller, scope, isSpared);
      const asked = { ...request, query: inErasureMode(request.query) };
      const ends = decodeTailToken(await readPages(parts, pass, asked, context, found));
      const topics = { named: request.topics, searched: [...new Set(ends.map(({ stream }) => topicOfStream(stream)))] };
      if (request.purgeOnly) {
        for (const name of topics.named.filter((each) => !topics.searched.includes(each)))
          await refuseUnfinishedDeletion(parts, name, searchingWith(pass, context));
      }
      const missingTopics = query?.type === 'log' ? await missingTopicsOf(parts, query, topics, context.signal) : [];
      const within = found.within(ends);
      const shards = request.dryRun ? within.shards : await dated(parts, within.shards, searchingWith(pass, context));
      const matches = { ...within, shards, missingTopics };
      if (query?.type !== 'log') return matches;
      const search: OtherRecordsParts['search'] = (wider, hits, signal) => {
        const text = isLokiMode(request.query) ? inLokiMode(formatQuery(wider)) : formatQuery(wider);
        return readPages(parts, pass, { ...request, query: text }, { ...context, signal }, hits);
      };
      const counting = { clock: parts.environment.clock, context, hasOlderNodes: hasOlderNodes(parts), search };
      const others = await countOtherRecords(counting, query, matches.shards);
      return others === undefined ? matches : { ...matches, others };
    },
  };
}

/** Returns undefined if this node has no readable replica of the stream's partition. */
function machineOf({ services }: QueryParts, stream: string): StreamsStateMachine | undefined {
  try {
    return services.router.replicaOfStream(stream).machine;
  } catch (error) {
    if (!isLogboomError(error)) throw error;
    return undefined;
  }
}

/** The node that leads a shard searches it, and leaders move. */
function requireExactNodes({ cluster }: QueryParts, query: LogQuery): void {
  const syntax = newSyntaxIn(query);
  if (syntax !== undefined && lowestNodeLevel({ cluster }) < syntax.level)
    requireFeatureLevel(`an erasure with ${syntax.name}`, syntax.level, cluster.featureLevel());
  const isOlder = lowestNodeLevel({ cluster }) < fourthFeatureLevel;
  if (!isOlder || !isMisreadByOlderNodes(query)) return;
  const what = 'an erasure that compares numbers, or filters on the result of a stage that can fail,';
  requireFeatureLevel(what, fourthFeatureLevel, cluster.featureLevel());
}

/** Returns the tail token of the first page. */
async function readPages(
  parts: QueryParts,
  pass: PassSharing,
  request: EraseRequest,
  context: CallContext,
  hits: HitSink,
): Promise<string> {
  let pageToken = '';
  let tailToken: string | undefined;
  do {
    await pass.share(context.signal);
    const last = await readPage(parts, { ...request, pageToken }, searchingWith(pass, context), hits);
    tailToken ??= last.tailToken;
    pageToken = last.nextPageToken ?? '';
  } while (pageToken !== '' && hits.isFull !== true);
  return tailToken ?? '';
}

function getStream({ services }: QueryParts, name: string, context: CallContext): Promise<GetStreamResponse> {
  const request = { name, bound: undefined };
  const call = { method: 'GetStream', request, context } as const;
  return callLeaderOf(services.forwarding, call, () => services.streams.getStream(request, context));
}

/** An epoch may end before the matches are marked. Their age then tells them from records that have replaced them. */
async function dated(
  parts: QueryParts,
  shards: readonly ShardPositions[],
  context: CallContext,
): Promise<readonly ShardPositions[]> {
  if (parts.cluster.featureLevel() < sixthFeatureLevel) return shards;
  return inParallel(shards, { width: callsAtOnce, signal: context.signal }, async (shard, signal) => {
    if (shard.ranges.length === 0) return shard;
    try {
      const { stream } = await getStream(parts, shard.stream, { ...context, signal });
      return { ...shard, lastAppendMs: stream?.lastAppendUnixMs };
    } catch (error) {
      if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
      return shard;
    }
  });
}

/** No search shows a topic whose deletion or recovery is unfinished, but its shards have their bytes. */
async function refuseUnfinishedDeletion(parts: QueryParts, name: string, context: CallContext): Promise<void> {
  try {
    await getStream(parts, name, context);
  } catch (error) {
    if (!isLogboomError(error, 'STREAM_NOT_FOUND')) throw error;
    if (!('deleting_epoch' in error.facts)) return;
    const unfinished = `the deletion of topic ${JSON.stringify(name)} is not finished, or it is being recovered`;
    const message = `Nothing was purged, because ${unfinished}. Check that with \`logboom topic list\`, and finish it with \`logboom topic delete ${name}\`.`;
    throw invalidField('topics', message);
  }
}

/** A search uses the node's pass, because the caller's token may lack the permission to read. */
const searchingWith = ({ authorization }: PassSharing, context: CallContext): CallContext => ({
  ...context,
  authorization,
  caller: readerFor(context.caller),
});

/** The rights on named topics were checked before. */
const readerFor = (caller: Caller): Caller => ({
  ...anyone,
  isUnlimited: false,
  mayOn: (stream) => !auditTopics.includes(topicOfStream(stream)) && caller.mayOn(stream, ['read', 'erase']),
});

/** Returns the page's last message. */
async function readPage(
  { services, configuration }: QueryParts,
  request: EraseRequest & { readonly pageToken: string },
  context: CallContext,
  hits: HitSink,
): Promise<Init<QueryResponse>> {
  const { query, topics, startUnixNanos, endUnixNanos, allowMissingTopics, pageToken } = request;
  const what = request.purgeOnly ? nothing : { query, startUnixNanos, endUnixNanos, allowMissingTopics };
  const codec = methods.Query.request;
  const asked = codec.decode(codec.encode({ ...what, topics, pageToken, limit: configuration.query.hits }));
  let last: Init<QueryResponse> = {};
  const write = async (message: Init<QueryResponse> | Buffer): Promise<void> => {
    if (!Buffer.isBuffer(message)) return void (last = message);
    hits.addAll(message);
    // A page has many messages, and this thread runs consensus.
    await setImmediate();
  };
  await services.methodsOf('QueryService').query(asked, { write }, { ...context, isForwarded: false });
  // Records that were deleted meanwhile, or are lost, need no position.
  const gap = last.gaps?.find(
    ({ reason = '' }) => !['RECORD_TRIMMED', 'STREAM_NOT_FOUND', 'RECORDS_LOST'].includes(reason),
  );
  if (gap === undefined) return last;
  const message = `Nothing was erased, because topic ${JSON.stringify(gap.topic)} cannot be searched whole: ${gap.message}`;
  throw new LogboomError(gap.reason as Reason, message);
}

interface SearchedTopics {
  /** The topics that the request names beside its query. */
  readonly named: readonly string[];
  readonly searched: readonly string[];
}

/**
 * Finds mistyped topics, because an erasure that searches nothing would otherwise pass for done. Returns the names and
 * patterns, of the request or of the selector, that fit none of the searched topics.
 */
async function missingTopicsOf(
  { workers }: Pick<QueryParts, 'workers'>,
  { selector }: LogQuery,
  { named, searched }: SearchedTopics,
  signal: AbortSignal,
): Promise<string[]> {
  const matchers = selector.filter(({ name }) => name === topicLabel);
  // A selector leaves topics out of the search, so the named ones may exist without being searched.
  const names =
    matchers.length === 0 ? named : matchers.filter(({ operator }) => operator === '=').map(({ value }) => value);
  const missing = new Set(names.filter((name) => !searched.includes(name)));
  for (const matcher of matchers.filter(({ operator }) => operator === '=~')) {
    // One name of a list may be mistyped while the others match. A list that the request narrows is meant to be wider.
    const isList = named.length === 0 && /^[\w.*+|-]+$/.test(matcher.value);
    for (const value of isList ? matcher.value.split('|') : [matcher.value]) {
      // A user's regular expression runs only in the query pool.
      const query = formatQuery({ type: 'log', selector: [{ ...matcher, value }], stages: [] });
      const { topics } = await workers.run(planTask, { query, topics: searched }, [], signal);
      if (topics.flat().length === 0) missing.add(value);
    }
  }
  return [...missing].filter((name) => name !== '');
}

interface OtherRecordsParts {
  readonly clock: Clock;
  readonly context: Pick<CallContext, 'caller' | 'signal' | 'deadlineUnixMs'>;
  readonly hasOlderNodes: boolean;
  readonly search: (query: LogQuery, hits: HitSink, signal: AbortSignal) => Promise<unknown>;
}

/** The matches stay visible while the others are counted, so a scan of a long history gives way to the index. */
const scanMsMax = 15_000;
const indexedMsMax = 10 * 60_000;

/**
 * Counts the records that have the text of an erasure's query, and that it leaves. The count is only advice, so a
 * search that fails or is late makes it incomplete, and the erasure goes on.
 */
export async function countOtherRecords(
  { clock, context, hasOlderNodes, search }: OtherRecordsParts,
  query: LogQuery,
  matches: readonly ShardPositions[],
): Promise<OtherRecords | undefined> {
  const count = async (isIndexed: boolean): Promise<Others> => {
    const others = new Others(context.caller, matches);
    const wider = textSearchOf(query, isIndexed);
    if (wider === undefined) return others;
    const ms = Math.min(isIndexed ? indexedMsMax : scanMsMax, (context.deadlineUnixMs - clock.wallMs()) / 2);
    const hasEnded = await ifInTime(clock, { ms, signal: context.signal }, (signal) =>
      search(wider, others, signal).then(() => true),
    );
    others.hasFailed = hasEnded !== true;
    return others;
  };
  const first = await count(hasOlderNodes);
  if (hasOlderNodes || !first.hasFailed) return first.count;
  const indexed = await count(true);
  return { records: Math.max(first.count?.records ?? 0, indexed.count?.records ?? 0), isIncomplete: true };
}
