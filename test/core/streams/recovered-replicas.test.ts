/** A recovery writes keys and seqs again that each replica deletes at its own pace. The replicas must agree all the same. */
import { deepStrictEqual as same } from 'node:assert';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Keyspace, keyspaceRange } from '../../../src/core/streams/format/keys.js';
import {
  expectResult,
  readCheckpointPage,
  updateProducerCommand,
  verifyCheckpointChange,
  type ReadPageRequest,
} from '../../../src/core/streams/index.js';
import { checkpointChange } from '../../../src/lib/proto/hot-messages.js';
import { rounds } from '../../support/rounds.js';
import { pageRecords } from './support/oracle.js';
import { crc } from './support/records.js';
import { RecoveringPartition } from './support/recovering-partition.js';

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** Returns what a snapshot would hold. */
async function liveEntries({ machine, store }: RecoveringPartition): Promise<string[]> {
  const view = await machine.logicalView(store);
  const all = await store.scanIndex({ from: Uint8Array.of(0x10), to: Uint8Array.of(0xff), limit: Infinity });
  return all.filter(({ key, value }) => view.isLive(key, value)).map(({ key, value }) => `${hex(key)}=${hex(value)}`);
}

async function keysIn({ store }: RecoveringPartition, keyspace: Parameters<typeof keyspaceRange>[0]): Promise<number> {
  return (await store.scanIndex({ ...keyspaceRange(keyspace), limit: Infinity })).length;
}

/** A replica that still has the batch of a lost record may return it, as after `lose-segment`. */
async function expectEveryRecord(partition: RecoveringPartition, limit = 5): Promise<void> {
  const { id, firstSeq, nextSeq } = partition.stream;
  const isLost = (seq: number): boolean => partition.machine.segments.of(id).above(seq)?.isLost === true;
  const texts: string[] = [];
  for (let start: ReadPageRequest['start'] = { type: 'seq', seq: firstSeq }; ;) {
    const page = await partition.pages.readPage(partition.history, 's', { start, limit, direction: 'forward' });
    for (const { value } of await pageRecords(page, 'forward')) texts.push(String(value));
    if (page.end === 'stream') break;
    start = { type: 'token', token: page.nextPageToken };
  }
  const seqs = Array.from({ length: nextSeq - firstSeq }, (_, at) => firstSeq + at);
  same(
    texts,
    seqs.map((seq, at) => (isLost(seq) && texts[at] === '' ? '' : `${seq}`)),
  );
}

function catchUp(follower: RecoveringPartition, leader: RecoveringPartition): void {
  for (const [id, file] of leader.files) follower.files.set(id, file);
  if (follower.log.length < leader.log.length) follower.applyEntries(leader.log.slice(follower.log.length));
}

const step = fc.record({
  action: fc.constantFrom(
    ...(['write', 'write', 'write', 'repeat', 'build', 'seal', 'seal', 'delete', 'delete'] as const),
    ...(['recover', 'recover', 'recover', 'recover lost', 'fill', 'fill', 'delete all'] as const),
  ),
  at: fc.nat(20),
  size: fc.integer({ min: 1, max: 4 }),
  /** Unless it waits, the follower applies all that it lacks as one group, and then does this. */
  follower: fc.constantFrom('wait', 'wait', 'wait', 'apply', 'clear', 'begin to clear', 'restart', 'install'),
});
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

class Leader extends RecoveringPartition {
  #written = 0;
  #built: Awaited<ReturnType<RecoveringPartition['build']>> | undefined;

