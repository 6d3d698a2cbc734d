/** Serves a node's metrics and health over HTTP. */
import { HealthServer, type HealthServerParts } from '../lib/platform/health-server.js';
import { formatAddress, listenError } from '../lib/platform/listen.js';
import type { Health } from './health.js';

interface MonitoringParts extends Pick<HealthServerParts, 'host' | 'port' | 'logger' | 'metricsText'> {
  readonly health: Pick<Health, 'liveness' | 'readiness' | 'degraded'>;
}

export function monitoringServer({ health, ...parts }: MonitoringParts): HealthServer {
  return new HealthServer({
    ...parts,
    connectionsMax: 256,
    explainListenError: (cause) => listenError(cause, formatAddress(parts.host, parts.port), 'httpPort'),
    methodRefusal: 'only GET and HEAD: this port has metrics and health; senders use the HTTP API (api.port)',
    liveness() {
      const { healthy, reasons } = health.liveness;
      return { isHealthy: healthy, body: { alive: healthy, reasons } };
    },
    readiness() {
      const { healthy, reasons } = health.readiness;
      return { isHealthy: healthy, body: { ready: healthy, reasons, degraded: health.degraded } };
    },
  });
}
