import path from 'node:path';
import { expect, test } from 'vitest';
import { growthOf, growthSections } from '../../../../src/cli/output/growth-view.js';
import { toJsonLine } from '../../../../src/cli/common/context.js';
import { makePalette } from '../../../../src/cli/common/format.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { nodeClock } from '../../../../src/lib/platform/node-clock.js';
import { GrowthMethod, type GrowthParts } from '../../../../src/server/api/admin/growth-method.js';
import { StreamGrowth, type StreamGrowthParts } from '../../../../src/server/api/admin/stream-growth.js';
import type { CallContext } from '../../../../src/server/api/common/context.js';
import { startLocalNode } from '../../../integration/support/local-node.js';
import { smallSettings } from '../../../integration/support/small-settings.js';
import { temporaryDirectory } from '../../../integration/support/temporary-directory.js';

test('a node names its fastest topics and sources, to the client and in the status', async () => {
  const { client } = await startLocalNode(path.join(temporaryDirectory(), 'data'), { ...smallSettings, partitions: 2 });
  expect(await client.cluster.growth()).toMatchObject({ topics: [], sources: [], sourcesProblem: '' });
  for (const name of ['idle', 'calm']) await client.topics.create(name);
  await client.topics.create('wild', { shards: 2 });
  const lines = (count: number): string[] => Array.from({ length: count }, () => crypto.randomUUID());
  await client.append('calm', lines(10));
  await client.append('wild', lines(100), { labels: { appName: 'good' } });
  await client.append('wild#1', lines(1000), { labels: { appName: 'loop\x1b[2J' } });

  let growth = await client.cluster.growth();
  // On a busy machine a search may run out of time.
  const ask = async (): Promise<string> =>
    (growth = (await growthOf(client, new AbortController().signal))!).sourcesProblem;
  await expect.poll(ask).toBe('');
  expect(growth.topics.map(({ topic }) => topic)).toEqual(['wild', 'calm']);
  const { shards } = await client.topics.get('wild');
  expect(growth.topics[0]?.diskBytes).toBe(shards.reduce((sum, shard) => sum + shard.storedBytes, 0));
  expect(growth.sources.map(({ topic, labels, records }) => [topic, labels, records])).toEqual([
    ['wild', { appName: 'loop\x1b[2J' }, 1000],
    ['wild', { appName: 'good' }, 100],
    ['calm', {}, 10],
  ]);
  const text = growthSections(growth, makePalette(false), undefined).join('');
  expect(text).toMatch(/fastest topics.*\nTOPIC.*\nwild .*\ncalm .*\nfastest sources.*\n.*\nwild .*\{appName="loop/);
  expect(text).not.toContain('\x1b');
  expect(toJsonLine(growth)).toContain('"labels":{"appName":"good"},"bytes_per_second"');
});

test('rates cover five minutes: a burst passes, and what retention deletes is no growth', async () => {
  let nowMs = 0;
  let wake = (): void => {};
  const setTimer = (_ms: number, fire: () => void): { cancel(): void } => ((wake = fire), { cancel() {} });
  const clock = { monotonicMs: () => nowMs, wallMs: () => 1e12 + nowMs, setTimer };
  const old = { id: 1, config: {}, createdMs: 0, bytesThrough: 1e9, storedBytes: 1e9, erasures: { lastLsn: 0 } };
  const [burst, capped] = [
    { ...old, name: 'burst' },
    { ...old, name: 'capped' },
  ];
  const machine = { streams: () => [burst, capped], segments: { of: () => [] } };
  const growth = new StreamGrowth({ clock, router: { replicas: () => [{ machine }] } } as unknown as StreamGrowthParts);
  growth.run();
  const pass = async (seconds: number): Promise<unknown> => {
    for (let step = 0; step < seconds / 10; step++) {
      nowMs += 10_000;
      capped.bytesThrough += 10_000;
      wake();
      await new Promise(setImmediate);
    }
    return growth.rates().map((rates) => [rates.topic, rates.growthBytesPerSecond, rates.appendedBytesPerSecond]);
  };
  await pass(400);
  Object.assign(burst, { bytesThrough: 1e9 + 3e6, storedBytes: 1e9 + 3e6 });
  expect(await pass(100)).toEqual([
    ['burst', 10_000, 10_000],
    ['capped', 0, 1000],
  ]);
  expect(await pass(220)).toEqual([
    ['burst', 0, 0],
    ['capped', 0, 1000],
  ]);
  await growth.stop();
});

const stream = (topic: string, rate: number): ReturnType<StreamGrowth['rates']>[number] => ({
  topic,
  growthBytesPerSecond: rate,
  appendedBytesPerSecond: rate,
  diskBytes: 1,
});

function describeWith(parts: Partial<GrowthParts>, rights: Record<string, string>): Promise<unknown> {
  const streams = { windowMs: 5000, rates: () => [stream('a', 7), stream('b', 1), stream('secret', 99)] };
  const method = new GrowthMethod({ clock: nodeClock, streams, others: { ask: async () => [] }, ...parts } as never);
  const caller = { mayOn: (name: string, anyOf: string[]) => anyOf.includes(rights[name] ?? '') };
  const { signal } = new AbortController();
  return method.describe({ caller, signal, deadlineUnixMs: Date.now() + 100 } as unknown as CallContext);
}

test('topics take any right on them, and sources the right to read', async () => {
  const listSources = ({ topics }: { topics: readonly string[] }): Promise<never> =>
    Promise.reject(new LogboomError('QUEUE_FULL', `searched ${topics.join()}`));
  expect(await describeWith({ queries: () => ({ listSources }) }, { a: 'append', b: 'read' })).toMatchObject({
    topics: [{ topic: 'a' }, { topic: 'b' }],
    sourcesProblem: 'searched b',
  });
});

test('each shard counts once, and neither a silent node nor a search that hangs holds up the answer', async () => {
  const answer = { windowMs: 300_000, topics: [stream('b', 5), stream('b#1', 5)] };
  const ask = async (): Promise<unknown> => [
    { node: { id: 2 }, answer },
    { node: { id: 3 }, failure: 'down' },
  ];
  const parts = { others: { ask }, queries: () => ({ listSources: () => new Promise(() => {}) }) };
  expect(await describeWith(parts as never, { a: 'read', b: 'read' })).toEqual({
    topics: [{ ...stream('b', 10), diskBytes: 2 }, stream('a', 7)],
    windowMs: 300_000,
    topicsProblem: expect.stringContaining('no answer from node 3') as string,
    sourcesProblem: expect.stringContaining('the search took over') as string,
  });
});

test('it says so if the sources do not explain the growth of a topic, as when one sends old files', async () => {
  const streams = { windowMs: 5000, rates: () => [stream('a', 1e6), stream('b', 1e6), stream('small', 10)] };
  const listSources = async () => ({ sources: [{ labels: [{ key: 'topic', value: 'a' }], bytes: 4e6, records: 1 }] });
  const parts = { streams, queries: () => ({ listSources }) };
  expect(await describeWith(parts as never, { a: 'read', b: 'read', small: 'read' })).toMatchObject({
    sourcesProblem: expect.stringContaining('little of the growth of b;') as string,
  });
});
