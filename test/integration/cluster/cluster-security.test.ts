/** A cluster of real processes with everything on: TLS, mutual TLS on links, tokens; and who is kept out. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { ChannelCredentials } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { asNodeId, asPartitionId } from '../../../src/lib/base/ids.js';
import { supportedFeatureLevel } from '../../../src/core/metadata/index.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { isLogboomError } from '../../../src/lib/base/errors.js';
import type { ClientOptions, LogboomClient } from '../../../src/client/index.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import { Links } from '../../../src/core/transport/index.js';
import type { LinkIdentity, LinkTls } from '../../../src/core/transport/index.js';
import { TestAuthority } from '../../support/certificates.js';
import type { IssuedCertificate } from '../../support/certificates.js';
import { authorizationOf, RawClient, reasonOfError } from '../../support/secured-node.js';
import type { TestTokens } from '../../support/secured-node.js';
import { isSoak } from '../../support/rounds.js';
import { batchOf } from '../../support/test-node.js';
import { heartbeat } from '../../core/transport/support/nodes.js';
import { ClusterHosts, pause } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import type { ServerHost, Settings } from '../support/server-process.js';
import { tlsCredentials } from '../../../src/client/common/tls-credentials.js';
import { secureLinks, securityOf } from './secured-cluster.js';

const authority = new TestAuthority('cluster');
const nodeName = 'nodes.logboom.test';
const everything = [{ streams: '*', rights: ['append', 'read', 'admin'] as const }];
const tokens: TestTokens = {
  owner: { token: 'owner', grants: everything, cluster: ['read', 'admin'] },
  web: { token: 'web', grants: [{ streams: 'web-*', rights: ['append', 'read'] }] },
};

interface Setup {
  readonly cluster: ClusterHosts;
  readonly client: (token: string, firstNode?: number) => LogboomClient;
  readonly channelCredentials: ChannelCredentials;
  readonly caFile: string;
  /** Of the section `cluster`: mutual TLS on links. */
  readonly links: Settings;
}

/** @param sharedName of the certificates of all nodes, by which they know each other; otherwise by their hosts */
async function start(sharedName = nodeName): Promise<Setup> {
  const { write, caFile, ...security } = securityOf(authority, tokens, [nodeName]);
  // Clients, and so nodes that forward, show certificates too.
  const settings = { ...security.settings, tls: { ...security.settings.tls, clientCaFile: caFile } };
  const links = { ...security.links, linkServerName: sharedName };
  const cluster = await ClusterHosts.make({
    partitions: 4,
    wal: { segmentBytes: '1MiB', spareSegments: 0 },
    limits: { batchBytes: '384KiB', recordBytes: '256KiB' },
    disk: { lowWaterMarkBytes: 0 },
    ...settings,
  });
  secureLinks(cluster, links);
  await cluster.start();
  const shown = authority.issue('client');
  const tls = { caFile, certFile: write('client.pem', shown.certificate), keyFile: write('client.key', shown.key) };
  const client = (token: string, firstNode = 1): LogboomClient => {
    const options: ClientOptions = { tls, token };
    return cluster.client(options, firstNode);
  };
  const channelCredentials = tlsCredentials(
    Buffer.from(authority.certificate),
    Buffer.from(shown.key),
    Buffer.from(shown.certificate),
  );
  return { cluster, client, channelCredentials, caFile, links };
}

/** A fourth node with an empty data directory, started, that asks to be let in. */
async function fourth({ cluster, links }: Setup): Promise<ServerHost> {
  const join = cluster.listed.map((item) => item.slice(item.indexOf('@') + 1));
  const host = await cluster.place({ cluster: { join, ...links } });
  host.spawn();
  return host;
}

