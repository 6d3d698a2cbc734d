/** Implements the ports through which alerts, exports and the Kafka listener reach a real node. */
import { hostname } from 'node:os';
import { lstat } from 'node:fs/promises';
import type { Workers } from '../lib/platform/worker-pool.js';
import type { Configuration } from '../server/config/index.js';
import type { AlertPorts } from '../services/alerts/alerts.js';
import { configuredReceivers } from '../services/alerts/delivery/receivers.js';
import { configuredDestination } from '../services/alerts/delivery/remote-write.js';
import { ruleLanguage } from '../services/alerts/rules/language.js';
import type { TemplateGlobals } from '../services/alerts/rules/templates.js';
import { nodeQueries } from '../services/alerts/search/node-queries.js';
import type { Environment, Crc32 } from '../lib/base/ports/environment.js';
import type { ExportPorts } from '../services/export/common/ports.js';
import { PooledFileWriters } from '../services/export/files/writer.js';
import { openObjectStore } from '../core/object-store/index.js';
import { slotOf } from '../lib/base/hash-slot.js';
import { opened } from './opened.js';
import type { ClusterMember } from '../server/cluster/for-node.js';
import type { KafkaCluster } from '../services/protocols/kafka/cluster/brokers.js';

/**
 * The production ports of alerts: search and templates in the query pool, and receivers over HTTP.
 *
 * @param apiUrl of this node's HTTP API, if it listens
 */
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

/** The production ports of exports: stores, the file system, and writers in worker threads. */
export function exportPortsOf(environment: Environment, workers: Workers): ExportPorts {
  return {
    writers: new PooledFileWriters(workers),
    openStore: (location, options) => openObjectStore(location, environment, options),
    // A path that cannot be inspected cannot be traversed either, and the store then reports the error.
    isLink: (path) =>
      lstat(path).then(
        (status) => status.isSymbolicLink(),
        () => false,
      ),
  };
}

/** The Kafka listener's view of the cluster. */
export function kafkaCluster(
  { view, leaders, enrollment, kafkaAddresses, settings }: ClusterMember,
  crc32: Crc32,
): KafkaCluster {
  return {
    id: () => enrollment.record?.clusterId ?? '',
    addresses: kafkaAddresses,
    settings,
    silentNodes: () => view.silentNodes,
    featureLevelOf: (nodeId) => view.presentNodes?.find(({ id }) => id === nodeId)?.featureLevel,
    placementOf: (stream) => {
      const { slotPartitions } = view;
      const partitionId = opened(slotPartitions[slotOf(stream, slotPartitions.length, crc32)]);
      const replicas = view.partition(partitionId)?.replicas.map(({ nodeId }) => nodeId) ?? [];
      return { leader: leaders.leaderOf(partitionId), replicas };
    },
  };
}
