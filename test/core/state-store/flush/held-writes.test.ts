import fc from 'fast-check';
import { expect, test } from 'vitest';

import { asLsn } from '../../../../src/lib/base/ids.js';
import type { IndexEntry, IndexWrite } from '../../../../src/lib/base/state-machine.js';
import {
  type HeldBatch,
  HeldWrites,
  limitBelow,
  mergeHeld,
} from '../../../../src/core/state-store/flush/held-writes.js';
import { memtableCharge } from '../../../../cluster-sim/simulated-ordered-store.js';
import { emptyMark, indexKey, markEntryBytes } from '../../../../src/core/state-store/common/sealed-values.js';
import { SortedKeys } from '../../../../src/core/state-store/common/sorted-keys.js';
import { bytes, text } from '../support.js';
import { rounds } from '../../../support/rounds.js';

const key = fc.integer({ min: 0, max: 40 }).map((number) => Buffer.from([1 + (number >> 3), number & 7]));
const write: fc.Arbitrary<IndexWrite> = fc.record({
  key,
  value: fc.option(
    fc.nat().map((number) => Buffer.from(String(number))),
    { nil: undefined },
  ),
});

const nothing = { records: [], index: [], requested: [], doneWith: [], mark: emptyMark };
const batchOf = (index: readonly IndexWrite[]): HeldBatch => ({ ...nothing, index });
const roomy = 1 << 20;

/** Entries of a naive store, in order. */
const entriesOf = (writes: readonly IndexWrite[]): IndexEntry[] => {
  const entries = new Map<string, IndexEntry>();
  for (const each of writes) {
    const name = Buffer.from(each.key).toString('hex');
    if (each.value === undefined) entries.delete(name);
    else entries.set(name, { key: each.key, value: each.value });
  }
  return [...entries.values()].sort((a, b) => Buffer.compare(a.key, b.key));
};

test('a store seen through held writes is the store that has them, in every range, direction and limit', () => {
  fc.assert(
    fc.property(
      fc.array(write, { maxLength: 40 }),
      fc.array(fc.record({ writes: fc.array(write, { maxLength: 6 }), isCut: fc.boolean() }), { maxLength: 12 }),
      fc.nat(12),
      fc.record({ from: key, to: key }),
      fc.integer({ min: 1, max: 12 }),
      fc.boolean(),
      (stored, batches, releases, { from, to }, limit, reverse) => {
        const held = new HeldWrites(roomy);
        for (const { writes, isCut } of batches) {
          held.add(batchOf(writes), 0, 0);
          // A range that was asked for before must not hide what comes after it.
          held.range({ from, to, limit, reverse });
          if (isCut) held.cut();
        }
        const database = [...stored];
        for (let at = 0; at < releases && !held.isEmpty; at += 1) {
          database.push(...(held.cutOldest()?.index.values() ?? []));
          held.release();
        }
        const all = entriesOf([...stored, ...batches.flatMap(({ writes }) => writes)]);
        const within = ({ key: at }: IndexEntry): boolean =>
          Buffer.compare(at, from) >= 0 && Buffer.compare(at, to) < 0;
        const ordered = (entries: IndexEntry[]): IndexEntry[] => (reverse ? entries.reverse() : entries);
        const above = held.range({ from, to, limit, reverse });
        const below = ordered(entriesOf(database).filter(within))
          .slice(0, limitBelow(above, limit))
          .map((entry) => ({ ...entry, key: indexKey(entry.key) }));
        const merged = mergeHeld(below, above, { limit, reverse }, (_key, value) => value);
        expect(merged).toEqual(ordered(all.filter(within)).slice(0, limit));
        for (const { key: at, value } of all) {
          const inMemory = held.index(at);
          expect(
            inMemory?.value ?? entriesOf(database).find((entry) => Buffer.compare(entry.key, at) === 0)?.value,
          ).toEqual(value);
        }
      },
    ),
    { numRuns: rounds(200, 2000) },
  );
});

