/** The listener on real sockets, with handlers that a test holds and releases. */
import { expect, onTestFinished, test } from 'vitest';
import { openAuthenticator } from '../../../../src/server/auth/authenticator.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { loadConfiguration } from '../../../../src/server/config/index.js';
import { KafkaListener } from '../../../../src/services/protocols/kafka/server/kafka-listener.js';
import { apiVersions } from '../../../../src/services/protocols/kafka/server/messages.js';
import { handler } from '../../../../src/services/protocols/kafka/wire/handler.js';
import { bool, bytes, defineApi, int32 } from '../../../../src/services/protocols/kafka/wire/schema.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { TestSink } from '../../../support/tcp-listeners.js';
import { KafkaClient, readResponse, requestFrame } from './support/kafka-client.js';
import type { KafkaNode } from '../../../../src/services/protocols/kafka/server/kafka-listener.js';
import type { KafkaCall, KafkaParts } from '../../../../src/services/protocols/kafka/wire/handler.js';

const tables = {
  versions: [1, 2],
  request: { id: int32, startsNext: bool, bytes },
  response: { id: int32, bytes },
} as const;
const produce = defineApi({ key: 0, name: 'Produce', ...tables });
const fetch = defineApi({ key: 1, name: 'Fetch', ...tables });
const ofLevelSix = defineApi({ key: 69, name: 'ConsumerGroupDescribe', featureLevel: 6, ...tables });

interface Held {
  readonly id: number;
  readonly bytes: Buffer;
  readonly call: KafkaCall;
  readonly answer: (response?: { id?: number; bytes?: Buffer }) => void;
  readonly fail: (error: Error) => void;
}

async function start(...flags: string[]) {
  const { configuration } = loadConfiguration({ flags: ['--port=0', ...flags] });
  const [sink, clock, held] = [new TestSink(configuration.ingest), new ManualClock(), [] as Held[]];
  const cluster = { addresses: { own: '' }, featureLevel: 5 };
  const node = {
    configuration,
    sink,
    cluster,
    featureLevel: () => cluster.featureLevel,
    authenticator: openAuthenticator,
    environment: { clock, metrics: noMetrics },
  };
  const handlers = [produce, fetch, ofLevelSix].map((api) =>
    handler(api, (request, call) => {
      if (request.startsNext) call.startNext();
      return new Promise((answer, fail) => held.push({ ...request, call, answer, fail }));
    }),
  );
  const listener = new KafkaListener(node as unknown as KafkaParts & KafkaNode, () => handlers);
  onTestFinished(() => listener.stop());
  const address = await listener.run();
  const connect = (): Promise<KafkaClient> => KafkaClient.connect(address);
  const probe = await connect();
  return {
    listener,
    sink,
    clock,
    held,
    cluster,
    connect,
    /** Resolves when the listener has done what it can with the bytes sent so far. */
    settle: async (): Promise<void> => {
      for (let trip = 0; trip < 4; trip += 1) await probe.call(apiVersions, {});
    },
    request: async (index: number): Promise<Held> => {
      await expect.poll(() => held.length, { interval: 2 }).toBeGreaterThan(index);
      return held[index]!;
    },
  };
}

test('a request that released nodes lack is advertised only when the cluster has its feature level', async () => {
  const { connect, cluster } = await start();
  const client = await connect();
  const keys = async (): Promise<number[]> => (await client.call(apiVersions, {})).apiKeys.map(({ apiKey }) => apiKey);
  expect(await keys()).not.toContain(ofLevelSix.key);
  cluster.featureLevel = 6;
  expect(await keys()).toContain(ofLevelSix.key);
});

test('ApiVersions lists what is served, and answers a newer version in version 0', async () => {
  const client = await (await start()).connect();
  const { apiKeys } = await client.call(apiVersions, {});
  expect(apiKeys.map((range) => Object.values(range).join(' '))).toEqual([
    '0 1 2',
    '1 1 2',
    '17 0 1',
    '18 0 4',
    '36 0 2',
  ]);
  client.send(apiVersions, {}, 99);
  expect(readResponse(apiVersions, 0, await client.nextFrame())).toMatchObject({ errorCode: 35, apiKeys });
  expect(await client.call(apiVersions, {}, 0)).toMatchObject({ errorCode: 0, apiKeys });
});

