/** Today's build opens a release's fork, with its pages and its merged, reindexed and lost segments. pin/forked.pin.ts wrote it. */
import { describe, expect, test } from 'vitest';
import type { LogboomClient } from '../../src/client/index.js';
import { configurationOf } from '../integration/support/doc-table.js';
import { ServerHost } from '../integration/support/server-process.js';
import { eventually, patienceMs } from '../support/patience.js';
import { today } from './support/build.js';
import {
  appendSegments,
  forkedSettings,
  lineAt,
  newestObject,
  readForked,
  traceAt,
  type ForkedState,
  type RecordedForked,
} from './support/forked.js';
import { hasForks, releases, restoresAll } from './support/releases.js';
import { extract, recordedIn, verifyAndRestore } from './support/stored.js';

/** One page reads a great many tiny segments, which on a busy machine takes longer than the default deadline. */
const patiently = { deadlineMs: patienceMs };

describe.each(releases.filter(hasForks))('the forked history of $version', (release) => {
  const { history, inDirectory, inRepository } = recordedIn<RecordedForked>(release, 'forked');

  test('opens whole, and goes on under its own prefix and claim', async () => {
    const repository = extract(release, 'forked-repository');
    const claimNumber = (): number => Number(newestObject(repository, history, 'claims')['number']);
    const releasedClaim = claimNumber();
    const node = await ServerHost.make(forkedSettings(repository));
    extract(release, 'forked-node', node.dataDirectory);

    expect((await node.start()).replayedEntries).toBeGreaterThan(0);
    await expectOpenedWhole(node.client(patiently), inDirectory);
    const lsn = await expectToGoOn(node, inDirectory);
    expect(newestObject(repository, history, 'manifests')).toMatchObject({ lsn });
    expect(claimNumber()).toBeGreaterThan(releasedClaim);
    await today.output(['snapshot', 'verify', '--repository', repository, '--cluster', history]);
  });

  test.runIf(restoresAll(release))('is restored with its data directory as a survivor', async () => {
    const node = await ServerHost.make(forkedSettings(extract(release, 'forked-repository')));
    const survivor = extract(release, 'forked-node');
    await today.output(['snapshot', 'restore', '--config', configurationOf(node), '--survivor', survivor]);

    await node.start();
    await expectOpenedWhole(node.client(patiently), inDirectory);
  });

  test('is restored from its repository, and goes on', async () => {
    const node = await ServerHost.make(forkedSettings(extract(release, 'forked-repository')));
    await verifyAndRestore(node, ['--cluster', history]);

    await node.start();
    await expectOpenedWhole(node.client(patiently), inRepository);
    await expectToGoOn(node, inRepository);
  });
});

async function expectOpenedWhole(client: LogboomClient, state: ForkedState): Promise<void> {
  expect(await readForked(client)).toMatchObject(state);
  for (const topic of ['reindexed', 'merged']) await expectIndexToWork(client, topic);
  for (const topic of ['lost', 'corrupt'])
    await expect(client.search.page(`{topic="${topic}"}`)).rejects.toMatchObject({ reason: 'RECORDS_LOST' });
}

async function expectIndexToWork({ search }: LogboomClient, topic: string): Promise<void> {
  for (const filter of ['|~ "(?i)oomkill"', `|= "${traceAt(2)}"`, '| json | user="u1002"', '| json | ms == 1002.50'])
    expect((await search.page(`{topic="${topic}"} ${filter}`)).hits, filter).toMatchObject([{ text: lineAt(2) }]);
  // Only the words of derived version 2 rule out so short a text.
  expect((await search.page(`{topic="${topic}"} |= "nowhere"`)).stats.blocksScanned).toBe(0);
}

/** Returns the LSN of the snapshot that it takes at the end. */
async function expectToGoOn(node: ServerHost, { topics }: ForkedState): Promise<number> {
  const client = node.client(patiently);
  const reindexed = await today.output(['reindex', 'outdated', '--yes', '--address', node.address, '--output', 'json']);
  expect(JSON.parse(reindexed)).toMatchObject({
    outdated: [{ topic: 'outdated', segments: 3 }],
    reindexed: 3,
    failed: [],
  });
  await expectIndexToWork(client, 'outdated');
  for (const topic of Object.keys(topics)) await appendSegments(client, topic, 1);
  const { archivedLsn } = await eventually(() => client.cluster.createSnapshot(1));
  expect((await client.cluster.verifyPartition(1)).damaged).toEqual([]);
  expect(node.process.faults).toEqual([]);
  return archivedLsn;
}
