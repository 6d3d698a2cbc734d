/** The agent's move to another shard. The simulator's profile `groups` adds faults of the cluster, and rivals. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { BatchBuffer } from '../../../../src/client/append/batch-buffer.js';
import { ProducerWriter } from '../../../../src/client/append/checkpoint-writer.js';
import { LogboomClient } from '../../../../src/client/index.js';
import { HomeShard } from '../../../../src/collect/agent/delivery/home-shard.js';
import { ProducerTakenError, serverOf, type ShardWriter } from '../../../../src/collect/agent/delivery/server.js';
import { noLogger, type Logger } from '../../../../src/lib/base/ports/logger.js';
import { shardName, shardOfKey } from '../../../../src/lib/base/shards.js';
import { runHere } from '../../../cli/command-runner.js';
import { temporaryDirectory } from '../../../support/temporary-directory.js';
import { startTestNode } from '../../../support/test-node.js';

/** This agent belongs in shard 1 of two, in shard 0 of three, and in shard 3 of four. */
const producerId = Array.from({ length: 200 }, (_, index) => `web-${index}`).find(
  (id) => shardOfKey(id, 4) === 3 && shardOfKey(id, 3) === 0,
)!;

async function start(options: Parameters<typeof startTestNode>[0] = { flags: ['--partitions=2'] }) {
  const { node, stop } = await startTestNode(options);
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  onTestFinished(() => void vi.restoreAllMocks());
  const open = (
    topic: string,
    server = serverOf(client),
    signal = new AbortController().signal,
  ): Promise<ShardWriter> => server.open(topic, producerId, { mayCreate: true, signal, onInterruption: () => {} });
  /** Reads the position as an agent of 0.4.0 does. */
  const releasedPosition = async (topic: string): Promise<string> => {
    const { stream } = await client.shardOf(topic, { producerId });
    const { entries } = await node.api.call('ReadCheckpoint', { stream, producerId }, {});
    return String(entries.find(({ key }) => key === 'position')?.value);
  };
  return { node, client, open, releasedPosition, stop };
}

function recordOf(line: string): BatchBuffer {
  const records = new BatchBuffer(0, 256, false);
  records.measure(line);
  records.add(line);
  return records;
}

const advance = (writer: ShardWriter, position: string): Promise<void> =>
  writer.send(undefined, { set: [['position', position]] });
const placeOf = ({ stream, saved }: ShardWriter): string[] => [stream, String(saved?.get('position'))];

test('after a crash at each step, agents of both releases find the position, and the move is finished', async () => {
  const warned: unknown[] = [];
  const warn: Logger['warn'] = (message, fields) =>
    void (message.includes('downgraded') && warned.push(fields?.['stream']));
  const logger: Logger = { ...noLogger, warn, child: () => logger };
  const { client, open, releasedPosition } = await start({ flags: ['--partitions=2'], start: { logger } });
  // The steps are the copy, its completion, the commit, and the arrival.
  for (const stepsDone of [0, 1, 2, 3]) {
    for (const growsAgain of [false, true]) {
      const topic = `logs-${stepsDone}-${growsAgain}`;
      await advance(await open(topic), 'before');
      await client.topics.update(topic, { shards: 2 });
      const crash = new AbortController();
      let steps = 0;
      const crashing = <Args extends unknown[]>(step: (...args: Args) => Promise<void>) =>
        function (this: unknown, ...args: Args): Promise<void> {
          if (steps++ === stepsDone) crash.abort(new Error('crashed'));
          return crash.signal.aborted ? Promise.reject(new Error('crashed')) : step.apply(this, args);
        };
      const update = client.checkpoints.update.bind(client.checkpoints);
      const send = Reflect.get(ProducerWriter.prototype, 'send');
      vi.spyOn(client.checkpoints, 'update').mockImplementation(crashing(update));
      vi.spyOn(ProducerWriter.prototype, 'send').mockImplementation(crashing(send));
      await expect(open(topic, serverOf(client), crash.signal)).rejects.toThrow('crashed');
      vi.restoreAllMocks();
      expect(await releasedPosition(topic), topic).toBe('before');

      if (growsAgain) await client.topics.update(topic, { shards: 4 });
      const writer = await open(topic);
      expect(placeOf(writer)).toEqual([shardName(topic, growsAgain ? 3 : 1), 'before']);
      await advance(writer, 'after');
      await client.topics.update(topic, { shards: 9 });
      expect(await releasedPosition(topic), topic).toBe('after');
    }
  }
  expect(warned).toEqual(['logs-3-false#1', 'logs-3-true#1']);
});

