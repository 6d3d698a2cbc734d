/** Three real nodes with 8 Mbit/s between each pair. The soak does the same over real TCP, in test/cluster-faults/links. */
import { expect, onTestFinished, test } from 'vitest';
import { founders, LinkedCluster } from '../../cluster-faults/links/linked-cluster.js';
import { checkStoredOnce } from '../../cluster-faults/links/loads.js';
import { ProxyNetwork } from '../../cluster-faults/links/proxy-network.js';
import { bulkLoad, catchUp } from '../../cluster-faults/links/scenes.js';
import { patienceMs } from '../../support/patience.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

const limit = { megabits: 8, scope: 'pair', queueMs: 100 } as const;
const calm = { failure: undefined, elections: 0, brokenConnections: 0 };

test('a full link causes no election, other topics go on, and records are stored and caught up with once', async () => {
  const directory = temporaryDirectory();
  const network = await ProxyNetwork.make({ nodes: founders, scope: limit.scope });
  // A busy machine does not hold up a heartbeat for this long, but a load before it in the queue would.
  const cluster = new LinkedCluster(network, { directory, partitions: 6, links: { electionTimeoutMs: 2500 } });
  onTestFinished(() => cluster.discard());
  await cluster.form();

  const bulk = await bulkLoad(cluster, { limit, layout: 'spread', seconds: 7, timeoutMs: patienceMs });
  expect(bulk, cluster.warnings().join('\n')).toMatchObject(calm);
  await checkStoredOnce(cluster.client, bulk);
  const { failures, timesMs, answeredBeforeStop } = bulk.samePartition;
  expect(failures).toEqual([]);
  expect(answeredBeforeStop).toBeGreaterThan(timesMs.length / 3);

  const returned = await catchUp(cluster, { limit, layout: 'one', seconds: 5, timeoutMs: patienceMs });
  expect(returned, cluster.warnings().join('\n')).toMatchObject(calm);
  expect(returned.sentBytes / returned.lackedBytes).toBeGreaterThan(0.99);
  expect(returned.sentBytes / returned.lackedBytes).toBeLessThan(1.2);
});
