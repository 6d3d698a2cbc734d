import { expect, it } from 'vitest';
import { TestGroup } from '../support/nodes.js';

it('sends proposals that are chained by promises in one append to each follower', async () => {
  const group = new TestGroup(1, 3);
  await group.run(async () => {
    await group.startAll();
    const leader = await group.leader();
    await group.propose(leader, 'first');
    await group.world.sleep(100);
    const lengths: number[] = [];
    group.travel = (message) => {
      if (message.type === 'append' && message.entries.length > 0) lengths.push(message.entries.length);
      return 1;
    };
    const proposals: Promise<number>[] = [];
    for (let at = 0; at < 50; at += 1) {
      proposals.push(group.propose(leader, `x${at}`));
      await Promise.resolve();
    }
    await Promise.all(proposals);
    expect(lengths).toEqual([50, 50]);
  });
});
