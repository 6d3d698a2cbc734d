/** The routes that search nothing: `format_query` and `drilldown-limits`. */
import { isLogboomError } from '../../../../lib/base/errors.js';
import { serviceSources } from '../../../query/common/service-name.js';
import type { Searches } from '../../http/search/searches.js';
import type { LokiRequest } from './request.js';
import type { lokiFormatTask } from './text-tasks.js';

export async function serveFormatQuery(searches: Searches, request: LokiRequest): Promise<void> {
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
export function drilldownLimits({ parts }: Searches, request: LokiRequest): Promise<void> {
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
