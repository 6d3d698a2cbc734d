/** Appending to topics of several shards, with the client and with the command line. */
import { appendFile } from 'node:fs/promises';
import { describe, expect, test } from 'vitest';
import { shardName, shardOfKey } from '../../src/lib/base/shards.js';
import { eventually } from '../support/patience.js';
import { lines, ServedCommands } from './served-commands.js';

const served = new ServedCommands(['--partitions=2']);
const { run, file } = served;

/** Of each shard. */
async function textsOf(topic: string): Promise<string[][]> {
  const { shards } = await served.client.topics.get(topic);
  const read = async ({ name }: { name: string }): Promise<string[]> =>
    [...(await served.client.readPage(name, { limit: 10_000 }))].map(({ text }) => text);
  return Promise.all(shards.map(read));
}

const inShard = (shard: number, count: number, texts: string[]): string[][] =>
  Array.from({ length: count }, (_, index) => (index === shard ? texts : []));

/** Growing from 2 to 5 shards would move it, and it is never in the first shard. */
const moving = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'].find((id) => shardOfKey(id, 2) === 1 && shardOfKey(id, 5) > 1)!;

describe('a topic appender', () => {
  test('keeps the records of a key, and those of a label set, in order in one shard', async () => {
    const { client } = served;
    await client.topics.create('keys', { shards: 4 });
    const appender = await client.topicAppender('keys');
    const keys = Array.from({ length: 200 }, (_, index) => `key ${index % 20}`);
    const results = await Promise.all(
      keys.map((key, index) => appender.append({ value: `${index}`, key: index < 100 ? key : Buffer.from(key) })),
    );
    expect(results.map(({ shard }) => shard)).toEqual(keys.map((key) => shardOfKey(key, 4)));
    const expected = [0, 1, 2, 3].map((shard) =>
      results.flatMap((got, index) => (got.shard === shard ? [`${index}`] : [])),
    );
    expect(await textsOf('keys')).toEqual(expected);

    const shards = new Set<number>();
    for (const host of ['a', 'b', 'c', 'd', 'e', 'f']) {
      const { shard } = await client.shardOf('keys', { labels: { app: 'x', host } });
      expect(await appender.append({ value: '', labels: { host, app: 'x' } })).toMatchObject({ shard });
      expect(await appender.append({ value: '', labels: { host }, key: 'k' })).toMatchObject({
        shard: shardOfKey('k', 4),
      });
      shards.add(shard);
    }
    expect(shards.size).toBeGreaterThan(1);
    await appender.close();
  });

  test('spreads other records a batch at a time, also over shards that are added', async () => {
    const { client } = served;
    await client.topics.create('spread');
    const appender = await client.topicAppender('spread', { refreshMs: 0 });
    await client.topics.update('spread', { shards: 3 });
    await eventually(async () => {
      await appender.append('early');
      expect(appender.shardCount).toBe(3);
    });
    for (let batch = 0; batch < 3; batch++) await Promise.all([appender.append('1st'), appender.append('2nd')]);
    await appender.close();
    const late = (await textsOf('spread')).map((texts) => texts.filter((text) => text !== 'early'));
    expect(late).toEqual([0, 1, 2].map(() => ['1st', '2nd']));
  });

  test('keeps a producer in its shard when the topic grows', async () => {
    const { client } = served;
    await client.topics.create('grown', { shards: 2 });
    const options = { producer: { id: moving }, refreshMs: 0 };
    const first = await client.topicAppender('grown', options);
    await first.append('one');
    await client.topics.update('grown', { shards: 5 });
    await first.append('two');
    await first.close();
    const second = await client.topicAppender('grown', options);
    expect([second.producerShard, second.nextRecordNumber]).toEqual([1, 2]);
    await expect(second.append({ value: 'keyed', key: 'k' })).rejects.toMatchObject({ reason: 'INVALID_ARGUMENT' });
    await second.append('three');
    expect(await textsOf('grown')).toEqual(inShard(1, 5, ['one', 'two', 'three']));
  });

  test('is full while one shard is, and tells of a shard that has failed', async () => {
    const { client } = served;
    await client.topics.create('fenced', { shards: 2 });
    const appender = await client.topicAppender('fenced', { pendingRecordsMax: 1, key: moving });
    appender.enqueue('stored');
    expect(appender.full).toBe(true);
    await appender.ready();
    expect(appender.full).toBe(false);
    await client.streams.update('fenced#1', { fencingToken: 'other' });
    appender.enqueue('refused');
    await expect(appender.close()).rejects.toMatchObject({ reason: 'FENCING_TOKEN_MISMATCH' });
    expect(await textsOf('fenced')).toEqual([[], ['stored']]);
  });
});