test('a large checkpoint replaces the one in a shard to which the agent returns, and a rival is noticed', async () => {
  const { node, client, open } = await start();
  const server = serverOf(client);
  const first = await open('logs', server);
  expect(await first.shouldMove?.()).toBe(false);
  await first.send(undefined, { set: [['outdated', '']] });
  await client.topics.update('logs', { shards: 2 });
  expect(await first.shouldMove?.()).toBe(true);

  const rival = await open('logs');
  await expect(advance(first, 'late')).rejects.toMatchObject({ reason: 'PRODUCER_FENCED' });
  await expect(open('logs', server)).rejects.toThrow(ProducerTakenError);
  await expect(node.api.call('ReadCheckpoint', { stream: 'logs', producerId }, {})).rejects.toThrow(
    /another shard.*upgrade the agent/,
  );

  const entries = Array.from({ length: 5000 }, (_, at): [string, string] => [`file ${at}`, `${at}`.padEnd(300)]);
  await rival.send(undefined, { set: entries.slice(0, 2500), remove: ['outdated'] });
  await rival.send(undefined, { set: entries.slice(2500) });
  await client.topics.update('logs', { shards: 3 });
  const { stream, saved = new Map<string, Buffer>() } = await open('logs');
  const own = [...saved].filter(([key]) => !key.startsWith('@')).map(([key, value]) => [key, String(value)] as const);
  expect(stream).toBe('logs');
  expect(new Map(own)).toEqual(new Map(entries));
});

test('the agent stays if the target refuses it, or if the cluster has nodes of 0.4.0', async () => {
  const { client, open } = await start();
  await advance(await open('logs'), 'before');
  await client.topics.update('logs', { shards: 2 });
  const described = await client.cluster.describe({ ownView: true });
  vi.spyOn(client.cluster, 'describe').mockResolvedValue({ ...described, featureLevel: 4 });
  expect(placeOf(await open('logs'))).toEqual(['logs', 'before']);
  vi.restoreAllMocks();
  await client.streams.update('logs#1', { fencingToken: 'other' });
  await advance(await open('logs'), 'after');
  expect(placeOf(await open('logs'))).toEqual(['logs', 'after']);
});

