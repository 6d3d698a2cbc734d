/** What large queries do to a node, and to the queries beside them. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomClient } from '../../../../src/client/index.js';
import type { Series } from '../../../../src/lib/proto/generated/logboom/v1/query.js';
import type { RequestInit } from '../../../../src/lib/proto/methods.js';
import { MetricsPage } from '../../../integration/support/metrics.js';
import { startTestNode } from '../../../support/test-node.js';

const second = 1_000_000_000n;

/** The topic `busy` has a line for each of `lines`, a thousand in each second from 0 on. */
async function nodeWith(lines: readonly string[], ...flags: string[]) {
  const node = await startTestNode({ flags });
  const client = new LogboomClient({ address: node.node.addresses.grpc });
  onTestFinished(() => client.close());
  await expect.poll(() => client.topics.create('busy')).toBeDefined();
  for (let from = 0; from < lines.length; from += 1000) {
    const timestampNanos = (BigInt(from) / 1000n) * second;
    await client.append(
      'busy',
      lines.slice(from, from + 1000).map((value) => ({ value, timestampNanos })),
    );
  }
  const ask = async (query: string, request: Partial<RequestInit<'Query'>> = {}): Promise<Series[]> => {
    const series: Series[] = [];
    for await (const message of node.node.api.stream(
      'Query',
      { query, endUnixNanos: String(200n * second), ...request },
      {},
    ))
      series.push(...message.series);
    return series;
  };
  return { node, client, ask };
}

const addressOf = (index: number): string => `10.${index >> 16}.${(index >> 8) & 255}.${index & 255}`;
/** Every tenth line is of one of a few frequent addresses, and each other of its own. */
const visits = (count: number): string[] =>
  Array.from({ length: count }, (_, index) =>
    addressOf(index % 10 === 0 ? 10 * Math.floor(Math.sqrt(index % 970)) : index),
  );
const linesOf = (addresses: readonly string[]): string[] => addresses.map((address) => `ip=${address}`);
const top = (range: string): string => `topk(3, sum by (ip) (count_over_time({topic="busy"} | logfmt [${range}])))`;

/** What `top` has at each of these seconds, as `SECOND ADDRESS COUNT`. */
function expectedTop(addresses: readonly string[], rangeSeconds: number, seconds: readonly number[]): string[] {
  const points = seconds.flatMap((end) => {
    const counts = new Map<string, number>();
    for (const address of addresses.slice(Math.max(0, 1000 * (end - rangeSeconds + 1)), 1000 * (end + 1)))
      counts.set(address, (counts.get(address) ?? 0) + 1);
    const ranked = [...counts].sort(([a, countOfA], [b, countOfB]) => countOfB - countOfA || (a < b ? -1 : 1));
    return ranked.slice(0, 3).map(([address, count]) => `${end} ${address} ${count}`);
  });
  return points.sort();
}

const pointsOf = (series: readonly Series[]): string[] =>
  series
    .flatMap(({ labels, timesUnixMs, values }) =>
      timesUnixMs.map((ms, at) => `${ms / 1000} ${labels[0]?.value} ${values[at]}`),
    )
    .sort();

const everyTenSeconds = { startUnixNanos: '0', stepMs: 10_000 };
const tens = Array.from({ length: 21 }, (_, step) => 10 * step);

test('small queries are answered before the panels of a dashboard that came first', async () => {
  const { node, client, ask } = await nodeWith(linesOf(visits(12_000)));
  await client.topics.create('tiny');
  await client.append('tiny', [{ value: 'hello', timestampNanos: second }]);
  const small = (): Promise<unknown[]> =>
    Promise.all([
      ask('sum(count_over_time({topic="tiny"} [5m]))'),
      client.search.page('{topic="tiny"}', { limit: 100 }),
      node.node.api.call('ListSources', { topics: ['tiny'], namesOnly: true }, {}),
    ]);
  await small();

  let done = 0;
  const panels = Array.from({ length: 30 }, async (_, panel) => {
    const stages = `| logfmt | line_format "{{.ip | upper}} ${panel}" | regexp "(?P<net>[0-9]+)[.].* [0-9]+"`;
    const series = await ask(`sum by (net) (count_over_time({topic="busy"} ${stages} [1h]))`);
    done += 1;
    return series[0]?.values;
  });
  await expect.poll(async () => new MetricsPage(await node.metrics()).sum('logboom_query_running')).toBe(8);
  expect(await small()).toMatchObject([[{ values: [1] }], { hits: [{ seq: 0 }] }, { labelNames: ['topic'] }]);
  // In the order of arrival, 23 would have had to end for the first small query to get a permit.
  expect(done).toBeLessThan(15);
  expect(await Promise.all(panels)).toEqual(Array(30).fill([12_000]));
});

test('topk over 100,000 addresses answers with the default settings', async () => {
  const addresses = visits(112_000);
  expect(new Set(addresses).size).toBeGreaterThan(100_000);
  const { ask } = await nodeWith(linesOf(addresses));
  expect(pointsOf(await ask(top('1h')))).toEqual(expectedTop(addresses, 3600, [200]));
  expect(pointsOf(await ask(top('30s'), everyTenSeconds))).toEqual(expectedTop(addresses, 30, tens));
  await expect(ask('sum by (ip) (count_over_time({topic="busy"} | logfmt [1h]))')).rejects.toMatchObject({
    facts: { limit: 'query.series' },
  });
});

test('the steps of topk are taken in passes when their samples do not fit at once', async () => {
  const addresses = visits(10_000);
  const { ask } = await nodeWith(linesOf(addresses), '--query-result-bytes=128KiB');
  const request = { startUnixNanos: '0', endUnixNanos: String(12n * second), stepMs: 1000 };
  const seconds = Array.from({ length: 13 }, (_, step) => step);
  expect(pointsOf(await ask(top('2s'), request))).toEqual(expectedTop(addresses, 2, seconds));
  // Neither one step nor the result may be too large.
  for (const query of [top('1h'), top('1s').replace('topk(3', 'topk(900')])
    await expect(ask(query, request)).rejects.toMatchObject({ facts: { limit: 'query.resultBytes' } });
});

test('a query that exhausts its process fails alone', async () => {
  const { ask } = await nodeWith(linesOf(visits(1000)), '--query-heap-bytes=32MiB', '--query-result-bytes=512MiB');
  const wide = '| logfmt | label_format wide="{{repeat 20000 .ip}}"';
  await expect(ask(`count(count_over_time({topic="busy"} ${wide} [1h]))`)).rejects.toMatchObject({
    reason: 'WORKER_FAILED',
    message: expect.stringContaining('query.heapBytes') as string,
  });
  expect(await ask('sum(count_over_time({topic="busy"} [1h]))')).toMatchObject([{ values: [1000] }]);
});
