import fc from 'fast-check';
import { expect, test } from 'vitest';
import { receiptsKey } from '../../../../src/core/streams/format/keys.js';
import { encodeCommand, receiptsOf, type AppendId } from '../../../../src/core/streams/index.js';
import { AppendIds } from '../../../../src/server/api/common/append-ids.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { TestPartition } from '../support/partition.js';

const nowMs = 1_800_000_000_000;
const dayMs = 24 * 3_600_000;

function world() {
  const partition = new TestPartition({ limits: { producersPerStreamMax: 0 } });
  partition.featureLevel = 6;
  partition.timeMs = nowMs;
  const stream = partition.create('s');
  const idOf = (id: Partial<AppendId>) => ({
    ...{ sender: 7, slot: 0, number: 1, oldestOpen: 1, sentMs: nowMs, isRetry: false },
    ...id,
  });
  const send = (id: Partial<AppendId> = {}) => partition.append('s', ['a', 'b'], { id: idOf(id) });
  return { partition, stream, idOf, send, kept: () => receiptsOf(partition.store, stream.id).kept };
}

test('a retry gets the first answer after a restart, the deletion of its records and a new fencing token', async () => {
  const { partition, stream, send } = world();
  await partition.mustAppend('s', ['before']);
  const first = await send();
  expect(first).toMatchObject({ firstSeq: 1, lastSeq: 2, repeated: false });
  partition.timeMs += 5000;
  partition.run({ type: 'set-first-seq', streamId: stream.id, firstSeq: 3 });
  partition.run({ type: 'update-stream', streamId: stream.id, fencingToken: 'new' } as never);
  await partition.clear();
  await partition.restart();
  expect(await send({ isRetry: true })).toEqual({ ...first, repeated: true });
  expect(partition.view('s')).toMatchObject({ nextSeq: 3, producerCount: 0 });
});

test('the same records are stored again under another id, and a batch is stored as it is without one', async () => {
  const [{ partition, send }, plain] = [world(), world().partition];
  for (const id of [{}, { sender: 8 }, { number: 2 }]) {
    expect(await send(id)).toEqual(await plain.append('s', ['a', 'b']));
  }
  expect(partition.store.records).toEqual(plain.store.records);
});

test('a refused append leaves no receipt', async () => {
  const { partition, idOf, send } = world();
  expect(await partition.append('s', ['a'], { id: idOf({}), expectedNextSeq: 5 })).toMatchObject({ type: 'refused' });
  expect(await send({ isRetry: true })).toMatchObject({ firstSeq: 0, repeated: false });
});

test('attempts in any order store each append at most once, and an open append always learns its position', async () => {
  const step = fc.tuple(fc.constantFrom('open', 'attempt', 'attempt', 'close'), fc.nat());
  const run = async (steps: [string, number][]) => {
    const { partition, send, kept } = world();
    const nodes = [1, 2].map(
      (seed) =>
        new AppendIds({
          environment: { clock: new ManualClock(), random: { nextUint32: () => seed } },
          featureLevel: () => 6,
        }),
    );
    const appends: { node: AppendIds; id: AppendId; isOpen: boolean; seq?: number }[] = [];
    for (const [action, choice] of steps) {
      const append = appends[choice % appends.length];
      if (action === 'open' || append === undefined) {
        const node = nodes[choice % 2]!;
        appends.push({ node, id: node.open('s')!, isOpen: true });
      } else if (action === 'close') {
        if (append.isOpen) append.node.close('s', append.id);
        append.isOpen = false;
      } else {
        const result = await send(append.id);
        if (result.type !== 'appended') expect([append.isOpen, result]).toMatchObject([false, { reason: 'CANCELLED' }]);
        else expect(result.firstSeq).toBe((append.seq ??= result.firstSeq));
      }
    }
    const seqs = appends.flatMap(({ seq }) => seq ?? []);
    expect([new Set(seqs).size, partition.view('s').nextSeq]).toEqual([seqs.length, 2 * seqs.length]);
    for (const { node, id, isOpen } of appends) if (isOpen) node.close('s', id);
    for (const node of nodes) await send(node.open('s'));
    expect(kept()).toHaveLength(2);
  };
  await fc.assert(fc.asyncProperty(fc.array(step, { minLength: 20, maxLength: 80 }), run));
});

test('one append that is stuck keeps its receipt, and no others', async () => {
  const { send, kept } = world();
  await send();
  for (let number = 2; number < 1100; number += 1) await send({ slot: 1, number });
  expect(kept()).toHaveLength(2);
  expect(await send({ isRetry: true })).toMatchObject({ firstSeq: 0, repeated: true });
});

const expired = { reason: 'LEADERSHIP_LOST', facts: { outcome: 'unknown', receipt: 'expired' } };

test('a receipt expires after a day by two clocks, and a retry of that age is refused', async () => {
  const { partition, send, kept } = world();
  await send();
  await send({ sender: 8, sentMs: nowMs + dayMs });
  partition.timeMs += dayMs;
  await send({ sender: 8, number: 2, sentMs: nowMs + 1 });
  expect(await send({ isRetry: true })).toMatchObject({ firstSeq: 0, repeated: true });
  await send({ sender: 8, number: 3, sentMs: nowMs + dayMs });
  expect(kept()).toMatchObject([{ sender: 8 }]);
  expect(await send({ isRetry: true })).toMatchObject(expired);
  expect(await send({ sender: 9, sentMs: nowMs + 1, isRetry: true })).toMatchObject({ repeated: false });
  // A first attempt needs no receipt, so a node whose clock is far behind can still append.
  expect(await send({ sender: 10, sentMs: 5 })).toMatchObject({ repeated: false });
});

test('a stream keeps at most 1,024 receipts, and refuses the retry of one that it has dropped', async () => {
  const { send, kept } = world();
  for (let sender = 1; sender <= 1025; sender += 1) await send({ sender, sentMs: nowMs + sender });
  expect(kept()).toHaveLength(1024);
  expect(await send({ sender: 1, sentMs: nowMs + 1, isRetry: true })).toMatchObject(expired);
  expect(await send({ sender: 2, sentMs: nowMs + 2, isRetry: true })).toMatchObject({ firstSeq: 2, repeated: true });
});

test('receipts have their documented bytes, are in snapshots, and are deleted with their stream', async () => {
  const { partition, stream, send } = world();
  await send({ sender: 1, slot: 2, number: 4, oldestOpen: 3, sentMs: 5 });
  const key = receiptsKey(stream.id);
  const value = partition.store.getIndex(key)!;
  const u64 = (...numbers: number[]) => numbers.map((each) => each.toString(16).padStart(16, '0')).join('');
  expect(Buffer.concat([key, value]).toString('hex')).toBe(
    `1e${u64(1)}01${u64(0, 1, 2, 4, 3, 5, 0)}00000002${u64(2, nowMs)}`,
  );
  const isLive = async () => (await partition.machine.logicalView(partition.store)).isLive(key, value);
  expect(await isLive()).toBe(true);
  partition.run({ type: 'delete-stream', streamId: stream.id, expectedEpoch: undefined });
  expect(await isLive()).toBe(false);
  await partition.clear();
  expect(partition.store.getIndex(key)).toBeUndefined();
});

test('an id needs feature level 6', async () => {
  const { partition, idOf } = world();
  const command = await partition.appendCommand('s', ['a'], { id: idOf({}) });
  expect(() => encodeCommand(command, { timeMs: 0, featureLevel: 5 })).toThrow(/needs feature level 6/);
});