test('whatever moments a restore takes the shards back to, the agent skips nothing', async () => {
  const root = await temporaryDirectory();
  const flags = ['--partitions=2', '--wal-segment-bytes=32MiB', `--snapshots-repository=${root}/snapshots`];
  const lost = await start({ directory: `${root}/lost`, flags });
  // Partition 1 goes back to the early snapshot, and with it either the even shards of a topic or the odd ones.
  const stories = [
    { early: 'even', before: [1], after: [1, 2], position: '1' },
    { early: 'even', before: [], after: [1, 2], position: '0' },
    { early: 'even', before: [1], after: [1, 2, 3, 4], position: '1' },
    { early: 'odd', before: [1], after: [1, 2], position: '2' },
    { early: 'odd', before: [1], after: [2, 3], position: '0' },
    { early: 'odd', before: [1, 2], after: [2, 3], position: '2' },
    { early: 'odd', before: [1, 2], after: [3], position: '3' },
  ];
  const topics: string[] = [];
  for (let index = 0; topics.length < stories.length; index++) {
    const { shards } = await lost.client.topics.create(`logs-${index}`, { shards: 4 });
    if (shards[0]!.partition === (stories[topics.length]!.early === 'even' ? 1 : 2)) topics.push(`logs-${index}`);
  }
  const written = new Map<string, number>();
  /** Stores the next line as an agent that sees so many shards. It writes to the shards 0, 1, 0 and 3. */
  const write = async (client: LogboomClient, topic: string, shardCount: number, line: number): Promise<void> => {
    const options = { signal: new AbortController().signal, giveUpAfterMs: 60_000, onInterruption: () => {} };
    const chosen = await client.shardOf(topic, { producerId });
    const first = written.has(topic) ? chosen : { ...chosen, shard: 0 };
    const { writer } = await new HomeShard(client, topic, producerId, options).takeOver({ ...first, shardCount });
    await writer.send(recordOf(`${line}`), { set: [['position', `${line}`]] });
    written.set(topic, line);
    writer.close();
  };
  for (const [partition, phase] of [
    [1, 'before'],
    [2, 'after'],
  ] as const) {
    for (const [at, topic] of topics.entries())
      for (const shardCount of stories[at]![phase])
        await write(lost.client, topic, shardCount, (written.get(topic) ?? 0) + 1);
    await lost.client.cluster.createSnapshot(partition);
  }
  await lost.stop();

  expect(await runHere(['snapshot', 'restore', ...flags, `--data-dir=${root}/restored`])).toMatchObject({ code: 0 });
  const { client, open } = await start({ directory: `${root}/restored`, flags });
  for (const [at, topic] of topics.entries()) {
    const writer = await open(topic);
    const position = String(writer.saved?.get('position') ?? 0);
    const lines: number[] = [];
    for await (const { text } of client.readTopic(topic)) lines.push(Number(text));
    const story = JSON.stringify(stories[at]);
    expect(lines, story).toEqual(
      expect.arrayContaining(Array.from({ length: Number(position) }, (_, line) => line + 1)),
    );
    expect([writer.stream, position], story).toEqual([`${topic}#3`, stories[at]!.position]);
    await advance(writer, 'later');
    expect(placeOf(await open(topic))).toEqual([`${topic}#3`, 'later']);
  }
});

test('if a restore takes one of the two shards back to before the move, the agent skips nothing', async () => {
  const root = await temporaryDirectory();
  const flags = ['--partitions=2', '--wal-segment-bytes=32MiB', `--snapshots-repository=${root}/snapshots`];
  const lost = await start({ directory: `${root}/lost`, flags });
  const partitionOf = async (stream: string): Promise<number> => (await lost.client.streams.get(stream)).partition;
  // The old shard of one topic shares its partition with the new shard of the other.
  const topics = new Map<number, string>();
  for (let index = 0; topics.size < 2; index++) {
    await lost.client.topics.create(`logs-${index}`);
    topics.set(await partitionOf(`logs-${index}`), `logs-${index}`);
  }
  const writers = await Promise.all([...topics.values()].map((topic) => lost.open(topic)));
  for (const writer of writers) await advance(writer, 'early');
  for (const topic of topics.values()) await lost.client.topics.update(topic, { shards: 2 });
  await lost.client.cluster.createSnapshot(1);
  for (const writer of writers) await writer.send(recordOf('lost'), { set: [['position', 'at the move']] });
  for (const topic of topics.values()) await advance(await lost.open(topic), 'late');
  await lost.client.cluster.createSnapshot(2);
  await lost.stop();

  expect(await runHere(['snapshot', 'restore', ...flags, `--data-dir=${root}/restored`])).toMatchObject({ code: 0 });
  const { open } = await start({ directory: `${root}/restored`, flags });
  expect(placeOf(await open(topics.get(1)!))).toEqual([`${topics.get(1)}#1`, 'early']);
  expect(placeOf(await open(topics.get(2)!))).toEqual([`${topics.get(2)}#1`, 'at the move']);
});
