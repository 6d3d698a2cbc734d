/** Three secured nodes with an S3 repository, receivers and an identity provider, set so that minutes do to them what weeks would. */
import { Agent } from 'node:https';
import { onTestFinished, vi } from 'vitest';
import { call } from '../../bench/driver/systems.js';
import type { ClientOptions, LogboomClient } from '../../src/client/index.js';
import { secureLinks, securityOf } from '../integration/cluster/secured-cluster.js';
import { s3Place, type Place } from '../integration/exports/exported-cluster.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { freePorts } from '../integration/support/free-ports.js';
import type { Settings } from '../integration/support/server-process.js';
import { withKafka } from '../integration/third-party/kafka/programs.js';
import { TestProvider } from '../services/access/sign-in/provider.js';
import { startWebhook, type Webhook } from '../services/alerts/delivery/webhook.js';
import { TestAuthority } from '../support/certificates.js';
import type { TestTokens } from '../support/secured-node.js';
import { coldCacheBytes } from './disks.js';
import { Heaps } from './heaps.js';
import type { Plan } from './plan.js';
import { startRemoteWrite, type RemoteWrite } from './remote-write.js';

export const partitions = 4;
export const nodeIds = [1, 2, 3] as const;
/** This node is never killed, since a restart would hide what it leaks. */
export const survivor = 1;
export const deadlineMs = 60_000;
export const shippedTopic = 'shipped';
/** This address stands for a load balancer. Nothing connects to it. */
export const consoleUrl = 'https://logs.test';

const tokens = {
  owner: {
    token: 'owner',
    grants: [{ streams: '*', rights: ['append', 'read', 'admin', 'erase'] }],
    cluster: ['read', 'admin', 'access'],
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
  readonly remoteWrite: RemoteWrite;
  readonly provider: TestProvider;
  /** Those of the survivor. */
  readonly heaps: Heaps;
  /** For the client of a host or of the cluster. */
  as(role: Role): Omit<ClientOptions, 'address' | 'addresses'> & { readonly token: string };
  tokenFileOf(role: Role): string;
  fluentPortOf(node: number): number;
  /** Calls a route of a node's HTTP API, with POST if there is a body. */
  http(node: number, route: string, token: string | undefined, body?: string): Promise<string>;
  /** Calls a route below `/loki/api/v1/`, on each node in turn as a load balancer would. */
  loki(role: Role, route: string, body?: string): Promise<string>;
}

/** A shard fills a segment in about ten seconds. A node that is down for long needs a snapshot, and otherwise only the log. */
function scaledSettings({ rate, retentionMs, stretch }: Plan, repository: string): Settings {
  const secondMs = 1000 * stretch;
  return {
    partitions,
    limits: { recordBytes: '256KiB', batchBytes: '384KiB' },
    wal: { segmentBytes: '4MiB', cacheBytes: '4MiB', spareSegments: 1, targetBytes: '8MiB' },
    stateStore: { flushAgeMs: 2 * secondMs, compareEveryMs: 60 * secondMs },
    sealing: {
      segmentBytes: Math.max(64 * 1024, 512 * rate),
      mergeIntervalMs: 2 * secondMs,
      segmentBatches: Math.max(100, rate >> 1),
      scrubIntervalMs: retentionMs,
    },
    snapshots: {
      repository,
      maxAgeMs: 15 * secondMs,
      collectGraceMs: 60 * secondMs,
      recoverableMs: 60 * secondMs,
      scrubIntervalMs: retentionMs,
    },
    trim: { delayMs: 5 * secondMs },
    retention: { checkIntervalMs: 2 * secondMs },
    coldReads: { cacheBytes: coldCacheBytes },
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
  const remoteWrite = await startRemoteWrite();
  const provider = await TestProvider.start([consoleUrl]);
  // Hooks run last to first, so its directory outlives the nodes.
  const heaps = new Heaps();
  const cluster = await ClusterHosts.make({
    ...scaledSettings(plan, lake.server.repositoryUrl('repository')),
    ...settings,
    security: { ...settings.security, auditReads: true },
    oidc: {
      issuer: provider.issuer,
      clientId: 'logboom',
      clientSecretFile: provider.secretFile,
      consoleUrls: [consoleUrl],
      scopes: 'email profile offline_access',
      parameters: { prompt: 'consent' },
      tokenLifetimeMs: '30s',
    },
    elasticsearch: { enabled: true },
    hec: { enabled: true },
    ingest: { topic: 'fleet' },
    export: { allowedLocations: [lake.url] },
    alerts: { webhookUrls: [webhook.url], remoteWriteUrl: remoteWrite.url, caFile },
  });
  secureLinks(cluster, links);
  const brokers = await withKafka(cluster);
  const apiPort = await freePorts(nodeIds.length);
  const fluentPort = await freePorts(nodeIds.length);
  const fluent = { enabled: true, topic: shippedTopic, tokenFile: write('fluent.token', tokens.sender.token) };
  for (const [index, host] of cluster.hosts.entries())
    host.settings = {
      ...host.settings,
      api: { enabled: true, port: apiPort + index },
      fluent: { ...fluent, port: fluentPort + index },
    };
  spawnSurvivor(cluster, heaps);
  await cluster.start();

  const agent = new Agent({ keepAlive: true, ca: authority.certificate });
  onTestFinished(() => agent.destroy());
  const as: Site['as'] = (role) => ({ tls: { caFile }, token: tokens[role].token, deadlineMs });
  const http: Site['http'] = (node, route, token, body) =>
    call(`https://127.0.0.1:${apiPort + node - 1}/${route}`, body, {
      agent,
      auth: token && `token:${token}`,
      signal: AbortSignal.timeout(deadlineMs),
    });
  let calls = 0;
  return {
    cluster,
    owner: cluster.client(as('owner')),
    caFile,
    brokers,
    repositoryDirectory: lake.server.pathOf('repository'),
    lake,
    webhook,
    remoteWrite,
    provider,
    heaps,
    as,
    tokenFileOf: (role) => write(`${role}.token`, tokens[role].token),
    fluentPortOf: (node) => fluentPort + node - 1,
    http,
    loki: (role, route, body) =>
      http(nodeIds[calls++ % nodeIds.length]!, `loki/api/v1/${route}`, tokens[role].token, body),
  };
}
