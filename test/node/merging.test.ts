/** What a node does about the tiny segments and the tails of quiet topics. */
import { readdir, readFile } from 'node:fs/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomClient } from '../../src/client/index.js';
import { SnapshotSchedule } from '../../src/core/partition/archive/snapshot-schedule.js';
import { RetentionTask } from '../../src/core/retention/retention-task.js';
import type { Manifest } from '../../src/core/snapshot/index.js';
import { NamedChunks } from '../../src/core/snapshot/gc/named-chunks.js';
import { nodeClock } from '../../src/lib/platform/node-clock.js';
import { runHere } from '../cli/command-runner.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import { startTestNode } from '../support/test-node.js';

const lines = Array.from({ length: 12 }, (_, at) => `line ${at}.`);

async function start(directory: string, merge: boolean) {
  const node = await startTestNode({
    directory: `${directory}/data`,
    flags: [
      '--partitions=1',
      `--snapshots-repository=${directory}/repository`,
      '--state-store-flush-age-ms=100',
      '--sealing-segment-batches=1',
      '--sealing-interval-ms=10',
      '--sealing-merge-interval-ms=10',
      `--sealing-merge=${merge}`,
    ],
  });
  const { grpc: address } = node.node.addresses;
  const client = new LogboomClient({ address });
  onTestFinished(() => client.close());
  const command = (...args: string[]) => runHere(args, { env: { LOGBOOM_ADDRESS: address } });
  const found = async (...args: string[]) => (await command(...args)).text.match(/line \d+\./g);
  const appendAll = async () => {
    const answers = [];
    for (const [firstRecordNumber, line] of lines.entries())
      answers.push(await client.append('t', [line], { producer: { id: 'p', epoch: 1, firstRecordNumber } }));
    return answers;
  };
  const segments = async () => (await client.cluster.partitions())[0]?.replicas[0]?.sealing?.segments;
  const files = () => readdir(`${directory}/data/partitions/1.segments`);
  await expect.poll(() => client.cluster.listSnapshots(1)).toBeDefined();
  return { ...node, client, command, found, appendAll, segments, files };
}

async function mergedAfterRestart(limits: { localBytes?: number }) {
  const directory = await temporaryDirectory();
  const first = await start(directory, false);
  await first.client.topics.create('t', limits);
  const answers = await first.appendAll();
  await expect.poll(first.segments).toBe(lines.length);
  await first.client.cluster.createSnapshot(1);
  await expect.poll(first.files).toHaveLength(limits.localBytes ? 0 : lines.length);
  await first.stop();

  const node = await start(directory, true);
  await expect.poll(node.segments).toBe(1);
  expect(await node.found('read', 't')).toEqual(lines);
  expect((await node.found('search', 't', 'line'))?.sort()).toEqual(lines.toSorted());
  expect(await node.appendAll()).toEqual(answers.map((answer) => ({ ...answer, repeated: true })));
  const objects = async () =>
    (await readdir(`${directory}/repository`, { recursive: true })).filter((name) => name.includes('/segments/'));
  return { node, objects };
}

test('an erasure after a merge also deletes the files and objects of its parts', async () => {
  const { node, objects } = await mergedAfterRestart({});
  const before = await objects();
  expect(before).toHaveLength(lines.length);
  expect(await node.command('erase', '{topic="t"} |= "line 3."', '--yes', '--wait')).toMatchObject({ code: 0 });
  expect((await objects()).map((name) => before.includes(name))).toEqual([false]);
  expect(await node.files()).toHaveLength(1);
  expect(await node.found('read', 't')).toEqual(lines.toSpliced(3, 1));
});

test('segments that only the repository has are merged, and the result leaves the disk', async () => {
  const { node } = await mergedAfterRestart({ localBytes: 1 });
  expect(await node.metrics()).toMatch(/^logboom_sealing_merge_fetches_total\{.*\} 12$/m);
  await node.client.cluster.createSnapshot(1);
  await expect.poll(node.files).toEqual([]);
  expect(await node.found('read', 't')).toEqual(lines);
});

test("a day after a tail has expired, an idle partition drops it from the chunk that another topic's tail keeps", async () => {
  const repository = await temporaryDirectory();
  let skippedMs = 0;
  const clock = { ...nodeClock, monotonicMs: () => nodeClock.monotonicMs() + skippedMs };
  const flags = ['--partitions=1', `--snapshots-repository=${repository}`];
  const { node } = await startTestNode({ flags, start: { environment: { clock } } });
  const client = new LogboomClient({ address: node.addresses.grpc });
  onTestFinished(() => client.close());
  const named = new NamedChunks();
  const newest = async () => {
    const names = (await readdir(repository, { recursive: true })).filter((name) => name.includes('/1/manifests/'));
    const manifests = await Promise.all(
      names.map(async (name) => JSON.parse(await readFile(`${repository}/${name}`, 'utf8')) as Manifest),
    );
    const manifest = manifests.sort((a, b) => b.lsn - a.lsn)[0]!;
    named.add(`${manifest.lsn}`, { ...manifest, segments: [] }, 0);
    const batches = manifest.chunks.filter(({ kind }) => kind === 'records').map(({ entries }) => entries);
    return { batches, displacesOlder: named.hasHistoryBeyond(`${manifest.lsn}`) };
  };
  // Shortening the retention later would append an audit record, with which the small chunk would be written anew.
  const paused = vi.spyOn(RetentionTask.prototype, 'beginRound').mockReturnValue(0);
  onTestFinished(() => paused.mockRestore());
  await client.streams.create('kept');
  await client.streams.create('dead', { retentionBytes: 1 });
  for (const name of ['kept', 'dead', 'kept', 'kept']) await client.append(name, ['line']);
  await expect.poll(() => client.cluster.createSnapshot(1)).toBeDefined();
  paused.mockRestore();
  await expect.poll(async () => (await client.streams.get('dead')).firstSeq).toBe(1);
  await client.cluster.createSnapshot(1);
  expect(await newest()).toEqual({ batches: [4], displacesOlder: false });

  // Only the schedule sees the day pass, because the node would take it for an outage of the repository.
  const original = Object.getOwnPropertyDescriptor(SnapshotSchedule.prototype, 'wantsOnlyLive')!;
  const later = vi.spyOn(SnapshotSchedule.prototype, 'wantsOnlyLive', 'get').mockImplementation(function (
    this: SnapshotSchedule,
  ) {
    skippedMs = 86_400_000;
    const wants = original.get!.call(this) as boolean;
    skippedMs = 0;
    return wants;
  });
  onTestFinished(() => later.mockRestore());
  await expect.poll(newest).toEqual({ batches: [3], displacesOlder: true });
});
