// The sink sends to a real node, and the test loses or refuses its appends on the way.
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { noLogger } from '../../../src/lib/base/ports/logger.js';
import { noMetrics } from '../../../src/lib/base/ports/metrics.js';
import { nodeEnvironmentParts } from '../../../src/lib/platform/node-environment.js';
import type { Api } from '../../../src/server/api/api.js';
import type { OwnAppend } from '../../../src/server/api/streams/appends.js';
import { openAuthenticator } from '../../../src/server/auth/authenticator.js';
import { ClusterView } from '../../../src/server/cluster/common/cluster-view.js';
import { decodeTask } from '../../../src/services/ingest/decode-task.js';
import type { Format } from '../../../src/services/ingest/format.js';
import { Sink, type IngestRequest, type SinkParts } from '../../../src/services/ingest/sink.js';
import { testLimits, throughApi } from '../../support/ingest.js';
import { startTestNode } from '../../support/test-node.js';
import { append } from '../alerts/support.js';
import { callsOf } from '../groups/support.js';

/** A word is its own key. */
const words: Format = {
  name: 'words',
  decode(body, out) {
    for (const word of body.toString().split(' ')) {
      out.begin();
      out.text(word);
      out.end(undefined, word);
    }
  },
};

const lost = new LogboomError('LEADERSHIP_LOST', 'the answer is lost');
const expired = new LogboomError('LEADERSHIP_LOST', 'expired', { facts: { outcome: 'unknown', receipt: 'expired' } });
const holder = { context: {} };
const letters = [...'abcdefghijkl'];

type Way = (store: () => Promise<unknown>, request: OwnAppend, authorization?: string) => Promise<unknown>;

const losingAnswer: Way = (store) => store().then(() => Promise.reject(lost));
const refusing =
  (error: LogboomError): Way =>
  () =>
    Promise.reject(error);
/** The first appends take these ways, and the others arrive. */
const inTurn =
  (...ways: Way[]): Way =>
  (store, ...rest) =>
    ways.shift()?.(store, ...rest) ?? store();

async function world(way: Way, more: Partial<SinkParts> = {}, shards = 1) {
  const { node } = await startTestNode();
  const { api } = node;
  await api.call('CreateTopic', { name: 't', shards }, {});
  const client = new LogboomClient({ addresses: [node.addresses.grpc] });
  const call = (name: 'Append', request: OwnAppend, context: { authorization?: string }) => {
    const store = () => api.call(name, request, {});
    return name === 'Append' ? way(store, request, context.authorization) : store();
  };
  const warn = vi.fn();
  const task = decodeTask([words]);
  const sink = new Sink({
    environment: { ...nodeEnvironmentParts, logger: { ...noLogger, warn }, metrics: noMetrics },
    ...throughApi({ call } as unknown as Api),
    authenticator: openAuthenticator,
    workers: { run: async (_task, input) => (await task.run(input as never)) as never },
    workerThreads: 1,
    featureLevel: () => 6,
    limits: testLimits,
    inFlightBytes: 1000,
    waitMs: 30_000,
    ...more,
  });
  onTestFinished(async () => {
    sink.stop();
    await client.close();
  });
  const write = (text: string, request: Partial<IngestRequest<undefined>> = {}) =>
    sink.write(
      { protocol: 'test', topic: 't', format: words, options: undefined, body: Buffer.from(text), ...request },
      request.holder?.context ?? {},
    );
  const stored = async (): Promise<string[]> => {
    const texts: string[] = [];
    for await (const { text } of client.readTopic('t')) texts.push(text);
    return texts.sort();
  };
  const warnedOfCopies = () => warn.mock.calls.some(([message]) => String(message).includes('stored twice'));
  return { api, write, stored, warnedOfCopies };
}

test('concurrent writes whose answers are lost are stored once, also when a first attempt arrives last', async () => {
  const late: (() => Promise<unknown>)[] = [];
  const way: Way = (store, request) => {
    if (request.id?.isRetry) return store();
    late.push(store);
    return request.id!.number % 2 === 0 ? Promise.reject(lost) : losingAnswer(store, request);
  };
  const { write, stored } = await world(way, {}, 3);
  for (const some of [letters.slice(0, 6), letters.slice(6)]) {
    const results = await Promise.all(some.map((letter) => write(letter)));
    expect(results).toMatchObject(some.map(() => ({ accepted: 1, repeated: 0 })));
  }
  await Promise.allSettled(late.map((store) => store()));
  expect(await stored()).toEqual(letters);
});

