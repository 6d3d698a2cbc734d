/** Topics of several shards, read from a real node by the client and the command line. */
import { describe, expect, test } from 'vitest';
import { shardName } from '../../src/lib/base/shards.js';
import type { LogRecord } from '../../src/client/index.js';
import { ServedCommands } from './served-commands.js';

const served = new ServedCommands(['--partitions=2', '--retention-check-interval-ms=100']);
const { run } = served;

const grow = (name: string, shards: number): Promise<unknown> =>
  served.node.api.call('UpdateTopic', { name, shards }, {});

/** Appends a batch for each of `shards`, in turn and each in a later millisecond; answers the values. */
async function fill(topic: string, shards: readonly number[], batchRecords = 3): Promise<string[]> {
  const values: string[] = [];
  for (const [index, shard] of shards.entries()) {
    const batch = Array.from({ length: batchRecords }, (_, at) => `${shard}/${index}/${at} ${'x'.repeat(200)}`);
    const codec = index % 2 === 0 ? 'zstd' : 'none';
    const { appendTimeMs } = await served.client.append(shardName(topic, shard), batch, { codec });
    await expect.poll(() => Date.now(), { interval: 1 }).toBeGreaterThan(appendTimeMs + 1);
    values.push(...batch);
  }
  return values;
}

async function topicOf(name: string, shardCount: number, shards: readonly number[]): Promise<string[]> {
  await served.node.api.call('CreateTopic', { name, shards: shardCount }, {});
  return fill(name, shards);
}

async function textsOf(records: AsyncIterable<LogRecord>, count = Infinity): Promise<string[]> {
  const texts: string[] = [];
  for await (const { text, shard } of records) {
    expect(text).toMatch(new RegExp(`^${shard}/`));
    if (texts.push(text) === count) break;
  }
  return texts;
}

describe('the client', () => {
  test('reads a topic in the order of its appends, from every start', async () => {
    const values = await topicOf('merged', 3, [2, 0, 1, 1, 2, 0]);
    const { client } = served;
    expect(await textsOf(client.readTopic('merged'))).toEqual(values);
    expect(await textsOf(client.readTopic('merged', { maxBytes: 1024, stale: true }))).toEqual(values);
    expect(await textsOf(client.readTopic('merged', { reverse: true }))).toEqual(values.toReversed());
    expect(await textsOf(client.readTopic('merged', { last: 7 }))).toEqual(values.slice(-7));
    const first = await client.readTopicPage('merged', { limit: 4 });
    expect(first).toMatchObject({ shardCount: 3, end: 'limit', recordCount: 4 });
    expect(await textsOf(client.readTopic('merged', { pageToken: first.nextPageToken }))).toEqual(values.slice(4));
    const sinceMs = first.batches[1]!.appendTimeMs;
    expect(await textsOf(client.readTopic('merged', { sinceMs }))).toEqual(values.slice(3));
    expect(await textsOf(client.tailTopic('merged', { last: 17, maxBytes: 1024 }), 17)).toEqual(values.slice(1));
  });

  test("goes on with a stream's token, and with a tail, when the topic grows", async () => {
    const { client } = served;
    await topicOf('grown', 1, [0]);
    const { nextPageToken: pageToken } = await client.readPage('grown');
    expect((await client.readTopicPage('grown')).nextPageToken).toBe(pageToken);
    const tail = client.tailTopic('grown', { last: 1 });
    await tail.next();
    await grow('grown', 3);
    const later = await fill('grown', [2, 0, 1]);
    expect(await textsOf(client.readTopic('grown', { pageToken }))).toEqual(later);
    expect((await textsOf(tail, 9)).sort()).toEqual(later.toSorted());
  });

  test('is told in which shard retention has overtaken it, and that a token is of a deleted topic', async () => {
    const { client, node } = served;
    await topicOf('short', 2, []);
    const { nextPageToken: pageToken } = await client.readTopicPage('short');
    await fill('short', [1, 1]);
    await node.api.call('UpdateTopic', { name: 'short', retentionAgeMs: 1 }, {});
    await expect.poll(async () => (await client.streams.get('short#1')).firstSeq).toBe(6);
    const overtaken = { reason: 'RECORD_TRIMMED', facts: { topic: 'short', shard: '1' } };
    await expect(client.readTopicPage('short', { pageToken })).rejects.toMatchObject(overtaken);
    await expect(client.tailTopic('short', { pageToken }).next()).rejects.toMatchObject(overtaken);

    await node.api.call('DeleteTopic', { name: 'short' }, {});
    await topicOf('short', 2, []);
    const anew = { reason: 'STREAM_EPOCH_MISMATCH' };
    await expect(client.readTopicPage('short', { pageToken })).rejects.toMatchObject(anew);
  });

  test('leaves no tail of a shard behind', async () => {
    await topicOf('left', 4, [3]);
    await textsOf(served.client.tailTopic('left', { last: 1 }), 1);
    const metrics = async (): Promise<string> => (await fetch(`${served.node.addresses.http}/metrics`)).text();
    await expect.poll(metrics).toMatch(/^logboom_tails 0$/m);
  });
});

