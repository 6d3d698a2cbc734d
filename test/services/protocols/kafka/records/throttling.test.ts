/** One connection under a rate limit: on a clock that the test moves, and then against a node. */
import { expect, test } from 'vitest';
import { produceApi } from '../../../../../src/services/protocols/kafka/records/messages.js';
import { Throttling } from '../../../../../src/services/protocols/kafka/records/throttling.js';
import { apiVersions } from '../../../../../src/services/protocols/kafka/server/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import { ManualClock } from '../../../../support/manual-clock.js';
import { encodeBatch, recordOf } from '../support/batches.js';
import { startKafkaNode } from '../support/kafka-node.js';
import { produce, produceRequest, textBatch } from '../support/record-calls.js';
import type { KafkaCall, KafkaParts } from '../../../../../src/services/protocols/kafka/wire/handler.js';

interface Sent {
  readonly topic?: string;
  readonly timestamp?: number;
  /** What the leader says if the batch is stored. */
  readonly throttleMs?: number;
  readonly hasNext?: boolean;
  readonly acks?: number;
  readonly version?: number;
  readonly software?: string;
  readonly timeoutMs?: number;
}

function connection() {
  const clock = new ManualClock();
  const { signal } = new AbortController();
  let lift = (): void => {};
  const lifted = new Promise<void>((resolve) => (lift = resolve));
  const sink = { isMemoryAwaited: false, waitForRateLimit: () => lifted };
  const throttling = new Throttling({ environment: { clock }, sink, draining: signal } as unknown as KafkaParts);
  const timed = async <Value>(work: Promise<Value>): Promise<[Value, number]> => {
    const startedMs = clock.nowMs;
    let isDone = false;
    void work.finally(() => (isDone = true));
    await clock.advance(0);
    while (!isDone) await clock.advance(50);
    return [await work, clock.nowMs - startedMs];
  };
  const send = async (sent: Sent = {}) => {
    const {
      topic = 'slow',
      timestamp = 1,
      throttleMs,
      hasNext = true,
      acks = -1,
      version = 9,
      software = 'librdkafka',
      timeoutMs = 30_000,
    } = sent;
    const batch = { topic, index: 0, records: encodeBatch([recordOf('', { timestamp: BigInt(timestamp) })]) };
    const request = { acks, timeoutMs, batches: [batch] };
    let pauses: (Promise<unknown> | undefined)[] = [];
    const throttle: KafkaCall['throttle'] = (...given) => void (pauses = given);
    const call = { version, software, hasNext: () => hasNext, throttle, context: { signal } } as KafkaCall;
    const isUnlimited = throttling.isUnlimited(request);
    const [refused, heldMs] = await timed(throttling.admit(request, call));
    const isStored = refused.size === 0;
    const told = throttling.settle(request, call, new Map(isStored ? [[batch, throttleMs]] : []));
    const [, delayMs] = await timed(Promise.resolve(pauses[1]));
    const [, mutedMs] = await timed(Promise.resolve(pauses[0]));
    return { isUnlimited, isStored, heldMs, told, delayMs, mutedMs };
  };
  return { clock, sink, send, lift };
}

test('held batches delay a request by five seconds in all, and no batch overtakes a refused one', async () => {
  const { clock, send } = connection();
  const batch = (timestamp: number) => send({ timestamp, throttleMs: 2000 });
  expect(await batch(1)).toMatchObject({ isStored: true, heldMs: 0, told: 2000, delayMs: 0 });
  for (const timestamp of [2, 3]) expect(await batch(timestamp)).toMatchObject({ isStored: true, heldMs: 2000 });
  expect(await batch(4)).toMatchObject({ isStored: false, heldMs: 1000, told: 1000 });
  // This is another batch of the same millisecond, because no retry comes so soon.
  expect(await batch(4)).toMatchObject({ isStored: false, heldMs: 0 });
  for (const timestamp of [5, 6, 7]) {
    await clock.advance(600);
    expect(await batch(timestamp)).toMatchObject({ isStored: false, heldMs: 0, told: 1000 });
  }
  expect(await batch(4)).toMatchObject({ isStored: true, heldMs: 0 });
  expect(await batch(5)).toMatchObject({ isStored: true, heldMs: 2000 });
});

