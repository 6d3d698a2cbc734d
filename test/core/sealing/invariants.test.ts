/** A broken invariant stops the replica, although every task of sealing retries its other errors. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { Tiers } from '../../../src/core/sealing/tiers.js';
import { encodeSegmentValue } from '../../../src/core/streams/index.js';
import { InvariantViolation } from '../../../src/lib/base/assert.js';
import { asReplicaId } from '../../../src/lib/base/ids.js';
import { SealingNode } from './support/sealing-node.js';

async function withOneSegment() {
  const node = await SealingNode.start();
  const faults: Error[] = [];
  node.onFault = (error) => void faults.push(error);
  const { id: streamId } = node.partition.create('app');
  await node.append('app', 2);
  await node.tick(5);
  const segment = node.sealed[0]!;
  const expectStop = async (message: RegExp) => {
    await node.tick(5);
    expect(faults[0]).toBeInstanceOf(InvariantViolation);
    expect(faults[0]!.message).toMatch(message);
    expect(node.sealed).toEqual([segment]);
  };
  return { node, streamId, segment, faults, expectStop };
}

function buildEmptyFiles(node: SealingNode, duringBuild = (): void => {}): void {
  vi.spyOn(node.codec, 'draft').mockReturnValue({
    add: () => {},
    finish: async () => (duringBuild(), { bytes: new Uint8Array(0), search: undefined }),
  });
}

test.each([false, true])('an empty file is not sealed (leadership is lost meanwhile: %s)', async (isLost) => {
  const { node, expectStop } = await withOneSegment();
  buildEmptyFiles(node, () => (isLost ? node.stepDown() : undefined));
  await node.append('app', 2);
  await expectStop(/^segment \d+ has an empty file for its 2 batches$/);
});

test('an empty file does not replace a segment with erased records', async () => {
  const { node, streamId, expectStop } = await withOneSegment();
  buildEmptyFiles(node);
  node.partition.run({ type: 'erase-records', streamId, ranges: [0, 1] });
  await expectStop(/has an empty file/);
});

test('a file that is not archived is not evicted', async () => {
  const { node, streamId, segment, expectStop } = await withOneSegment();
  const isRemote = vi.spyOn(Tiers.prototype, 'isRemote').mockReturnValue(true);
  onTestFinished(() => isRemote.mockRestore());
  node.remote.isKept = async () => true;
  const unchanged = { fencingToken: undefined, expectedFencingToken: undefined };
  node.partition.run({ type: 'update-stream', streamId, localBytes: 1, ...unchanged });
  await expectStop(new RegExp(`its seal at LSN ${segment.sealLsn} is not archived`));
  expect(await node.fileNames()).toHaveLength(1);
});

test('a leader does not take a violation for a follower that failed to copy', async () => {
  const { node, expectStop } = await withOneSegment();
  node.voters = [1, 2];
  node.ask = () => Promise.reject(new InvariantViolation('broken'));
  await node.append('app', 2);
  await expectStop(/^broken$/);
});

test('a follower stops if copying a file breaks an invariant', async () => {
  const { node, segment, expectStop } = await withOneSegment();
  node.ask = () => Promise.reject(new InvariantViolation('broken'));
  const descriptor = encodeSegmentValue({ ...segment, id: segment.id + 1 });
  const copy = node.segments.onCopy!(descriptor, asReplicaId(2), new AbortController().signal);
  await expect(copy).rejects.toThrow('broken');
  await expectStop(/^broken$/);
});

test('a replica stops if a repair breaks an invariant', async () => {
  const { node, segment, expectStop } = await withOneSegment();
  vi.spyOn(node.codec, 'table').mockRejectedValue(new InvariantViolation('broken'));
  node.segments.files.noteDamage(segment, 'a read failed');
  await expectStop(/^broken$/);
});

test('an operating error is retried, and stops nothing', async () => {
  const { node, faults } = await withOneSegment();
  vi.spyOn(node.environment, 'sha256').mockRejectedValueOnce(new Error('the worker has exited'));
  await node.append('app', 2);
  await node.tick(10);
  expect(node.sealed).toHaveLength(2);
  expect(faults).toEqual([]);
});
