/** The release takes over again while the feature level is held, and refuses what a higher level has written. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { supportedFeatureLevel } from '../../src/core/metadata/index.js';
import { ClusterHosts } from '../integration/support/cluster-hosts.js';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';
import { isSoak } from '../support/rounds.js';
import { today } from './support/build.js';
import type { Build } from './support/build.js';
import { withRepository } from './support/contents.js';
import { buildOf } from './support/history.js';
import { releases } from './support/releases.js';

test.runIf(isSoak).each(releases)(
  'a single node goes back to $version while feature-level-max is $featureLevel, and is refused at any higher level',
  async ({ commit, featureLevel }) => {
    const isBehind = featureLevel < supportedFeatureLevel;
    const release = await buildOf(commit);
    const settings = { partitions: 1, disk: { lowWaterMarkBytes: 0 }, ...withRepository(temporaryDirectory()) };
    const cluster = await ClusterHosts.alone(settings);
    const node = cluster.node(1);
    const client = node.client();
    const runWith = async (build: Build): Promise<void> => {
      // Killed, so that the next build replays the log of this one.
      if (node.isRunning) await node.process.kill();
      node.program = build.server;
      await cluster.start();
    };
    const texts = async (): Promise<string[]> =>
      [...(await client.readPage('s', { fromSeq: 0 }))].map(({ text }) => text);
    const byRelease = (command: 'restore' | 'verify'): ReturnType<Build['run']> => {
      const directory = temporaryDirectory();
      const config = path.join(directory, 'restore.json');
      writeFileSync(config, JSON.stringify({ ...settings, dataDir: path.join(directory, 'data') }));
      return release.run(['snapshot', command, '--config', config]);
    };

    await runWith(release);
    await client.streams.create('s');
    await client.append('s', ['release']);
    await client.cluster.setSetting('feature-level-max', String(featureLevel));

    await runWith(today);
    await client.append('s', ['held']);
    if (isBehind) {
      const callsOfLevels = [
        () => client.streams.resetTime('s'),
        () => client.topics.update('s', { time: 'auto' }),
        () => client.cluster.giveUpSegments(1),
        () => client.topics.update('s', { protected: true }),
        () => client.streams.create('_s'),
      ];
      await expect(callsOfLevels[featureLevel - 1]!()).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
    }
    for (const partition of [0, 1]) await client.cluster.createSnapshot(partition);
    await client.append('s', ['only in the log']);
    expect((await byRelease('restore')).code).toBe(0);
    expect((await byRelease('verify')).code).toBe(0);

    await runWith(release);
    expect(await texts()).toEqual(['release', 'held', 'only in the log']);
    if (!isBehind) return;

    await runWith(today);
    await client.cluster.setSetting('feature-level-max', undefined);
    await expect.poll(async () => (await client.cluster.membership()).featureLevel).toBe(supportedFeatureLevel);
    await client.append('s', ['risen']);
    if (featureLevel > 1) await client.topics.update('s', { time: 'auto' });
    await client.cluster.createSnapshot(1);
    // Releases from 0.3.0 on can read this stream's layout, but not the key of its receipts.
    const unknown = ['version 2', 'version 5'][featureLevel - 1] ?? 'not part of the state, of key 1e';
    expect(await byRelease('restore')).toMatchObject({ code: 1, stderr: expect.stringContaining(unknown) as string });
    await client.cluster.createSnapshot(0);
    expect((await byRelease('restore')).stderr).toContain('FEATURE_LEVEL_UNSUPPORTED');
    if (featureLevel > 1) expect((await byRelease('verify')).stderr).toContain('FEATURE_LEVEL_UNSUPPORTED');

    await node.process.kill();
    const refused = node.spawn({}, release.server);
    expect((await refused.exited).code).toBe(1);
    expect(refused.log).toContain(`feature level ${supportedFeatureLevel}`);
    await runWith(today);
    expect(await texts()).toEqual(['release', 'held', 'only in the log', 'risen']);
  },
);
