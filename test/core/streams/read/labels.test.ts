/** Batches with labels, as readers get them that accept their codec and that do not. */
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { appendCommand } from '../../../../src/core/streams/index.js';
import type { PageSlice, ReadStart } from '../../../../src/core/streams/index.js';
import { rounds } from '../../../support/rounds.js';
import { encodeLabelled, sliceRecords, verifyLabelled } from '../support/labelled.js';
import type { LabelledRecord, Pairs } from '../support/labelled.js';
import { TestPartition } from '../support/partition.js';
import { encodedSliceBytes } from '../support/records.js';

async function streamOf(batches: readonly (readonly LabelledRecord[])[]): Promise<TestPartition> {
  const partition = new TestPartition();
  partition.create('s');
  for (const records of batches) {
    const batch = await verifyLabelled(encodeLabelled(records), records.length);
    const stream = partition.view('s');
    const producer = { id: 'p', epoch: 1, firstRecordNumber: stream.nextSeq };
    partition.run(appendCommand(stream, batch, { producer }, partition.limits));
  }
  return partition;
}

const text = (maxLength: number): fc.Arbitrary<string> => fc.string({ maxLength, size: 'max' });
const pairs = (valueMax: number): fc.Arbitrary<Pairs> => fc.array(fc.tuple(text(5), text(valueMax)), { maxLength: 3 });
const batch = fc.array(pairs(400), { minLength: 1, maxLength: 4 }).chain((sets) => {
  const record = fc.record({ text: text(200), labels: fc.constantFrom(...sets), attributes: pairs(10) });
  return fc.array(record, { minLength: 1, maxLength: 25, size: 'max' });
});
const reading = fc.record({
  batches: fc.array(batch, { minLength: 1, maxLength: 4 }),
  acceptCodecs: fc.constantFrom([], [0, 1], [2], [0, 1, 2]),
  maxBytes: fc.constantFrom(1024, 1500, 4000, 1 << 20),
});

const seenBy = (acceptCodecs: readonly number[], records: readonly LabelledRecord[]): readonly LabelledRecord[] =>
  acceptCodecs.includes(2)
    ? records
    : records.map(({ text, labels, attributes }) => ({ text, labels: [], attributes: [...labels, ...attributes] }));

/** The records of ascending slices, which begin at `firstSeq` and keep to `maxBytes`. */
async function recordsOf(slices: readonly PageSlice[], firstSeq: number, maxBytes: number): Promise<LabelledRecord[]> {
  const records: LabelledRecord[] = [];
  for (const slice of slices) {
    expect(slice.firstSeq + slice.windowOffset).toBe(firstSeq + records.length);
    expect(slice.producer?.firstRecordNumber).toBe(slice.firstSeq);
    records.push(...(await sliceRecords(slice)));
  }
  const bytes = slices.reduce((sum, slice) => sum + encodedSliceBytes(slice), 0);
  if (records.length > 1) expect(bytes).toBeLessThanOrEqual(maxBytes);
  return records;
}

describe('batches with labels', () => {
  test('are paged in both directions, within the limits of a page', async () => {
    const property = fc.asyncProperty(
      reading,
      fc.integer({ min: 1, max: 40 }),
      fc.boolean(),
      async (read, limit, back) => {
        const { batches, acceptCodecs, maxBytes } = read;
        const { pages, store } = await streamOf(batches);
        const options = { direction: back ? 'backward' : 'forward', limit, maxBytes, acceptCodecs } as const;
        let seen: LabelledRecord[] = [];
        for (let start: ReadStart = { type: 'edge' }; ;) {
          const page = await pages.readPage(store, 's', { start, ...options });
          const slices = back ? page.slices.toReversed() : page.slices;
          const records = await recordsOf(slices, back ? page.next.seq : seen.length, maxBytes);
          expect(records.length).toBeGreaterThan(0);
          expect(records.length).toBeLessThanOrEqual(limit);
          seen = back ? [...records, ...seen] : [...seen, ...records];
          if (page.end === 'stream') break;
          start = { type: 'token', token: page.nextPageToken };
        }
        expect(seen).toEqual(seenBy(acceptCodecs, batches.flat()));
      },
    );
    await fc.assert(property, { numRuns: rounds(40, 400) });
  });

  test('give the context of a record, and say when there is more', async () => {
    const scopes = fc.constantFrom('stream' as const, 'producer' as const);
    const property = fc.asyncProperty(
      reading,
      fc.nat(),
      fc.nat(30),
      fc.nat(30),
      scopes,
      async (read, at, before, after, scope) => {
        const { batches, acceptCodecs, maxBytes } = read;
        const { pages, store } = await streamOf(batches);
        const all = seenBy(acceptCodecs, batches.flat());
        const seq = at % all.length;
        const context = await pages.getContext(store, 's', { seq, before, after, scope, maxBytes, acceptCodecs });
        const [from, to] = [seq - context.beforeCount, seq + context.afterCount + 1];
        expect(await recordsOf(context.slices, from, maxBytes)).toEqual(all.slice(from, to));
        expect([context.moreBefore, context.moreAfter]).toEqual([from > 0, to < all.length]);
        if (maxBytes === 1 << 20)
          expect([from, to]).toEqual([Math.max(0, seq - before), Math.min(all.length, seq + after + 1)]);
      },
    );
    await fc.assert(property, { numRuns: rounds(40, 400) });
  });

  test('are expanded only as far as the page reaches', async () => {
    const labels: Pairs = [['big', 'v'.repeat(16 * 1024)]];
    const { pages, store } = await streamOf([
      Array.from({ length: 10_000 }, () => ({ text: 'x', labels, attributes: [] })),
    ]);
    const maxBytes = 100 * 1024;
    const page = await pages.readPage(store, 's', {
      start: { type: 'seq', seq: 5000 },
      direction: 'forward',
      maxBytes,
    });
    const context = await pages.getContext(store, 's', {
      seq: 5000,
      before: 5000,
      after: 4000,
      scope: 'stream',
      maxBytes,
    });
    expect(page.recordCount).toBe(6);
    expect(context.beforeCount + context.afterCount).toBeGreaterThanOrEqual(4);
    for (const { payload } of [...page.slices, ...context.slices])
      expect(payload.buffer.byteLength).toBeLessThan(maxBytes);
  });
});
