/** Nodes that have only an address of IPv6. */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, Server } from 'node:net';
import { networkInterfaces } from 'node:os';
import path from 'node:path';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import type { ClientOptions } from '../../../src/client/index.js';
import { TestAuthority } from '../../support/certificates.js';
import { startTestNode } from '../../support/test-node.js';
import { readStream } from '../support/contents.js';
import { freePorts } from '../support/free-ports.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const hasIpv6 = Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === '::1'));

const portOf = (address = ''): number => parseInt(address.split(':').at(-1) ?? '');

function clientOf(options: ClientOptions): LogboomClient {
  const client = new LogboomClient(options);
  onTestFinished(() => client.close());
  return client;
}

describe.runIf(hasIpv6)('on ::1', () => {
  test.each(['::1', '[::1]'])(
    'every listener of the host %s has its address in brackets, and answers',
    async (host) => {
      const listeners = ['api', 'syslog', 'lumberjack', 'kafka', 'postgres'] as const;
      const flags = [`--host=${host}`, `--http-host=${host}`, ...listeners.map((name) => `--${name}-enabled`)];
      const { node, metrics } = await startTestNode({ flags });
      const { addresses } = node;
      for (const address of [addresses.grpc, ...addresses.advertised, ...listeners.map((name) => addresses[name])]) {
        expect(address).toMatch(/(^|\/)\[::1\]:\d+(\/|$)/);
        const socket = connect(portOf(address), '::1');
        await once(socket, 'connect').finally(() => socket.destroy());
      }
      expect(await metrics()).toContain('logboom_');

      const headers = { origin: String(addresses.api) };
      const answer = await fetch(`${addresses.api}/v1/topics/syslog/records`, {
        method: 'POST',
        body: 'http',
        headers,
      });
      expect(answer.status).toBe(200);
      const udp = createSocket('udp6');
      udp.send('<13>1 - - app - - - udp', portOf(addresses.syslog), '::1', () => udp.close());
      const client = clientOf({ address: addresses.grpc });
      await expect.poll(async () => (await readStream(client, 'syslog')).values.map(String)).toEqual(['http', 'udp']);
    },
  );

  test('a node joins another with certificates for the address, and either takes appends', async () => {
    const authority = new TestAuthority();
    const { certificate, key } = authority.issue('node', { hosts: ['::1'] });
    const directory = temporaryDirectory();
    const [ca, own, ownKey] = [authority.certificate, certificate, key].map((text, index) => {
      writeFileSync(path.join(directory, `${index}.pem`), text);
      return path.join(directory, `${index}.pem`);
    }) as [string, string, string];
    const tls = [`--tls-certificate-file=${own}`, `--tls-key-file=${ownKey}`, `--tls-node-ca-file=${ca}`];
    const links = [`certificate-file=${own}`, `key-file=${ownKey}`, `ca-file=${ca}`].map(
      (flag) => `--cluster-link-${flag}`,
    );
    const port = await freePorts(6);
    const first = await startTestNode({
      flags: ['--host=::1', `--port=${port}`, ...tls, ...links],
    });
    expect(first.node.addresses.links).toBe(`[::1]:${port + 2}`);
    const joining = ['--node-id=2', `--cluster-join=${first.node.addresses.links}`];
    const second = startTestNode({ flags: ['--host=[::1]', `--port=${port + 3}`, ...joining, ...tls, ...links] });
    const operator = clientOf({ address: `[::1]:${port}`, tls: { caFile: ca } });
    await expect.poll(async () => (await operator.cluster.membership()).pending).toHaveLength(1);
    await operator.cluster.addNode(2);
    await second;

    for (const address of [`[::1]:${port}`, `[::1]:${port + 3}`]) {
      const client = clientOf({ address, tls: { caFile: ca } });
      await expect.poll(async () => (await client.cluster.membership()).members).toHaveLength(2);
      await client.streams.create('app', { ifNotExists: true });
      await client.append('app', [address]);
      await expect.poll(async () => (await readStream(client, 'app')).values.map(String)).toContain(address);
    }
  });
});

test('a node on :: starts where the kernel has no IPv6', async () => {
  // It refuses IPv6 as such a kernel does, and keeps on loopback what would listen everywhere.
  const listen = Reflect.get(Server.prototype, 'listen') as (this: Server, ...args: unknown[]) => Server;
  const spy = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server, ...args: unknown[]) {
    const given = typeof args[0] === 'object' ? args[0] : { port: args[0], host: args[1] };
    const { host, port } = given as { host?: string; port: number };
    if (!host?.includes(':'))
      return listen.call(this, { host: '127.0.0.1', port }, ...args.filter((arg) => typeof arg === 'function'));
    process.nextTick(() => this.emit('error', new Error('listen EAFNOSUPPORT: address family not supported')));
    return this;
  });
  onTestFinished(() => spy.mockRestore());
  const open = '--security-allow-insecure-listen=grpc,http,links,api,kafka';
  const { node } = await startTestNode({
    flags: ['--host=::', '--http-host=::', '--api-enabled', '--kafka-enabled', open],
  });
  expect((await fetch(`http://127.0.0.1:${portOf(node.addresses.http)}/healthz`)).status).toBe(200);
  expect(await clientOf({ address: `127.0.0.1:${portOf(node.addresses.grpc)}` }).cluster.partitions()).not.toEqual([]);
});
