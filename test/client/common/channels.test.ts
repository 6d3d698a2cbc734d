import { EventEmitter, once } from 'node:events';
import { createServer as createTcpServer, type AddressInfo, type Server as TcpServer, type Socket } from 'node:net';
import { setTimeout as pause } from 'node:timers/promises';
import { afterEach, expect, test } from 'vitest';
import { credentials, Metadata, Server, ServerCredentials, type Client } from '@grpc/grpc-js';
import { Channels } from '../../../src/client/common/channels.js';
import { neverSent } from '../../../src/client/common/never-sent.js';
import { nodePorts } from '../../../src/client/common/ports.js';
import { freePorts } from '../../integration/support/free-ports.js';
import { patienceMs } from '../../support/patience.js';
import { rounds } from '../../support/rounds.js';

const passThrough = (bytes: Buffer): Buffer => bytes;
const method = {
  path: '/test/Echo',
  requestStream: false,
  responseStream: false,
  requestSerialize: passThrough,
  requestDeserialize: passThrough,
  responseSerialize: passThrough,
  responseDeserialize: passThrough,
} as const;

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});

function echo(client: Client): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const options = { deadline: Date.now() + 2000 };
    client.makeUnaryRequest(
      method.path,
      passThrough,
      passThrough,
      Buffer.from('x'),
      new Metadata(),
      options,
      (error, value) => (error ? reject(error) : resolve(value as Buffer)),
    );
  });
}

/** Accepts connections and says nothing, as a node does that is killed at that moment. */
async function listenSilently(port: number, onConnection: (socket: Socket) => void): Promise<TcpServer> {
  const server = createTcpServer(onConnection);
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  return server;
}

async function serve(address: string): Promise<void> {
  const server = new Server();
  server.addService(
    { Echo: method },
    { Echo: (call: { request: Buffer }, answer: (e: null, b: Buffer) => void) => answer(null, call.request) },
  );
  await new Promise<void>((resolve, reject) =>
    server.bindAsync(address, ServerCredentials.createInsecure(), (error) => (error ? reject(error) : resolve())),
  );
  cleanups.push(() => server.forceShutdown());
}

test('calls that last share a connection up to a number, and leave the first one room for others', () => {
  const channels = new Channels({}, () => credentials.createInsecure(), {
    ...nodePorts,
    clock: { ...nodePorts.clock, monotonicMs: () => 0 },
  });
  cleanups.push(() => channels.close());
  const made: { readonly client: Client; readonly call: EventEmitter }[] = [];
  const make = (client: Client): EventEmitter => {
    const call = new EventEmitter();
    made.push({ client, call });
    return call;
  };
  for (let count = 0; count < 2500; count += 1) channels.lasting('127.0.0.1:1', make);
  const clients = [...new Set(made.map(({ client }) => client))];
  expect(clients).toHaveLength(3);
  expect(clients[0]).toBe(channels.to('127.0.0.1:1'));
  made[5]?.call.emit('status', {});
  channels.lasting('127.0.0.1:1', make);
  expect(made.at(-1)?.client).toBe(clients[0]);
});

test('a call without a deadline does not wait for ever for a peer that accepts its connection and says nothing', async () => {
  const silent = await listenSilently(0, (socket) => cleanups.push(() => socket.destroy()));
  const timers: (() => void)[] = [];
  const setTimer = (_delayMs: number, callback: () => void) => {
    timers.push(callback);
    return { cancel: () => {} };
  };
  const channels = new Channels({}, () => credentials.createInsecure(), {
    ...nodePorts,
    clock: { monotonicMs: () => 0, setTimer },
  });
  cleanups.push(
    () => channels.close(),
    () => silent.close(),
  );
  const call = channels.lasting(`127.0.0.1:${(silent.address() as AddressInfo).port}`, (client) =>
    client.makeServerStreamRequest(method.path, passThrough, passThrough, Buffer.from('x')),
  );
  await once(silent, 'connection');

  for (const fire of timers) fire();

  expect(String(await once(call, 'error'))).toMatch(neverSent);
});

test('a peer that vanished while it was being connected to is reached again when it is back', async () => {
  const port = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const options = { 'grpc.initial_reconnect_backoff_ms': 50, 'grpc.max_reconnect_backoff_ms': 100 };
  const channels = new Channels(options, () => credentials.createInsecure(), nodePorts);
  cleanups.push(() => channels.close());
  await expect(echo(channels.to(address))).rejects.toMatchObject({ code: 14 });

  const sockets: Socket[] = [];
  const silent = await listenSilently(port, (socket) => {
    socket.on('error', () => {});
    sockets.push(socket);
  });
  cleanups.push(() => sockets.forEach((socket) => socket.destroy()));
  while (sockets.length === 0) await pause(10);
  // No more connections, but the one that was accepted stays open and silent.
  silent.close();
  await serve(address);

  const startedMs = performance.now();
  for (;;) {
    try {
      expect((await echo(channels.to(address))).toString()).toBe('x');
      return;
    } catch (error) {
      if (performance.now() - startedMs > rounds(patienceMs, 10_000)) throw error;
      await pause(50);
    }
  }
});
