/**
 * A repository that moves to another place while a cluster writes to it, as docs/operate/recovery.md says, and as it says not to: with its
 * identity. Where nodes see two places, no log is trimmed by a snapshot that is in one of them alone.
 */
import { cpSync, existsSync, readFileSync, renameSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { isLogboomError } from '../../../src/lib/base/errors.js';
import { pause } from '../support/cluster-hosts.js';
import { testSeed } from '../support/random.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { settingsWith, until, WrittenCluster } from '../support/written-cluster.js';
import { isSoak } from '../../support/rounds.js';

async function trimPoints(running: WrittenCluster): Promise<Map<number, number>> {
  const partitions = await running.during(running.client.cluster.partitions());
  return new Map(
    partitions.map(({ id, replicas }) => [id, Math.max(...replicas.map(({ groupTrimPoint }) => groupTrimPoint))]),
  );
}

/** What is written meanwhile is no matter; nor is what has gone while it was being copied, which makes it begin again. */
function copyLive(from: string, to: string, hasIdentity: boolean): void {
  const leftOut = hasIdentity ? ['.staging'] : ['.staging', 'repository.json'];
  for (let attempt = 1; ; attempt++) {
    try {
      return cpSync(from, to, { recursive: true, filter: (source) => !leftOut.includes(path.basename(source)) });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT' || attempt === 20) throw error;
    }
  }
}

function unlessMismatch(error: unknown): void {
  if (!isLogboomError(error, 'REPOSITORY_MISMATCH')) throw error;
}

test.runIf(isSoak).each([
  ['to an empty place', false, false],
  ['by a copy', true, false],
  ['by a copy that has its identity', true, true],
])('a repository moves %s while the cluster runs', async (_how, isCopied, hasIdentity) => {
  const [from, to] = [path.join(temporaryDirectory(), 'old'), path.join(temporaryDirectory(), 'new')];
  const running = await WrittenCluster.start(settingsWith(from), testSeed());
  const { cluster, client } = running;
  await running.progress(200);
  await running.snapshotAndTrim();
  // Snapshots go on while it is copied.
  if (isCopied) copyLive(from, to, hasIdentity);

  for (const [moved, host] of cluster.hosts.entries()) {
    expect(await running.during(host.process.stop())).toEqual({ code: 0, signal: null });
    host.settings = { ...host.settings, ...settingsWith(to) };
    host.spawn();
    await running.during(host.process.started());
    await running.settled();
    if (moved === 2) break;
    // A leader that sees a repository with another id takes no snapshot there.
    for (const id of [1, 2]) await running.during(client.cluster.createSnapshot(id).catch(unlessMismatch));
    await running.during(
      until(client, 'trimming is held', ({ replicas }) =>
        replicas.some(({ trimHeldBecause }) =>
          /has not proved that it sees|is not this cluster's/.test(trimHeldBecause),
        ),
      ),
    );
    const heldAt = await trimPoints(running);
    await running.during(pause(1500));
    expect(await trimPoints(running)).toEqual(heldAt);
  }

  // All of them see the new place; nothing needs the old one.
  renameSync(from, `${from}.gone`);
  const identity = (place: string): string => readFileSync(path.join(place, 'repository.json'), 'utf8');
  expect(identity(to) === identity(`${from}.gone`)).toBe(hasIdentity);
  if (!isCopied) await running.during(client.cluster.adoptRepository({ allowEmpty: true }).then(() => pause(1000)));
  // The last step of the move. A node that is killed before the metadata names its new repository rightly holds every trim, and it
  // reports that once a second, when it has seen an archived snapshot there.
  await running.snapshotAndTrim();
  await running.during(pause(3000));
  const away = await running.follower();
  await running.trimPast(away);
  cluster.node(away).spawn();
  await cluster.node(away).process.logged('snapshot imported');
  await running.check();
  expect(existsSync(from)).toBe(false);
});
