/** What becomes of calls when a server says GOAWAY, over real connections. */
import { once } from 'node:events';
import http2 from 'node:http2';
import type { AddressInfo } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { credentials, Metadata, ServerCredentials } from '@grpc/grpc-js';
import type { ChannelOptions, sendUnaryData, ServiceError } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeGrpcClient } from '../../../../src/client/common/channels.js';
import { errorOfCall } from '../../../../src/client/wire/status.js';
import { unaryCall } from '../../../../src/server/api/forwarding/unary-call.js';
import { GrpcServer } from '../../../../src/services/protocols/grpc/grpc-server.js';
import { destroyAndLinger } from '../../../core/transport/support/linger.js';
import { startProxy } from '../../../core/transport/support/proxy.js';
import type { Authenticator } from '../../../../src/server/auth/authenticator.js';
import { CallWindows } from '../../../../src/lib/async/call-windows.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { methods } from '../../../../src/lib/proto/methods.js';

const neverMs = 3_600_000;
const oftenMs = 10;
const answer = Buffer.from('stored');

/** A server whose appends wait until the test answers them. */
async function startServer(keepaliveMs = neverMs) {
  const waiting: sendUnaryData<Buffer>[] = [];
  const server = new GrpcServer({
    self: { clusterId: 'c1' },
    host: '127.0.0.1',
    port: 0,
    messageBytesMax: 1 << 24,
    maxConcurrentStreams: 4096,
    windows: new CallWindows(new ManualClock(), 0),
    keepaliveMs,
    keepaliveTimeoutMs: neverMs,
    credentials: ServerCredentials.createInsecure(),
    authenticator: { isOpen: true } as Authenticator,
    handlers: [
      { method: methods.Append, handle: (_: unknown, respond: sendUnaryData<Buffer>) => void waiting.push(respond) },
    ],
  });
  onTestFinished(() => server.stop());
  return { server, waiting, port: await server.run() };
}

/** The function appends, and resolves with the answer or with the error as users of the client see it. */
function appendsTo(port: number, options: ChannelOptions): (bytes?: number) => Promise<Buffer | Error> {
  const client = makeGrpcClient(`127.0.0.1:${port}`, credentials.createInsecure(), {
    'grpc.enable_retries': 0,
    ...options,
  });
  onTestFinished(() => client.close());
  return (bytes = 1) =>
    unaryCall(client, '/logboom.v1.StreamService/Append', Buffer.alloc(bytes), new Metadata(), {}).catch(
      (error: unknown) => errorOfCall(error as ServiceError),
    );
}

test.each([
  { who: 'client', clientMs: oftenMs, serverMs: neverMs },
  { who: 'server', clientMs: neverMs, serverMs: oftenMs },
])('a ping of the $who that falls due while a node drains cuts off no call', async ({ clientMs, serverMs }) => {
  const { server, waiting, port } = await startServer(serverMs);
  const outcome = appendsTo(port, { 'grpc.keepalive_time_ms': clientMs })();
  await expect.poll(() => waiting.length).toBe(1);
  void server.drain();
  await pause(30 * oftenMs);
  waiting[0]?.(null, answer);
  expect(await outcome).toEqual(answer);
});

test('a node that vanishes while it drains is still noticed', async () => {
  const { server, waiting, port } = await startServer();
  const proxy = await startProxy({ host: '127.0.0.1', port });
  const outcome = appendsTo(proxy.address.port, {
    'grpc.keepalive_time_ms': oftenMs,
    'grpc.keepalive_timeout_ms': 2000,
  })();
  await expect.poll(() => waiting.length).toBe(1);
  void server.drain();
  await pause(30 * oftenMs);
  proxy.hold(true);
  expect(await outcome).toMatchObject({ code: 'CONNECTION_LOST' });
});

test.each(['client', 'server'] as const)('a %s frees a connection whose peer never closes its side', async (side) => {
  const [connects, servers] = [vi.spyOn(http2, 'connect'), vi.spyOn(http2, 'createServer')];
  onTestFinished(() => void vi.restoreAllMocks());
  const { waiting, port } = await startServer();
  const accepted = once(servers.mock.results[0]!.value as http2.Http2Server, 'session');
  const proxy = await startProxy({ host: '127.0.0.1', port });
  void appendsTo(proxy.address.port, {})();
  await expect.poll(() => waiting.length).toBe(1);
  const session = (side === 'client' ? connects.mock.results[0]!.value : (await accepted)[0]) as http2.Http2Session;
  const onClose = vi.fn();
  proxy.hold(true);
  session.close(onClose);
  destroyAndLinger(session);
  await expect.poll(() => onClose).toHaveBeenCalled();
});

