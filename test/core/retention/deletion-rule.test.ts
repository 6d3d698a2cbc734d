import { expect, test } from 'vitest';
import { snapshotStreamOf } from '../../../src/client/state/snapshot-store.js';
import {
  deletionLimit,
  erasureFactsOf,
  mayDelete,
  type Deleter,
  type DeletionFacts,
} from '../../../src/core/retention/deletion-rule.js';

const deleters: Deleter[] = [
  'retention',
  'default-retention',
  'disk-share',
  'empty-topic',
  'delete-records',
  'unnamed-erasure',
];
const all = Infinity;

/** The limits are in the order of `deleters`. */
const table: [facts: Partial<DeletionFacts>, keptBy: string | undefined, limits: number[]][] = [
  [{}, undefined, [all, all, all, all, all, all]],
  [{ fencingToken: 'mine', config: { retentionAgeMs: 1 } }, undefined, [all, all, all, all, all, all]],
  [{ config: { protected: true } }, 'protected', [all, all, 0, 0, 0, all]],
  [{ config: { keepAll: true } }, 'keep-all', [0, 0, 0, 0, all, all]],
  [{ hasSnapshots: true }, 'state', [all, all, 0, 0, all, all]],
  [{ isSnapshots: true }, 'snapshots', [all, all, 0, 0, all, 0]],
  [{ name: 'old.list.snapshots-951' }, undefined, [all, all, all, all, all, all]],
  [{ name: '@groups' }, 'internal', [all, all, 0, all, all, all]],
  [{ fencingToken: '@logboom' }, 'internal', [all, all, 0, all, all, all]],
  [{ name: 'logboom.server' }, 'own-retention', [all, 0, all, all, all, all]],
  [{ config: { localAgeMs: 1 } }, 'tiered', [all, all, 0, all, all, all]],
  [{ config: { localBytes: 1 } }, 'tiered', [all, all, 0, all, all, all]],
  [{ isRemote: true }, 'tiered', [all, all, 0, all, all, all]],
  [{ isConsumed: true }, 'consumer', [all, all, all, 0, all, all]],
  [{ heldFromSeq: 7 }, 'hold', [7, all, 0, all, all, all]],
  [{ heldFromSeq: 0 }, 'hold', [0, all, 0, all, all, all]],
  [{ heldFromSeq: 'unknown' }, 'unknown-holds', [0, all, 0, all, all, all]],
  [{ isRestored: true }, 'restore', [0, all, 0, all, all, all]],
  [{ isRecovering: true }, 'recovery', [0, all, 0, 0, all, all]],
];

test.each(table)('a stream with %j is kept by %s', (facts, keptBy, limits) => {
  const answers = deleters.map((deleter) => deletionLimit(deleter, { name: 'web', ...facts }));
  expect(answers.map(({ beforeSeq }) => beforeSeq)).toEqual(limits);
  expect(answers.map((answer) => answer.keptBy)).toEqual(limits.map((limit) => (limit === all ? undefined : keptBy)));
});

test('without a replica, an erasure spares the names that the client gives, and only from feature level 6', () => {
  const erases = (name: string, level: number): boolean =>
    mayDelete('unnamed-erasure', erasureFactsOf(undefined, name, level));
  for (const state of ['a', 'a.b', 'größe']) {
    const name = snapshotStreamOf(state, 'v1');
    expect([erases(name, 6), erases(name, 5), erases(`${state}.v1.snapshots-1`, 6)]).toEqual([false, true, true]);
  }
});

test('the lowest limit applies, and a lasting reason comes before a temporary one', () => {
  const facts = { name: 'web', heldFromSeq: 7, isRestored: true };
  expect(deletionLimit('retention', facts)).toEqual({ beforeSeq: 0, keptBy: 'restore', isTemporary: true });
  expect(deletionLimit('disk-share', facts)).toEqual({ beforeSeq: 0, keptBy: 'hold', isTemporary: false });
});
