/** The choice of leaders by load. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asNodeId, asPartitionId } from '../../../src/lib/base/ids.js';
import { initialPlacement, leadersByLoad } from '../../../src/core/metadata/index.js';
import type { LoadedPartition, LoadSample } from '../../../src/core/metadata/index.js';

/** The first node of each partition leads it. */
function partitionsOn(placement: readonly (readonly number[])[]): LoadedPartition[] {
  return placement.map((ids, at) => {
    const nodes = ids.map(asNodeId);
    return { id: asPartitionId(at + 1), leader: nodes[0]!, nodes, targets: nodes };
  });
}

const sampleOf = (loads: readonly number[]): LoadSample =>
  new Map(loads.map((load, at) => [asPartitionId(at + 1), load]));

function balanced(partitions: readonly LoadedPartition[], loads: readonly number[]): LoadedPartition[] {
  const chosen = leadersByLoad(partitions, [sampleOf(loads)], 1);
  return partitions.map((partition) => ({ ...partition, leader: chosen.get(partition.id) ?? partition.leader }));
}

function busiest(partitions: readonly LoadedPartition[], loads: readonly number[], followerShare: number): number {
  const sums = new Map<number, number>();
  for (const [at, { leader, nodes }] of partitions.entries()) {
    for (const node of nodes)
      sums.set(node, (sums.get(node) ?? 0) + loads[at]! * (node === leader ? 1 : followerShare));
  }
  return Math.max(...sums.values());
}

test.each([8, 32, 64])('eight equal shards among %i partitions leave none of six nodes above 1.4 shares', (count) => {
  const nodes = [1, 2, 3, 4, 5, 6].map((id) => ({ id: asNodeId(id), zone: '' }));
  const ids = Array.from({ length: count }, (_, at) => asPartitionId(at + 1));
  const placement = [...initialPlacement(nodes, ids, 3).values()];
  // The worst start has the lowest node of each partition as its leader.
  const partitions = partitionsOn(placement.map((each) => each.toSorted((one, other) => one - other)));
  for (let first = 0; first < count; first += 1) {
    const loads = ids.map((_, at) => ((at + count - first) % count < 8 ? 100 : 0));
    for (const followerShare of [1 / 2, 1 / 4, 1 / 8]) {
      const even = (800 * (1 + 2 * followerShare)) / 6;
      expect(busiest(balanced(partitions, loads), loads, followerShare) / even).toBeLessThanOrEqual(1.4);
    }
  }
});

test('a partition that outweighs all others stays, and the others spread over the remaining nodes', () => {
  const partitions = partitionsOn(Array.from({ length: 5 }, () => [1, 2, 3]));
  const leaders = balanced(partitions, [1000, 200, 200, 200, 200]).map(({ leader }) => leader);
  const [giant, ...others] = leaders;
  expect(others).not.toContain(giant);
  expect(new Set(others).size).toBe(2);
  expect(leadersByLoad(partitions, [sampleOf([1000])], 1).size).toBe(0);
});

test('a node passes a leadership on to make room, or trades a heavy one for a light one', () => {
  const chain = partitionsOn([
    [1, 2],
    [1, 2],
    [2, 3],
  ]);
  expect(balanced(chain, [100, 100, 100]).map(({ leader }) => leader)).toEqual([2, 1, 3]);
  const trade = partitionsOn([
    [1, 2],
    [1, 2],
    [2, 1],
    [2, 1],
  ]);
  expect(busiest(balanced(trade, [500, 500, 300, 300]), [500, 500, 300, 300], 0)).toBe(800);
});

test('an imbalance that is missing from one sample, or is too small, moves nothing', () => {
  const partitions = partitionsOn([
    [1, 2],
    [1, 2],
  ]);
  const both = sampleOf([100, 100]);
  expect(leadersByLoad(partitions, [both, both], 1).size).toBe(1);
  expect(leadersByLoad(partitions, [both, sampleOf([100, 0])], 1).size).toBe(0);
  expect(leadersByLoad(partitions, [both, both], 100).size).toBe(0);
});

test('leaders go only to targets, the busiest node gets no busier, and a second plan moves nothing', () => {
  const partition = fc.record({
    nodes: fc.shuffledSubarray([1, 2, 3, 4, 5, 6], { minLength: 1, maxLength: 3 }),
    targets: fc.integer({ min: 0, max: 3 }),
    load: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 50 }), fc.integer({ min: 1, max: 2000 })),
  });
  fc.assert(
    fc.property(fc.array(partition, { minLength: 1, maxLength: 24, size: 'max' }), (drawn) => {
      const loads = drawn.map(({ load }) => load);
      const before = partitionsOn(drawn.map(({ nodes }) => nodes)).map((each, at) => ({
        ...each,
        targets: each.nodes.slice(0, drawn[at]!.targets),
      }));
      const after = balanced(before, loads);
      for (const [at, { leader, targets }] of after.entries()) {
        expect(loads[at] === 0 ? [before[at]!.leader] : [before[at]!.leader, ...targets]).toContain(leader);
      }
      expect(busiest(after, loads, 0.25)).toBeLessThanOrEqual(busiest(before, loads, 0.25));
      expect(balanced(after, loads)).toEqual(after);
    }),
  );
});
