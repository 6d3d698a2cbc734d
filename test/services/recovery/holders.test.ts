/** The holders of positions in a topic that is deleted and recovered, also after another topic has had its name. */
import { setTimeout } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { FileObjectStore } from '../../../src/core/object-store/file.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { AlertEntries } from '../../../src/services/alerts/state/entries.js';
import { metadata } from '../../../src/services/protocols/kafka/cluster/messages.js';
import { offsetCommit, offsetFetch } from '../../../src/services/protocols/kafka/groups/messages.js';
import { offsetForLeaderEpochApi } from '../../../src/services/protocols/kafka/records/messages.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { KafkaClient } from '../protocols/kafka/support/kafka-client.js';
import { startSite, write, type Site } from './site.js';

/** Takes a snapshot and deletes `web`. The result recovers it. */
async function deleteWeb({ client, snapshot, recover }: Site): Promise<() => Promise<string>> {
  const beforeMs = await snapshot();
  await client.topics.delete('web');
  return () => recover(0, beforeMs);
}

const cases = ['no topic', 'an empty topic'] as const;

test.each(cases)('a log rule fires on no recovered line, with %s in between', async (between) => {
  const site = await startSite();
  const { client } = site;
  const reading = vi.spyOn(AlertEntries.prototype, 'positionsOf');
  onTestFinished(() => reading.mockRestore());
  const stored = (): unknown => reading.mock.contexts.at(-1)?.streams;
  const counts = async (): Promise<number[]> => (await client.alerts.list()).alerts.map(({ value }) => value);
  await write(client, 'a');
  await client.alerts.apply('ops', [{ name: 'g', rules: [{ alert: 'L', expr: '{}' }] }]);
  await write(client, 'bc');
  await expect.poll(counts).toEqual([2]);
  const recover = await deleteWeb(site);
  // The table keeps nothing of the shard, so another node would know as much as this one.
  await expect.poll(stored).toEqual([]);
  if (between === 'an empty topic') {
    reading.mockClear();
    await client.topics.create('web');
    await expect.poll(() => reading.mock.calls).toContainEqual(['web']);
  }
  await recover();
  await client.append('web', ['d', 'e', 'f']);
  await expect.poll(counts).not.toEqual([2]);
  expect(await counts()).toEqual([5]);
});

test('a filtered tail shows no recovered line, and one that resumes without the shard says so', async () => {
  const site = await startSite();
  const { client, node } = site;
  const left = new AbortController();
  onTestFinished(() => left.abort());
  const open = (tailToken = '') => node.api.stream('TailQuery', { query: '{}', tailToken }, { signal: left.signal });
  const untilHit = async (tail: ReturnType<typeof open>): Promise<string[]> => {
    for (const seen: string[] = []; ;) {
      const { hits, gaps } = (await tail.next()).value!;
      seen.push(...gaps.map(({ reason, toSeq }) => `${reason} ${toSeq}`), ...hits.map(({ line }) => String(line)));
      if (hits.length > 0) return seen;
    }
  };
  await write(client, 'ab');
  const running = open();
  await running.next();
  const recover = await deleteWeb(site);
  const { tailToken: away, gaps } = (await running.next()).value!;
  expect(gaps).toMatchObject([{ reason: 'STREAM_NOT_FOUND' }]);
  await client.topics.create('web');
  const { tailToken: interim } = await client.search.page('{}');
  await recover();
  await write(client, 'c');
  expect(await untilHit(open(away))).toEqual(['STREAM_NOT_FOUND 2', 'c']);
  expect(await untilHit(open(interim))).toEqual(['STREAM_NOT_FOUND 0', 'c']);
  expect((await untilHit(running)).at(-1)).toBe('c');
});

async function consumed(client: LogboomClient): Promise<string> {
  let texts = '';
  for await (const { text } of client.consume('web', { group: 'g', untilEnd: true })) texts += text;
  return texts;
}

test.each(['', 'XYZ'])('a group goes on where it was, after it has read %j from a topic in between', async (other) => {
  const site = await startSite();
  const { client } = site;
  await write(client, 'ab');
  expect(await consumed(client)).toBe('ab');
  await write(client, 'c');
  const recover = await deleteWeb(site);
  const { shards } = await client.topics.create('web');
  await write(client, other);
  expect(await consumed(client)).toBe(other);
  expect(await client.groups.checkpoints('g')).toMatchObject([{ streamEpoch: shards[0]!.epoch }]);
  if (other !== '') await client.topics.delete('web');
  await recover();
  expect(await client.groups.describe('g')).toMatchObject({ lagRecords: 1 });
  expect(await consumed(client)).toBe('c');
});

