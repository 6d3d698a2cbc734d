/** The background work of exports, in a simulated cluster. */
import { expect, test } from 'vitest';
import { exportsLocation } from '../../cluster-sim/exports/export-world.js';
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
      const staysQuiet = async (): Promise<void> => {
        await world.sleep(40_000);
        for (let look = 0; look < 50; look++) {
          const replicas = cluster.nodes.flatMap(({ manager }) => manager?.replicas ?? []);
          expect(replicas.filter(({ partitionId, isQuiet }) => partitionId !== 0 && isQuiet)).toHaveLength(9);
          await world.sleep(100);
        }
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
