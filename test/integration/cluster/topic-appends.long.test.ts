/** Three nodes: a topic appender goes on while a node that leads some of its shards is killed. */
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { smallSettings } from '../support/small-settings.js';

test('a topic appender stores every record once, and those of a key in order, through the loss of a leader', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 4 });
  await cluster.start();
  const client = cluster.client({ deadlineMs: 60_000 });
  // Several shards need the feature level that a new cluster reaches soon after its start.
  await expect.poll(() => client.topics.create('web', { shards: 4, ifNotExists: true })).toBeDefined();
  const leader = await cluster.leaderOf((await client.streams.get('web')).partition, client);
  const appender = await client.topicAppender('web', { labels: { app: 'shop' }, pendingRecordsMax: 500 });
  const keyCount = 16;
  const stop = new AbortController();
  let count = 0;
  const sending = (async (): Promise<void> => {
    for (; !stop.signal.aborted; count++) {
      while (appender.full) await appender.ready();
      appender.enqueue({ value: String(count), key: `key-${count % keyCount}` });
      if (count % 20 === 0) await turn();
    }
  })();
  const goesOn = async (): Promise<void> => {
    const goal = count + 5000;
    await Promise.race([sending, expect.poll(() => count).toBeGreaterThan(goal)]);
  };

  await goesOn();
  await cluster.node(leader).process.kill();
  await goesOn();
  stop.abort();
  await sending;
  await appender.close();

  const nextOfKey = Array.from({ length: keyCount }, (_, key) => key);
  let stored = 0;
  for await (const { text, labels } of client.readTopic('web')) {
    const key = Number(text) % keyCount;
    if (Number(text) !== nextOfKey[key] || labels.length !== 1) expect.fail(`${text} came for ${nextOfKey[key]}`);
    nextOfKey[key] = Number(text) + keyCount;
    stored++;
  }
  expect(stored).toBe(count);
  expect([...appender.shards.values()].filter((shard) => shard.appendedRecords > 0)).toHaveLength(4);
});
