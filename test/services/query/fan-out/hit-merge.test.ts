import fc from 'fast-check';
import { expect, test } from 'vitest';
import type { EncodedHit } from '../../../../src/services/query/common/records.js';
import { HitMerge, keyInGroup } from '../../../../src/services/query/fan-out/hit-merge.js';
import type { PageKey } from '../../../../src/services/query/fan-out/page-token.js';
import { Partials } from '../../../../src/services/query/shard/partials.js';
import { rounds } from '../../../support/rounds.js';
import { oneShard } from '../../../../src/services/query/common/joint-seqs.js';

const shardArbitrary = fc.record({
  hits: fc.array(fc.record({ time: fc.integer({ min: -2, max: 2 }), size: fc.integer({ min: 1, max: 9 }) })),
  /** Its node may have a lower limit than the one that was asked. */
  bytesMax: fc.integer({ min: 1, max: 40 }),
  answersAt: fc.nat(),
});
const limitsArbitrary = fc.record({
  direction: fc.constantFrom('forward' as const, 'backward' as const),
  limit: fc.integer({ min: 1, max: 8 }),
  bytesMax: fc.integer({ min: 1, max: 40 }),
});

test('pages have every hit once and in order, wherever shards end theirs and in whatever order they answer', () => {
  const property = fc.property(fc.array(shardArbitrary, { maxLength: 5 }), limitsArbitrary, (drawn, limits) => {
    const sign = limits.direction === 'forward' ? 1 : -1;
    const order = (a: Omit<EncodedHit, 'bytes'>, b: Omit<EncodedHit, 'bytes'>): number =>
      sign * (Number(a.timeNanos - b.timeNanos) || a.seq - b.seq);
    const shards = drawn.map((shard, rank) => {
      const hits = shard.hits.map(({ time, size }, seq) => ({
        timeNanos: BigInt(time),
        seq,
        bytes: Buffer.alloc(size),
      }));
      return { ...shard, rank, hits: hits.toSorted(order), firstSeq: 0 };
    });
    const found: PageKey[] = [];
    let left = shards.toSorted((a, b) => a.answersAt - b.answersAt);
    let last: PageKey | undefined;
    do {
      const merge = new HitMerge(limits);
      for (const { rank, hits, bytesMax, firstSeq } of left) {
        const group = { ranks: [rank], joint: oneShard(0) };
        const until = merge.next?.timeNanos;
        const after = last && keyInGroup(last, group);
        const rest = hits.filter((hit) => hit.seq >= firstSeq && (!after || order(hit, after) > 0));
        const page = rest
          .filter(({ timeNanos }) => until === undefined || sign * Number(timeNanos - until) <= 0)
          .filter((_, at) => at < limits.limit && bytesOf(rest.slice(0, at)) < bytesMax);
        const isFull = page.length === limits.limit || bytesOf(page) >= bytesMax;
        const restFromSeq = Math.min(hits.length, ...rest.slice(page.length).map(({ seq }) => seq));
        merge.add(group, { hits: page, hasMore: isFull && page.length < rest.length, restFromSeqs: [restFromSeq] });
      }
      expect(merge.hits.length).toBeLessThanOrEqual(limits.limit);
      expect(bytesOf(merge.hits.slice(0, -1))).toBeLessThan(limits.bytesMax);
      if (last !== undefined) expect(merge.hits).not.toEqual([]);
      found.push(...merge.hits);
      left = left.map((shard) => ({ ...shard, firstSeq: merge.restFromSeq(shard.rank)! }));
      for (const { rank, hits, firstSeq } of left) {
        const unseen = hits.filter(({ seq }) => !found.some((hit) => hit.rank === rank && hit.seq === seq));
        expect(firstSeq).toBe(Math.min(hits.length, ...unseen.map(({ seq }) => seq)));
      }
      last = merge.next;
    } while (last !== undefined);
    const all = shards.flatMap(({ rank, hits }) => hits.map((hit) => ({ ...hit, rank })));
    all.sort((a, b) => sign * (Number(a.timeNanos - b.timeNanos) || a.rank - b.rank || a.seq - b.seq));
    expect(found.map(({ rank, seq }) => [rank, seq])).toEqual(all.map(({ rank, seq }) => [rank, seq]));
  });
  fc.assert(property, { numRuns: rounds(300, 3000) });
});

const bytesOf = (hits: readonly EncodedHit[]): number => hits.reduce((sum, { bytes }) => sum + bytes.length, 0);

test('partial results are merged in the order of their shards, a bounded number at a time', async () => {
  const counts: number[] = [];
  const held = new Partials((partials) => {
    counts.push(partials.length);
    return Promise.resolve(Buffer.concat(partials));
  });
  for (let rank = 0; rank < 200; rank += 1) await held.add(199 - rank, Uint8Array.of(199 - rank));
  expect([...(await held.finish())]).toEqual(Array.from({ length: 200 }, (_, rank) => rank));
  expect(Math.max(...counts)).toBe(64);
});