test('Kafka keeps the committed offset, and nothing is left of the epoch of a topic in between', async () => {
  const site = await startSite({ kafka: { enabled: true, port: 0 } });
  const { client, node } = site;
  const kafka = await KafkaClient.connect(node.addresses.kafka);
  const topicsWith = <Partition>(partition: Partition) => ({ topics: [{ name: 'web', partitions: [partition] }] });
  const commit = (committedOffset: number): Promise<unknown> =>
    kafka.call(offsetCommit, { groupId: 'g', ...topicsWith({ committedOffset }) });
  /** Returns the present epoch, once its second is over. */
  const passEpoch = async (): Promise<number> => {
    await setTimeout(1001 - (Date.now() % 1000));
    return (await kafka.call(metadata, { topics: [{ name: 'web' }] })).topics[0]!.partitions[0]!.leaderEpoch;
  };
  const endOf = async (leaderEpoch: number): Promise<unknown> =>
    (await kafka.call(offsetForLeaderEpochApi, topicsWith({ leaderEpoch }))).topics[0]!.partitions[0]!.endOffset;
  await write(client, 'abc');
  await commit(2);
  const original = await passEpoch();
  const recover = await deleteWeb(site);
  await client.topics.create('web');
  await commit(0);
  const interim = await passEpoch();
  await recover();
  expect.soft([await endOf(original), await endOf(interim)]).toEqual([3, 0]);
  const { topics } = await kafka.call(offsetFetch, { groupId: 'g' }, 7);
  expect(topics[0]?.partitions).toMatchObject([{ committedOffset: 2 }]);
});

/** Starts an export of `web` that leaves out the records "ab", and has yet to write "cd". */
async function startExport(): Promise<Site & { readonly status: () => Promise<unknown> }> {
  const root = temporaryDirectory();
  const site = await startSite({ export: { allowedLocations: [root] } });
  const { client, node } = site;
  await write(client, 'ab');
  await client.exports.create('e', { topic: 'web', location: `${root}/e`, format: 'json', start: 'newest' });
  await write(client, 'cd');
  const status = async (): Promise<unknown> => (await node.api.call('DescribeExport', { name: 'e' }, {})).shards[0];
  return { ...site, status };
}

async function expectExportedOnce({ client, status }: Awaited<ReturnType<typeof startExport>>): Promise<void> {
  await client.exports.flush('e');
  expect(await status()).toMatchObject({ gaps: [], lostRecords: 0, nextSeq: 4, objects: 1 });
  expect(await status()).toHaveProperty('lastObject', expect.stringMatching(/0002-0+3\./));
}

test.each(cases)('an export goes on where it was and withdraws its gap, with %s in between', async (between) => {
  const site = await startExport();
  const { client, status } = site;
  const recover = await deleteWeb(site);
  await expect.poll(status).toMatchObject({ gaps: [{ firstSeq: 2 }] });
  if (between === 'an empty topic') {
    await client.topics.create('web');
    await client.exports.flush('e');
  }
  await recover();
  await expectExportedOnce(site);
});

test('an export writes the file that the deletion has interrupted', async () => {
  const site = await startExport();
  const { client, status } = site;
  const beforeMs = await site.snapshot();
  const putIfAbsent = Reflect.get(FileObjectStore.prototype, 'putIfAbsent');
  const putting = vi.spyOn(FileObjectStore.prototype, 'putIfAbsent');
  onTestFinished(() => putting.mockRestore());
  putting.mockImplementation(async function (this: FileObjectStore, name, ...rest) {
    if (!name.startsWith('date=')) return putIfAbsent.call(this, name, ...rest);
    await client.topics.delete('web');
    throw new LogboomError('NODE_UNREACHABLE', 'the upload is cut off');
  });
  await client.exports.flush('e').catch(() => {});
  await expect.poll(status).toMatchObject({ lostRecords: 2, gaps: [{ firstSeq: 2, endSeq: 4 }, { firstSeq: 4 }] });
  putting.mockRestore();
  await site.recover(0, beforeMs);
  await expectExportedOnce(site);
});
