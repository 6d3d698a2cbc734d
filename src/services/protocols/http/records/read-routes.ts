/** Implements `GET /v1/topics/{topic}/records` and `GET /v1/topics/{topic}/context`. */
import { Semaphore, waitingReads } from '../../../../lib/async/semaphore.js';
import { PageEnd } from '../../../../lib/proto/generated/logboom/v1/streams.js';
import type { BatchSliceMessage } from '../../../../lib/proto/hot-messages.js';
import type { ResponseOf } from '../../../../lib/proto/methods.js';
import type { ListenerParts } from '../../common/listener.js';
import type { Exchange, HttpRoute } from '../server/exchange.js';
import { follow, type ResumableTail } from '../server/following.js';
import { badParameter, UrlParameters } from '../server/query.js';
import { headersOfLines, SendBudget, write } from '../server/sending.js';
import {
  isSet,
  readStartOf,
  sourceOf,
  sourceParameters,
  startParameters,
  type HttpReadSource,
  type HttpReadStart,
} from './read-query.js';
import { renderChunkBytes, writeRecords, type Rendering } from './rendered-records.js';

export const readParameters = [
  ...startParameters,
  'limit',
  'reverse',
  'follow',
  'archive',
  ...sourceParameters,
] as const;
export const contextParameters = ['seq', 'before', 'after', 'same_producer', ...sourceParameters] as const;

/** The limit on the stored size of a page's batches. */
const maxBytes = 3 * 1024 * 1024;
const uint32Max = 0xffff_ffff;

interface Page {
  readonly batches: readonly BatchSliceMessage[];
  /** The page's metadata. It is sent as JSON fields, or as headers if the format is plain lines. */
  readonly facts: Readonly<Record<string, string | number | boolean>>;
}

const factsOf = ({ nextPageToken, end }: Pick<ResponseOf<'Read'>, 'nextPageToken' | 'end'>): Page['facts'] => ({
  next_page_token: nextPageToken,
  more: end !== PageEnd.PAGE_END_STREAM,
});

export function readRoutes(parts: ListenerParts): HttpRoute[] {
  const reads = new HttpReads(parts);
  return [
    { method: 'GET', path: '/v1/topics/:topic/records', handle: (exchange) => reads.records(exchange) },
    { method: 'GET', path: '/v1/topics/:topic/context', handle: (exchange) => reads.context(exchange) },
  ];
}

class HttpReads {
  readonly #parts: ListenerParts;
  #budget: SendBudget | undefined;

  constructor(parts: ListenerParts) {
    this.#parts = parts;
  }

