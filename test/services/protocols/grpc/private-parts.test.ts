/** What happens if grpc-js changes the private parts that docs/internals/workarounds.md lists. */
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { createServer, type TLSSocket } from 'node:tls';
import { Client, credentials } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { pingAfterGoaway, watchTransports } from '../../../../src/client/common/pings.js';
import { tlsCredentials } from '../../../../src/client/common/tls-credentials.js';
import {
  http2ServersOf,
  limitRequestBytes,
  transportOf,
} from '../../../../src/services/protocols/grpc/private-parts.js';
import { TestAuthority } from '../../../support/certificates.js';

const clientWith = (internalChannel: unknown): Client => ({ getChannel: () => ({ internalChannel }) }) as never;

test('a server does without them', () => {
  expect([...http2ServersOf({})]).toEqual([]);
  for (const call of [{}, { call: {} }, { call: { stream: {} } }]) expect(transportOf(call)).toBeUndefined();
  expect(() => limitRequestBytes({}, 1)).not.toThrow();
});

test.each([undefined, {}, { subchannelPool: {} }])('a client does without a pool of connections (%j)', (channel) => {
  expect(() => watchTransports(clientWith(channel), vi.fn())).not.toThrow();
});

test('a client passes unknown subchannels and connections on as they are', async () => {
  const subchannelPool = { getOrCreateSubchannel: (subchannel: object) => subchannel };
  const onTransport = vi.fn();
  watchTransports(clientWith({ subchannelPool }), onTransport);
  const transport = { session: {} };
  const connector = { connect: () => Promise.resolve(transport) };
  for (const subchannel of [{}, { connector: {} }, { connector }])
    expect(subchannelPool.getOrCreateSubchannel(subchannel)).toBe(subchannel);
  expect(await connector.connect()).toBe(transport);
  expect(onTransport).not.toHaveBeenCalled();
});

test('an open session is pinged in the public way', () => {
  const ping = vi.fn();
  const session = { closed: false, ping };
  pingAfterGoaway(session as never);
  session.ping();
  expect(ping.mock.contexts[0]).toBe(session);
});

test('an IP address is not sent as the server name', async () => {
  const authority = new TestAuthority();
  const { certificate: cert, key } = authority.issue('node', { hosts: ['127.0.0.1'] });
  const server = createServer({ cert, key }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const client = new Client(address, tlsCredentials(Buffer.from(authority.certificate)));
  onTestFinished(() => client.close());
  client.getChannel().getConnectivityState(true);
  const [socket] = (await once(server, 'secureConnection')) as [TLSSocket];
  onTestFinished(() => void socket.destroy());
  expect(socket).toHaveProperty('servername', false);
});

test('credentials without the private connector are used as they are', () => {
  const made = Object.freeze({});
  vi.spyOn(credentials, 'createSsl').mockReturnValueOnce(made as never);
  expect(tlsCredentials()).toBe(made);
});