test('a request waits for the one before it, unless that lets it start; answers keep their order', async () => {
  const { connect, held, request, settle } = await start();
  const client = await connect();
  const first = client.call(produce, { id: 1, startsNext: true });
  client.send(produce, { id: 2, startsNext: true });
  const others = [3, 4].map((id) => client.call(fetch, { id }));
  (await request(2)).answer({ id: 3 });
  await settle();
  expect(held.map(({ id }) => id)).toEqual([1, 2, 3]);
  expect(held[0]?.call).toMatchObject({ version: 2, clientId: 'test', host: '127.0.0.1' });
  held[1]?.answer(undefined);
  held[0]?.answer({ id: 1 });
  (await request(3)).answer({ id: 4 });
  expect(await Promise.all([first, ...others])).toMatchObject([{ id: 1 }, { id: 3 }, { id: 4 }]);
});

test('at most 64 requests of a connection are unanswered', async () => {
  const { connect, held, request, settle } = await start();
  const client = await connect();
  for (let id = 0; id < 70; id += 1) client.send(produce, { id, startsNext: true });
  await request(63);
  await settle();
  expect(held).toHaveLength(64);
  held[0]?.answer();
  await request(64);
});

test('a request may arrive byte by byte', async () => {
  const { connect, request, settle } = await start();
  const client = await connect();
  for (const byte of requestFrame(produce, { id: 5, bytes: Buffer.from('log') })) {
    client.socket.write(Buffer.of(byte));
    await settle();
  }
  expect(await request(0)).toMatchObject({ id: 5, bytes: Buffer.from('log') });
});

test('a client that leaves cancels its long poll, but not the records that it has sent', async () => {
  const { connect, request, settle, sink } = await start();
  const [consumer, producer] = [await connect(), await connect()];
  consumer.send(fetch, {});
  const poll = await request(0);
  consumer.socket.end();
  await consumer.closed;
  expect(poll.call.context.signal.aborted).toBe(true);

  for (const id of [1, 2]) producer.send(produce, { id });
  producer.socket.end();
  for (const index of [1, 2]) {
    const { call, answer } = await request(index);
    await settle();
    expect(call.context.signal.aborted).toBe(false);
    answer();
  }
  await producer.closed;
  expect([sink.refusals, sink.budget.used]).toEqual([[], 0]);
});

test.each([
  ['GET / HTTP/1.1\r\n', 'the client speaks HTTP or gRPC'],
  ['PRI * HTTP/2.0\r\n', 'the client speaks HTTP or gRPC'],
  [Buffer.from('1603010200010001fc', 'hex'), 'uses TLS and the listener does not'],
  [Buffer.from('001000010000', 'hex'), 'has 1048577 bytes, and ingest.bodyBytes is 1048576'],
  [Buffer.from('ffffffff0001', 'hex'), 'the limit of a request without records is 8388608'],
  [Buffer.alloc(6), 'cannot read a request header'],
  [
    Buffer.from('0000000b0001000100000000ffff00', 'hex'),
    'cannot read Fetch version 1: the field at byte 10 is cut short',
  ],
  [requestFrame(fetch, {}, { version: 3 }), 'Fetch is supported in versions 1 to 2, not 3'],
  [requestFrame({ ...fetch, key: 68 }, {}), 'the Kafka API with key 68 is not supported'],
])('bad request %# costs only its connection', async (sent, cause) => {
  const { connect, sink, settle } = await start('--ingest-body-bytes=1MiB');
  const client = await connect();
  client.socket.write(sent);
  await client.closed;
  await settle();
  expect(sink.refusals).toEqual([expect.stringContaining(cause)]);
  expect(sink.refusals[0]).toContain('127.0.0.1');
  expect(sink.budget.used).toBe(0);
});

test('a handler that throws costs the connection, after the answers before it', async () => {
  const { connect, request, held, sink } = await start();
  const client = await connect();
  const calls = Promise.allSettled([1, 2].map((id) => client.call(produce, { id, startsNext: true })));
  (await request(1)).fail(new Error('a bug'));
  held[0]?.answer({ id: 1 });
  expect(await calls).toMatchObject([{ value: { id: 1 } }, { status: 'rejected' }]);
  await expect.poll(() => sink.refusals).toEqual([expect.stringContaining('a bug')]);
});