  records(exchange: Exchange): Promise<void> {
    const { api, environment } = this.#parts;
    const query = new UrlParameters(exchange.query, readParameters);
    const source = sourceOf(exchange.topic, query);
    const start = readStartOf(query, environment.clock.wallMs());
    const limit = query.count('limit', uint32Max);
    const isBackward = isSet(query, 'reverse');
    const archive = query.text('archive');
    if (archive !== undefined && isSet(query, 'stale')) throw badParameter('archive', 'cannot be used with stale');
    if (isSet(query, 'follow') || exchange.header('accept') === 'text/event-stream') {
      if (archive !== undefined) throw badParameter('archive', 'cannot be used with follow');
      if (isBackward || limit !== undefined)
        throw badParameter(isBackward ? 'reverse' : 'limit', 'cannot be used with follow');
      // A browser reconnects with the same URL, and gives its position in this header.
      const pageToken = exchange.header('last-event-id');
      return followRecords(this.#parts, exchange, source, pageToken === undefined ? start : { pageToken });
    }
    const request = { ...source.fields, ...start, limit, maxBytes, direction: isBackward ? 1 : 0 };
    return this.#respond(exchange, { ...source, isBackward }, async (context) => {
      const oneShard = source.shard !== undefined;
      if (archive !== undefined) {
        const page = await api.call('ReadArchive', { topic: source.name, archive, oneShard, ...request }, context);
        const earlier = page.hasEarlierTopic && { has_earlier_topic: true };
        return { batches: page.batches, facts: { ...factsOf(page), filtered: page.filter !== '', ...earlier } };
      }
      const page = await (oneShard
        ? api.call('Read', { stream: source.name, ...request }, { ...context, isForShardReader: true })
        : api.call('ReadTopic', { topic: source.name, ...request }, context));
      return { batches: page.batches, facts: factsOf(page) };
    });
  }

  context(exchange: Exchange): Promise<void> {
    const { api } = this.#parts;
    const query = new UrlParameters(exchange.query, contextParameters);
    const source = sourceOf(exchange.topic, query);
    const { name, fields } = source;
    const seq = query.count('seq');
    if (seq === undefined) throw badParameter('seq', 'is needed: the position of the record');
    const around = {
      before: query.count('before', uint32Max) ?? 10,
      after: query.count('after', uint32Max) ?? 10,
      scope: isSet(query, 'same_producer') ? 1 : 0,
    };
    return this.#respond(exchange, { ...source, isBackward: false }, async (context) => {
      const finding = api.call('GetContext', { stream: name, seq, maxBytes, ...around, ...fields }, context);
      if (source.shard === undefined) {
        // Both calls share a round trip, and a missing shard is the first error to report.
        const counting = api.call('ReadTopic', { topic: name, last: 0, ...fields }, context);
        await Promise.allSettled([finding, counting]);
        const { shardCount } = await counting;
        if (shardCount > 1)
          throw badParameter('shard', `is needed: a seq counts within one of the ${shardCount} shards`);
      }
      const found = await finding;
      const { batches, beforeCount, afterCount, moreBefore, moreAfter } = found;
      const facts = {
        before_count: beforeCount,
        after_count: afterCount,
        more_before: moreBefore,
        more_after: moreAfter,
      };
      return { batches, facts };
    });
  }

  #respond(
    exchange: Exchange,
    rendering: Rendering,
    read: (context: Exchange['context']) => Promise<Page>,
  ): Promise<void> {
    const { configuration, environment, workers } = this.#parts;
    const { response } = exchange;
    const { inFlightBytes, waitingItems, sendTimeoutMs } = configuration.read;
    this.#budget ??= new SendBudget(
      environment.clock,
      sendTimeoutMs,
      new Semaphore(inFlightBytes, waitingReads(waitingItems)),
    );
    const readUntil = (signal: AbortSignal): Promise<Page> => read({ ...exchange.context, signal });
    return this.#budget.holdPage(exchange, maxBytes + renderChunkBytes, readUntil, async ({ batches, facts }) => {
      const isJson = rendering.format === 'json';
      response.writeHead(200, isJson ? { 'content-type': 'application/json' } : headersOfLines(facts));
      if (isJson) await write(exchange, '{"records":[');
      await writeRecords(exchange, workers, batches, rendering);
      response.end(isJson ? `],${JSON.stringify(facts).slice(1)}\n` : '');
    });
  }
}

/** Streams the records of a topic, or of one shard, as they arrive. */
function followRecords(
  { api, workers, environment }: Pick<ListenerParts, 'api' | 'workers' | 'environment'>,
  exchange: Exchange,
  source: HttpReadSource,
  start: HttpReadStart,
): Promise<void> {
  const { name, shard, fields } = source;
  const isEvents = source.format === 'json';
  const tail: ResumableTail<Omit<ResponseOf<'Tail'>, 'topicShards'>> = {
    open(pageToken, context) {
      const request = { ...fields, ...(pageToken === undefined ? start : { pageToken }) };
      return shard === undefined
        ? api.stream('TailTopic', { topic: name, ...request }, context)
        : api.stream('Tail', { stream: name, ...request }, { ...context, isForShardReader: true });
    },
    tokenOf: ({ nextPageToken }) => nextPageToken,
  };
  return follow(environment.clock, exchange, tail, {
    isEvents,
    isEmpty: ({ batches }) => batches.length === 0,
    async write({ batches }) {
      if (isEvents) await write(exchange, '{"records":[');
      await writeRecords(exchange, workers, batches, { ...source, isBackward: false });
      if (isEvents) await write(exchange, ']}');
    },
  });
}
