/** The production ports of alerts: search and templates in the query pool, and receivers over HTTP. */
import { hostname } from 'node:os';
import type { Workers } from '../lib/platform/worker-pool.js';
import type { Configuration } from '../server/config/index.js';
import type { AlertPorts } from '../services/alerts/alerts.js';
import { configuredReceivers } from '../services/alerts/delivery/receivers.js';
import { configuredDestination } from '../services/alerts/delivery/remote-write.js';
import { ruleLanguage } from '../services/alerts/rules/language.js';
import type { TemplateGlobals } from '../services/alerts/rules/templates.js';
import { nodeQueries } from '../services/alerts/search/node-queries.js';

/** @param apiUrl of this node's HTTP API, if it listens */
export async function alertPortsOf(
  { alerts }: Configuration,
  workers: Workers,
  apiUrl: () => string | undefined,
  clusterId: () => string,
): Promise<AlertPorts> {
  const surroundings = (): TemplateGlobals => ({
    externalLabels: alerts.externalLabels,
    externalUrl: (alerts.externalUrl || reachable(apiUrl() ?? 'http://localhost')).replace(/\/+$/, ''),
  });
  const named =
    Object.keys(alerts.receivers).length === 0
      ? []
      : (await import('../services/alerts/delivery/named-receivers.js')).namedReceivers(alerts, () => ({
          ...surroundings(),
          clusterId: clusterId(),
        }));
  return {
    language: ruleLanguage(workers, surroundings),
    receivers: [...configuredReceivers(alerts, surroundings), ...named],
    destination: configuredDestination(alerts),
    queries: (parts) => nodeQueries({ ...parts, workers }),
  };
}

/** Replaces a wildcard address, which a link cannot point to, with the host name. */
function reachable(url: string): string {
  return url.replace(/(?<=\/\/)(0\.0\.0\.0|\[::\])(?=:)/, hostname());
}
