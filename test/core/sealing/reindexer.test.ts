/** The leader writes the segments of an earlier derived version anew. */
import { expect, test } from 'vitest';
import type { ReindexRequest, ReindexStep } from '../../../src/core/sealing/reindexer.js';
import type { SealingOptions } from '../../../src/core/sealing/types.js';
import { historyReader, isRewritten, readBatches } from '../../../src/core/streams/index.js';
import type { SegmentLayout } from '../../../src/lib/base/ports/segment-codec.js';
import { decodeValues } from '../streams/support/records.js';
import { SealingNode, shortBelowBytes } from './support/sealing-node.js';

const unchanged = { fencingToken: undefined, expectedFencingToken: undefined };

/** The node has just reached feature level 4, with segments of version 1 that have two batches each. */
async function upgraded(segments: number, options: Partial<SealingOptions> = {}) {
  const node = await SealingNode.start(options);
  const { partition, codec } = node;
  const draft = codec.draft.bind(codec);
  const buildWith = (changes: Partial<SegmentLayout>): void => {
    codec.draft = (layout) => draft({ ...layout, ...changes });
  };
  buildWith({ searchVersion: 1 });
  const { id: streamId } = partition.create('app');
  const sent = Array.from({ length: 2 * segments }, (_, seq) => `line ${seq}`);
  for (const line of sent) await partition.mustAppend('app', [line]);
  await node.tick(5 + segments);
  await partition.release();
  buildWith({});
  const versions = () => [...partition.machine.segments.of(streamId)].map(({ search }) => search?.version);
  await node.tick(5);
  expect(versions()).toEqual(Array(segments).fill(1));
  node.featureLevel = 4;
  const read = async () => {
    const reader = historyReader({ machine: partition.machine, reader: partition.store, segments: node.segments });
    const range = { fromSeq: 0, toSeq: sent.length, storedBytesMax: 1e6 };
    const batches = await readBatches(partition.machine, reader, streamId, range);
    return batches.flatMap(({ payload }) => decodeValues(payload));
  };
  const step = async (request: Partial<ReindexRequest> = {}): Promise<ReindexStep> => {
    const whole = { topics: [], belowId: 0, dryRun: false, ...request };
    const [result] = await Promise.all([node.sealing.reindex(1, whole, new AbortController().signal), node.tick()]);
    return result;
  };
  const leaveDisk = async () => {
    node.featureLevel = 3;
    await node.archive();
    partition.run({ type: 'update-stream', streamId, localBytes: 1, ...unchanged });
    await node.tick(5);
    expect(await node.fileNames()).toEqual([]);
    node.featureLevel = 4;
  };
  return { node, partition, streamId, sent, versions, read, step, buildWith, leaveDisk };
}

test('new and reindexed segments get version 3 only from feature level 5 on', async () => {
  const { node, partition, versions } = await upgraded(1);
  const sealAnother = async (): Promise<void> => {
    for (const line of ['one', 'two']) await partition.mustAppend('app', [line]);
    await node.tick(40);
  };
  await sealAnother();
  expect(versions()).toEqual([2, 2]);

  node.featureLevel = 5;
  await sealAnother();
  expect(versions()).toEqual([3, 3, 3]);
  expect(node.sealed.map(({ generation }) => generation)).toEqual([2, 1, 0]);
});

test('local segments are reindexed with the same batches, and their old files go', async () => {
  const { node, partition, streamId, sent, versions, read } = await upgraded(3);
  const headers = () =>
    Promise.all([...partition.machine.segments.of(streamId)].map((each) => node.segments.reads.table(each)));
  const before = await headers();
  await node.tick(5);
  expect(versions()).toEqual([2, 2, 2]);
  expect(await headers()).toEqual(before);
  expect(await read()).toEqual(sent);
  expect(await node.fileNames()).toHaveLength(3);
  expect(node.status).toMatchObject({ outdatedLocalBytes: 0, outdatedRemoteBytes: 0, reindexProblem: '' });
  const { length } = partition.log;
  await node.tick(100);
  expect(partition.log).toHaveLength(length);
});

test('the switch stops the background, and not a request', async () => {
  const { node, versions, step } = await upgraded(2, { reindex: false });
  await node.tick(5);
  expect(node.status).toMatchObject({
    outdatedLocalBytes: node.status.fileBytes,
    reindexProblem: 'sealing.reindex is off',
  });
  await step();
  expect(versions()).toEqual([1, 2]);
});

test('a topic without an index is left alone', async () => {
  const { node, partition, streamId, versions, step } = await upgraded(1);
  partition.run({ type: 'update-stream', streamId, indexDisabled: true, ...unchanged });
  await node.tick(5);
  expect((await step()).outdated).toEqual([]);
  expect(versions()).toEqual([1]);
});

