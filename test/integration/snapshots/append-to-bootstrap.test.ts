/** The core's promise at real processes, without faults. The long tests beside this one add the kills. */
import { expect, test } from 'vitest';
import { testSeed } from '../support/random.js';
import { hasReleased, segmentFiles, smallSegments } from '../support/sealed-history.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { settingsWith, WrittenCluster } from '../support/written-cluster.js';

test('appends are sealed, archived and trimmed away, and a node with a new disk gets them all from the snapshot', async () => {
  const settings = { ...settingsWith(temporaryDirectory()), ...smallSegments };
  const running = await WrittenCluster.start(settings, testSeed(), { pauseTimes: 10 });
  await running.progress(100);
  await running.during(hasReleased(running.cluster.hosts));
  await running.snapshotAndTrim();
  const host = await running.during(running.cluster.beginAnew(await running.follower(), running.client));
  await running.settled();
  expect(await host.process.logged('snapshot imported')).toMatchObject({ level: 'info' });
  await running.check();
  expect(segmentFiles(host)).not.toEqual([]);
});
