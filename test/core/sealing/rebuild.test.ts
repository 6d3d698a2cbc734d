/** A rewritten segment loses its only file before a snapshot has it. */
import { expect, test } from 'vitest';
import {
  encodeSegmentValue,
  historyReader,
  readBatches,
  updateStreamCommand,
} from '../../../src/core/streams/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { decodeValues } from '../streams/support/records.js';
import { SealingNode } from './support/sealing-node.js';

const sent = ['first', 'secret'];

/** One snapshot precedes the records, and the next names their segment of version 1, which is then reindexed. */
async function reindexed() {
  const node = await SealingNode.start();
  const { partition, codec, segments } = node;
  const draft = codec.draft.bind(codec);
  codec.draft = (layout) => draft({ ...layout, searchVersion: 1 });
  const { id: streamId } = partition.create('app');
  await node.archive();
  for (const line of sent) await partition.mustAppend('app', [line]);
  await node.tick(5);
  await partition.release();
  await node.archive();
  const old = node.sealed[0]!;
  codec.draft = draft;
  node.featureLevel = partition.featureLevel = 4;
  await node.tick(5);
  expect(node.sealed).toMatchObject([{ generation: 1, search: { version: 2 } }]);
  const trim = (): unknown => node.snapshots.shift();
  const loseFile = (): Promise<void> => node.disk.removeFile(segments.files.pathOf(node.sealed[0]!));
  const declareLost = async (): Promise<string | undefined> => {
    const request = { segmentIds: [node.sealed[0]!.id], dryRun: false, force: false };
    const [examined] = await Promise.all([
      node.sealing.declareLost(1, request, new AbortController().signal),
      node.tick(5),
    ]);
    return examined[0]?.outcome;
  };
  const read = async () => {
    const reader = historyReader({ machine: partition.machine, reader: partition.store, segments });
    const batches = await readBatches(partition.machine, reader, streamId, {
      fromSeq: 0,
      toSeq: 2,
      storedBytesMax: 1e6,
    });
    return batches.flatMap(({ payload }) => decodeValues(payload));
  };
  const erase = async (): Promise<void> => {
    partition.run({ type: 'erase-records', streamId, ranges: [1, 2] });
    await node.tick(5);
    expect(node.sealed).toMatchObject([{ generation: 2 }]);
  };
  const forgetMarks = (): unknown => partition.run({ type: 'forget-erased', streamId, lsn: partition.log.length });
  return { node, old, trim, loseFile, declareLost, read, erase, forgetMarks };
}

test('the file is rebuilt from its earlier generation without an operator', async () => {
  const { node, trim, loseFile, read } = await reindexed();
  trim();
  await loseFile();
  await expect(read()).rejects.toThrow();
  await node.tick(10);
  expect([await read(), node.status.missing]).toEqual([sent, []]);
});

test('the log serves if the earlier object is gone too', async () => {
  const { node, loseFile, declareLost, read } = await reindexed();
  node.objects.clear();
  await loseFile();
  expect([await declareLost(), await read()]).toEqual(['recovered', sent]);
});

test('after a fork, the earlier generation is found in the history before it', async () => {
  const { node, old, loseFile, declareLost, read } = await reindexed();
  node.snapshots.length = 0;
  node.leftValues = [encodeSegmentValue(old)];
  await loseFile();
  expect([await declareLost(), await read()]).toEqual(['recovered', sent]);
});

test('the segment is declared lost only when the repository has said that the earlier object is gone', async () => {
  const { node, old, trim, loseFile, declareLost } = await reindexed();
  trim();
  node.objectErrors.set(old.id, new LogboomError('REPOSITORY_UNAVAILABLE', 'it does not answer'));
  await loseFile();
  expect(await declareLost()).toBe('in-doubt');
  node.objectErrors.clear();
  node.objects.clear();
  expect(await declareLost()).toBe('declared-lost');
});

test('a file of an erasure is rebuilt without the erased record', async () => {
  const { trim, loseFile, declareLost, read, erase, forgetMarks } = await reindexed();
  trim();
  await erase();
  await loseFile();
  expect(await declareLost()).toBe('recovered');
  forgetMarks();
  expect(await read()).toEqual(['first', '']);
});

test('an object and a log from before a finished erasure bring nothing back', async () => {
  const { node, loseFile, declareLost, erase, forgetMarks } = await reindexed();
  await erase();
  forgetMarks();
  await loseFile();
  expect([await declareLost(), await node.fileNames()]).toEqual(['declared-lost', []]);
});

test('the rebuild of a lost object is repeated after an outage of the repository', async () => {
  const { node, old, trim } = await reindexed();
  const { partition, segments } = node;
  const segment = node.sealed[0]!;
  trim();
  await node.archive();
  partition.run(updateStreamCommand(partition.view('app'), { localBytes: 1 }, partition.limits));
  await node.tick(10);
  node.objects.delete(segment.id);
  node.remote.lost.set(segment.id, 'it is missing');
  node.objectErrors.set(old.id, new LogboomError('REPOSITORY_UNAVAILABLE', 'it does not answer'));
  await node.tick(5);
  expect(segments.files.has(segment)).toBe(false);

  node.objectErrors.clear();
  await node.tick(305);
  expect(segments.files.has(segment)).toBe(true);
});
