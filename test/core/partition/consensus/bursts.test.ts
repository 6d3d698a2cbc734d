import { expect, it } from 'vitest';
import { TestGroup } from '../support/nodes.js';

/** Chains proposals by promises, as a session does. Returns the number of entries in each append to a follower. */
async function burstOf(count: number, bytes: number) {
  const group = new TestGroup(1, 3, { manager: { wal: { segmentBytes: 2 ** 20, maxPendingBytes: 2 ** 19 } } });
  const lengths: number[] = [];
  await group.run(async () => {
    await group.startAll();
    const leader = await group.leader();
    await group.propose(leader, 'first');
    await group.world.sleep(100);
    group.travel = (message) => {
      if (message.type === 'append' && message.entries.length > 0) lengths.push(message.entries.length);
      return 1;
    };
    const proposals: Promise<number>[] = [];
    for (let at = 0; at < count; at += 1) {
      proposals.push(group.propose(leader, `x${at}`.padEnd(bytes)));
      await Promise.resolve();
    }
    await Promise.all(proposals);
  });
  return lengths;
}

it('sends proposals that are chained by promises in one append to each follower', async () => {
  expect(await burstOf(50, 10)).toEqual([50, 50]);
});

it('tells the links of a large burst after every 64 KiB, so that they can hold back the rest', async () => {
  expect(await burstOf(10, 16 << 10)).toEqual([4, 4, 4, 4, 2, 2]);
});
