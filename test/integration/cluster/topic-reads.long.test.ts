/** Three nodes: a topic is read and followed on any of them, while it is written, grows and loses a node. */
import { expect, test } from 'vitest';
import { shardName } from '../../../src/lib/base/shards.js';
import type { LogboomClient, LogRecord } from '../../../src/client/index.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { smallSettings } from '../support/small-settings.js';

test('a tail and a paged read of a topic get every record once, through growth and the loss of a node', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 4 });
  const firstPort = await freePorts(3);
  for (const [index, host] of cluster.hosts.entries())
    host.settings = { ...host.settings, api: { enabled: true, port: firstPort + index } };
  await cluster.start();
  const clients = cluster.hosts.map((host) => host.client());
  const [client] = clients as [LogboomClient];
  // Several shards need the feature level that a new cluster reaches soon after its start.
  await expect.poll(() => client.topics.create('web', { shards: 4, ifNotExists: true })).toBeDefined();
  const written: string[][] = Array.from({ length: 6 }, () => []);
  const write = async (writer: LogboomClient, shardCount: number): Promise<void> => {
    for (let turn = 0; turn < 10 * shardCount; turn++) {
      const shard = turn % shardCount;
      const own = written[shard]!;
      const values = Array.from({ length: 20 }, (_, at) => `${shard}/${own.length + at}`);
      const producer = { id: 'writer', epoch: 0, firstRecordNumber: own.length };
      await writer.append(shardName('web', shard), values, { producer, deadlineMs: 30_000 });
      own.push(...values);
    }
  };
  const byShard = (records: readonly LogRecord[]): string[][] =>
    written.map((_, shard) => records.filter((record) => record.shard === shard).map(({ text }) => text));

  await write(client, 4);
  const stop = new AbortController();
  const tailed: LogRecord[] = [];
  const tailing = (async (): Promise<void> => {
    for await (const record of client.tailTopic('web', { sinceMs: 0, signal: stop.signal })) tailed.push(record);
  })();
  tailing.catch(() => {});
  const paged: LogRecord[] = [];
  let pageToken: string | undefined;
  for (const reader of clients) {
    const page = await reader.readTopicPage('web', { pageToken, limit: 70, stale: reader !== client });
    paged.push(...page);
    pageToken = page.nextPageToken;
  }
  await client.topics.update('web', { shards: 6 });
  await write(client, 6);

  // The node that leads the first shard merges the tail.
  const leader = await cluster.leaderOf((await client.streams.get('web')).partition, client);
  // A follower over HTTP, on another node, keeps its connection.
  const url = `http://127.0.0.1:${firstPort + (leader % 3)}/v1/topics/web/records?follow&format=lines&since_unix_ms=0`;
  // Piped at once: Node cancels an unread body when its Response is garbage collected.
  const followed = (await fetch(url)).body!.pipeThrough(new TextDecoderStream());
  await cluster.node(leader).process.kill();
  const survivor = clients[leader % 3]!;
  await write(survivor, 6);
  for await (const record of survivor.readTopic('web', { pageToken, deadlineMs: 30_000 })) paged.push(record);
  expect(byShard(paged)).toEqual(written);
  await expect.poll(() => tailed.length).toBeGreaterThanOrEqual(paged.length);
  expect(byShard(tailed)).toEqual(written);
  let text = '';
  for await (const chunk of followed) {
    text += chunk;
    if (text.split('\n').length > paged.length) break;
  }
  const lines = text.split('\n');
  expect(written.map((_, shard) => lines.filter((line) => line.startsWith(`${shard}/`)))).toEqual(written);
  stop.abort();
  await expect(tailing).rejects.toThrow();
});
