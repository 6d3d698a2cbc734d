/** `/v1/erasures`: the methods of ErasureService. The query comes in the body, because proxies log URLs. */
import * as z from 'zod';
import type { ListenerParts } from '../common/listener.js';
import { requestedTimeOf, timeParameters } from './search/time-range.js';
import type { HttpRoute } from './server/exchange.js';
import { bodyOf, route, withApiNames } from './server/json-route.js';
import { UrlParameters } from './server/query.js';

/** The limit is high because a scope token names every shard. */
const bodyBytesMax = 1024 * 1024;

const text = z.string().optional();
const flag = z.boolean().optional();

const eraseBody = z.strictObject({
  query: text,
  topics: z.array(z.string()).optional(),
  since: text,
  since_unix_nanos: text,
  until: text,
  until_unix_nanos: text,
  allow_missing_topics: flag,
  dry_run: flag,
  scope_token: text,
  purge_only: flag,
});

export function erasureRoutes({ api, environment }: ListenerParts): HttpRoute[] {
  return [
    route('GET', '/v1/erasures', ['id'], async ({ context }, query) => [
      200,
      await api.call('ListErasures', { id: query.text('id') }, context),
    ]),
    route('POST', '/v1/erasures', [], async (exchange) => {
      const body = await bodyOf(exchange, eraseBody, bodyBytesMax);
      // The body's memory is released early, because the search may take long and senders need the budget.
      exchange.release();
      const times = new URLSearchParams();
      for (const name of timeParameters) if (body[name] !== undefined) times.set(name, body[name]);
      const { fields } = requestedTimeOf(new UrlParameters(times, timeParameters), environment.clock.wallMs());
      const { query, topics, allowMissingTopics, dryRun, scopeToken, purgeOnly } = withApiNames(body);
      const request = { query, topics, ...fields, allowMissingTopics, dryRun, scopeToken, purgeOnly };
      const response = await api.call('Erase', request, exchange.context);
      const samples = response.samples.map(({ topic, shard, seq, timeUnixNanos, line }) => ({
        ...{ topic, shard, seq, timeUnixNanos },
        value: line.toString('utf8'),
      }));
      return [dryRun ? 200 : 201, { ...response, samples }];
    }),
  ];
}
