/** A clone has erased a record and deleted its object. After the fork, replica 3 of the original is down. */
import { expect, test } from 'vitest';
import { decodeSegmentRequest } from '../../../src/core/partition/segments/segment-messages.js';
import {
  encodeSegmentValue,
  historyReader,
  readBatches,
  updateStreamCommand,
} from '../../../src/core/streams/index.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { decodeValues } from '../streams/support/records.js';
import { SealingNode } from './support/sealing-node.js';

const sent = ['first', 'erased on the clone'];

async function withSegment(): Promise<SealingNode> {
  const node = await SealingNode.start();
  node.featureLevel = node.partition.featureLevel = 4;
  node.partition.create('app');
  for (const line of sent) await node.partition.mustAppend('app', [line]);
  await node.tick(5);
  await node.partition.release();
  await node.archive();
  return node;
}

async function forked() {
  const [node, clone] = [await withSegment(), await withSegment()];
  const { partition, segments } = node;
  const lost = node.sealed[0]!;
  const file = node.objects.get(lost.id)!;
  clone.partition.run({ type: 'erase-records', streamId: lost.streamId, ranges: [1, 2] });
  await clone.tick(5);
  await clone.archive();
  partition.run(updateStreamCommand(partition.view('app'), { localBytes: 1 }, partition.limits));
  await node.tick(10);
  const rewritten = clone.sealed[0]!;
  node.objects.clear();
  node.objects.set(rewritten.id, clone.objects.get(rewritten.id)!);
  node.snapshots.length = 0;
  node.leftValues = [encodeSegmentValue(rewritten)];

  const third = { isDown: true, hasFile: false };
  node.voters = [1, 2, 3];
  node.ask = async (_signal, to, bytes) => {
    if (to === 3 && third.isDown) throw new LogboomError('NODE_UNREACHABLE', 'it is down');
    const request = decodeSegmentRequest(bytes);
    if (to === 3 && third.hasFile) return request.type === 'copy' ? new Uint8Array(0) : file;
    if (request.type === 'copy' && !Buffer.from(request.descriptor).equals(encodeSegmentValue(lost)))
      return new Uint8Array(0);
    throw new LogboomError('SEGMENT_UNAVAILABLE', 'it has no copy', { facts: { no_copy: 1 } });
  };
  const declareLost = async (options: { dryRun: boolean; force: boolean }): Promise<string | undefined> => {
    const request = { segmentIds: [lost.id], ...options };
    const [examined] = await Promise.all([
      node.sealing.declareLost(1, request, new AbortController().signal),
      node.tick(5),
    ]);
    return examined[0]?.outcome;
  };
  const read = async () => {
    const reader = historyReader({ machine: partition.machine, reader: partition.store, segments });
    const range = { fromSeq: 0, toSeq: 2, storedBytesMax: 1e6 };
    const batches = await readBatches(partition.machine, reader, lost.streamId, range);
    return batches.flatMap(({ payload }) => decodeValues(payload));
  };
  return { node, lost, third, declareLost, read };
}

test('the leader waits for the replica, whose file then saves the erased record', async () => {
  const { node, lost, third, declareLost, read } = await forked();
  node.remote.lost.set(lost.id, 'it is missing');
  await node.tick(70);
  Object.assign(third, { isDown: false, hasFile: true });
  await node.tick(70);
  expect(node.sealed).toEqual([lost]);
  // Like the real reader of the repository, this one falls back on the replicas.
  node.remote.readWhole = (segment) => node.segments.fetch(segment as never, new AbortController().signal) as never;
  expect([await read(), await declareLost({ dryRun: true, force: false })]).toEqual([sent, 'recovered']);
});

test('the leader takes the segment over when the replica has said that it has no copy either', async () => {
  const { node, lost, third, read } = await forked();
  node.remote.lost.set(lost.id, 'it is missing');
  await node.tick(70);
  expect(node.sealed).toEqual([lost]);
  third.isDown = false;
  await node.tick(35);
  expect(await read()).toEqual(['first', '']);
});

test('only an operator who forces it, and not in a dry run, gets the segment without that answer', async () => {
  const { node, lost, declareLost, read } = await forked();
  expect(await declareLost({ dryRun: true, force: false })).toBe('in-doubt');
  expect(await declareLost({ dryRun: false, force: false })).toBe('in-doubt');
  await declareLost({ dryRun: true, force: true });
  expect(node.sealed).toEqual([lost]);
  expect([await declareLost({ dryRun: false, force: true }), await read()]).toEqual(['recovered', ['first', '']]);
});
