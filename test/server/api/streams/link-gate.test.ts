import { expect, test } from 'vitest';
import { LinkGate } from '../../../../src/server/api/streams/link-gate.js';
import { ManualClock } from '../../../support/manual-clock.js';

const large = 1 << 20;

function gateOver() {
  const clock = new ManualClock();
  const gate = new LinkGate(clock);
  const link = { room: 0, linkRoom: () => link.room };
  const passed: string[] = [];
  const append = async (name: string, bytes: number, signal = new AbortController().signal, replica = link) => {
    await gate.pass({ stream: name.slice(0, 1), bytes, replica, signal });
    passed.push(name);
    if (!signal.aborted) replica.room -= bytes;
  };
  /** The link has drained, and this returns what passes until it is full again. */
  const open = async () => {
    link.room = 30_000;
    for (let look = 0; look < 3; look++) await clock.advance(10);
    return passed.splice(0);
  };
  return { clock, link, passed, append, open };
}

test("small appends go before large ones, and each stream's keep their order", async () => {
  const { append, open } = gateOver();
  for (const [name, bytes] of Object.entries({ a1: large, a2: 10, b1: large, c1: 100, c2: 100 }))
    void append(name, bytes);
  expect([await open(), await open(), await open()]).toEqual([['c1', 'c2', 'a1'], ['a2', 'b1'], []]);
});

test('a session gets all its small appends through at one opening, although they come one after the other', async () => {
  const { append, open } = gateOver();
  void append('a1', large);
  void append('b1', 10)
    .then(() => append('b2', 10))
    .then(() => append('b3', 10));
  expect(await open()).toEqual(['b1', 'b2', 'b3', 'a1']);
});

test('a large append is not put off for ever', async () => {
  const { append, open } = gateOver();
  void append('a1', large);
  for (let count = 0; count < 100; count++) void append('b', 50_000);
  const order = [];
  for (let opening = 0; opening < 50; opening++) order.push(...(await open()));
  expect(order.indexOf('a1')).toBeGreaterThan(10);
  expect(order.indexOf('a1')).toBeLessThan(45);
});

test('an append waits neither after its sender has gone, nor for the links of another partition', async () => {
  const { clock, passed, append } = gateOver();
  const gone = new AbortController();
  const other = { room: 0, linkRoom: () => other.room };
  void append('a1', 10);
  void append('b1', large, gone.signal);
  void append('c1', large, undefined, other);
  gone.abort();
  other.room = 1;
  await clock.advance(10);
  expect(passed).toEqual(['b1', 'c1']);
});

test('a large append has its turn although small ones keep the link full', async () => {
  const { clock, passed, append } = gateOver();
  const full = { room: 0, linkRoom: (bytes: number) => (bytes <= 20_000 ? Infinity : 0) };
  void append('a1', 100_000, undefined, full);
  for (let count = 0; count < 8; count++) {
    await append('b', 20_000, undefined, full);
    await clock.advance(10);
  }
  expect(passed.indexOf('a1')).toBe(5);
});

test('a queue drains without pauses once the link has room', async () => {
  const { clock, link, passed, append } = gateOver();
  for (let count = 0; count < 10; count++) void append('a', large);
  link.room = Infinity;
  await clock.advance(4);
  for (let turn = 0; turn < 10; turn++) await clock.advance(0);
  expect(passed).toHaveLength(10);
});
