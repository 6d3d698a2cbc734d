import { deepStrictEqual as same } from 'node:assert';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { directoryStampKey, Keyspace, keyspaceRange } from '../../../../src/core/streams/format/keys.js';
import {
  eventMsOf,
  joinSummaries,
  summaryOf,
  type SealedSegment,
  type SegmentList,
} from '../../../../src/core/streams/index.js';
import { rounds } from '../../../support/rounds.js';
import { descriptorOf, StoredTable } from '../support/stored-table.js';

const change = fc.record({
  type: fc.constantFrom(
    ...(['add', 'add', 'add', 'add', 'add', 'add', 'merge', 'merge', 'lose', 'retire'] as const),
    ...(['retire', 'prepend', 'prepend', 'split'] as const),
  ),
  streamId: fc.constantFrom(1, 1, 2),
  at: fc.nat(30),
  size: fc.integer({ min: 1, max: 5 }),
  idStep: fc.constantFrom(1, 1, 1, 2 ** 32),
});
type Change = typeof change extends fc.Arbitrary<infer Value> ? Value : never;
const group = fc.record({
  changes: fc.array(change, { maxLength: 6 }),
  savesDirectory: fc.constantFrom(true, true, true, false),
  after: fc.constantFrom('nothing', 'nothing', 'load', 'damage'),
  seq: fc.nat(60),
});

/** The model is a plain array of all segments, in the order of their keys. */
class Model {
  segments: readonly SealedSegment[] = [];
  readonly made: SealedSegment[] = [];
  readonly #nextSeqs = [0, 0, 0];
  #id = 0;

  of(streamId: number): SealedSegment[] {
    return this.segments.filter((each) => each.streamId === streamId);
  }

