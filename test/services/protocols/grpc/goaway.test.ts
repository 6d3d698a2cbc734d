/** What becomes of calls when a server says GOAWAY, over real connections. */
import http2 from 'node:http2';
import { setTimeout as pause } from 'node:timers/promises';
import { credentials, Metadata, ServerCredentials } from '@grpc/grpc-js';
import type { ChannelOptions, sendUnaryData, ServiceError } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeGrpcClient } from '../../../../src/client/common/channels.js';
import { errorOfCall } from '../../../../src/client/wire/status.js';
import { unaryCall } from '../../../../src/server/api/forwarding/remote-calls.js';
import { GrpcServer } from '../../../../src/services/protocols/grpc/grpc-server.js';
import { startProxy } from '../../../core/transport/support/proxy.js';
import type { Authenticator } from '../../../../src/server/auth/authenticator.js';
import { methods } from '../../../../src/lib/proto/methods.js';

const neverMs = 3_600_000;
const oftenMs = 10;
const answer = Buffer.from('stored');

/** A server whose appends wait until the test answers them. */
async function startServer(keepaliveMs = neverMs) {
  const waiting: sendUnaryData<Buffer>[] = [];
  const server = new GrpcServer({
    host: '127.0.0.1',
    port: 0,
    messageBytesMax: 1 << 24,
    maxConcurrentStreams: 4096,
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
