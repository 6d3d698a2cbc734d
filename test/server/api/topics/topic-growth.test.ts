/** `newTopics.maxShards`. The simulator's profile `groups` lets growth race with faults. */
import { writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import type { StreamView } from '../../../../src/core/streams/index.js';
import { ProtobufWriter } from '../../../../src/lib/base/protobuf.js';
import { StreamMethods } from '../../../../src/server/api/streams/stream-service.js';
import { Audit } from '../../../../src/server/api/topics/audit.js';
import { defaultLoadRule, ShardLoad } from '../../../../src/server/api/topics/shard-load.js';
import { ShardReaders } from '../../../../src/server/api/topics/shard-readers.js';
import { usefulShards } from '../../../../src/server/api/topics/topic-growth.js';
import { runHere } from '../../../cli/command-runner.js';
import {
  append,
  callsOf,
  commitAlone,
  simulate,
  type Call,
  type Simulation,
} from '../../../services/groups/support.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';

const records = new ProtobufWriter().message(1, new ProtobufWriter().string(1, 'x'.repeat(96))).finish();
const loadRule = { sampleEveryMs: 500, busyBytesPerSecond: 100 };

/** Appends to each stream as a listener does, until the load counts as sustained. */
async function load({ call, world }: Simulation, streams: readonly string[], seconds = 6): Promise<void> {
  for (let round = 0; round < 2 * seconds; round++) {
    await Promise.all(streams.map((stream) => call('Append', { stream, batch: { records }, fromIngest: true })));
    await world.sleep(500);
  }
}

const shardsOf = async (call: Call, name: string): Promise<number | undefined> =>
  (await call('GetTopic', { name })).topic?.shardCount;

const busyFindings = async (call: Call) =>
  (await call('Diagnose', {})).findings.filter(({ code }) => code === 'TOPIC_BUSY');

test.each([
  ['3 MB every second', (second: number) => (second >= 0 ? 3e6 : 0), true],
  ['30 MB every ten seconds', (second: number) => (second >= 0 && second % 10 === 0 ? 3e7 : 0), true],
  ['0.9 MB every second', (second: number) => (second >= 0 ? 9e5 : 0), false],
  ['100 MB/s for 20 seconds', (second: number) => (second >= 0 && second < 20 ? 1e8 : 0), false],
])('%s makes a shard busy within 45 seconds, or never', (_, bytesAt, isBusy) => {
  for (let start = 0; start < 5; start++) {
    const shards = new ShardLoad(defaultLoadRule, 0);
    const busySeconds: number[] = [];
    for (let second = 0; second < 120; second++) {
      shards.add('web', bytesAt(second - start));
      if (second % 5 === 4) shards.sample(1000 * (second + 1));
      if (shards.busy().has('web')) busySeconds.push(second - start);
    }
    if (isBusy) expect(busySeconds[0]).toBeLessThan(45);
    else expect(busySeconds).toEqual([]);
  }
});

test('a cluster can use two shards for each node, one for each partition, and a single node only one', () => {
  expect([usefulShards(1, 8), usefulShards(3, 24), usefulShards(6, 8)]).toEqual([1, 6, 8]);
});

test('sustained load grows a topic as far as the partitions go, and the topic stays automatic', () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const audited = vi.spyOn(Audit.prototype, 'record');
  return simulate(
    async (simulation) => {
      const { call, world } = simulation;
      await call('EnsureTopic', { name: 'web' });
      await load(simulation, ['web'], 2);
      await world.sleep(3000);
      expect(await shardsOf(call, 'web')).toBe(1);
      await load(simulation, ['web']);
      expect(await shardsOf(call, 'web')).toBe(3);
      expect(await busyFindings(call)).toEqual([]);
      await world.sleep(20_000);
      expect(audited.mock.calls.map(([event]) => event)).toMatchObject([
        { action: 'configure', topics: ['web'], changes: { shards: { from: 1, to: 3 } }, cause: 'load' },
        { action: 'delete', topics: ['web'], cause: 'empty' },
      ]);
    },
    { newTopics: { maxShards: 8, retentionAgeMs: 8000, deleteEmptyAfterMs: 5000 }, loadRule },
  );
});

test('a reader of one shard keeps a topic from growing, unlike a probe, a group and a reader of the topic', () =>
  simulate(
    async (simulation) => {
      const { call, world, cluster } = simulation;
      const asClient = callsOf(() => cluster.nodes[0]!.memberProgram!.server!.api, { isForShardReader: true });
      const names = ['shard', 'probed', 'consumed', 'whole'];
      for (const name of names) await call('EnsureTopic', { name });
      await commitAlone(call, 'g', { topic: 'consumed', nextSeq: 0 });
      await asClient('Read', { stream: 'shard' });
      await asClient('Read', { stream: 'probed', limit: 1 });
      await asClient('Read', { stream: 'consumed' });
      await call('ReadTopic', { topic: 'whole' });
      await expect(asClient('Read', { stream: 'no such name' })).rejects.toThrow('name');
      await world.sleep(2000);
      for (const node of cluster.nodes) node.crash('power', 500);
      await world.sleep(10_000);

      await load(simulation, names, 20);
      const findings = await busyFindings(call);
      expect(await Promise.all(names.map((name) => shardsOf(call, name)))).toEqual([1, 3, 3, 3]);
      expect(findings).toMatchObject([{ details: { topic: 'shard', cause: 'keyed' } }]);
    },
    { newTopics: { maxShards: 3 }, loadRule },
  ));

