/** Three nodes: any of them shows what was just appended, and the last one goes on when the leader and the quorum are gone. */
import { expect, test } from 'vitest';
import { isLogboomError } from '../../../src/client/index.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { smallSettings } from '../support/small-settings.js';
import type { LogboomClient, ReadOptions } from '../../../src/client/index.js';

const stream = 'orders';
const records = 30;

async function valuesOf(client: LogboomClient, options: ReadOptions): Promise<string[]> {
  const values: string[] = [];
  for await (const record of client.read(stream, options)) values.push(record.text);
  return values;
}

test('replicas answer reads with a bound, also while nobody leads', async () => {
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 1 });
  await cluster.start();
  // Each knows one node only, and so has its reads answered there.
  const clients = cluster.hosts.map((host) => host.client());
  const [writer] = clients as [LogboomClient];
  const { partition } = await writer.streams.create(stream, { ifNotExists: true });
  const written: string[] = [];
  let minLsn = 0;
  for (let at = 0; at < records; at += 1) {
    written.push(`order ${at}`);
    minLsn = (await writer.append(stream, [`order ${at}`], { producer: { id: 'test', firstRecordNumber: at } })).lsn;
    // Whichever replica it is, the writer finds its own record there.
    const reader = clients[at % clients.length]!;
    const page = await reader.readPage(stream, { last: 1, minLsn });
    expect([...page].map(({ text }) => text)).toEqual([`order ${at}`]);
    expect(page.appliedLsn).toBeGreaterThanOrEqual(minLsn);
  }
  const leader = await cluster.leaderOf(partition, writer);
  const [survivor, other] = [1, 2, 3].filter((id) => id !== leader) as [number, number];
  const client = clients[survivor - 1]!;
  await client.readPage(stream, { last: 1, minLsn });

  // One stands still and one is gone: no quorum is left to elect anybody.
  cluster.node(leader).process.signal('SIGSTOP');
  await cluster.node(other).process.kill();
  expect(await valuesOf(client, { minLsn })).toEqual(written);
  expect(await valuesOf(client, { stale: true, reverse: true, limit: 2 })).toEqual(written.slice(-2).reverse());
  expect((await client.context(stream, 3, { before: 1, after: 0, stale: true })).records).toHaveLength(2);
  expect((await client.streams.get(stream, { minLsn })).nextSeq).toBe(records);
  for await (const record of client.tail(stream, { fromSeq: records - 1, stale: true })) {
    expect(record.text).toBe(written.at(-1));
    break;
  }
  // What nobody has yet is refused, with a reason to come back; what needs a leader, too.
  const ahead = await client
    .readPage(stream, { minLsn: minLsn + 1000, deadlineMs: 4000 })
    .catch((error: unknown) => error);
  expect(isLogboomError(ahead, 'REPLICA_LAGGING'), String(ahead)).toBe(true);
  await expect(client.readPage(stream, { deadlineMs: 4000 })).rejects.toThrow();

  cluster.node(leader).process.signal('SIGCONT');
  expect(await valuesOf(client, { deadlineMs: 60_000 })).toEqual(written);
});