test('a client that waits for the throttle time is not refused again, whatever its retry looks like', async () => {
  const { clock, send } = connection();
  await send({ throttleMs: 5200 });
  const { isStored, told } = await send({ timestamp: 2 });
  await clock.advance(told);
  expect([isStored, await send({ timestamp: 9 })]).toMatchObject([false, { isStored: true, heldMs: 0 }]);
});

test('a client that sends one request at a time waits for each, and for its first response', async () => {
  const { send } = connection();
  const batch = (timestamp: number) => send({ timestamp, throttleMs: 4000, hasNext: false });
  expect(await batch(1)).toMatchObject({ isStored: true, delayMs: 4000 });
  expect(await batch(2)).toMatchObject({ isStored: true, heldMs: 0, delayMs: 0 });
  for (const timestamp of [3, 4, 5]) expect(await batch(timestamp)).toMatchObject({ isStored: true, heldMs: 4000 });
});

test("a debt hardly delays the connection's other topics, and none that wait for memory", async () => {
  const { clock, sink, send } = connection();
  expect(await send({ topic: 'free' })).toMatchObject({ isUnlimited: false });
  await send({ throttleMs: 1_000_000 });
  expect(await send({ topic: 'free' })).toMatchObject({ isUnlimited: true, isStored: true, heldMs: 0, told: 0 });
  expect(await send({ timestamp: 2 })).toMatchObject({ isUnlimited: false, isStored: false, heldMs: 250 });
  expect(await send({ topic: 'free' })).toMatchObject({ isStored: true, heldMs: 0, told: 0 });
  await clock.advance(60_000);
  expect(await send({ timestamp: 2, timeoutMs: 3000 })).toMatchObject({ isStored: false, heldMs: 1500 });
  await clock.advance(100);
  sink.isMemoryAwaited = true;
  expect(await send({ timestamp: 2 })).toMatchObject({ isStored: false, heldMs: 0 });
});

test('a change of the limit ends the debt', async () => {
  const { clock, send, lift } = connection();
  await send({ throttleMs: 1_000_000 });
  clock.setTimer(1000, lift);
  const { isStored, heldMs } = await send({ timestamp: 2 });
  expect([isStored, heldMs <= 1050]).toEqual([true, true]);
});

test.each([
  [{ acks: 0 }, [0, 0, 0], [0, 20_000, 0]],
  [{ version: 5 }, [10_000, 10_000, 10_000], [10_000, 10_000, 10_000]],
  [{ software: '' }, [10_000, 0, 0], [10_000, 20_000, 20_000]],
])('a client that would lose a refused batch is not read instead: %j', async (client, delaysMs, mutesMs) => {
  const { send } = connection();
  for (const [timestamp, delayMs] of delaysMs.entries()) {
    const outcome = await send({ ...client, timestamp, throttleMs: 20_000 });
    expect(outcome).toMatchObject({ isStored: true, delayMs, mutedMs: mutesMs[timestamp] });
  }
});

test('other topics pass a debt, with acks=0 too, and a debt beyond the credit still throttles', async () => {
  const { node, connect } = await startKafkaNode(['--ingest-body-bytes=1MiB']);
  await node.api.call('CreateTopic', { name: 'slow', config: { rateLimit: 100 } }, {});
  await node.api.call('CreateTopic', { name: 'free' }, {});
  const [small, large] = [textBatch(['a']), textBatch(['x'.repeat(800_000)])];

  const named = await connect();
  await named.call(apiVersions, { clientSoftwareName: 'librdkafka', clientSoftwareVersion: '2.0.2' });
  await produce(named, 'free', small);
  const answers = await Promise.all([
    produce(named, 'slow', large),
    produce(named, 'slow', small),
    produce(named, 'free', small),
  ]);
  expect(answers.map(({ errorCode }) => errorCode)).toEqual([0, ErrorCode.notLeaderOrFollower, 0]);

  for (const baseOffset of [2, 3]) {
    const unanswered = await connect();
    unanswered.send(produceApi, { ...produceRequest('slow', large), acks: 0 });
    expect(await produce(unanswered, 'free', small)).toMatchObject({ errorCode: 0, baseOffset });
  }

  const late = await connect();
  const { throttleTimeMs, responses } = await late.call(produceApi, {
    ...produceRequest('slow', small),
    timeoutMs: 1000,
  });
  expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(ErrorCode.notLeaderOrFollower);
  expect(throttleTimeMs).toBeGreaterThan(20_000_000);
});
