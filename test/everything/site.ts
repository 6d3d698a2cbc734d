/** Three secured nodes with an S3 repository and a webhook, set so that minutes do to them what weeks would. */
import { Agent } from 'node:https';
import { onTestFinished, vi } from 'vitest';
import { call } from '../../bench/fleet/systems.js';
import type { ClientOptions, LogboomClient } from '../../src/client/index.js';
import { secureLinks, securityOf } from '../integration/cluster/secured-cluster.js';
import { s3Place, type Place } from '../integration/exports/exported-cluster.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { freePorts } from '../integration/support/free-ports.js';
import type { Settings } from '../integration/support/server-process.js';
import { withKafka } from '../integration/third-party/kafka/programs.js';
import { startWebhook, type Webhook } from '../services/alerts/delivery/webhook.js';
import { TestAuthority } from '../support/certificates.js';
import type { TestTokens } from '../support/secured-node.js';
import { Heaps } from './heaps.js';
import type { Plan } from './plan.js';

export const partitions = 4;
export const nodeIds = [1, 2, 3] as const;
/** This node is never killed, since a restart would hide what it leaks. */
export const survivor = 1;
export const deadlineMs = 60_000;

const tokens = {
  owner: {
    token: 'owner',
    grants: [{ streams: '*', rights: ['append', 'read', 'admin', 'erase'] }],
    cluster: ['read', 'admin'],
  },
  sender: { token: 'sender', grants: [{ streams: '*', rights: ['append'] }] },
  reader: { token: 'reader', grants: [{ streams: '*', rights: ['read'] }] },
} as const satisfies TestTokens;

export type Role = keyof typeof tokens;

export interface Site {
  readonly cluster: ClusterHosts;
  readonly owner: LogboomClient;
  readonly caFile: string;
  readonly brokers: string;
  readonly repositoryDirectory: string;
  readonly lake: Place;
  readonly webhook: Webhook;
  /** Those of the survivor. */
  readonly heaps: Heaps;
  /** For the client of a host or of the cluster. */
  as(role: Role): Omit<ClientOptions, 'address' | 'addresses'>;
  tokenFileOf(role: Role): string;
  /** Calls a route below `/loki/api/v1/`, on each node in turn as a load balancer would. */
  loki(role: Role, route: string, body?: string): Promise<string>;
}

/** A shard fills a segment in about ten seconds. A node that is down for long needs a snapshot, and otherwise only the log. */
function scaledSettings({ rate, retentionMs }: Plan, repository: string): Settings {
  return {
    partitions,
    limits: { recordBytes: '256KiB', batchBytes: '384KiB' },
    wal: { segmentBytes: '4MiB', cacheBytes: '4MiB', spareSegments: 1, targetBytes: '8MiB' },
    stateStore: { flushAgeMs: '2s', compareEveryMs: '1m' },
    sealing: {
      segmentBytes: Math.max(64 * 1024, 512 * rate),
      mergeIntervalMs: 2000,
      segmentBatches: Math.max(100, rate >> 1),
      scrubIntervalMs: retentionMs,
    },
    snapshots: { repository, maxAgeMs: '15s', collectGraceMs: '1m', scrubIntervalMs: retentionMs },
    trim: { delayMs: '5s' },
    retention: { checkIntervalMs: '2s' },
    coldReads: { cacheBytes: '2MiB' },
    // A second thread would come and go with the bursts after kills, and memory with it.
    workers: { threads: 1 },
  };
}

function spawnSurvivor(cluster: ClusterHosts, heaps: Heaps): void {
  const before = { ...process.env };
  for (const [name, value] of Object.entries(heaps.environment)) vi.stubEnv(name, value);
  cluster.node(survivor).spawn();
  for (const name of Object.keys(heaps.environment)) vi.stubEnv(name, before[name]);
}

export async function startSite(plan: Plan): Promise<Site> {
  const authority = new TestAuthority();
  const { caFile, settings, links, write } = securityOf(authority, tokens);
  const lake = await s3Place();
  const webhook = await startWebhook(authority.issue('webhook', { hosts: ['127.0.0.1'] }));
  // Hooks run last to first, so its directory outlives the nodes.
  const heaps = new Heaps();
  const cluster = await ClusterHosts.make({
    ...scaledSettings(plan, lake.server.repositoryUrl('repository')),
    ...settings,
    ingest: { topic: 'fleet' },
    export: { allowedLocations: [lake.url] },
    alerts: { webhookUrls: [webhook.url], caFile },
  });
  secureLinks(cluster, links);
  const brokers = await withKafka(cluster);
  const apiPort = await freePorts(nodeIds.length);
  for (const [index, host] of cluster.hosts.entries())
    host.settings = { ...host.settings, api: { enabled: true, port: apiPort + index } };
  spawnSurvivor(cluster, heaps);
  await cluster.start();

  const agent = new Agent({ keepAlive: true, ca: authority.certificate });
  onTestFinished(() => agent.destroy());
  const as: Site['as'] = (role) => ({ tls: { caFile }, token: tokens[role].token, deadlineMs });
  let calls = 0;
  return {
    cluster,
    owner: cluster.client(as('owner')),
    caFile,
    brokers,
    repositoryDirectory: lake.server.pathOf('repository'),
    lake,
    webhook,
    heaps,
    as,
    tokenFileOf: (role) => write(`${role}.token`, tokens[role].token),
    loki: (role, route, body) =>
      call(`https://127.0.0.1:${apiPort + (calls++ % nodeIds.length)}/loki/api/v1/${route}`, body, {
        agent,
        auth: `token:${tokens[role].token}`,
        signal: AbortSignal.timeout(deadlineMs),
      }),
  };
}
