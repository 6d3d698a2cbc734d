/** The leader's part of sealing, when it fails, waits or is deposed. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test, vi } from 'vitest';
import { dueTails } from '../../../src/core/sealing/seal-choice.js';
import type { SealingOptions } from '../../../src/core/sealing/types.js';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { SealingNode } from './support/sealing-node.js';

test('appends are not refused for the time in which sealing has failed', async () => {
  const node = await SealingNode.start({ backlogGrowthBytes: 2000 });
  node.partition.create('app');
  await node.append('app', 2000);
  const { sha256 } = node.environment;
  node.environment.sha256 = () => Promise.reject(new Error('broken'));
  for (let second = 0; second < 20; second++) {
    await node.append('app', 20);
    await node.tick();
  }
  expect(node.status).toMatchObject({ problem: 'broken', slowsAppends: false });

  node.environment.sha256 = (bytes) =>
    new Promise((resolve) => node.clock.setTimer(1000, () => resolve(sha256(bytes))));
  for (let second = 0; second < 100 && node.sealed.length === 0; second++) await node.tick();
  expect(node.status).toMatchObject({ problem: '', slowsAppends: false });
  expect(node.status.backlogBytes).toBeGreaterThan(200_000);

  await node.append('app', 100);
  await node.tick(2);
  expect(() => node.sealing.admitAppend(1)).toThrow(/faster than it can seal/);
});

test('a failure that passes does not hide the lasting one of another stream', async () => {
  const node = await SealingNode.start();
  const draft = node.codec.draft.bind(node.codec);
  node.codec.draft = (layout) => ({
    ...draft(layout),
    finish: () =>
      Promise.reject(layout.topic === 'broken' ? new Error('broken') : new LogboomError('QUEUE_FULL', 'busy')),
  });
  for (const name of ['broken', 'busy']) {
    node.partition.create(name);
    await node.append(name, 2);
    await node.tick();
  }
  expect(node.status.problem).toBe('broken');
});

test('an earlier segment that is sealed late does not hide the failure of a later one', async () => {
  const node = await SealingNode.start();
  const draft = node.codec.draft.bind(node.codec);
  let proceed = (): void => {};
  const held = new Promise<void>((resolve) => (proceed = resolve));
  let count = 0;
  node.codec.draft = (layout) => {
    const made = draft(layout);
    const fail = () => Promise.reject(new Error('broken'));
    return { ...made, finish: count++ > 0 ? fail : (...args) => held.then(() => made.finish(...args)) };
  };
  node.partition.create('app');
  await node.append('app', 4);
  await node.tick();
  expect(node.status.problem).toBe('broken');

  proceed();
  await expect.poll(() => node.sealed).toHaveLength(1);
  expect(node.status.problem).toBe('broken');

  node.codec.draft = draft;
  for (let second = 0; second < 100 && node.sealed.length < 2; second++) await node.tick();
  expect(node.status.problem).toBe('');
});

test.each(['ends', 'fails'])('a leader that is deposed in a survey which then %s reports nothing', async (outcome) => {
  const node = await SealingNode.start();
  node.partition.create('app');
  await node.append('app', 20);
  const { store } = node.partition;
  const getRecords = store.getRecords.bind(store);
  vi.spyOn(store, 'getRecords').mockImplementation((lsns) => {
    node.stepDown();
    return outcome === 'ends' ? getRecords(lsns) : Promise.reject(new Error('closed'));
  });
  await node.tick();
  await node.append('app', 20);
  await node.tick(2);
  expect(node.status).toMatchObject({ backlogBytes: 0, growthBytes: 0, problem: '' });
});

test('the batches of a segment are not kept in memory while it waits for the followers', async () => {
  const node = await SealingNode.start();
  const warnings = vi.spyOn(process, 'emitWarning');
  node.voters = [1, 2, 3, 4, 5];
  const draft = node.codec.draft.bind(node.codec);
  const drafts: WeakRef<object>[] = [];
  node.codec.draft = (layout) => {
    const made = draft(layout);
    drafts.push(new WeakRef(made));
    return made;
  };
  node.partition.create('app');
  await node.append('app', 8);
  await node.tick(2);
  expect(await node.fileNames()).toHaveLength(4);
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  expect(drafts.filter((made) => made.deref() !== undefined)).toHaveLength(0);
  expect(warnings).not.toHaveBeenCalled();
});

test('without merging, many slow streams do not make files in proportion to their appends', () => {
  const options = { segmentBytes: 2 ** 25, segmentBatches: 50_000, tailBatches: 10_000 } as SealingOptions;
  const streams = Array.from({ length: 100 }, () => ({ batches: 0, segmentCount: 0 }));
  for (let appended = 0; appended < 500_000; appended += 200) {
    const tails = streams.map((stream, streamId) => ({
      tail: { streamId, fromSeq: 0, records: 0, storedBytes: 0 },
      size: { batches: (stream.batches += 200), weight: 0, gainsLittle: false },
      isShortLived: false,
      isTiered: false,
      segmentCount: stream.segmentCount,
    }));
    for (const { tail } of dueTails(tails, options, { isMerging: false, smallRecords: 0 })) {
      streams[tail.streamId] = { batches: 0, segmentCount: streams[tail.streamId]!.segmentCount + 1 };
    }
  }
  expect(Math.max(...streams.map(({ segmentCount }) => segmentCount))).toBeLessThan(260);
  expect(Math.max(...streams.map(({ batches }) => batches))).toBeLessThan(4200);
});
