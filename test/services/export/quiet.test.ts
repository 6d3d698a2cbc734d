/** The background work of exports, in a simulated cluster. */
import { expect, test } from 'vitest';
import { exportsLocation } from '../../../cluster-sim/exports/export-world.js';
import { simulate } from '../groups/support.js';
import { appendLines } from './support.js';

/** Only its store counts here, which has no faults. */
const plan = {
  shards: 2,
  shardsMax: 2,
  retentionBytes: 0,
  hasHold: true,
  fileBytes: 0,
  fileAgeMs: 0,
  networkMsMax: 1,
  faultChance: 0,
  outageChance: 0,
};

test('partitions quiesce without exports, and with one that has nothing to do', async () => {
  await simulate(
    async ({ world, cluster, call }) => {
      // Snapshots and comparisons of states wake partitions now and then, but far less often than exports have rounds.
      const staysQuiet = async (): Promise<void> => {
        let quietMs = 0;
        for (let waitedMs = 0; quietMs < 12_000 && waitedMs < 120_000; waitedMs += 100) {
          const replicas = cluster.nodes.flatMap(({ manager }) => manager?.replicas ?? []);
          quietMs = replicas.filter(({ group }) => group.isQuiet).length === 12 ? quietMs + 100 : 0;
          await world.sleep(100);
        }
        expect(quietMs).toBe(12_000);
      };
      await staysQuiet();
      const definition = { name: 'e', topic: 't', location: `${exportsLocation}/e`, fileAgeMs: 1000 };
      await call('CreateExport', { definition });
      await appendLines(call, 't#1', 'a', 1);
      await staysQuiet();
      expect((await call('DescribeExport', { name: 'e' })).export).toMatchObject({ objects: 1, lagRecords: 0 });
    },
    { export: plan },
  );
});
