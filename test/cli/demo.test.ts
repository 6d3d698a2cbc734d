import { expect, test } from 'vitest';
import { linesOfSecond } from '../../src/cli/demo/shop.js';
import { ServedCommands } from './served-commands.js';

const served = new ServedCommands(['--partitions=2']);

async function recordCount(): Promise<number> {
  let count = 0;
  // The demo's rule writes to a topic of its own.
  for await (const { name, shards } of served.client.topics.list())
    if (name.startsWith('demo_')) for (const { nextSeq } of shards) count += nextSeq;
  return count;
}

test('fills the past once, and then keeps lines coming until it is interrupted', async () => {
  const first = await served.run(['demo', '--history=5m', '--no-follow', '-o', 'json']);
  const { records } = JSON.parse(first.text) as { records: number };
  expect(records).toBeGreaterThan(1500);
  expect(await recordCount()).toBe(records);
  const query = 'sum by (service) (count_over_time({topic="demo_shop"} | detected_level="info" [10m]))';
  const { text } = await served.run(['query', query]);
  for (const service of ['catalog', 'checkout', 'inventory', 'payments']) expect(text).toContain(service);

  const { alerts, views } = served.client;
  const { view } = await views.get('dashboard', 'Demo shop');
  await views.apply([{ ...view, description: 'mine' }]);

  const interrupt = new AbortController();
  let printed = '';
  const second = served.run(['demo', '--history=5m'], {
    signal: interrupt.signal,
    onOutput: (more) => (printed += more),
  });
  await expect.poll(() => printed).toMatch(/^appended /);
  const filled = await recordCount();
  expect(filled).toBeLessThan(1.5 * records);
  await expect.poll(recordCount).toBeGreaterThan(filled);
  interrupt.abort();
  expect((await second).code).toBe(0);

  expect((await views.list()).map((status) => status.view.description)).toEqual(['mine']);
  const rules = (await alerts.rules()).groups.flatMap((group) => group.rules);
  expect(rules).toMatchObject([{ rule: { alert: 'DemoPaymentsFailing' }, silences: [{ fingerprint: '' }] }]);
});

test('the lines of a second lie within it, in order, and an outage shows as errors', () => {
  const errorShare = (startMs: number): number => {
    const lines = linesOfSecond(startMs, 2000, Math.random);
    const times = lines.map(({ timeMs }) => timeMs - startMs);
    expect(times).toEqual(times.toSorted((one, other) => one - other));
    expect([times[0]! >= 0, times.at(-1)! < 1000]).toEqual([true, true]);
    const payments = lines.filter(({ labels }) => labels['service'] === 'payments');
    return payments.filter(({ value }) => value.startsWith('level=error')).length / payments.length;
  };
  expect(errorShare(60_000)).toBeGreaterThan(0.3);
  expect(errorShare(600_000)).toBeLessThan(0.1);
});

test.each(['--rate=0', '--rate=10001', '--history=8d'])('refuses %s', async (flag) => {
  expect((await served.run(['demo', flag])).code).toBe(2);
});