/** Its share of the replicas has come, and it serves a client by the rights of its token. */
async function serves({ cluster, client }: Setup, node: ServerHost): Promise<void> {
  const owner = client('owner');
  const replicas = async (): Promise<number | undefined> =>
    (await owner.cluster.membership()).members.find(({ id }) => id === 4)?.replicas;
  await expect.poll(replicas).toBeGreaterThan(1);
  await cluster.ready([node]);
  const web = client('web', 4);
  await client('owner', 4).streams.create('web-9', { ifNotExists: true });
  expect(await reasonOf(web.append('web-9', ['a'], firstBatchOf()))).toBe('OK');
  expect(await reasonOf(web.append('app-9', ['a']))).toBe('PERMISSION_DENIED');
}

const reasonOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(
    () => 'OK',
    (error: unknown) => (isLogboomError(error) ? error.reason : String(error)),
  );

test('a cluster with TLS, mutual TLS on links and tokens works, on every node and by its rights', async () => {
  const { cluster, client, channelCredentials } = await start();
  const owner = client('owner');
  const streams = ['web-1', 'web-2', 'web-3', 'app-1'];
  for (const stream of streams) await owner.streams.create(stream, { ifNotExists: true });
  // A peer that takes over a second to answer counts as unreachable.
  await expect
    .poll(async () => (await owner.cluster.describe()).nodes.map(({ state }) => state))
    .toEqual(['ok', 'ok', 'ok']);
  await expect
    .poll(async () => (await owner.cluster.partitions()).flatMap(({ replicas }) => replicas.map(({ role }) => role)))
    .not.toContain('unreachable');

  // Each node gets calls for partitions that it does not lead: they are forwarded, with the rights of the caller.
  for (const { address } of cluster.hosts) {
    const direct = new RawClient(address, channelCredentials);
    for (const stream of streams) {
      const denied = stream === 'app-1' ? 'PERMISSION_DENIED' : 'OK';
      const append = { stream, batch: batchOf(['a']) };
      expect(await direct.reasonOf('Append', append, 'web'), `${stream} through ${address}`).toBe(denied);
      expect(await direct.reasonOf('Append', append, 'owner')).toBe('OK');
      expect(await direct.reasonOf('AppendSession', { requestId: 1, append }, 'web')).toBe(denied);
      expect(await direct.reasonOf('Tail', { stream, fromSeq: 0 }, 'web')).toBe(denied);
      // That another node has sent it is nobody's word but the caller's own.
      for (const [token, reason] of [
        [undefined, 'TOKEN_MISSING'],
        ['forged', 'TOKEN_INVALID'],
      ] as const) {
        const metadata = authorizationOf(token);
        metadata.set('logboom-forwarded-by', '2');
        const error = await direct.open('Append', append, metadata).ended;
        expect(error && reasonOfError(error)).toBe(reason);
      }
    }
  }
  for (const node of [1, 2, 3]) {
    const web = client('web', node);
    expect(await reasonOf(web.append('web-1', ['a'], firstBatchOf()))).toBe('OK');
    expect(await reasonOf(web.append('app-1', ['a']))).toBe('PERMISSION_DENIED');
    expect(await reasonOf(web.cluster.describe())).toBe('PERMISSION_DENIED');
    const appender = await web.appender('web-2');
    await appender.append('b');
    await appender.close();
  }
  // Also after the leader of some of them is gone.
  await cluster.node(1).process.kill();
  const web = client('web', 2);
  const appender = await web.appender('web-3');
  await appender.append('after');
  await appender.close();
  expect(await reasonOf(web.append('app-1', ['a']))).toBe('PERMISSION_DENIED');
});

test('a fourth node joins over mutual TLS: where certificates carry hosts, only when an operator lets it in', async () => {
  const setup = await start('');
  const { client } = setup;
  const node = await fourth(setup);
  // Before that it may have met a node that knew no leader yet.
  await expect.poll(() => node.process.log).toContain('logboom cluster add 4');
  // Through any node, also one that does not lead the metadata; and nobody without the right.
  const owner = client('owner', 2);
  await expect
    .poll(() => owner.cluster.membership())
    .toMatchObject({ members: [{}, {}, {}], pending: [{ id: 4, kind: 'add' }] });
  expect(await reasonOf(client('web', 3).cluster.addNode(4))).toBe('PERMISSION_DENIED');
  expect(await client('owner', 3).cluster.addNode(4)).toMatchObject({ id: 4, state: 'active' });
  await node.process.started();
  await serves(setup, node);
});

