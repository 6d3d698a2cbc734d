import { expect, test } from 'vitest';
import { asPartitionId } from '../../../src/base/ids.js';
import { ActiveReplicas } from '../../../src/partition/manager/active-replicas.js';
import type { PartitionId } from '../../../src/base/ids.js';

const count = 90;
const ids = Array.from({ length: count }, (_, index) => asPartitionId(index + 1));

function makeLooks(): ActiveReplicas<string> {
  const replicas = new Map<PartitionId, string>();
  const looks = new ActiveReplicas(replicas);
  for (const id of ids) {
    replicas.set(id, `replica ${id}`);
    looks.added(id, `replica ${id}`);
  }
  return looks;
}

const names = (chosen: readonly { readonly replica: string }[]): string[] => chosen.map(({ replica }) => replica);

test('all that are awake are ticked and looked at; of the quiet ones each has its turn', () => {
  const looks = makeLooks();
  expect(looks.next()).toHaveLength(count);
  for (const id of ids.slice(1)) looks.fellQuiet(id);
  expect([...looks.awake]).toEqual(['replica 1']);
  expect(looks.quietCount).toBe(count - 1);
  // What they did last counts.
  expect(looks.next()).toHaveLength(count);
  const seen = new Map<string, number>();
  for (let look = 0; look < 30; look += 1) {
    const chosen = looks.next();
    expect(chosen.length).toBeLessThanOrEqual(1 + count / 30);
    for (const name of names(chosen)) seen.set(name, (seen.get(name) ?? 0) + 1);
  }
  expect(seen.get('replica 1')).toBe(30);
  expect([...seen.values()].filter((times) => times === 1)).toHaveLength(count - 1);
});

test('one that wakes, or is to be looked at, is in the next look', () => {
  const looks = makeLooks();
  for (const id of ids) looks.fellQuiet(id);
  looks.next();
  for (let look = 0; look < 10; look += 1) {
    looks.woke(asPartitionId(7));
    looks.lookSoon(asPartitionId(8));
    expect([...looks.awake]).toEqual(['replica 7']);
    expect(names(looks.next())).toEqual(expect.arrayContaining(['replica 7', 'replica 8']));
    looks.fellQuiet(asPartitionId(7));
  }
});

test('what is removed is not ticked any more', () => {
  const looks = makeLooks();
  looks.removed(asPartitionId(3));
  expect([...looks.awake]).not.toContain('replica 3');
});
