/**
 * A node that has lost its disk, and a repository that is gone: what was trimmed is in the stores and segments of the others alone, and the
 * node gets it from them, at real processes that are killed in the middle of it.
 */
import { renameSync } from 'node:fs';
import { expect, test } from 'vitest';
import { patienceMs } from '../../support/patience.js';
import { isSoak, rounds } from '../../support/rounds.js';
import { pause } from '../support/cluster-hosts.js';
import { SeededRandom, testSeed } from '../support/random.js';
import { hasReleased, segmentFiles, smallSegments } from '../support/sealed-history.js';
import type { ServerHost } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { settingsWith, WrittenCluster } from '../support/written-cluster.js';

const needsOne = 'required Raft entries were trimmed; installing a snapshot';
const offersOne = 'snapshot ready to send to other replicas';
const importedOne = 'state imported from another replica';

/** Slow enough for somebody to die in the middle. */
const slow = { bytesPerSecond: '1MiB' };
/** For a node that is to be killed while it fetches. At the other rate, a small state is there before the kill. */
const crawling = { bytesPerSecond: '1KiB' };
/** The state is read twice at that rate, and it is the larger the longer a busy machine has taken to get here. */
const fetchMs = 5 * patienceMs;

/** The first of these to say so. */
async function firstToLog(hosts: readonly ServerHost[], message: string): Promise<ServerHost> {
  return Promise.any(hosts.map(async (host) => (await host.process.logged(message, fetchMs), host)));
}

/** Its disk is new, and what the repository held is nowhere any more. */
async function wipe(running: WrittenCluster, id: number, repository: string): Promise<ServerHost> {
  const { cluster, client } = running;
  await running.progress(400);
  if (isSoak) await running.during(hasReleased(cluster.hosts));
  await running.snapshotAndTrim();
  expect((await client.cluster.createSnapshot(0)).archivedLsn).toBeGreaterThan(0);
  renameSync(repository, `${repository}.gone`);
  const host = cluster.node(id);
  host.settings = { ...host.settings, ...settingsWith('', crawling) };
  return running.during(cluster.beginAnew(id, client));
}

test(
  'a node that was wiped gets from another node what the repository has lost, whoever is killed when',
  async () => {
    const random = new SeededRandom(testSeed());
    const repository = `${temporaryDirectory()}/repository`;
    // Building many small segments makes it too slow for every change.
    const settings = { ...settingsWith(repository, slow), ...rounds<object>({}, smallSegments) };
    // Less than what a node may fetch at: otherwise it would never have everything. The state also grows while segments are awaited.
    const running = await WrittenCluster.start(settings, random.seed, { pauseTimes: rounds(14, 60) });
    const { cluster } = running;
    const away = await running.follower();
    const others = cluster.hosts.filter((_, at) => at + 1 !== away);
    const host = await wipe(running, away, repository);

    // Who fetches dies, twice.
    for (let times = 0; times < 2; times++) {
      await host.process.logged(needsOne);
      await pause(random.below(1500));
      await host.process.kill();
      if (times === 1) host.settings = { ...host.settings, ...settingsWith('', slow) };
      host.spawn();
    }
    // Who offers dies, and another one leads by the time it is back.
    const supplier = await running.during(firstToLog(others, offersOne));
    await pause(random.below(500));
    await supplier.process.kill();
    await pause(random.below(2000));
    supplier.spawn();

    await running.settled(fetchMs);
    expect(await host.process.logged(importedOne)).toMatchObject({ level: 'info' });
    if (isSoak) expect(segmentFiles(host)).not.toEqual([]);
    await running.check();
    for (const each of cluster.hosts) expect(await each.process.stop()).toEqual({ code: 0, signal: null });
  },
  2 * fetchMs,
);