/** Returns the append that the sink has made of a write. */
async function storedAppend() {
  const requests: OwnAppend[] = [];
  const { api, write } = await world((store, request) => (requests.push(request), store()));
  await write('a b');
  const request = requests[0]!;
  return { api, request, retry: { ...request, id: { ...request.id!, isRetry: true } } };
}

test('a rate limit does not refuse the retry of what is stored', async () => {
  const { api, request, retry } = await storedAppend();
  await api.call('UpdateTopic', { name: 't', rateLimit: 1024 }, {});
  await append(
    callsOf(() => api),
    't',
    ['x'.repeat(500_000)],
  );
  const other = { ...request, id: undefined, paced: false };
  await expect(api.call('Append', other, {})).rejects.toMatchObject({ reason: 'QUEUE_FULL' });
  const answer = await api.call('Append', { ...retry, paced: false }, {});
  expect(answer).toMatchObject({ firstSeq: 0, lastSeq: 1, repeated: true });
});

test('below feature level 6 an append has no id, and is sent again', async () => {
  const { write, stored } = await world(inTurn(losingAnswer), { featureLevel: () => 5 });
  await write('a');
  expect(await stored()).toEqual(['a', 'a']);
});

test('a leader that does not know of level 6 yet asks for the append again', async () => {
  const { api, request } = await storedAppend();
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(5);
  onTestFinished(() => level.mockRestore());
  const session = api.openAppendSession({});
  await expect(session.append(request)).rejects.toMatchObject({ reason: 'NOT_LEADER', retryable: true });
  await session.close();
});

test('a single node sends no id, and tells the sender of an uncertain append', async () => {
  const ids: unknown[] = [];
  const way = inTurn(refusing(new LogboomError('NOT_LEADER', 'it is starting')), (store, request) => {
    ids.push(request.id);
    return losingAnswer(store, request);
  });
  const { write, stored } = await world(way, { isSingleNode: () => true });
  await expect(write('a')).rejects.toBe(lost);
  expect([ids, await stored()]).toEqual([[undefined], ['a']]);
});

test('when the receipt has expired, a sender is told, and a holder warns before it sends again', async () => {
  const twice = [losingAnswer, refusing(expired)];
  const { write, stored, warnedOfCopies } = await world(inTurn(...twice, ...twice));
  await expect(write('a')).rejects.toBe(expired);
  expect(warnedOfCopies()).toBe(false);
  await write('b', { holder });
  expect([warnedOfCopies(), await stored()]).toEqual([true, ['a', 'b', 'b']]);
});

test.each([
  new LogboomError('NOT_LEADER', 'there is no majority'),
  new LogboomError('DISK_FULL', 'the disk is full'),
  new LogboomError('TOKEN_EXPIRED', 'the token has expired'),
  new LogboomError('FENCING_TOKEN_MISMATCH', 'the shard has a fencing token'),
])("a holder's write outlasts $reason of one shard, and goes on with the holder's new token", async (error) => {
  const renewing = { context: { authorization: 'old' } };
  const way: Way = (store, { stream }, authorization) => {
    if (stream === 't' || authorization === 'new') return store();
    renewing.context = { authorization: 'new' };
    return Promise.reject(error);
  };
  const { write, stored, warnedOfCopies } = await world(way, { waitMs: 200 }, 2);
  await write(letters.join(' '), { holder: renewing });
  expect([warnedOfCopies(), await stored()]).toEqual([false, letters]);
});

test("a holder's write fails if nothing of it can be stored", async () => {
  const full = new LogboomError('DISK_FULL', 'the disk is full');
  const { write } = await world(refusing(full));
  await expect(write('a', { holder })).rejects.toBe(full);
});

test("a holder's write does not wait for a batch that can never be stored", async () => {
  const large = new LogboomError('BATCH_TOO_LARGE', 'it is too large');
  const { write } = await world((store, { stream }) => (stream === 't' ? store() : Promise.reject(large)), {}, 2);
  await expect(write(letters.join(' '), { holder })).rejects.toBe(large);
});
