/** WebSockets pass the same checks as other requests, and other offers to upgrade are ignored. */
import { once } from 'node:events';
import { createServer, request, type IncomingMessage } from 'node:http';
import { connect, type AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { WebSocket, type ClientOptions } from 'ws';
import { openAuthenticator } from '../../../../src/server/auth/authenticator.js';
import { orAborted } from '../../../../src/lib/async/abort.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import type { Exchange } from '../../../../src/services/protocols/http/server/exchange.js';
import {
  HttpServer,
  upgradeOptions,
  type HttpServerParts,
} from '../../../../src/services/protocols/http/server/http-server.js';
import { requireWebSocket, SendingSocket } from '../../../../src/services/protocols/http/server/web-socket.js';
import { seededRandom } from '../../../core/state-store/support.js';
import { TestAuthority } from '../../../support/certificates.js';
import { ManualClock } from '../../../support/manual-clock.js';

async function greet(exchange: Exchange): Promise<void> {
  const socket = await SendingSocket.accept(exchange);
  await socket.send('hello');
}

async function start(serve: (exchange: Exchange) => Promise<void> = greet, parts: Partial<HttpServerParts> = {}) {
  const server = new HttpServer({
    environment: { clock: new ManualClock(), logger: noLogger, random: seededRandom(1) },
    ...{ host: '127.0.0.1', port: 0, tls: undefined, allowedHosts: [], defaultTopic: 'logs', keepAliveMs: 620_000 },
    ...{ connectionsMax: 100, bodyBytesMax: 1000, receiveTimeoutMs: 60_000 },
    authenticator: openAuthenticator,
    routes: [
      { method: 'GET', path: '/live', isWebSocket: true, handle: (each) => (requireWebSocket(each), serve(each)) },
      { method: 'GET', path: '/plain', handle: (each) => each.json(200, 'plain') },
      { method: 'POST', path: '/echo', handle: async (each) => each.json(200, String(await each.readBody())) },
    ],
    onRefused: () => {},
    reserve: () => Promise.resolve(() => {}),
    tryReserve: () => undefined,
    isMemoryAwaited: () => false,
    ...parts,
  });
  const port = await server.run();
  onTestFinished(() => server.stop());
  const open = (options: ClientOptions = {}, path = '/live'): WebSocket =>
    new WebSocket(`${parts.tls ? 'wss' : 'ws'}://127.0.0.1:${port}${path}`, options).on('error', () => {});
  return { server, port, open };
}

/** The first message, or the status of the refusal. */
const outcomeOf = (socket: WebSocket): Promise<string | number | undefined> =>
  new Promise((resolve) => {
    socket.once('message', (data: Buffer) => resolve(String(data)));
    socket.once('unexpected-response', (_, response) => resolve(response.resume().statusCode));
  });

it('keeps out pages of other origins, rebound names, and connections beyond the limit', async () => {
  const { open, port } = await start(greet, { connectionsMax: 2 });
  const first = open({ origin: `http://127.0.0.1:${port}` });
  expect(await outcomeOf(first)).toBe('hello');
  for (const options of [{ origin: 'https://other.example' }, { headers: { host: 'rebound.example' } }])
    await expect.poll(() => outcomeOf(open(options))).toBe(403);
  await expect.poll(() => outcomeOf(open())).toBe('hello');
  expect(await outcomeOf(open())).toBe(429);
  first.close();
  await expect.poll(() => outcomeOf(open())).toBe('hello');
});

it('has the certificate of the listener', async () => {
  const authority = new TestAuthority();
  const { certificate: cert, key } = authority.issue('node', { hosts: ['127.0.0.1'] });
  const { open } = await start(greet, { tls: { cert, key } });
  expect(await outcomeOf(open({ ca: authority.certificate }))).toBe('hello');
  expect(await outcomeOf(open({ ca: authority.certificate, origin: 'https://other.example' }))).toBe(403);
});

it('answers other offers to upgrade as plain requests, with their bodies', async () => {
  const { open, port } = await start();
  const headers = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': '' };
  const posted = request(`http://127.0.0.1:${port}/echo`, { method: 'POST', headers, agent: false }).end('records');
  const [response] = (await once(posted, 'response')) as [IncomingMessage];
  expect(await text(response)).toBe('"records"\n');
  expect(await outcomeOf(open({}, '/plain'))).toBe(200);
  expect(await outcomeOf(open({}, '/none'))).toBe(404);
  expect((await fetch(`http://127.0.0.1:${port}/live`)).status).toBe(426);
});

it('does so without the request class, where Node has the public callback', async ({ skip }) => {
  const server = createServer({ ...upgradeOptions(() => false), IncomingMessage: undefined });
  skip(!('shouldUpgradeCallback' in server), 'this version of Node.js has no such callback');
  server.on('request', (asked, response) => asked.pipe(response)).on('upgrade', (_, socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const headers = { connection: 'Upgrade', upgrade: 'h2c' };
  const posted = request(url, { method: 'POST', headers, agent: false }).end('records');
  const [response] = (await once(posted, 'response')) as [IncomingMessage];
  expect(await text(response)).toBe('records');
});

it('outlives a faulty handshake, and one that is pipelined', async () => {
  const { open, port, server } = await start();
  const upgrade = 'GET /live HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n';
  const answerTo = (sent: string): Promise<string> => {
    const socket = connect(port, '127.0.0.1');
    socket.write(sent);
    return text(socket).catch(() => '');
  };
  expect(await answerTo(upgrade)).toMatch(/^HTTP\/1.1 400/);
  expect(await answerTo(`POST /echo HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n${upgrade}`)).not.toContain('101');
  expect(await outcomeOf(open())).toBe('hello');
  await server.drain();
});

it('tells the route of a caller that leaves before the handshake is answered', async () => {
  const waiting: AbortSignal[] = [];
  const { open } = await start(({ signal }) => (waiting.push(signal), orAborted(new Promise(() => {}), signal)));
  const socket = open();
  await expect.poll(() => waiting.length).toBe(1);
  socket.terminate();
  await expect.poll(() => waiting[0]?.aborted).toBe(true);
});

it('holds the sender back while the caller reads nothing, and drains all the same', async () => {
  let sent = 0;
  const { open, server } = await start(async (exchange) => {
    const socket = await SendingSocket.accept(exchange);
    for (; ; sent++) await socket.send(Buffer.alloc(2 ** 20, 'x'));
  });
  const socket = open();
  await once(socket, 'open');
  socket.pause();
  let before = -1;
  await expect.poll(() => before === (before = sent)).toBe(true);
  expect(sent).toBeLessThan(64);
  await server.drain();
  socket.resume();
  expect((await once(socket, 'close'))[0]).toBe(1006);
});

it('answers pings, and closes with as much of an error as fits', async () => {
  let accepted: SendingSocket | undefined;
  const { open } = await start(async (exchange) => void (accepted = await SendingSocket.accept(exchange)));
  const socket = open();
  await once(socket, 'open');
  socket.ping('there?');
  expect(String((await once(socket, 'pong'))[0])).toBe('there?');
  accepted?.fail(new LogboomError('TOKEN_EXPIRED', '日'.repeat(100)));
  expect((await once(socket, 'close')).map(String)).toEqual(['1011', `TOKEN_EXPIRED: ${'日'.repeat(36)}`]);
});

it('cuts off a caller that sends frames without end', async () => {
  const { open } = await start();
  const socket = open();
  await once(socket, 'open');
  for (let count = 0; count < 1000; count++) socket.ping('x'.repeat(100));
  expect((await once(socket, 'close'))[0]).toBe(1006);
});
