/** Filtered tails over HTTP while a leader is killed, and while retention overtakes their reader; patterns across nodes. */
import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../src/client/index.js';
import { eventsOf, nextData } from '../../services/protocols/http/events.js';
import { Grafana } from '../../services/protocols/loki/grafana.js';
import { startTestNode } from '../../support/test-node.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { firstBatchOf } from '../support/first-batch.js';
import { freePorts } from '../support/free-ports.js';
import { smallSettings } from '../support/small-settings.js';

async function follow(api: string | undefined, parameters: Record<string, string>): Promise<IncomingMessage> {
  const url = `${api}/v1/query?follow&${new URLSearchParams(parameters).toString()}`;
  const [response] = (await once(get(url, { agent: false }), 'response')) as [IncomingMessage];
  onTestFinished(() => void response.destroy());
  expect(response.statusCode).toBe(200);
  return response.on('error', () => {});
}

test('tails on another node have every line once when the leader is killed', async () => {
  const cluster = await ClusterHosts.make(smallSettings);
  const firstPort = await freePorts(3);
  for (const [index, host] of cluster.hosts.entries())
    host.settings = { ...host.settings, api: { enabled: true, port: firstPort + index } };
  await cluster.start();
  const client = cluster.client({ deadlineMs: 60_000 });
  await client.topics.create('web', { ifNotExists: true });
  const leader = cluster.node(await cluster.leaderOf((await client.streams.get('web')).partition, client));
  const api = `http://127.0.0.1:${firstPort + ((cluster.hosts.indexOf(leader) + 1) % 3)}`;
  const query = '{topic="web"} |= "hit"';
  const { lines } = await new Grafana(api).tail({ query });
  let followed = '';
  (await follow(api, { query, format: 'lines' })).on('data', (chunk: Buffer) => (followed += String(chunk)));

  for (let turn = 0; turn < 40; turn++) {
    await client.append('web', [`hit ${turn}`, 'other'], firstBatchOf());
    if (turn === 20) await leader.process.kill();
  }
  const stored: string[] = [];
  for await (const { text } of client.read('web')) if (text !== 'other') stored.push(text);
  expect(stored).toHaveLength(40);
  await expect.poll(() => lines).toEqual(stored);
  await expect.poll(() => followed).toBe(`${stored.join('\n')}\n`);
  expect(await new Grafana(api).lines({ query, direction: 'forward' })).toEqual(stored);
});

test('every node finds the same patterns, whole and from a sample, wherever the shards are', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, query: { hits: 50, patternRecords: 600 } });
  await cluster.start();
  const client = cluster.client({ deadlineMs: 60_000 });
  await client.topics.create('web', { shards: 2, ifNotExists: true });
  // The range is no whole number of milliseconds.
  const startNanos = 1_770_000_000_000_000_007n;
  for (const [stream, text] of Object.entries({ web: 'cache miss', 'web#1': 'disk full' })) {
    const timeOf = (n: number): bigint => startNanos + BigInt(n) * 100_000_000n;
    await client.append(
      stream,
      Array.from({ length: 500 }, (_, n) => ({ value: `${text} ${n}`, timestampNanos: timeOf(n) })),
      firstBatchOf(),
    );
  }
  for (const host of cluster.hosts) {
    const asked = new LogboomClient({ address: host.address });
    onTestFinished(() => asked.close());
    const countsOf = async (query: string): Promise<unknown> => {
      const { patterns, summary } = await asked.search.patterns(query, {
        startNanos,
        endNanos: startNanos + 49_900_000_001n,
      });
      return [summary.sampled, ...patterns.map(({ pattern, count }) => `${count} ${pattern}`)];
    };
    expect(await countsOf('{} |= "disk"')).toEqual([false, '500 disk full <_>']);
    expect(await countsOf('{} | json')).toEqual([true, '500 cache miss <_>', '500 disk full <_>']);
  }
});

test('a reader that retention overtakes is told exactly which positions it lacks', async () => {
  const { node } = await startTestNode({ flags: ['--api-enabled', '--api-port=0'] });
  const { api, grpc } = node.addresses;
  const client = new LogboomClient({ address: grpc });
  onTestFinished(() => client.close());
  const query = '{topic="web"}';
  // The tenant has no topic yet.
  const { socket, lines, dropped } = await new Grafana(api, { 'x-scope-orgid': 'web' }).tail({ query });
  await client.topics.create('web', { ifNotExists: true });
  const { tail_token } = (await (await fetch(`${api}/v1/query?query={}`)).json()) as { tail_token: string };
  const lineOf = (seq: number): string => `${seq} `.padEnd(200_000, '\0');
  await client.append('web', [lineOf(0)], firstBatchOf());
  await expect.poll(() => lines.length).toBe(1);

  socket.pause();
  const count = 150;
  for (let seq = 1; seq < count; seq++) await client.append('web', [lineOf(seq)], firstBatchOf());
  await client.topics.update('web', { retentionAgeMs: 1000 });
  await expect.poll(async () => (await client.streams.get('web')).firstSeq).toBe(count);
  await client.topics.update('web', { retentionAgeMs: 0 });
  await client.append('web', [lineOf(count)], firstBatchOf());
  socket.resume();
  await expect.poll(() => Number.parseInt(lines.at(-1) ?? '')).toBe(count);
  const fromSeq = lines.length - 1;
  expect(lines.map((line) => Number.parseInt(line))).toEqual([...Array(fromSeq).keys(), count]);
  expect(dropped).toMatchObject([
    { labels: { topic: 'web', shard: '0', reason: 'RECORD_TRIMMED', from_seq: `${fromSeq}`, to_seq: `${count}` } },
  ]);

  const { data = '' } = await nextData(eventsOf(await follow(api, { query, tail_token })));
  expect(JSON.parse(data)).toMatchObject({ gaps: [{ reason: 'RECORD_TRIMMED', from_seq: 0, to_seq: count }] });
  const plain = (await follow(api, { query, tail_token, format: 'lines' })).resume();
  expect(await once(plain, 'error')).toMatchObject([{ code: 'ECONNRESET' }]);
});
