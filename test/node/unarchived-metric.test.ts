import { expect, test } from 'vitest';
import { append, callsOf } from '../services/groups/support.js';
import { MetricsPage } from '../integration/support/metrics.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';
import { eventually } from '../support/patience.js';

test('the bytes since the newest snapshot grow with appends, and a snapshot takes them to 0', async () => {
  const { node, metrics } = await startTestNode({ flags: [`--snapshots-repository=${await temporaryDirectory()}`] });
  const call = callsOf(() => node.api);
  const partition = (await call('CreateTopic', { name: 't' })).topic!.shards[0]!.partition;
  const bytes = async (): Promise<number> =>
    new MetricsPage(await metrics()).sum('logboom_partition_unarchived_bytes', `partition="${partition}"`);
  await append(call, 't', 10);
  await expect.poll(bytes).toBeGreaterThan(1000);
  // A node serves before it has reached its repository.
  await eventually(() => call('ListSnapshots', { partition }));
  await call('CreateSnapshot', { partition });
  await expect.poll(bytes).toBe(0);
});
