/** The listener of the HTTP API, with the routes of every protocol that it serves. */
import { readFile } from 'node:fs/promises';
import { parse } from 'yaml';
import { packageFile } from '../../../lib/platform/package-files.js';
import { listenerAddress } from '../../../server/config/index.js';
import { formatAddress } from '../../../lib/platform/listen.js';
import type { Listener, ListenerParts } from '../common/listener.js';
import { adminRoutes, groupRoutes, retentionRoutes } from './admin-routes.js';
import { agentRoutes } from './agent-routes.js';
import { consoleRoutes, consoleSettingsRoute } from './console-routes.js';
import { alertRoutes } from './alert-routes.js';
import { erasureRoutes } from './erasure-routes.js';
import { accessRoutes, ownerRoutes } from './access-routes.js';
import { jsonBody, type ResponseBody } from './server/errors.js';
import type { HttpRoute } from './server/exchange.js';
import { viewRoutes } from './view-routes.js';
import { exportRoutes } from './export-routes.js';
import { appendRoutes } from './records/append-route.js';
import { readRoutes } from './records/read-routes.js';
import { searchRoutes } from './search/search-routes.js';
import { HttpServer } from './server/http-server.js';
import { signInRoutes } from './sign-in-routes.js';
import { sqlRoute } from './sql-route.js';

/** Returns the routes that proto/openapi.yaml describes. */
export function apiRoutes(parts: ListenerParts): HttpRoute[] {
  return [
    ...appendRoutes(parts),
    ...readRoutes(parts),
    ...searchRoutes(parts),
    sqlRoute(parts),
    ...adminRoutes(parts.api),
    ...retentionRoutes(parts),
    ...groupRoutes(parts.api),
    ...exportRoutes(parts.api),
    ...ownerRoutes(parts.api),
    ...alertRoutes(parts.api),
    ...erasureRoutes(parts),
    ...accessRoutes(parts.api),
    ...viewRoutes(parts.api),
    ...agentRoutes(parts),
    ...signInRoutes(parts),
    consoleSettingsRoute(parts),
    openApiRoute(),
  ];
}

/** @param otherRoutes the routes of other protocols that share the port */
export function apiListener(parts: ListenerParts, otherRoutes: readonly HttpRoute[]): Listener {
  const { environment, configuration, sink, authenticator, tls } = parts;
  const { ingest, api } = configuration;
  const { host, port } = listenerAddress(configuration, 'api');
  const server = new HttpServer({
    environment,
    host,
    port,
    allowedHosts: api.allowedHosts.split(',').map((name) => name.trim()),
    connectionsMax: ingest.connections,
    keepAliveMs: api.keepAliveMs,
    defaultTopic: ingest.topic,
    bodyBytesMax: ingest.bodyBytes,
    receiveTimeoutMs: ingest.receiveTimeoutMs,
    tls: tls?.options(),
    authenticator,
    routes: [...apiRoutes(parts), ...consoleRoutes(), ...otherRoutes],
    reserve: (bytes, signal) => sink.reserve(bytes, signal),
    tryReserve: (bytes) => sink.tryReserve(bytes),
    isMemoryAwaited: () => sink.isMemoryAwaited,
    onRefused: (protocol, error) => sink.refused(protocol, error),
  });
  tls?.onRenewal(() => server.renewTls(tls.options()));
  return {
    run: async () => `${tls ? 'https' : 'http'}://${formatAddress(host, await server.run())}`,
    drain: () => server.drain(),
    stop: () => server.stop(),
  };
}

const openApiFile = packageFile('proto/openapi.yaml');

/** Serves proto/openapi.yaml. */
function openApiRoute(): HttpRoute {
  let body: ResponseBody | undefined;
  return {
    method: 'GET',
    path: '/v1/openapi.json',
    isPublic: true,
    async handle(exchange) {
      body ??= jsonBody(parse(await readFile(openApiFile, 'utf8')));
      exchange.send(200, body);
    },
  };
}
