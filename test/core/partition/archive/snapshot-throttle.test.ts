import { describe, expect, it, test } from 'vitest';
import type { ArchivingOptions } from '../../../../src/core/partition/index.js';
import {
  SnapshotThrottle,
  snapshotShare,
  type ThrottleOptions,
} from '../../../../src/core/partition/archive/snapshot-throttle.js';
import { ManualClock } from '../../../support/manual-clock.js';
import { archived } from '../support/archived-groups.js';
import { sharedObjects, singleNode } from '../support/nodes.js';

const options: ThrottleOptions = { logBytes: 1000, busyBytesPerSecond: 100, busyShare: 1 / 8 };

test('snapshots have all of the time while hardly anything is appended', () => {
  expect(snapshotShare(0, 99, options)).toBe(1);
  expect(snapshotShare(1e9, 0, options)).toBe(1);
});

test('beside appends they have a part of it, and more of it the longer the log has become', () => {
  const shares = [0, 1000, 4000, 7000, 10_000, 13_000, 16_000, 1e9].map((owed) => snapshotShare(owed, 100, options));
  expect(shares).toEqual([1 / 8, 1 / 8, 1 / 8, 11 / 32, 9 / 16, 25 / 32, 1, 1]);
});

test('all snapshots that are due count, those that wait for their turn as well, and the appends of the last moment', () => {
  const clock = new ManualClock();
  let [applied, ofOthers] = [5000, 0];
  let [first, second] = [6000, 7000];
  const throttle = new SnapshotThrottle(clock, options);
  const endWatch = throttle.watch(() => applied);
  throttle.watch(() => ofOthers);
  const endFirst = throttle.begin(() => first);
  // Nothing was measured yet.
  first = 0;
  expect(throttle.share).toBe(1 / 8);
  clock.nowMs += 250;
  expect(throttle.share).toBe(1);
  applied += 50;
  ofOthers += 50;
  clock.nowMs += 250;
  expect(throttle.share).toBe(1 / 8);

  const endSecond = throttle.begin(() => second);
  first = 6000;
  expect(throttle.share).toBe(25 / 32);
  endFirst();
  expect(throttle.share).toBe(11 / 32);
  second = 100;
  expect(throttle.share).toBe(1 / 8);
  endSecond();

  // A replica with all that it had applied is gone.
  endWatch();
  clock.nowMs += 10_000;
  expect(throttle.share).toBe(1);
});

test('what was appended before a snapshot is no measure for it', () => {
  const clock = new ManualClock();
  let applied = 0;
  const throttle = new SnapshotThrottle(clock, options);
  throttle.watch(() => applied);
  throttle.begin(() => 0)();
  expect(throttle.share).toBe(1 / 8);
  clock.nowMs += 1000;
  expect(throttle.share).toBe(1);
  // An hour without snapshots, and a burst at its beginning.
  applied = 1e9;
  clock.nowMs += 3_600_000;
  throttle.begin(() => 0);
  expect(throttle.share).toBe(1 / 8);
  clock.nowMs += 200;
  expect(throttle.share).toBe(1);
});

describe('the snapshots of a node', () => {
  /** How long a snapshot of 100 KB takes, with an append or a read every so often. */
  async function tookMs(
    over: Partial<ArchivingOptions>,
    everyMs: number,
    load: 'append' | 'read' = 'append',
  ): Promise<number> {
    let foundMs = Number.NaN;
    await singleNode(31, archived(sharedObjects(), over), async (node, group) => {
      const { world } = group;
      await group.until(() => node.repository?.problem === '');
      await node.replica.snapshot();
      for (let at = 0; at < 100; at += 1) await node.replica.propose(new Uint8Array(1000));
      const startedMs = world.nowMs;
      const taken = node.replica.snapshot().finally(() => (foundMs = world.nowMs - startedMs));
      while (Number.isNaN(foundMs)) {
        await Promise.race([taken, world.sleep(everyMs)]);
        // A measurement of 200 ms may meet only one of them.
        if (load === 'read') node.replica.served(20);
        else await node.replica.propose(new Uint8Array(20));
      }
    });
    return foundMs;
  }

  it('give way to its appends and reads, and hurry when the log has become long', async () => {
    const over = { busyBytesPerSecond: 50, busyShare: 1 / 1000, logBytes: 1 << 20 };
    const [often, never] = [100, 1e6];
    const wholeMs = await tookMs({ ...over, busyShare: 1 }, often);
    expect(await tookMs(over, often)).toBeGreaterThan(100 * wholeMs);
    expect(await tookMs(over, often, 'read')).toBeGreaterThan(100 * wholeMs);
    // Until it was measured that nothing is appended.
    expect(await tookMs(over, never)).toBeLessThan(300);
    expect(await tookMs({ ...over, logBytes: 6000 }, often)).toBeLessThan(2 * wholeMs);
  });
});
