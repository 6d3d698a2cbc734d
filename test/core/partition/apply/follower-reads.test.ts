/** Linearizable reads at followers, over a network that loses, delays and repeats. */
import { describe, expect, it } from 'vitest';
import { asLsn } from '../../../../src/lib/base/ids.js';
import { textsOf } from '../support/list-machine.js';
import { TestGroup, type TestNode } from '../support/nodes.js';

async function withFollower(
  seed: number,
  body: (group: TestGroup, leader: TestNode, follower: TestNode) => Promise<void>,
): Promise<void> {
  const group = new TestGroup(seed, 3);
  await group.run(async () => {
    await group.startAll();
    const leader = await group.leader();
    await group.propose(leader, 'a');
    const follower = group.nodes.find((node) => node !== leader)!;
    await group.until(() => follower.replica.leader === leader.id);
    await body(group, leader, follower);
  });
}

describe('a read at a follower', () => {
  it('sees everything that was acknowledged before it, however late the follower applies it', () =>
    withFollower(1, async (group, leader, follower) => {
      for (let at = 0; at < 20; at += 1) {
        await group.propose(leader, `x${at}`);
        await follower.replica.awaitLinearizable();
        expect((await textsOf(follower.replica.reader)).at(-1)).toBe(`x${at}`);
      }
    }));

  it('ends when its request or the answer is lost, and leaves no trace in the core', () =>
    withFollower(2, async (group, _leader, follower) => {
      group.travel = ({ type }) => (type === 'read-index-response' ? undefined : 1);
      for (let reads = 0; reads < 3; reads += 1) {
        const startedMs = group.world.nowMs;
        await expect(follower.replica.awaitLinearizable()).rejects.toMatchObject({
          reason: 'NOT_LEADER',
          retryable: true,
        });
        expect(group.world.nowMs - startedMs).toBeLessThan(3000);
      }
      group.travel = () => 1;
      await follower.replica.awaitLinearizable();
    }));

  it('is not confirmed by a late answer to a read of the process before', () =>
    withFollower(3, async (group, leader, follower) => {
      group.travel = ({ type }) => (type === 'read-index-response' ? 700 : 1);
      void follower.replica.awaitLinearizable().catch(() => {});
      await group.world.sleep(100);
      // The follower gets nothing for a while, and its next read only late to the leader: the old answer is first.
      follower.crash('process');
      await follower.start();
      await group.until(() => follower.replica.leader === leader.id);
      await group.until(() => follower.replica.status.appliedLsn === leader.replica.status.appliedLsn);
      group.travel = ({ type }, _from, to) => {
        if (type === 'read-index') return 900;
        return type === 'append' && to === follower.id ? undefined : 1;
      };
      await group.propose(leader, 'b');
      const read = follower.replica.awaitLinearizable().then(
        () => textsOf(follower.replica.reader),
        () => undefined,
      );
      const early = await Promise.race([read, group.world.sleep(800).then(() => 'waits')]);
      expect(early).toBe('waits');
      group.travel = () => 1;
      const texts = await read;
      if (texts !== undefined) expect(texts).toEqual(['a', 'b']);
    }));
});

describe('a read at a follower with a bound', () => {
  it('waits until its LSN is applied there, and asks nobody', () =>
    withFollower(4, async (group, leader, follower) => {
      const asked: string[] = [];
      let isHeard = false;
      group.travel = (message, _from, to) => {
        asked.push(message.type);
        return to !== follower.id || isHeard ? 1 : undefined;
      };
      await group.propose(leader, 'b');
      const lsn = leader.replica.lsns.applied;
      const read = follower.replica.awaitApplied(lsn).then(() => textsOf(follower.replica.reader));
      const early = await Promise.race([read, group.world.sleep(200).then(() => 'waits')]);
      expect(early).toBe('waits');
      isHeard = true;
      expect(await read).toEqual(['a', 'b']);
      expect(follower.replica.lsns.applied).toBeGreaterThanOrEqual(lsn);
      expect(asked).not.toContain('read-index');
    }));

  it('is served while nobody leads, and ends with its caller or with the replica', () =>
    withFollower(5, async (group, leader, follower) => {
      await group.propose(leader, 'b');
      const lsn = leader.replica.lsns.applied;
      await group.until(() => follower.replica.lsns.applied >= lsn);
      for (const node of group.nodes) if (node !== follower) node.crash('process');
      await group.until(() => follower.replica.leader === 0);
      await follower.replica.awaitApplied(lsn);
      expect(await textsOf(follower.replica.reader)).toEqual(['a', 'b']);
      const caller = new AbortController();
      const beyond = asLsn(lsn + 100);
      const given = expect(follower.replica.awaitApplied(beyond, caller.signal)).rejects.toThrow('enough');
      caller.abort(new Error('enough'));
      await given;
      const stopped = expect(follower.replica.awaitApplied(beyond)).rejects.toMatchObject({ reason: 'SHUTTING_DOWN' });
      await follower.running.stop();
      await stopped;
    }));
});