describe('the command line', () => {
  test('shows the shard of each record, and how to go on', async () => {
    const values = await topicOf('web', 3, [2, 0]);
    const text = await run(['read', 'web', '--limit', '4']);
    expect(text.text.match(/^#\d \d/gm)).toEqual(['#2 0', '#2 1', '#2 2', '#0 0']);
    const token = /--page-token (\S+)/.exec(text.errors)![1]!;
    expect((await served.raw('web', '--page-token', token)).toString()).toBe(`${values.slice(4).join('\n')}\n`);
    const json = (await run(['read', 'web', '-n', '1', '-o', 'json'])).text.trim().split('\n');
    expect(json.map((line) => JSON.parse(line) as unknown)).toEqual([
      expect.objectContaining({ shard: 0, seq: 2, value: values[5] }),
      { next_page_token: expect.any(String) as string, end: 'stream', shard_count: 3 },
    ]);
    const tail = await run(['tail', 'web', '-n', '4', '--limit', '4']);
    expect(tail.text.match(/^#\d \d/gm)).toEqual(['#2 2', '#0 0', '#0 1', '#0 2']);
    expect(tail.errors).toContain('to continue: --page-token ');
    const cut = await run(['tail', 'web', '-n', '4', '--limit', '3']);
    expect(cut.errors).toContain('no page token for this exact position');
  });

  test('shows labels and attributes when asked, and every value of a repeated key', async () => {
    await served.client.streams.create('fields');
    const attributes = { ip: '2', user: 'a b\n', color: '\u001b[0m' };
    const record = { value: 'paid', timestampNanos: 1_500_000_000n, labels: { ip: '1' }, attributes };
    await served.client.append('fields', [record, 'bare']);
    const shown = String.raw`{appended ip=1 ip=2 user="a b\n" color=\x1b[0m} paid`;
    const linesOf = async (...args: string[]): Promise<string> =>
      (await run(args)).text.replaceAll(/^.*?Z |(?<=appended )\S+Z /gm, '');
    expect(await linesOf('read', 'fields')).toBe('paid\nbare\n');
    for (const args of [
      ['read', 'fields'],
      ['tail', 'fields', '--limit', '2'],
      ['context', 'fields', '0'],
    ])
      expect(await linesOf(...args, '-a')).toBe(`${shown}\nbare\n`);
    const [first = '', second] = (await run(['read', 'fields', '-o', 'json'])).text.split('\n');
    expect(JSON.parse(first)).toMatchObject({ attributes: { ip: '2' }, repeated_attributes: { ip: ['1', '2'] } });
    expect(second).not.toContain('attributes');
  });

  test('reads one shard, and asks for one where a seq or an LSN is given', async () => {
    const values = await topicOf('db', 2, [1, 0]);
    const raw = async (name: string, ...args: string[]): Promise<string> =>
      (await served.raw(name, ...args)).toString();
    expect(await raw('db', '--shard', '1', '--from', '2')).toBe(`${values[2]}\n`);
    expect(await raw('db#1', '--from', '2')).toBe(`${values[2]}\n`);
    expect(await raw('db#0', '--from', '2')).toBe(`${values[5]}\n`);
    expect((await run(['context', 'db', '1', '--shard', '0'])).text).toMatch(/^> 1 \S+ 0\/1\/1 /m);
    for (const args of ['read db --from 1', 'read db --to 1', 'tail db --min-lsn 1', 'context db 1']) {
      const { code, text, errors } = await run(args.split(' '));
      expect({ code, text }).toEqual({ code: 2, text: '' });
      expect(errors).toContain(
        'is ambiguous: topic db has 2 shards, and each numbers its own records\nChoose one with --shard N, from 0 to 1.',
      );
    }
  });
});