test('by default no topic grows', () =>
  simulate(
    async (simulation) => {
      await simulation.call('EnsureTopic', { name: 'web' });
      await load(simulation, ['web']);
      expect([await shardsOf(simulation.call, 'web'), await busyFindings(simulation.call)]).toEqual([1, []]);
    },
    { loadRule },
  ));

test('status names the busy topics that must not grow unasked, also after all nodes have restarted', () =>
  simulate(
    async (simulation) => {
      const { call, cluster, coordinator, world } = simulation;
      const uses: Record<string, (name: string) => Promise<unknown>> = {
        'byte-limit': (name) => call('UpdateTopic', { name, retentionBytes: 2 ** 30 }),
        configured: (name) => call('CreateTopic', { name, ifNotExists: true }),
        async 'kafka-group'(topic) {
          const { external } = coordinator().groups;
          const checkpoint = { topic, shard: 0, nextSeq: 0, streamEpoch: 0, metadata: '', commitTimeUnixMs: 0 };
          await external.commit('k', await external.beginGeneration('k', {}), [{ checkpoint, remove: false }], {});
        },
        keyed: (name) => append(call, name, 1),
        'keyed.in-second-shard': (name) =>
          call('Append', { stream: `${name}#1`, batch: { records }, fromIngest: true, keyed: true }),
      };
      const names = Object.keys(uses);
      for (const [name, use] of Object.entries(uses)) await call('EnsureTopic', { name }).then(() => use(name));
      await call('EnsureTopic', { name: 'web' });
      await world.sleep(12_000);
      for (const node of cluster.nodes) node.crash('power', 500);
      await world.sleep(10_000);

      await load(simulation, [...names, 'web#1']);
      expect(await Promise.all([...names, 'web'].map((name) => shardsOf(call, name)))).toEqual([2, 2, 2, 2, 2, 3]);
      const findings = await busyFindings(call);
      expect(Object.fromEntries(findings.map(({ details }) => [details['topic'], details['cause']]))).toEqual(
        Object.fromEntries(names.map((name) => [name, name.split('.')[0]])),
      );
      for (const { action, details } of findings)
        expect(action).toContain(`\`logboom topic update ${details['topic']} --shards 3\``);
      await world.sleep(3000);
      expect(await busyFindings(call)).toEqual([]);
    },
    { newTopics: { shards: 2, maxShards: 3 }, loadRule },
  ));

test('a key in an HTTP request or of a producer with a checkpoint marks its topic, and labels do not', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { node } = await startTestNode({ flags: ['--api-enabled'] });
  const newest = vi.spyOn(StreamMethods.prototype, 'newest');
  const marks: unknown[] = [];
  const noteMark = async (name: string): Promise<void> => {
    await callsOf(() => node.api)('GetShardPlan', { name });
    marks.push((newest.mock.settledResults.at(-1)!.value as StreamView).isKeyed);
  };
  for (const [at, query] of ['label=host=a', 'key=a', 'key_field=user'].entries()) {
    const url = `${node.addresses.api}/v1/topics/t${at}/records?${query}`;
    expect((await fetch(url, { method: 'POST', body: '{"user":"a"}\n' })).status).toBe(200);
    await noteMark(`t${at}`);
  }
  const directory = await temporaryDirectory();
  await writeFile(`${directory}/a.log`, 'line\n');
  const producer = ['--producer=p', `--state-dir=${directory}/state`, `--address=${node.addresses.grpc}`];
  for (const flag of ['--attribute=host=a', '--key=a']) {
    const name = `p${marks.length}`;
    await callsOf(() => node.api)('EnsureTopic', { name });
    expect(await runHere(['append', name, `${directory}/a.log`, flag, ...producer])).toMatchObject({ code: 0 });
    await noteMark(name);
  }
  expect(marks).toEqual([undefined, true, true, undefined, true]);
});

test('clients of gRPC and HTTP count as readers of a shard only if they choose one', async () => {
  onTestFinished(() => void vi.restoreAllMocks());
  const { node } = await startTestNode({ flags: ['--api-enabled', '--new-topics-max-shards=4'] });
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  vi.spyOn(ShardReaders.prototype, 'settle').mockReturnValue();
  const note = vi.spyOn(ShardReaders.prototype, 'note');
  const get = async (path: string) => expect((await fetch(`${node.addresses.api}/v1/topics/${path}`)).status).toBe(200);
  const reads: Record<string, (name: string) => Promise<unknown>> = {
    stream: (name) => client.readPage(name),
    tail: (name) => client.tail(name, { fromSeq: 0 }).next(),
    topic: (name) => client.readTopicPage(name),
    'http-shard': (name) => get(`${name}/records?shard=0`),
    'http-topic': (name) => get(`${name}/records`),
  };
  for (const [name, read] of Object.entries(reads)) {
    await client.topics.ensure(name);
    await client.append(name, ['line']);
    await read(name);
  }
  expect([...(note.mock.contexts[0] as ShardReaders).waiting]).toEqual(['stream', 'tail', 'http-shard']);
});
