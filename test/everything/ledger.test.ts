import { expect, test } from 'vitest';
import { Ledger, type Promises, type Sighting } from './ledger.js';

const at = (seq: number, key: string): Sighting => ({ shard: 0, seq, text: `line ${key}` });
const emptied = (seq: number): Sighting => ({ shard: 0, seq, text: '', erased: true });
const whole = [at(0, 'a'), at(1, 'b'), at(2, 'c')];

/** The records a, b and c are acknowledged, and `stored` are in the shard, one a second from the time 0. */
function book(stored = 'abc', promises: Partial<Promises> = {}) {
  const faults: string[] = [];
  const ledger = new Ledger({ shards: 1, delivery: 'exactly once', retentionMs: 10_000, ...promises }, (fault) =>
    faults.push(fault),
  );
  for (const key of 'abc') {
    ledger.sent(key, `line ${key}`);
    ledger.acknowledged(key);
  }
  [...stored].forEach((key, seq) => ledger.stored(key, at(seq, key), 1000 * seq));
  const read = (sightings: readonly Sighting[], options = {}): string[] => {
    const reading = ledger.reading('a reader', ledger.retained, options);
    for (const sighting of sightings) reading.take(sighting);
    reading.end();
    return faults.splice(0);
  };
  return { ledger, faults, read };
}

test.each([
  ['abc', 'exactly once', []],
  ['ac', 'exactly once', ['lost']],
  ['aac', 'at least once', ['lost']],
  ['abbc', 'exactly once', ['doubled']],
  ['abbc', 'at least once', []],
  ['abcd', 'exactly once', ['never sent']],
] as const)('a shard with %s, sent %s: %j', (stored, delivery, expected) => {
  const { ledger, faults } = book(stored, { delivery });
  ledger.sent('unanswered', 'it may be missing');
  ledger.close();
  expect(faults).toEqual(expected);
});

test('a record has its line, and is where its acknowledgement said', () => {
  const { ledger, faults } = book('ab');
  ledger.stored('c', at(2, 'other'), 2000);
  ledger.acknowledged('a', { shard: 0, seq: 1 });
  ledger.close();
  expect(faults).toEqual(['changed', 'changed']);
});

test('a later reader gets each record as it was', () => {
  const { read } = book();
  expect(read(whole)).toEqual([]);
  expect(read(whole.slice(0, 2))).toEqual(['lost']);
  expect(read([...whole, at(1, 'b')])).toEqual(['doubled']);
  expect(read([...whole, at(1, 'b')], { mayRepeat: true })).toEqual([]);
  expect(read([at(0, 'a'), at(1, 'c'), at(2, 'c')])).toEqual(['changed']);
  expect(read([...whole, at(3, 'd')])).toEqual(['never sent']);
});

test('retention takes only what is old enough, and gives nothing back', () => {
  const { ledger, faults, read } = book();
  ledger.begins(0, 1, 10_000);
  expect(read(whole.slice(1))).toEqual([]);
  expect(ledger.account).toEqual({ acknowledged: 3, repeats: 0, trimmed: 1, erased: 0, kept: 2 });
  ledger.begins(0, 2, 10_999);
  ledger.begins(0, 1, 20_000);
  ledger.begins(0, 4, 20_000);
  expect(faults).toEqual(['trimmed early', 'resurrected', 'lost']);

  const forever = book('abc', { retentionMs: 0 });
  forever.ledger.begins(0, 1, 1e12);
  expect(forever.faults).toEqual(['trimmed early']);
});

test('an erasure takes only its records, and they stay away', () => {
  const { ledger, read } = book();
  const [range] = ledger.retained;
  const without = [at(0, 'a'), emptied(1), at(2, 'c')];
  expect(read(without)).toEqual(['lost']);
  ledger.erasing(['b']);
  expect([read(whole), read(without), ledger.totalsOf(range!, 4000)]).toEqual([[], [], undefined]);
  ledger.erased(5000);
  expect(read(whole, { beganMs: 4000 })).toEqual([]);
  expect(read(whole, { beganMs: 6000 })).toEqual(['resurrected']);
  expect(read(without, { beganMs: 6000 })).toEqual([]);
  expect(ledger.totalsOf(range!, 6000)).toEqual({ records: 2, bytes: 12 });
});
