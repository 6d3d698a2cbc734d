/** The routes of Loki that Grafana and logcli read with. `buildinfo` is 404. */
import type { ListenerParts } from '../../common/listener.js';
import { Searches } from '../../http/search/searches.js';
import type { HttpRoute } from '../../http/server/exchange.js';
import { parametersOf } from '../../http/server/form.js';
import * as metadata from './metadata.js';
import { instantQuery, rangeQuery } from './queries.js';
import { LokiRequest } from './request.js';
import { tail } from './tail.js';
import { drilldownLimits, serveFormatQuery } from './tools.js';
import { volume, volumeRange } from './volumes.js';

type Handler = (searches: Searches, request: LokiRequest) => Promise<void>;

const handlers: Readonly<Record<string, Handler>> = {
  query: instantQuery,
  query_range: rangeQuery,
  labels: metadata.labels,
  label: metadata.labels,
  'label/:name/values': metadata.labelValues,
  series: metadata.series,
  'index/stats': metadata.indexStats,
  'index/volume': volume,
  'index/volume_range': volumeRange,
  detected_labels: metadata.detectedLabels,
  detected_fields: metadata.detectedFields,
  'detected_field/:name/values': metadata.detectedFields,
  patterns: metadata.patterns,
  format_query: serveFormatQuery,
  'drilldown-limits': drilldownLimits,
};

export function lokiSearchRoutes(parts: ListenerParts): HttpRoute[] {
  const searches = new Searches(parts);
  const route = (method: HttpRoute['method'], name: string, handler: Handler): HttpRoute => ({
    method,
    path: `/loki/api/v1/${name}`,
    async handle(exchange) {
      const parameters = await parametersOf(exchange);
      await handler(searches, new LokiRequest(exchange, parameters, parts.environment.clock.wallMs()));
    },
  });
  return [
    ...Object.entries(handlers).flatMap(([name, handler]) => [
      route('GET', name, handler),
      route('POST', name, handler),
    ]),
    { ...route('GET', 'tail', tail), isWebSocket: true },
  ];
}
