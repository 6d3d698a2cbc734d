/** The protocols of Elasticsearch and Splunk on the HTTP API. Each is loaded only if it is enabled. */
import { HttpError } from '../http/server/errors.js';
import type { ListenerParts } from '../common/listener.js';
import type { HttpRoute } from '../http/server/exchange.js';

export async function shipperRoutes(parts: ListenerParts): Promise<HttpRoute[]> {
  const { elasticsearch, hec } = parts.configuration;
  return [
    ...(elasticsearch.enabled
      ? (await import('./elasticsearch/routes.js')).elasticsearchRoutes(parts)
      : disabled('/elasticsearch', 'elasticsearch.enabled')),
    ...(hec.enabled
      ? (await import('./hec/routes.js')).hecRoutes(parts)
      : disabled('/services/collector', 'hec.enabled')),
  ];
}

function disabled(root: string, setting: string): HttpRoute[] {
  const handle = (): never => {
    throw new HttpError(404, 'INVALID_ARGUMENT', `${root} is off on this node: set ${setting}`, { setting });
  };
  return [root, `${root}/*`].flatMap((path) =>
    (['GET', 'POST', 'PUT'] as const).map((method) => ({ method, path, isPublic: true, handle })),
  );
}