describe('logboom append', () => {
  const summaryOf = async (args: string[], stdin?: string): Promise<Record<string, unknown>> => {
    const result = await run(['append', ...args, '-o', 'json'], stdin === undefined ? {} : { stdin });
    expect(result).toMatchObject({ code: 0 });
    return JSON.parse(result.text) as Record<string, unknown>;
  };

  test('spreads a large input, and puts the lines of a key into its shard', async () => {
    await served.client.topics.create('cli', { shards: 2 });
    const keyed = await summaryOf(['cli', '--key', moving], 'a\nb\n');
    expect(keyed).toMatchObject({ shards: [1], first_seq: 0, last_seq: 1 });
    const input = lines(3000, 'x'.repeat(500));
    const spread = await summaryOf(['cli'], input);
    expect(spread).toMatchObject({ records: 3000, shards: [0, 1] });
    expect(spread).not.toHaveProperty('first_seq');
    expect((await textsOf('cli')).flat().sort()).toEqual(['a', 'b', ...input.trimEnd().split('\n')].sort());
    expect((await run(['append', 'cli', '--key', moving], { stdin: 'c\n' })).text).toMatch(/, shard 1, seq \d+\n$/);
  });

  test.each(['file', 'pipe'])('with --producer appends each line of a %s once, across growth', async (kind) => {
    await served.client.topics.create(kind, { shards: 2 });
    const append = async (input: string): Promise<Record<string, unknown>> => {
      const args = [kind, '--producer', moving, '--attribute', 'host=web=1', '--attribute', 'env='];
      return kind === 'pipe' ? summaryOf(args, input) : summaryOf([...args, await file('grown.log', input)]);
    };
    await append('a\nb\n');
    await served.client.topics.update(kind, { shards: 5 });
    expect(await append('a\nb\nc\n')).toMatchObject({ records: 1, shards: [1], first_seq: 2 });
    expect(await textsOf(kind)).toEqual(inShard(1, 5, ['a', 'b', 'c']));
    for (const { labels } of await served.client.readPage(shardName(kind, 1)))
      expect(labels).toEqual([
        { key: 'env', value: '' },
        { key: 'host', value: 'web=1' },
      ]);
  });

  test('follows a file into the shard of its labels', async () => {
    await served.client.topics.create('followed', { shards: 4 });
    const { shard, stream } = await served.client.shardOf('followed', { labels: { host: 'h' } });
    const log = await file('followed.log', 'a\n');
    const stop = new AbortController();
    const following = run(['append', 'followed', log, '--follow', '--attribute', 'host=h'], { signal: stop.signal });
    await eventually(async () => expect(await textsOf('followed')).toEqual(inShard(shard, 4, ['a'])));
    await appendFile(log, 'b\n');
    await eventually(async () => expect(await textsOf('followed')).toEqual(inShard(shard, 4, ['a', 'b'])));
    stop.abort();
    expect(await following).toMatchObject({ code: 0 });
    expect([...(await served.client.readPage(stream))].map(({ labels }) => labels.length)).toEqual([1, 1]);
  });

  test.each([
    [['--attribute', 'host'], /KEY=VALUE/],
    [['--attribute', '=x'], /KEY=VALUE/],
    [['--attribute', 'a=1', '--attribute', 'a=2'], /given twice/],
    [['--key', ''], /--key is empty/],
  ])('refuses %j', async (args, message) => {
    const { code, errors } = await run(['append', 'refused', ...args], { stdin: 'a\n' });
    expect(code).toBe(2);
    expect(errors).toMatch(message);
  });
});
