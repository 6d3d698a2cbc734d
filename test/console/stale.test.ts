import { expect, test } from 'vitest';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { firstBatchOf } from '../integration/support/first-batch.js';
import { freePorts } from '../integration/support/free-ports.js';
import { smallSettings } from '../integration/support/small-settings.js';
import { screenshot } from './browser.js';
import { button, expectTotal, linesOf } from './explore-page.js';
import { useBrowser } from './support.js';

const open = useBrowser();

test('without a majority the console offers stale data, and shows its age and its gaps', async () => {
  const settings = { ...smallSettings, partitions: 2, cluster: { replicationFactor: 2 } };
  const cluster = await ClusterHosts.make(settings);
  const apiPort = await freePorts(3);
  for (const [index, host] of cluster.hosts.entries()) host.spawn({ api: { enabled: true, port: apiPort + index } });
  await cluster.ready();
  const client = cluster.client();
  const { shards } = await client.topics.create('web', { shards: 4, ifNotExists: true });
  for (const { name } of shards) await client.append(name, [`a line of ${name}`], firstBatchOf());
  const partitions = (await client.cluster.partitions()).filter(({ id }) => id > 0);
  const lackedBy = (node: number): number[] =>
    partitions.filter(({ replicas }) => replicas.every(({ nodeId }) => nodeId !== node)).map(({ id }) => id);
  const id = [1, 2, 3].find((node) => lackedBy(node).length === 1)!;
  const survivor = cluster.node(id);
  // A list makes each replica of the node catch up.
  await survivor.client().streams.list().next();
  for (const host of cluster.hosts) if (host !== survivor) await host.process.kill();

  const page = await open(`http://127.0.0.1:${apiPort + id - 1}/`);
  const offer = button(page, 'Show stale data').first();
  await offer.waitFor();
  expect(await button(page, 'Search the available shards').count()).toBe(0);
  await screenshot(page, 'stale-offer');
  await offer.click();
  const here = shards.filter(({ partition }) => !lackedBy(id).includes(partition));
  await expect.poll(async () => (await linesOf(page)).sort()).toEqual(here.map(({ name }) => `a line of ${name}`));
  await expectTotal(page, `${here.length} records`);
  const banner = page.locator('.stale-banner');
  expect(await banner.textContent()).toMatch(
    `may be missing. Partitions that this node lacks: ${lackedBy(id).join()}.`,
  );
  await page.getByText('Some records are missing.').waitFor();
  await screenshot(page, 'stale');

  await page.getByRole('link', { name: 'Topics' }).click();
  await page.getByRole('link', { name: 'web', exact: true }).waitFor();
  await button(page, 'Back to current data').click();
  await banner.waitFor({ state: 'detached' });
  expect(await page.getByRole('link', { name: 'web', exact: true }).count()).toBe(0);
});
