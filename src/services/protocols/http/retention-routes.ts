/** These routes prepare a shorter retention as `logboom topic update` does: they count what would go, and take snapshots. */
import { parseBytes, parseDurationMs, type Quantity } from '../../../lib/base/units.js';
import { countExpiring, sumOfExpiring, type ShardForecast } from '../../../core/retention/forecast.js';
import { isLogboomError } from '../../../lib/base/errors.js';
import type { ListenerParts } from '../common/listener.js';
import type { HttpRoute } from './server/exchange.js';
import { route } from './server/json-route.js';
import { badParameter, type UrlParameters } from './server/query.js';

export function retentionRoutes({ api, environment }: ListenerParts): HttpRoute[] {
  return [
    route('GET', '/v1/topics/:topic/retention-forecast', ['age', 'bytes'], async ({ topic: name, context }, query) => {
      const [age, bytes] = [limitOf(query, 'age', parseDurationMs), limitOf(query, 'bytes', parseBytes)];
      const { topic } = await api.call('GetTopic', { name }, context);
      const limits = {
        retentionAgeMs: age ?? topic?.config?.retentionAgeMs ?? 0,
        retentionBytes: bytes ?? topic?.config?.retentionBytes ?? 0,
      };
      const forecasts: ShardForecast[] = [];
      try {
        for (const shard of topic?.shards ?? []) {
          const forecast = await countExpiring(shard, limits, environment.clock.wallMs(), async (read) => {
            const start = 'sinceMs' in read ? { sinceUnixMs: read.sinceMs } : { fromSeq: read.fromSeq };
            const request = { stream: shard.name, ...start, limit: read.limit, maxBytes: read.maxBytes };
            const [slice] = (await api.call('Read', request, context)).batches;
            return slice && { fromSeq: slice.firstSeq + slice.windowOffset, count: slice.windowCount };
          });
          forecasts.push(forecast);
        }
      } catch (error) {
        // Somebody who may change a topic, but cannot read it, must still be able to make the change.
        if (!isLogboomError(error)) throw error;
        return [200, { ...limits, problem: error.message }];
      }
      return [200, { ...limits, deletes: sumOfExpiring(forecasts) }];
    }),
    route('GET', '/v1/snapshots', ['partition'], async ({ context }, query) => [
      200,
      await api.call('ListSnapshots', { partition: partitionOf(query) }, context),
    ]),
    route('POST', '/v1/snapshots', ['partition'], async ({ context }, query) => [
      200,
      await api.call('CreateSnapshot', { partition: partitionOf(query) }, context),
    ]),
  ];
}

function limitOf<Name extends string>(
  query: UrlParameters<Name>,
  name: Name,
  parse: (text: string) => Quantity,
): number | undefined {
  const text = query.text(name);
  const limit = text === undefined ? undefined : parse(text);
  if (typeof limit === 'object') throw badParameter(name, limit.problem);
  return limit;
}

function partitionOf(query: UrlParameters<'partition'>): number {
  const partition = query.count('partition', 0xffff_ffff);
  if (partition === undefined) throw badParameter('partition', 'is missing');
  return partition;
}