  apply({ type, streamId, at, size, idStep }: Change, stored: StoredTable): void {
    const own = this.of(streamId);
    const chosen = own.slice(at % (own.length || 1)).slice(0, size);
    const [first] = chosen;
    const id = (this.#id += idStep);
    const make = (fromSeq: number, toSeq: number) =>
      descriptorOf({ id, streamId, fromSeq, toSeq, ...(at % 5 === 0 && { search: undefined }) }, at - 9);
    const frontSeq = own[0]?.fromSeq ?? this.#nextSeqs[streamId]!;
    // The first segment may begin below the first seq, which the table does not know.
    const lost = own
      .slice(1)
      .filter(({ isLost }) => isLost)
      .at(-(at % 2));
    if (type === 'prepend' && frontSeq > 0) {
      stored.prepend(this.#put(make(Math.max(0, frontSeq - size), frontSeq)));
    } else if (type === 'split' && lost !== undefined) {
      const fromSeq = lost.fromSeq + (at % (lost.toSeq - lost.fromSeq));
      const toSeq = Math.min(fromSeq + size, lost.toSeq);
      const before = { ...lost, toSeq: fromSeq, sealLsn: id };
      const behind = { ...lost, id: (this.#id += 1), fromSeq: toSeq, sealLsn: id };
      const pieces = [before, make(fromSeq, toSeq), behind].filter((piece) => piece.fromSeq < piece.toSeq);
      stored.table.split(pieces, stored.transaction);
      for (const piece of pieces) this.#put(piece);
    } else if (type === 'add' || first === undefined) {
      stored.table.add(
        this.#put(make(this.#nextSeqs[streamId]!, (this.#nextSeqs[streamId]! += size))),
        stored.transaction,
      );
    } else if (type === 'retire') {
      const seq = first.toSeq - (size % 2);
      this.segments = this.segments.filter((each) => each.streamId !== streamId || each.toSeq > seq);
      stored.retire(streamId, seq);
    } else {
      const declared = { ...first, isLost: true, fileBytes: 0, sealLsn: id } as const;
      stored.table.replace(
        this.#put(type === 'lose' || type === 'split' ? declared : make(first.fromSeq, chosen.at(-1)!.toSeq)),
        stored.transaction,
      );
    }
  }

  #put(segment: SealedSegment): SealedSegment {
    const { streamId, fromSeq, toSeq } = segment;
    const kept = this.segments.filter(
      (each) => each.streamId !== streamId || each.toSeq <= fromSeq || each.fromSeq >= toSeq,
    );
    this.segments = [...kept, segment].sort((a, b) => a.streamId - b.streamId || a.toSeq - b.toSeq);
    this.made.push(segment);
    return segment;
  }
}

function checkList(list: SegmentList, expected: readonly SealedSegment[], seq: number): void {
  const range = { fromSeq: seq, toSeq: seq + 7 };
  same([...list], expected);
  same([list.length, list.at(-1), list.at(seq - 9)], [expected.length, expected.at(-1), expected.at(seq - 9)]);
  same(
    list.above(seq),
    expected.find(({ toSeq }) => toSeq > seq),
  );
  same(
    list.lost,
    expected.filter(({ isLost }) => isLost),
  );
  same(list.neighbourOf(range, 2), expected.filter(({ toSeq }) => toSeq > range.toSeq)[1]);
  for (const distance of [-1, -2])
    same(list.neighbourOf(range, distance), expected.filter(({ fromSeq }) => fromSeq < seq).at(distance));
  const inside = expected.filter(({ fromSeq, toSeq }) => toSeq > seq && fromSeq < range.toSeq);
  same([...list.between(seq, range.toSeq)], inside);
  same([...list.summaries(() => true, { ...range, isReverse: true })], inside.map(summaryOf).reverse());
  if (expected.length > 0)
    same({ ...list.total, idOffsets: 0 }, { ...expected.map(summaryOf).reduce(joinSummaries), idOffsets: 0 });
}

function checkTable({ table }: StoredTable, { segments, made }: Model, seq: number): void {
  const live = segments.filter(({ isLost }) => !isLost);
  same([table.count, table.fileBytes], [live.length, live.reduce((sum, { fileBytes }) => sum + fileBytes, 0)]);
  same(
    [...table.ids()],
    live.map(({ id }) => id).sort((a, b) => a - b),
  );
  const ids = new Set(made.filter((_, at) => at % 3 === 0).map(({ id }) => id));
  same(new Set(table.withIds(ids)), new Set(live.filter(({ id }) => ids.has(id))));
  const lsn = made[seq]?.sealLsn ?? 0;
  same(
    [...table.sealedAfter(lsn)],
    segments.filter(({ sealLsn }) => sealLsn > lsn),
  );
  for (const segment of made) {
    const expected = live.find(({ id }) => id === segment.id);
    same([table.byId(segment.id), table.current(segment)], [expected, expected]);
  }
}

test('the table is a plain list of segments, whatever its cache, and however it is saved, damaged and loaded', async () => {
  const sizes = fc.record({
    runSegmentsMax: fc.integer({ min: 1, max: 6 }),
    segmentCacheBytes: fc.constantFrom(0, 3000, 1e6),
  });
  const property = fc.asyncProperty(sizes, fc.array(group, { maxLength: 25, size: 'max' }), async (drawn, groups) => {
    const [stored, model] = [new StoredTable(drawn), new Model()];
    let walk = { iterator: stored.table.of(1).between(0, Infinity), seq: 0 };
    for (const { changes, savesDirectory, after, seq } of groups) {
      const published = model.of(1);
      const files = new Set(stored.table.ids());
      stored.table.takeChanges();
      for (const each of changes) model.apply(each, stored);
      checkList(stored.table.applying(1), model.of(1), seq);
      checkList(stored.table.of(1), published, seq);
      stored.commit({ savesDirectory });

      const { sealed, retiredIds } = stored.table.takeChanges();
      for (const { id } of sealed) files.add(id);
      for (const id of retiredIds) files.delete(id);
      same(files, new Set(stored.table.ids()));
      const next = model.of(1).find(({ toSeq }) => toSeq > walk.seq);
      same(walk.iterator.next().value, next);

      if (after === 'damage') {
        const local = await stored.store.scanIndex({ from: directoryStampKey, to: Uint8Array.of(0xff), limit: 1000 });
        stored.store.write(
          local.filter((_, at) => at % 7 === seq % 7).map(({ key }) => ({ key, value: Uint8Array.of(9) })),
        );
      }
      if (after === 'load') await stored.load();
      if (next !== undefined && after !== 'load') walk.seq = next.toSeq;
      else walk = { iterator: stored.table.of(1).between(0, Infinity), seq: 0 };
      for (const id of [1, 2]) checkList(stored.table.of(id), model.of(id), seq);
      checkTable(stored, model, seq);
    }
    stored.commit();
    const runs = [1, 2].flatMap((id) => stored.table.of(id).runs).length;
    const scans = [Keyspace.segment, Keyspace.run, Keyspace.runPage].map((keyspace) =>
      stored.store.scanIndex({ ...keyspaceRange(keyspace), limit: 1000 }),
    );
    expect((await Promise.all(scans)).map(({ length }) => length)).toEqual([model.segments.length, runs, runs]);
  });
  await fc.assert(property, { numRuns: rounds(100, 1000) });
});

test('a load reads every descriptor until the whole directory is saved, and then only its runs', async () => {
  const count = 100 * 128;
  const stored = await StoredTable.with(
    Array.from({ length: count }, (_, seq) => descriptorOf({ id: seq + 1, fromSeq: seq })),
  );
  stored.commit();
  await stored.load();
  expect(stored.store.scanned).toBeGreaterThan(count);
  stored.commit();
  stored.commit();
  await stored.load();
  expect([stored.store.scanned, stored.table.count]).toEqual([101, count]);
  expect(stored.table.of(1).above(5000)?.id).toBe(5001);
  expect(stored.reads).toEqual({ descriptors: 1, pages: 1 });

  // The cache is too small for all descriptors, so a second pass reads them again.
  expect([...stored.table.all(), ...stored.table.all()]).toHaveLength(2 * count);
  expect(stored.reads.descriptors).toBe(2 * count + 1);
});

test('event times are rounded down', () => {
  const nanos = [-(10n ** 30n), -1_000_001n, -1_000_000n, -1n, 0n, 999_999n, 1_000_000n, 10n ** 30n];
  expect(nanos.map(eventMsOf)).toEqual([-Infinity, -2, -1, -1, 0, 0, 1, Infinity]);
});
