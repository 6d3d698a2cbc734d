/** Pages over many segments that only the repository has. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { historyReader, updateStreamCommand, type Direction } from '../../../../src/core/streams/index.js';
import { readSideBySide } from '../../../../src/core/streams/read/batch-source.js';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { SealingNode } from '../../sealing/support/sealing-node.js';
import { pageRecords } from '../support/oracle.js';

const segmentCount = 60;
const lines = Array.from({ length: 2 * segmentCount }, (_, seq) => `line ${seq}`);

/** Each segment has two records. The repository answers in rounds: all waiting requests at once, the newest first. */
async function evicted() {
  const node = await SealingNode.start();
  const { partition, segments, remote } = node;
  partition.create('s');
  for (const line of lines) await partition.mustAppend('s', [line]);
  for (let ticks = 0; node.sealed.length < segmentCount && ticks < 200; ticks++) await node.tick();
  await partition.release();
  await node.archive();
  partition.run(updateStreamCommand(partition.view('s'), { localBytes: 1 }, partition.limits));
  await node.tick(10);
  expect([node.sealed.length, await node.fileNames()]).toEqual([segmentCount, []]);

  const ids = node.sealed.map(({ id }) => id);
  const store = { asked: [] as number[], rounds: [] as number[], failing: new Set<number>(), onRound: () => {} };
  const waiting: (() => void)[] = [];
  remote.readWhole = async ({ id }) => {
    store.asked.push(ids.indexOf(id));
    await new Promise<void>((resolve) => waiting.push(resolve));
    if (!store.failing.has(ids.indexOf(id))) return node.objects.get(id)!.slice();
    throw new LogboomError('DATA_CORRUPT', 'it is damaged', { facts: { segment: id } });
  };
  const read = async (direction: Direction, limit: number, signal?: AbortSignal): Promise<string[]> => {
    const history = historyReader({ machine: partition.machine, reader: partition.store, segments }, { signal });
    const reading = partition.pages.readPage(history, 's', { start: { type: 'edge' }, direction, limit });
    const state = { hasEnded: false };
    void Promise.allSettled([reading]).then(() => (state.hasEnded = true));
    while (!state.hasEnded || waiting.length > 0) {
      if (waiting.length > 0) {
        store.rounds.push(waiting.length);
        store.onRound();
      }
      for (const answer of waiting.splice(0).reverse()) answer();
      await nextTurn();
    }
    return (await pageRecords(await reading, direction)).map(({ value }) => String(value));
  };
  return { ids, store, read, reads: segments.reads };
}

const directions = ['forward', 'backward'] as const;
const inOrder = (direction: Direction): string[] => (direction === 'forward' ? lines : lines.toReversed());
const placeOf = (direction: Direction, step: number): number =>
  direction === 'forward' ? step : segmentCount - 1 - step;

test.each(directions)('a %s page fetches 16 segments at a time, and each of them once', async (direction) => {
  const { store, read } = await evicted();
  expect(await read(direction, 1000)).toEqual(inOrder(direction));
  expect([Math.max(...store.rounds), store.asked.length]).toEqual([16, segmentCount]);
  expect(store.rounds.length).toBeLessThanOrEqual(6);
});

test('the payloads of a page, which take requests of their own in larger files, are read 16 segments at a time', async () => {
  const { read, reads } = await evicted();
  const payloads = reads.payloads.bind(reads);
  const inFlight = { now: 0, max: 0 };
  reads.payloads = (...request) => {
    inFlight.max = Math.max(inFlight.max, ++inFlight.now);
    return nextTurn()
      .then(() => payloads(...request))
      .finally(() => (inFlight.now -= 1));
  };
  expect([await read('forward', 1000), inFlight.max]).toEqual([lines, 16]);
});

test.each(directions)('a short %s page fetches only the first scan, whose damage it survives', async (direction) => {
  const { store, read } = await evicted();
  store.failing.add(placeOf(direction, 2));
  expect(await read(direction, 2)).toEqual(inOrder(direction).slice(0, 2));
  expect(new Set(store.asked).size).toBe(8);
});

test.each(directions)('a %s page ends before the first damage, or fails with it', async (direction) => {
  const { ids, store, read } = await evicted();
  for (const step of [0, 3, 20, 22]) store.failing.add(placeOf(direction, step));
  await expect(read(direction, 1000)).rejects.toMatchObject({ facts: { segment: ids[placeOf(direction, 0)] } });
  for (const step of [0, 3]) store.failing.delete(placeOf(direction, step));
  expect(await read(direction, 1000)).toEqual(inOrder(direction).slice(0, 40));
});

test('a cancelled page sends no further request', async () => {
  const { store, read } = await evicted();
  const cancel = new AbortController();
  store.onRound = () => store.rounds.length === 2 && cancel.abort(new Error('cancelled'));
  await expect(read('forward', 1000, cancel.signal)).rejects.toThrow('cancelled');
  expect(store.rounds).toHaveLength(2);
});

test.each([
  { mib: 3, isRemote: true, width: 2 },
  { mib: 20, isRemote: true, width: 1 },
  { mib: 0, isRemote: false, width: 1 },
])('files of $mib MiB, remote: $isRemote, are read $width at a time', async ({ mib, isRemote, width }) => {
  const segments = [1, 2, 3, 4, 5];
  const inFlight = { now: 0, max: 0 };
  const values = await readSideBySide({ files: { isRemote: () => isRemote } } as never, segments as never[], {
    bytesOf: () => mib * 2 ** 20,
    async read(segment) {
      inFlight.max = Math.max(inFlight.max, ++inFlight.now);
      await nextTurn();
      inFlight.now -= 1;
      return segment;
    },
  });
  expect([values, inFlight.max]).toEqual([segments, width]);
});
