/** Lets a release write the fixtures that stored-forked.test.ts opens. */
import { expect, test } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { segmentFiles } from '../../integration/support/sealed-history.js';
import { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { eventually } from '../../support/patience.js';
import { rot } from '../../support/sealing/bit-rot.js';
import { jsonLines } from '../support/build.js';
import { recordsOf } from '../support/contents.js';
import {
  appendSegments,
  forkedSettings,
  mergedSegments,
  newestObject,
  readForked,
  type RecordedForked,
} from '../support/forked.js';
import { buildOf } from '../support/history.js';
import { loseSegment } from '../support/lost-segment.js';
import { releaseWithOldIndex } from '../support/releases.js';
import { archive, release, writeRecorded } from './release.js';
import { derivedVersionOf } from './segment-versions.js';

/** A snapshot of more than 500 segments has pages. */
const pagedSegments = 501;
const corruptLine = 'corrupt '.repeat(4000);

async function leaveDisk(client: LogboomClient, topic: string): Promise<void> {
  await eventually(() => client.cluster.createSnapshot(1));
  await expect.poll(() => client.streams.get(topic)).toMatchObject({ diskBytes: 0 });
}

/** Without a repository, the log is trimmed although no snapshot has the batch. So it has no copy. */
async function writeCorruptBatch(node: ServerHost, client: LogboomClient): Promise<void> {
  await node.start({ snapshots: {}, sealing: { enabled: false } });
  await eventually(() => client.topics.create('corrupt'));
  const { lsn } = await client.append('corrupt', [corruptLine], {
    codec: 'none',
    producer: { id: 'shop', firstRecordNumber: 0 },
  });
  await expect.poll(async () => (await client.cluster.trim(1)).trimPoint).toBeGreaterThanOrEqual(lsn);
  // The trim point is stored with the next write.
  await client.topics.create('merged');
  await node.process.stop();
  rot(node.dataDirectory, corruptLine);
}

test('one node with reindexed, merged and lost segments, a fork, claims and a snapshot with pages', async () => {
  const repository = temporaryDirectory();
  const settings = forkedSettings(repository);
  const node = await ServerHost.make(settings);
  const client = await release.client({ address: node.address });

  node.program = (await buildOf(releaseWithOldIndex.commit)).server;
  await node.start({ snapshots: {}, sealing: { segmentBatches: 1, intervalMs: 20 } });
  for (const topic of ['reindexed', 'outdated']) {
    await eventually(() => client.topics.create(topic));
    await appendSegments(client, topic, 3);
  }
  await node.process.stop();
  expect(segmentFiles(node).map(derivedVersionOf)).toEqual(Array(6).fill(1));

  node.program = release.server;
  await writeCorruptBatch(node, client);
  await node.start({ stateStore: { flushAgeMs: 100 }, sealing: { ...settings.sealing, merge: false, reindex: false } });
  await expect(recordsOf(client, 'corrupt')).rejects.toMatchObject({ reason: 'DATA_CORRUPT' });
  const { givenUp } = await eventually(() => client.cluster.giveUpSegments(1));
  expect(givenUp).toMatchObject([{ stream: 'corrupt' }]);
  await appendSegments(client, 'corrupt', 2);
  await client.topics.update('outdated', { localBytes: 1 });
  await leaveDisk(client, 'outdated');
  await client.cluster.createSnapshot(0);

  const forked = await release.output(['snapshot', 'fork', '--address', node.address, '--output', 'json']);
  const { history } = jsonLines<{ history: string }>(forked)[0]!;
  expect(history).toMatch(/^\w+\.\w{8}$/);
  await client.topics.create('lost');
  await appendSegments(client, 'lost', 4);
  const filesToLose = segmentFiles(node).slice(-4);
  await client.topics.create('paged', { localBytes: 1, indexDisabled: true });
  await appendSegments(client, 'paged', pagedSegments);
  await leaveDisk(client, 'paged');
  await client.cluster.trim(1);
  await node.process.stop();

  await node.start();
  await expect.poll(async () => (await node.metrics()).sum('logboom_sealing_reindexed_total')).toBe(3);
  expect(segmentFiles(node).slice(-3).map(derivedVersionOf)).toEqual([3, 3, 3]);
  const mergeAndDeclareLost = async (round: number): Promise<void> => {
    await appendSegments(client, 'merged', mergedSegments);
    await expect.poll(async () => (await node.metrics()).sum('logboom_sealing_merges_total')).toBe(round);
    expect(derivedVersionOf(segmentFiles(node).at(-1)!)).toBe(3);
    const putBack = await loseSegment(client, filesToLose[round]!, repository);
    await client.cluster.giveUpSegments(1);
    putBack();
  };
  await mergeAndDeclareLost(1);
  for (const partition of [0, 1]) await client.cluster.createSnapshot(partition);
  const inRepository = await readForked(client);
  await client.cluster.trim(1);

  // The commands of the second round stay in the WAL alone.
  await mergeAndDeclareLost(2);
  const inDirectory = await readForked(client);
  await node.process.kill();

  expect(inRepository.topics).toMatchObject({ corrupt: { lostSeqs: [0] }, lost: { lostSeqs: [1] } });
  expect(inDirectory.topics).toMatchObject({ lost: { lostSeqs: [1, 2] } });
  expect(newestObject(repository, history, 'manifests')).toMatchObject({ formatVersion: 3 });
  expect(newestObject(repository, history, 'claims')['number']).toBeGreaterThan(1);
  writeRecorded('forked', { history, inRepository, inDirectory } satisfies RecordedForked);
  archive(node.dataDirectory, 'forked-node');
  archive(repository, 'forked-repository');
});
