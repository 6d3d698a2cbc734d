/** Log rules whose shards are put back from a backup, without a new epoch. */
import { expect, onTestFinished, test, vi } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { AlertEntries } from '../../../src/services/alerts/state/entries.js';
import { BackedUpNode } from '../../support/backed-up-node.js';

const append = (client: LogboomClient, topic: string, letters: string): Promise<unknown> =>
  client.append(topic, [...letters]);

test('a rule whose positions have not gone back with the records fires on each new record, and on no old one', async () => {
  const node = await BackedUpNode.start();
  const { client } = node;
  // Each topic loses "XY", and then gets these records.
  const later = { shorter: 'b', equal: 'bc', longer: 'bcd' };
  const topics = Object.keys(later);
  for (const topic of topics) {
    await client.topics.create(topic);
    await append(client, topic, 'a');
  }
  await client.alerts.apply('ops', [
    { name: 'g', rules: [{ alert: 'L', expr: '{}', labels: { of: '{{ $labels.topic }}' } }] },
  ]);
  const counts = async (): Promise<object> =>
    Object.fromEntries(
      (await client.alerts.list()).alerts.map(({ labels, value }) => [String(labels['of']), value] as const),
    );
  await node.backUp();
  const positionsOf = Reflect.get(AlertEntries.prototype, 'positionsOf');
  const reading = vi.spyOn(AlertEntries.prototype, 'positionsOf');
  onTestFinished(() => reading.mockRestore());
  for (const topic of topics) await append(client, topic, 'XY');
  await expect.poll(counts).toEqual({ shorter: 2, equal: 2, longer: 2 });
  // In a cluster, the table can be in a partition that does not go back.
  const table = reading.mock.contexts.at(-1);
  const kept = new Map(topics.map((topic) => [topic, positionsOf.call(table, topic)]));
  expect([...kept.values()].map((positions) => positions?.common.seq)).toEqual([3, 3, 3]);
  reading.mockImplementation(function (this: AlertEntries, stream) {
    return positionsOf.call(this, stream) ?? kept.get(stream);
  });
  await node.putBack(async (other) => {
    for (const [topic, letters] of Object.entries(later)) await append(other, topic, letters);
  });
  await expect.poll(counts).toEqual({ shorter: 1, equal: 2, longer: 3 });
});
