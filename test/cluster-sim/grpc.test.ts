/** gRPC over simulated connections: the clients and handlers of grpc-js as they are, on a network that loses, repeats and cuts. */
import { credentials, status as grpcStatus } from '@grpc/grpc-js';
import type { Client, handleServerStreamingCall, handleUnaryCall, ServiceError } from '@grpc/grpc-js';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { RandomStream } from '../../cluster-sim/engine/random.js';
import { World } from '../../cluster-sim/engine/world.js';
import { clientAddressOf } from '../../cluster-sim/network/addresses.js';
import { grpcClientsOf } from '../../cluster-sim/network/grpc.js';
import { SimulatedGrpcServer } from '../../cluster-sim/network/grpc-server.js';
import { fairWeather, Network } from '../../cluster-sim/network/network.js';
import { Sockets } from '../../cluster-sim/network/sockets.js';
import type { SocketEnd } from '../../cluster-sim/network/sockets.js';
import { NodeClock } from '../../cluster-sim/nodes/node-clock.js';
import { settleLater } from '../../cluster-sim/simulated-clock.js';
import { openAuthenticator } from '../../src/server/auth/authenticator.js';
import { methods } from '../../src/lib/proto/methods.js';

const server = 1;
const path = '/logboom.v1.StreamService/';
const asIs = (bytes: Buffer): Buffer => bytes;

let world: World;
let network: Network;
let sockets: Sockets;
let hasPower: boolean;
let client: Client;
let serverClock: NodeClock;
/** Messages that the server has sent on the stream of `Tail`. */
let tailed: number;

beforeEach(() => {
  world = new World();
  network = new Network(world, new RandomStream(1, 'network'), fairWeather);
  hasPower = true;
  sockets = new Sockets({ world, network, hasPower: (machine) => machine !== server || hasPower });
  const clock = new NodeClock(world, 0, 0);
  client = grpcClientsOf({ sockets, clock, endpoint: { machine: 100, inProcess: clock.inProcess } })(
    clientAddressOf(server),
    credentials.createInsecure(),
    { 'grpc.initial_reconnect_backoff_ms': 100 },
  );
  tailed = 0;
});
afterEach(() => client.close());

const echo: handleUnaryCall<Buffer, Buffer> = (call, callback) => callback(null, call.request);
const tail: handleServerStreamingCall<Buffer, Buffer> = (call) => {
  const send = (): void => {
    tailed += 1;
    call.write(Buffer.alloc(6000, tailed), () => !call.cancelled && tailed < 100 && send());
  };
  send();
};

function start(): SimulatedGrpcServer {
  serverClock = new NodeClock(world, 0, 0);
  const started = new SimulatedGrpcServer(
    {
      host: 'node-1',
      port: 7400,
      messageBytesMax: 1 << 20,
      maxConcurrentStreams: 100,
      keepaliveMs: 1000,
      keepaliveTimeoutMs: 1000,
      credentials: undefined as never,
      authenticator: openAuthenticator,
      handlers: [
        { method: methods.Read, handle: echo },
        { method: methods.Tail, handle: tail },
      ],
    },
    { sockets, clock: serverClock, endpoint: { machine: server, inProcess: serverClock.inProcess } },
  );
  void started.run();
  return started;
}

const ask = (text: string, deadlineMs = 5000): Promise<string> =>
  new Promise((resolve, reject) => {
    const deadline = 1_700_000_000_000 + world.nowMs + deadlineMs;
    client.makeUnaryRequest(`${path}Read`, asIs, asIs, Buffer.from(text), { deadline }, (error, answer) =>
      error ? reject(error) : resolve(String(answer)),
    );
  });

const within = <Result>(work: () => Promise<Result>): Promise<Result> => settleLater(world, work, 600_000);

it('answers each call once, also when the network loses, repeats and reorders what it carries', () =>
  within(async () => {
    network.weather = { ...fairWeather, loss: 0.2, duplicate: 0.2, reorder: 0.3, reorderMsMax: 50, replayOld: 0.2 };
    start();
    const texts = Array.from({ length: 200 }, (_, at) => `text ${at}`);
    expect(await Promise.all(texts.map((text) => ask(text, 60_000)))).toEqual(texts);
  }));

it('a call to where nobody listens was never sent, and one that is cut off says that it may have been', () =>
  within(async () => {
    await expect(ask('a')).rejects.toMatchObject({
      code: grpcStatus.UNAVAILABLE,
      details: expect.stringMatching(/No connection established.*ECONNREFUSED/) as string,
    });
    start();
    // Until there is a connection, calls are refused at once.
    await expect(ask('b')).rejects.toMatchObject({ code: grpcStatus.UNAVAILABLE });
    await world.sleep(1000);
    expect(await ask('b')).toBe('b');
    serverClock.pause();
    const lost = ask('c').catch((error: ServiceError) => error.details);
    await world.sleep(100);
    serverClock.endProcess();
    sockets.endProcess(server);
    expect(await lost).toBe('Connection dropped');
  }));

it('a machine without power says nothing: its calls end by their deadline, or when it does not answer pings', () =>
  within(async () => {
    start();
    expect(await ask('a')).toBe('a');
    hasPower = false;
    serverClock.endProcess();
    sockets.endProcess(server);
    await expect(ask('b')).rejects.toMatchObject({ code: grpcStatus.DEADLINE_EXCEEDED });
    const startedMs = world.nowMs;
    await expect(ask('c', 60_000)).rejects.toMatchObject({ details: 'Connection dropped' });
    expect(world.nowMs - startedMs).toBeLessThan(16_000);
  }));

it('what a machine without power leaves unanswered does not multiply on a network that repeats packets', () =>
  within(async () => {
    const endpoint = { machine: 101, inProcess: new NodeClock(world, 0, 0).inProcess };
    sockets.listen({ ...endpoint, machine: server }, () => {});
    const end = await new Promise<SocketEnd | undefined>((resolve) => sockets.connect(endpoint, server, resolve));
    hasPower = false;
    network.weather = { ...fairWeather, duplicate: 0.3, replayOld: 0.3 };
    const eventsBefore = world.pendingEvents;
    end!.send(10, 'a');
    sockets.connect(endpoint, server, () => {});
    await world.sleep(60_000);
    expect(world.pendingEvents - eventsBefore).toBe(2);
  }));

it('a server sends no further ahead than its reader has room for', () =>
  within(async () => {
    start();
    const call = client.makeServerStreamRequest(`${path}Tail`, asIs, asIs, Buffer.from('x'));
    call.on('error', () => {});
    await world.sleep(1000);
    const unread = tailed;
    expect(unread).toBeLessThan(10);
    let read = 0;
    for await (const message of call) {
      read += 1;
      expect((message as Buffer)[0]).toBe(read);
      if (read === 50) break;
    }
    expect(tailed).toBeGreaterThanOrEqual(50);
    await world.sleep(1000);
    expect(tailed).toBeLessThan(70);
  }));

it('who is asked to leave ends what is under way, and finds nobody listening afterwards', () =>
  within(async () => {
    const started = start();
    expect(await ask('a')).toBe('a');
    serverClock.pause();
    const last = ask('b');
    await world.sleep(10);
    serverClock.resume();
    await world.sleep(1);
    await started.drain();
    expect(await last).toBe('b');
    await expect(ask('c')).rejects.toMatchObject({ code: grpcStatus.UNAVAILABLE });
  }));
