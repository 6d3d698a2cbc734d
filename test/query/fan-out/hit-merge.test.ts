import fc from 'fast-check';
import { expect, test } from 'vitest';
import { allTime, type EncodedHit } from '../../../src/query/common/records.js';
import { HitMerge, keyInShard } from '../../../src/query/fan-out/hit-merge.js';
import type { PageKey } from '../../../src/query/fan-out/page-token.js';
import { Partials } from '../../../src/query/fan-out/partials.js';
import { rounds } from '../../support/rounds.js';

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
      return { ...shard, rank, hits: hits.toSorted(order) };
    });
    const found: PageKey[] = [];
    let left = shards.toSorted((a, b) => a.answersAt - b.answersAt);
    let last: PageKey | undefined;
    do {
      const merge = new HitMerge(limits);
      for (const { rank, hits, bytesMax } of left) {
        const time = merge.narrowed(allTime);
        const after = last && keyInShard(last, rank);
        const rest = hits.filter(
          (hit) =>
            hit.timeNanos >= time.startNanos && hit.timeNanos < time.endNanos && (!after || order(hit, after) > 0),
        );
        const page = rest.slice(0, limits.limit).filter((_, at) => bytesOf(rest.slice(0, at)) < bytesMax);
        merge.add(rank, { hits: page, hasMore: page.length < rest.length }, time !== allTime);
      }
      expect(merge.hits.length).toBeLessThanOrEqual(limits.limit);
      expect(bytesOf(merge.hits.slice(0, -1))).toBeLessThan(limits.bytesMax);
      if (last !== undefined) expect(merge.hits).not.toEqual([]);
      found.push(...merge.hits);
      left = left.filter(({ rank }) => !merge.isExhausted(rank));
      last = merge.next;
    } while (last !== undefined);
    const all = shards.flatMap(({ rank, hits }) => hits.map((hit) => ({ ...hit, rank })));
    all.sort((a, b) => sign * (Number(a.timeNanos - b.timeNanos) || a.rank - b.rank || a.seq - b.seq));
    expect(found.map(({ rank, seq }) => [rank, seq])).toEqual(all.map(({ rank, seq }) => [rank, seq]));
  });
  fc.assert(property, { numRuns: rounds(300, 30_000) });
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