test('remote segments are fetched only on request, and leave the disk again', async () => {
  const { node, sent, versions, read, step, leaveDisk } = await upgraded(2);
  await leaveDisk();
  await node.tick(40);
  expect(node.status).toMatchObject({ outdatedLocalBytes: 0, outdatedRemoteBytes: node.status.fileBytes });
  const remote = { topic: 'app', isRemote: true };
  expect(await step({ dryRun: true })).toMatchObject({ outdated: [remote, remote], tried: undefined });
  expect((await step({ topics: ['other'] })).outdated).toEqual([]);
  expect(versions()).toEqual([1, 1]);
  await step({ belowId: (await step({ topics: ['app'] })).tried!.id });
  expect(versions()).toEqual([2, 2]);
  await node.archive();
  await node.tick(5);
  expect(await node.fileNames()).toEqual([]);
  expect(node.status.outdatedRemoteBytes).toBe(0);
  expect(await read()).toEqual(sent);
});

test('a request gets past a damaged object', async () => {
  const { node, versions, step, leaveDisk } = await upgraded(2);
  await leaveDisk();
  node.objects.get(node.sealed[1]!.id)!.fill(0);
  const { tried, problem } = await step();
  expect(problem).not.toBe('');
  await step({ belowId: tried!.id });
  expect(versions()).toEqual([2, 1]);
});

test('files that no snapshot has are bounded, and only a request asks for a snapshot', async () => {
  const { node, versions, step } = await upgraded(30, { segmentBytes: 700 });
  await node.archive();
  await node.tick(40);
  const waiting = versions();
  expect([waiting[0], waiting.at(-1)]).toEqual([1, 2]);
  expect([node.status.reindexProblem, node.wantedLsn]).toEqual(['it waits for the next snapshot', 0]);
  expect((await step()).tried).toBeUndefined();
  expect(node.wantedLsn).toBeGreaterThan(node.archivedLsn);
  for (let snapshots = 0; snapshots < 10; snapshots += 1) await node.archive().then(() => node.tick(5));
  expect(new Set(versions())).toEqual(new Set([2]));
});

test('a build that gives no columns replaces nothing, and is tried again', async () => {
  const { node, versions, buildWith } = await upgraded(2);
  buildWith({ blockBytes: undefined });
  await node.tick(10);
  expect(versions()).toEqual([1, 1]);
  expect(node.status).toMatchObject({ problem: '', reindexProblem: expect.stringContaining('columns') as string });
  buildWith({});
  await node.tick(40);
  expect(versions()).toEqual([2, 2]);
  expect(await node.fileNames()).toHaveLength(2);
});

test('an erasure that arrives during a build is not undone', async () => {
  const { node, partition, streamId, sent, versions, read } = await upgraded(2);
  const draft = node.codec.draft.bind(node.codec);
  node.codec.draft = (layout) => {
    node.codec.draft = draft;
    const begun = draft(layout);
    const finish: typeof begun.finish = (...args) => {
      partition.run({ type: 'erase-records', streamId, ranges: [3, 4] });
      return begun.finish(...args);
    };
    return { ...begun, finish };
  };
  await node.tick(10);
  expect(isRewritten(partition.machine, partition.log.length)).toBe(true);
  partition.run({ type: 'forget-erased', streamId, lsn: partition.log.length });
  expect(await read()).toEqual(sent.with(3, ''));
  expect(versions()).toEqual([2, 2]);
});

test('a disk that is short of space does not wait for the next flush to drop a replaced file', async () => {
  const { node, versions, step } = await upgraded(2);
  node.disk.freeBytes = async () => shortBelowBytes - 1;
  await node.tick(5);
  expect([versions(), node.status.reindexProblem]).toEqual([[1, 1], 'the disk is nearly full']);
  const { releases } = node;
  await step();
  await node.tick(5);
  expect([versions(), node.releases]).toEqual([[1, 2], releases + 1]);
});

test('a segment that is declared lost during its build stays lost, and is not tried again', async () => {
  const { node, partition, streamId } = await upgraded(1);
  const { id } = node.sealed[0]!;
  partition.featureLevel = 4;
  const draft = node.codec.draft.bind(node.codec);
  let builds = 0;
  node.codec.draft = (layout) => {
    const begun = draft(layout);
    const finish: typeof begun.finish = (...args) => {
      builds += 1;
      partition.run({ type: 'lose-segment', streamId, id });
      return begun.finish(...args);
    };
    return { ...begun, finish };
  };
  await node.tick(100);
  expect([...partition.machine.segments.of(streamId)]).toMatchObject([{ id, isLost: true }]);
  expect([builds, node.status.outdatedLocalBytes, await node.fileNames()]).toEqual([1, 0, []]);
});
