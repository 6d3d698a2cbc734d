/** The routes of Loki that Grafana and logcli read with. `buildinfo` is 404. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { serviceSources } from '../../../query/for-any-thread.js';
import type { ListenerParts } from '../../common/listener.js';
import { Searches } from '../../http/search/searches.js';
import type { HttpRoute } from '../../http/server/exchange.js';
import { parametersOf } from '../../http/server/query.js';
import * as metadata from './metadata.js';
import { instantQuery, rangeQuery, tail } from './queries.js';
import { LokiRequest } from './request.js';
import type { lokiFormatTask } from './tasks.js';
import { volume, volumeRange } from './metadata.js';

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

async function serveFormatQuery(searches: Searches, request: LokiRequest): Promise<void> {
  const query = request.parameters.text('query') ?? '';
  try {
    const data = await searches.run<typeof lokiFormatTask>(request.exchange, 'loki-format', { query });
    reply(request, 200, { status: 'success', data });
  } catch (error) {
    if (!isLogboomError(error) || !['QUERY_INVALID', 'QUERY_NOT_SUPPORTED'].includes(error.reason)) throw error;
    reply(request, 400, { status: 'invalid-query', error: error.message });
  }
}

/** Logs Drilldown reads the server's capabilities from this route, and shows no volumes without it. */
function drilldownLimits({ parts }: Searches, request: LokiRequest): Promise<void> {
  const { hits, series, sources, timeoutMs } = parts.configuration.query;
  const limits = {
    discover_log_levels: true,
    discover_service_name: serviceSources,
    max_entries_limit_per_query: hits,
    max_query_series: series,
    query_timeout: `${timeoutMs}ms`,
    volume_enabled: true,
    volume_max_series: sources,
    // Zero is no limit. Each topic has its own retention.
    max_query_length: '0s',
    max_query_lookback: '0s',
    retention_period: '0s',
  };
  reply(request, 200, { limits, pattern_ingester_enabled: true, version: 'unknown' });
  return Promise.resolve();
}

function reply({ exchange: { response } }: LokiRequest, status: number, body: object): void {
  response.writeHead(status, { 'content-type': 'application/json' });
  response.end(`${JSON.stringify(body)}\n`);
}