test('of several writes to one key a generation keeps the newest, and charges for that alone', () => {
  const held = new HeldWrites(roomy);
  held.add(batchOf([{ key: bytes('k'), value: bytes('a long value') }]), 10, 5);
  held.add(batchOf([{ key: bytes('k'), value: bytes('v') }]), 10, 6);
  const put = { type: 'put', key: bytes('k.'), value: new Uint8Array(5) } as const;
  const mark = { type: 'put', key: new Uint8Array(markEntryBytes), value: new Uint8Array(0) } as const;
  expect(held.indexCharge).toBe(memtableCharge([put, mark]));
  expect([held.dirtyBytes, held.sinceMs]).toEqual([20, 5]);
  held.cut();
  held.add(batchOf([{ key: bytes('k'), value: undefined }]), 10, 7);
  expect([...(held.cutOldest()?.index.values() ?? [])].map(({ value }) => text(value))).toEqual(['v']);
  expect(held.index(bytes('k'))).toEqual({ key: bytes('k'), value: undefined });
  held.release();
  expect(held.sinceMs).toBe(7);
  held.release();
  expect(held).toMatchObject({ bytes: 0, isEmpty: true, dirtyBytes: 0, sinceMs: undefined });
});

test('what does not fit one memtable together is of two generations, and one write that fits none is refused', () => {
  const held = new HeldWrites(2000);
  for (const name of ['a', 'b', 'c']) held.add(batchOf([{ key: bytes(name), value: new Uint8Array(500) }]), 0, 0);
  const charges = [];
  for (let oldest = held.cutOldest(); oldest !== undefined; oldest = held.cutOldest()) {
    charges.push(oldest.charge);
    held.release();
  }
  expect(charges).toHaveLength(2);
  for (const charge of charges) expect(charge).toBeLessThanOrEqual(2000);
  expect(() => held.add(batchOf([{ key: bytes('d'), value: new Uint8Array(2000) }]), 0, 0)).toThrow('at most 2000');
});

test('records leave in their order, in portions', () => {
  const held = new HeldWrites(roomy);
  for (let lsn = 1; lsn <= 50; lsn += 1) {
    held.add({ ...nothing, records: [{ lsn: asLsn(lsn), buffers: [new Uint8Array(100)] }] }, 0, 0);
  }
  expect(held.peekRecords(asLsn(50), 1, 10).map(({ lsn }) => lsn)).toEqual([1]);
  expect(held.peekRecords(asLsn(3), 1 << 20, 10).map(({ lsn }) => lsn)).toEqual([1, 2, 3]);
  const portion = held.peekRecords(asLsn(50), 1 << 20, 10);
  expect(portion).toHaveLength(10);
  held.releaseRecords(portion);
  expect(held.records(asLsn(10))).toBeUndefined();
  expect(held.records(asLsn(11))).toBeDefined();
  held.releaseRecords(held.peekRecords(asLsn(50), 1 << 20, 100));
  expect(held.recordsBytes).toBe(0);
});

test('sorted keys are a sorted set', () => {
  const keys = new SortedKeys();
  const oracle = new Set<string>();
  let seed = 1;
  const next = (): number => (seed = (seed * 48271) % 0x7fffffff);
  for (let round = 0; round < 20_000; round++) {
    const name = String(next() % 3000).padStart(4, '0');
    if (next() % 3 === 0) {
      keys.delete(name);
      oracle.delete(name);
    } else {
      keys.add(name);
      oracle.add(name);
    }
    if (round % 500 > 0) continue;
    const sorted = [...oracle].sort();
    expect(keys.range('', '~')).toEqual(sorted);
    expect(keys.range('1000', '2000')).toEqual(sorted.filter((each) => each >= '1000' && each < '2000'));
    expect(keys.range(name, name)).toEqual([]);
  }
});
