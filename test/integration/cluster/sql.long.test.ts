/** SQL in a cluster of three processes. */
import { expect, test } from 'vitest';
import { shardName } from '../../../src/lib/base/shards.js';
import type { LogboomClient } from '../../../src/client/index.js';
import { ClusterHosts } from '../support/cluster-hosts.js';
import { smallSettings } from '../support/small-settings.js';

const [shards, batches, batchRecords] = [6, 5, 200];
const total = shards * batches * batchRecords;
const counted = "SELECT count(*) AS n, count(DISTINCT (shard, seq)) AS d FROM web WHERE line = shard || ' ' || seq";

async function filledCluster(replicationFactor: number): Promise<{ cluster: ClusterHosts; client: LogboomClient }> {
  const query = { blockBytes: '1KiB', indexIntervalMs: 50 };
  const cluster = await ClusterHosts.make({ ...smallSettings, partitions: 3, query, cluster: { replicationFactor } });
  await cluster.start();
  const client = cluster.client({ deadlineMs: 30_000 });
  // Several shards need the feature level that a new cluster reaches soon after its start.
  await expect.poll(() => client.topics.create('web', { shards, ifNotExists: true })).toBeDefined();
  for (let shard = 0; shard < shards; shard++) {
    for (let batch = 0; batch < batches; batch++) {
      const lines = Array.from({ length: batchRecords }, (_, at) => `${shard} ${batch * batchRecords + at}`);
      const producer = { id: 'fill', firstRecordNumber: batch * batchRecords };
      await client.append(shardName('web', shard), lines, { producer, labels: { pod: `pod-${batch}` } });
    }
  }
  return { cluster, client };
}

const leaderOfShard = async (cluster: ClusterHosts, client: LogboomClient, shard: number): Promise<number> =>
  cluster.leaderOf((await client.streams.get(shardName('web', shard))).partition, client);

test('shards on other nodes are aggregated, selected and loaded there; one that is away fails the statement', async () => {
  const { cluster, client } = await filledCluster(1);
  const victim = await leaderOfShard(cluster, client, 1);
  const { sql } = cluster.node(1 + (victim % 3)).client();
  expect((await sql.query(counted)).rows).toEqual([{ n: total, d: total }]);
  const onePod = async (): Promise<object> => {
    const { rows, stats } = await sql.query("SELECT count(*) AS n FROM web WHERE attributes->>'pod' = 'pod-2'");
    expect(rows).toEqual([{ n: total / batches }]);
    return stats;
  };
  await expect.poll(onePod).toMatchObject({ recordsScanned: total / batches, recordsAggregated: total / batches });
  for (const statement of [
    "SELECT shard, attributes->>'pod', count(*), sum(length(line)), min(time), max(time) FROM web GROUP BY ALL ORDER BY ALL",
    // No column can answer for these lines, so they come whole.
    "SELECT count(*), count(try(coalesce(line->>'a', ''))) FROM web WHERE line LIKE '%7%'",
  ])
    expect((await sql.query(statement)).rows).toEqual((await sql.query(statement, { noPushdown: true })).rows);
  // A node declines so long a request, and answers with ranges as one of 0.4.0 does.
  const declined = await sql.query(
    `SELECT count(*) AS n FROM web WHERE (attributes->>'${'a'.repeat(2 ** 16)}') IS NULL`,
  );
  expect(declined.rows).toEqual([{ n: total }]);
  expect(declined.stats.recordsAggregated).toBeLessThan(total);

  await cluster.node(victim).process.kill();
  await expect(sql.query(counted)).rejects.toThrow(/of topic "web" cannot be read/);
});

test('every record is counted once after a leader is killed', async () => {
  const { cluster, client } = await filledCluster(3);
  const victim = await leaderOfShard(cluster, client, 1);
  await cluster.node(victim).process.kill();
  for (const id of [1, 2, 3].filter((each) => each !== victim)) {
    expect((await cluster.node(id).client().sql.query(counted)).rows).toEqual([{ n: total, d: total }]);
  }
});
