/** A cluster of the release that is being pinned. */
import type { LogboomClient } from '../../../src/client/index.js';
import type { ClusterHosts } from '../../integration/support/cluster-hosts.js';
import { release } from './release.js';

/**
 * Nodes store their addresses, and try them again when they are started elsewhere. On this loopback address they cannot
 * meet the servers of other tests. (Linux has it by itself; other systems need an alias.)
 */
export const host = '127.76.66.1';
/** This age is stored and checked like any other, and is never reached. */
export const thousandYearsMs = 1000 * 365 * 86_400_000;

/** Starts the release on all nodes, and returns its client. */
export async function start(cluster: ClusterHosts): Promise<LogboomClient> {
  const nodes = cluster.listed.map((item) => item.replace('127.0.0.1', host));
  for (const node of cluster.hosts) {
    node.program = release.server;
    node.settings = { ...node.settings, host, ...(nodes.length > 1 ? { cluster: { nodes } } : {}) };
  }
  await cluster.start();
  return release.client({ addresses: cluster.hosts.map(({ port }) => `${host}:${port}`) });
}
