/** Three nodes: lines are posted to any of them while leaders are killed and stopped. */
import { expect, test } from 'vitest';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { freePorts } from '../support/free-ports.js';
import { smallSettings } from '../support/small-settings.js';

test('a producer that repeats what was not answered has every line stored once', async () => {
  const cluster = await ClusterHosts.make(smallSettings);
  const firstPort = await freePorts(3);
  for (const [index, host] of cluster.hosts.entries())
    host.settings = { ...host.settings, api: { enabled: true, port: firstPort + index } };
  await cluster.start();
  const client = cluster.client({ deadlineMs: 60_000 });
  const acknowledged: string[] = [];
  const stop = new AbortController();
  const sending = (async (): Promise<void> => {
    for (let turn = 0; !stop.signal.aborted; turn += 1) {
      const lines = Array.from({ length: 50 }, (_, at) => `line ${acknowledged.length + at}`);
      const url = `http://127.0.0.1:${firstPort + (turn % 3)}/v1/topics/web/records?producer_id=p&record_number=${acknowledged.length}`;
      const answer = await fetch(url, { method: 'POST', body: lines.join('\n') })
        .then(async (response) => ({ status: response.status, text: await response.text() }))
        .catch(() => undefined);
      if (answer === undefined) continue;
      expect([200, 429, 503], answer.text).toContain(answer.status);
      if (answer.status === 200) acknowledged.push(...lines);
    }
  })();
  const goesOn = async (): Promise<void> => {
    const goal = acknowledged.length + 1000;
    await Promise.race([sending, expect.poll(() => acknowledged.length).toBeGreaterThan(goal)]);
  };
  const leader = async () => cluster.node(await cluster.leaderOf((await client.streams.get('web')).partition, client));

  await goesOn();
  const killed = await leader();
  await killed.process.kill();
  await goesOn();
  await killed.start();
  await cluster.ready();
  await goesOn();
  await (await leader()).process.stop();
  await goesOn();
  stop.abort();
  await sending;

  const stored: string[] = [];
  for await (const { text } of client.read('web')) stored.push(text);
  // The last request may have been stored without an answer.
  expect(stored.length - acknowledged.length).toBeOneOf([0, 50]);
  expect(stored).toEqual(stored.map((_, at) => `line ${at}`));
});
