import { expect, test } from 'vitest';
import { asPartitionId } from '../../../../src/lib/base/ids.js';
import { ActiveReplicas } from '../../../../src/core/partition/manager/active-replicas.js';
import type { PartitionId } from '../../../../src/lib/base/ids.js';

const count = 90;
const ids = Array.from({ length: count }, (_, index) => asPartitionId(index + 1));

function makeLooks(): ActiveReplicas<string> {
  const replicas = new Map<PartitionId, string>();
  const active = new ActiveReplicas(replicas);
  for (const id of ids) {
    replicas.set(id, `replica ${id}`);
    active.added(id, `replica ${id}`);
  }
  return active;
}

const names = (chosen: readonly { readonly replica: string }[]): string[] => chosen.map(({ replica }) => replica);

test('all that are awake are ticked and looked at; of the quiet ones each has its turn', () => {
  const active = makeLooks();
  expect(active.next()).toHaveLength(count);
  for (const id of ids.slice(1)) active.fellQuiet(id);
  expect([...active.awake]).toEqual(['replica 1']);
  expect(active.quietCount).toBe(count - 1);
  // What they did last counts.
  expect(active.next()).toHaveLength(count);
  const seen = new Map<string, number>();
  for (let look = 0; look < 30; look += 1) {
    const chosen = active.next();
    expect(chosen.length).toBeLessThanOrEqual(1 + count / 30);
    for (const name of names(chosen)) seen.set(name, (seen.get(name) ?? 0) + 1);
  }
  expect(seen.get('replica 1')).toBe(30);
  expect([...seen.values()].filter((times) => times === 1)).toHaveLength(count - 1);
});

test('one that wakes, or is to be looked at, is in the next look', () => {
  const active = makeLooks();
  for (const id of ids) active.fellQuiet(id);
  active.next();
  for (let look = 0; look < 10; look += 1) {
    active.woke(asPartitionId(7));
    active.sampleSoon(asPartitionId(8));
    expect([...active.awake]).toEqual(['replica 7']);
    expect(names(active.next())).toEqual(expect.arrayContaining(['replica 7', 'replica 8']));
    active.fellQuiet(asPartitionId(7));
  }
});

test('what is removed is not ticked any more', () => {
  const active = makeLooks();
  active.removed(asPartitionId(3));
  expect([...active.awake]).not.toContain('replica 3');
});