test('a closed client gives up a connection on which a call that has ended left a stuck write', async () => {
  // This is more than the kernel buffers for a connection.
  const bytes = 64 * 2 ** 20;
  const server = http2.createServer({ settings: { initialWindowSize: bytes } }).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  server.on('session', (session) => session.setLocalWindowSize(bytes));
  await once(server, 'listening');
  const proxy = await startProxy({ host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  const connects = vi.spyOn(http2, 'connect');
  onTestFinished(() => connects.mockRestore());
  const client = makeGrpcClient(`127.0.0.1:${proxy.address.port}`, credentials.createInsecure(), {
    'grpc.keepalive_time_ms': 1500,
    'grpc.keepalive_timeout_ms': oftenMs,
  });
  await new Promise((resolve) => client.waitForReady(Infinity, resolve));
  const session = connects.mock.results[0]!.value as http2.Http2Session;
  // After this round trip, the client knows the server's windows.
  await new Promise((resolve) => session.ping(resolve));
  proxy.hold(true);
  const call = unaryCall(client, '/stuck', Buffer.alloc(bytes), new Metadata(), { deadline: Date.now() + 500 });
  await expect(call).rejects.toThrow();

  client.close();
  await expect.poll(() => session.destroyed).toBe(true);
});

// Node 24 tells of it by failing the write, Node 20 by closing the stream.
test.each([1, 1 << 20])('a call of %i bytes that crosses the GOAWAY is known not to be carried out', async (bytes) => {
  const { server, waiting, port } = await startServer();
  const append = appendsTo(port, {});
  void append();
  await expect.poll(() => waiting.length).toBe(1);
  void server.drain();
  expect(await append(bytes)).toMatchObject({ code: 'UNREACHABLE' });
  expect(waiting).toHaveLength(1);
});

test.each(['close', 'destroy'] as const)('so is one whose connection ends before grpc-js knows: %s', async (end) => {
  const connects = vi.spyOn(http2, 'connect');
  onTestFinished(() => connects.mockRestore());
  const { waiting, port } = await startServer();
  const append = appendsTo(port, {});
  const begun = append();
  await expect.poll(() => waiting.length).toBe(1);
  (connects.mock.results[0]!.value as http2.ClientHttp2Session)[end]();
  expect(await append()).toMatchObject({ code: 'UNREACHABLE' });
  waiting[0]?.(null, answer);
  // Answered or cut off, for grpc-js drops a connection on which Node 20 begins no call; but it must not be sent again.
  const cutOff: unknown = expect.objectContaining({ code: 'CONNECTION_LOST' });
  expect(await begun).toBeOneOf(end === 'close' ? [answer, cutOff] : [cutOff]);
  expect(waiting).toHaveLength(1);
});

test.each([100, 1500])('1,500 calls that are cancelled, %i at a time, cut off no other call', async (atOnce) => {
  const { waiting, port } = await startServer();
  const client = makeGrpcClient(`127.0.0.1:${port}`, credentials.createInsecure(), {});
  onTestFinished(() => client.close());
  const append = (signal = new AbortController().signal): Promise<unknown> =>
    unaryCall(client, methods.Append.path, answer, new Metadata(), { signal }).catch((error: unknown) => error);
  const arrived = (count: number) => expect.poll(() => waiting.length, { interval: 5 }).toBe(count);
  const bystander = append();
  await arrived(1);
  for (let made = atOnce; made <= 1500; made += atOnce) {
    const callers = Array.from({ length: atOnce }, () => new AbortController());
    for (const { signal } of callers) void append(signal);
    await arrived(1 + made);
    for (const caller of callers) caller.abort();
  }
  const later = append();
  await arrived(1502);
  for (const index of [0, 1501]) waiting[index]?.(null, answer);
  expect(await Promise.all([bystander, later])).toEqual([answer, answer]);
});