  async take({ action, at, size }: Step): Promise<void> {
    const { id: streamId, firstSeq, nextSeq } = this.stream;
    const kept = this.batches.filter((batch) => batch.firstSeq >= firstSeq);
    const chosen = kept[at % kept.length];
    const segments = this.machine.segments.of(streamId);
    if (action === 'write') {
      await this.write(size, { producer: { id: 'p', epoch: 0, firstRecordNumber: this.#written } });
      this.#written += size;
    } else if (action === 'repeat' && chosen !== undefined && segments.lost.length === 0) {
      const { firstSeq: seq, appendTimeMs } = chosen;
      const result = await this.propose({ ...chosen.command, streamId });
      expect(result).toMatchObject({ repeated: true, firstSeq: seq, appendTimeMs });
    } else if (action === 'build' || action === 'seal') {
      if (this.tailSeq('s') < nextSeq) this.#built ??= await this.build('s', size);
      if (action === 'build' || this.#built === undefined) return;
      this.run(this.#built);
      this.#built = undefined;
    } else if (action === 'delete' && chosen !== undefined) this.deleteThrough(chosen);
    else if (action === 'recover' || action === 'recover lost') this.#recover(size, action === 'recover lost');
    else if (action === 'fill') {
      const { fromSeq = 0, toSeq = 0 } = segments.lost[at % segments.lost.length] ?? {};
      const inside = kept.filter((batch) => fromSeq <= batch.firstSeq && batch.endSeq <= toSeq);
      if (inside.length > 0)
        expectResult(this.putBack(inside.slice(at % inside.length).slice(0, size)), 'stream-updated');
    } else if (action === 'delete all') {
      const entries = await this.producerEntries();
      this.deleteAndRecover();
      this.#recover(size, false);
      expectResult(this.finish(entries), 'stream-updated');
    }
  }

  #recover(batchCount: number, isLost: boolean): void {
    const { id, firstSeq } = this.stream;
    const deleted = this.batches.filter(({ endSeq }) => endSeq <= firstSeq).slice(-batchCount);
    const frontSeq = this.machine.segments.of(id).at(0)?.fromSeq ?? firstSeq;
    const inFile = deleted.find((batch) => batch.firstSeq >= frontSeq);
    if (deleted.length > 0)
      expectResult(inFile ? this.lowerTo(inFile) : this.putBack(deleted, { isLost }), 'stream-updated');
  }
}

test('replicas agree whatever their groups of entries, their restarts and their physical deletion', async () => {
  const property = fc.asyncProperty(fc.array(step, { maxLength: 50, size: 'max' }), async (steps) => {
    const [leader, follower] = [new Leader(), new RecoveringPartition()];
    leader.create('s');
    let begun: Awaited<ReturnType<typeof follower.nextDeletion>>;
    for (const each of [...steps, { action: 'write', at: 0, size: 1, follower: 'restart' } as const]) {
      await leader.take(each);
      if (each.follower === 'wait') continue;
      catchUp(follower, leader);
      await expectEveryRecord(follower);
      if (begun !== undefined) follower.store.deletePhysically(begun.deletion);
      begun?.done();
      begun = each.follower === 'begin to clear' ? await follower.nextDeletion(each.size) : undefined;
      if (each.follower === 'clear') await follower.release(each.size);
      if (each.follower === 'restart') await follower.restart();
      if (each.follower === 'install') await follower.install();
      same(await liveEntries(follower), await liveEntries(leader));
      same(follower.stream, leader.stream);
      await expectEveryRecord(follower);
    }
    const tail = leader.batches.filter(({ firstSeq }) => firstSeq >= leader.tailSeq('s'));
    for (const replica of [leader, follower]) {
      await replica.release();
      await expectEveryRecord(replica);
      same([await keysIn(replica, Keyspace.batch), replica.store.records.size], [tail.length, tail.length]);
    }
  });
  await fc.assert(property, { numRuns: rounds(100, 3000) });
});

/** Returns a leader and a follower that have this many segments of one record. */
async function withSegments(count: number) {
  const [leader, follower] = [new RecoveringPartition(), new RecoveringPartition()];
  leader.create('s');
  for (let seq = 0; seq < count; seq += 1) {
    await leader.write(1);
    await leader.seal('s');
  }
  catchUp(follower, leader);
  return { leader, follower };
}

test.each(['in the same group', 'in the next group', 'after a restart'])(
  'a front returns %s over more retired descriptors than a group deletes',
  async (when) => {
    const { leader, follower } = await withSegments(1010);
    leader.deleteThrough(leader.batches[1008]!);
    if (when !== 'in the same group') {
      catchUp(follower, leader);
      expect(await keysIn(follower, Keyspace.segment)).toBe(10);
    }
    if (when === 'after a restart') await follower.restart();
    leader.putBack(leader.batches.slice(1004, 1009));
    leader.putBack(leader.batches.slice(2, 1004));
    catchUp(follower, leader);
    expect(await liveEntries(follower)).toEqual(await liveEntries(leader));
    await follower.restart();
    expect(follower.machine.segments.count).toBe(3);
    await expectEveryRecord(follower, 500);
  },
);

test('a file that retention has overtaken shows its deleted records, but no retired descriptor among them', async () => {
  const { leader, follower } = await withSegments(1000);
  await leader.write(1);
  await leader.write(1);
  const late = await leader.build('s');
  const deleted = leader.batches[1000]!;
  leader.deleteThrough(deleted);
  leader.putBack([deleted]);
  leader.deleteThrough(deleted);
  expectResult(leader.run(late), 'segment-sealed');
  expectResult(leader.lowerTo(deleted), 'stream-updated');
  catchUp(follower, leader);
  expect(await liveEntries(follower)).toEqual(await liveEntries(leader));
});

test('the dropped checkpoint of a deleted stream is not that of the recovered one', async () => {
  const partition = new RecoveringPartition();
  partition.create('s');
  const change = checkpointChange.encode({ version: 1, set: [{ key: 'k', value: Buffer.from('v') }], remove: [] });
  const { limits } = partition;
  const producer = { id: 'p', epoch: 1, firstRecordNumber: 0 };
  const checked = verifyCheckpointChange(change, 0, { crc32: crc, limits });
  partition.run(updateProducerCommand(partition.stream, { producer }, limits, checked));
  const entries = await partition.producerEntries();
  const drop = () =>
    partition.run({ type: 'drop-producers', streamId: partition.stream.id, producerIds: ['p'], idleMs: 0 });
  expect(drop()).toMatchObject({ count: 1 });
  partition.deleteAndRecover();
  partition.finish(entries);

  const live = await liveEntries(partition);
  expect(live.filter((entry) => entry.startsWith(Keyspace.checkpointPiece.toString(16)))).toHaveLength(1);
  for (const change of ['install', 'restart', 'release'] as const) {
    const replica = new RecoveringPartition();
    catchUp(replica, partition);
    await replica[change]();
    await replica.release();
    expect(await liveEntries(replica)).toEqual(live);
    const page = await readCheckpointPage(replica.store, replica.stream, 'p', new Uint8Array());
    expect(page).toMatchObject({ version: 1, entries: [{ key: 'k' }] });
  }

  expect(drop()).toMatchObject({ count: 1 });
  await partition.release();
  const left = [Keyspace.checkpointPiece, Keyspace.droppedCheckpoint].map((keyspace) => keysIn(partition, keyspace));
  expect(await Promise.all(left)).toEqual([0, 0]);
});