test.runIf(isSoak)('a fourth node whose certificate carries the name of all nodes is let in by itself', async () => {
  const setup = await start();
  const node = await fourth(setup);
  await node.process.started();
  await serves(setup, node);
});

test('strangers on links: without a certificate, of another authority, or not one of a node', async () => {
  const { cluster, client, caFile } = await start();
  const owner = client('owner');
  await owner.streams.create('kept', { ifNotExists: true });
  await owner.append('kept', ['a'], firstBatchOf());
  const described = await owner.cluster.describe();
  const two = described.nodes.find(({ id }) => id === 2);
  // As much as anybody can know: who node 2 is, its incarnation, and the id of the cluster.
  const identity: LinkIdentity = {
    nodeId: asNodeId(2),
    incarnation: two?.incarnation ?? '',
    clusterId: described.clusterId,
    featureLevel: supportedFeatureLevel,
  };
  const target = { host: '127.0.0.1', port: cluster.node(1).port + 2 };
  const tlsOf = ({ certificate, key }: IssuedCertificate): LinkTls => ({
    certificate: Buffer.from(certificate),
    key: Buffer.from(key),
    certificateAuthority: Buffer.from(authority.certificate),
    serverName: nodeName,
    namesOf: () => [nodeName],
  });
  const impostors: readonly (readonly [string, LinkTls | undefined, RegExp])[] = [
    ['plain', undefined, /NODE_UNREACHABLE/],
    ['of another authority', tlsOf(new TestAuthority().issue('node', { hosts: [nodeName] })), /NODE_UNREACHABLE/],
    // As every client of this cluster has one.
    ['a client', tlsOf(authority.issue('client', { hosts: ['client.test'] })), /NODE_CERTIFICATE_MISMATCH/],
    ['without a name', tlsOf(authority.issue(nodeName)), /NODE_CERTIFICATE_MISMATCH/],
  ];
  for (const [who, tls, refusal] of impostors) {
    const impostor = new Links(
      { ...nodeEnvironmentParts, logger: noLogger, metrics: noMetrics },
      {
        listen: { host: '127.0.0.1', port: 0 },
        ...(tls === undefined ? {} : { tls }),
        host: {
          identity: () => identity,
          admit: () => undefined,
          deliver: () => {},
          onNodeHeartbeat: () => {},
          onUnreachable: () => {},
        },
      },
    );
    try {
      await impostor.run();
      impostor.setPeer(asNodeId(1), target);
      for (const method of ['formation-state', 'register-node'])
        expect(await reasonOf(impostor.callAt(target, method, new Uint8Array(0))), `${who}: ${method}`).toMatch(
          refusal,
        );
      impostor.send(asNodeId(1), asPartitionId(1), [heartbeat(1)]);
      await pause(300);
      expect(impostor.status.map(({ state }) => state)).not.toContain('connected');
    } finally {
      await impostor.stop();
    }
  }
  expect((await owner.streams.get('kept')).nextSeq).toBe(1);
  // A node whose own certificate the others would not take does not start.
  const stranger = new TestAuthority().issue('node', { hosts: [nodeName] });
  const other = cluster.node(3);
  await other.process.kill();
  const files = {
    linkCertificateFile: path.join(other.directory, 'stranger.pem'),
    linkKeyFile: path.join(other.directory, 'stranger.key'),
  };
  writeFileSync(files.linkCertificateFile, stranger.certificate);
  writeFileSync(files.linkKeyFile, stranger.key);
  const cluster3 = other.settings['cluster'] as object;
  const refused = other.spawn({ cluster: { ...cluster3, ...files, linkCaFile: caFile } });
  expect((await refused.exited).code).toBe(2);
  expect(refused.log).toContain('is not signed by a CA in');
});