test('produces wait for memory, and small requests do not', async () => {
  const { connect, held, request, settle, sink } = await start('--ingest-in-flight-bytes=4MiB');
  const [one, other, consumer] = [await connect(), await connect(), await connect()];
  const large = Buffer.alloc(4 * 2 ** 20 - 1000, 'log');
  one.send(produce, { id: 1, bytes: large });
  expect((await request(0)).bytes.equals(large)).toBe(true);
  other.send(produce, { id: 2, bytes: Buffer.alloc(2000) });
  await expect.poll(() => sink.isMemoryAwaited).toBe(true);
  consumer.send(fetch, { id: 3 });
  await request(1);
  await settle();
  expect(held.map(({ id }) => id)).toEqual([1, 3]);
  held[0]?.answer();
  (await request(2)).answer();
  await expect.poll(() => sink.budget.used).toBe(0);
});

test('large requests without records wait for memory of their own, and keep none from producers', async () => {
  const { connect, clock, held, request, settle, sink } = await start('--ingest-in-flight-bytes=4MiB');
  const large = Buffer.alloc(8 * 2 ** 20 - 1000);
  for (let id = 0; id < 4; id += 1) {
    (await connect()).send(fetch, { id, bytes: large });
    await settle();
    expect(sink.budget.used).toBe(0);
    await request(id);
  }
  (await connect()).send(fetch, { id: 4, bytes: large.subarray(0, 70_000) });
  await settle();
  (await connect()).send(produce, { id: 5 });
  await request(4);
  expect(held.map(({ id }) => id)).toEqual([0, 1, 2, 3, 5]);

  // One may be finished beyond the budget, and the next gives up.
  await clock.advance(50);
  await request(5);
  const late = await connect();
  late.send(fetch, { id: 6, bytes: large.subarray(0, 70_000) });
  await settle();
  await clock.advance(20_000);
  await late.closed;
  expect(sink.refusals).toEqual([expect.stringContaining('QUEUE_FULL')]);
});

test('a client that stalls in a request holds little memory, and loses its connection; an idle one does not', async () => {
  const { connect, clock, settle, sink } = await start();
  const client = await connect();
  client.socket.write(Buffer.from('020000000000', 'hex'));
  await expect.poll(() => sink.budget.used).toBe(2 ** 20 + 2);
  await clock.advance(60_000);
  await client.closed;
  await settle();
  expect([sink.refusals, sink.budget.used]).toEqual([[expect.stringContaining('ingest.receiveTimeoutMs')], 0]);
});

test('a client that does not read its answer loses its connection, and the answer is released', async () => {
  const { connect, clock, request, settle, sink } = await start();
  const client = await connect();
  client.socket.pause();
  client.send(fetch, {});
  const { call, answer } = await request(0);
  let releases = 0;
  call.afterSent(() => (releases += 1));
  answer({ bytes: Buffer.alloc(64 * 2 ** 20) });
  await settle();
  expect(releases).toBe(0);
  await clock.advance(60_000);
  await expect.poll(() => [releases, sink.refusals]).toEqual([1, [expect.stringContaining('did not read an answer')]]);
});

test('connections beyond the limit are refused', async () => {
  const { connect, sink } = await start('--ingest-connections=1');
  await (
    await connect()
  ).closed;
  expect(sink.refusals).toEqual([expect.stringContaining('ingest.connections (1)')]);
});

test('draining answers what has begun, and withdraws the address', async () => {
  const { connect, listener, request, cluster, sink } = await start();
  const [busy, idle] = [await connect(), await connect()];
  const answered = busy.call(fetch, {});
  const { answer } = await request(0);
  expect(cluster.addresses.own).toMatch(/^127\.0\.0\.1:\d+$/);
  const drained = listener.drain();
  await idle.closed;
  answer({ id: 1 });
  expect(await answered).toMatchObject({ id: 1 });
  await Promise.all([drained, busy.closed]);
  expect([cluster.addresses.own, sink.refusals]).toEqual(['', []]);
});
