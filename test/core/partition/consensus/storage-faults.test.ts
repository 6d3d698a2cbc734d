/** A replica whose own disk hangs or is full steps down as leader, where others can go on, and comes back when it is well. */
import { describe, expect, it, vi } from 'vitest';
import { defaultReplicaOptions } from '../../../../src/core/partition/index.js';
import type { RaftMessage } from '../../../../src/core/raft/types.js';
import { defaultStateStoreSizes } from '../../../../src/core/state-store/index.js';
import type { Wal } from '../../../../src/core/wal/wal.js';
import { partitionId, singleNode, TestGroup, type NodeOptions, type TestNode } from '../support/nodes.js';

/** Ten ticks of 50 ms. */
const electionMs = 500;

function hang(node: TestNode): void {
  node.disk.intercept = ({ kind, path }) =>
    kind === 'datasync' && path.includes('/wal/') ? { kind: 'delay', delayMs: 60_000 } : undefined;
}

/** Its syncs take so long from now on; those under way stay what they are. */
function slow(node: TestNode, delayMs: number): void {
  node.disk.intercept = ({ kind, path }) =>
    kind === 'datasync' && path.endsWith('.wal') ? { kind: 'delay', delayMs } : undefined;
}

/** No room for a segment, and soon none in the segment at hand. */
async function fill(group: TestGroup, node: TestNode): Promise<void> {
  node.disk.capacityBytes = node.disk.usedBytes;
  for (let at = 0; at < 200 && node.running.walHealth.appendsRefused() === undefined; at += 1) {
    await group.propose(node, `fill${at}`.padEnd(2000, '.')).catch(() => {});
  }
  expect(node.running.walHealth.appendsRefused()).toMatchObject({ reason: 'DISK_FULL' });
}

/** Its WAL reports at once that it has no room, while its state store can still write. Answers what ends that. */
function useUpWal(node: TestNode): () => void {
  const wal = node.running.walMemory as Wal;
  const spies = [
    vi.spyOn(wal, 'space', 'get').mockReturnValue('low'),
    vi.spyOn(wal, 'writableBytes', 'get').mockReturnValue(0),
  ];
  return () => {
    for (const spy of spies) spy.mockRestore();
  };
}

const othersOf = (group: TestGroup, node: TestNode): TestNode[] => group.nodes.filter((other) => other !== node);

const leaderAmong = (nodes: readonly TestNode[]): TestNode | undefined =>
  nodes.find(({ manager }) => manager?.replicaOf(partitionId).isLeader);

async function withGroup(
  seed: number,
  nodes: number,
  body: (group: TestGroup, leader: TestNode) => Promise<void>,
  options: NodeOptions = {},
): Promise<void> {
  const group = new TestGroup(seed, nodes, options);
  await group.run(async () => {
    await group.startAll();
    const leader = await group.leader();
    await group.propose(leader, 'first');
    await body(group, leader);
  });
}

/** Waits for one of the others to lead and to acknowledge an append, and answers it. */
async function served(group: TestGroup, others: readonly TestNode[], limitMs: number): Promise<TestNode> {
  const startedMs = group.world.nowMs;
  const successor = await group.until(() => leaderAmong(others), limitMs);
  await group.propose(successor, 'by the successor');
  expect(group.world.nowMs - startedMs).toBeLessThan(limitMs);
  return successor;
}

describe('a leader whose disk hangs', () => {
  it.each([1, 2, 3, 4])('hands over to one that can append, and follows it (seed %i)', (seed) =>
    withGroup(seed, 3, async (group, leader) => {
      hang(leader);
      const under = group.propose(leader, 'under way').catch((error: unknown) => error);
      const successor = await served(group, othersOf(group, leader), electionMs + 300);
      expect(await under).toMatchObject({ reason: 'LEADERSHIP_LOST', facts: { outcome: 'unknown' } });
      expect(leader.complaints.filter((line) => line.includes("because the node's disk hangs"))).toHaveLength(1);
      expect(leader.replica.status).toMatchObject({ role: 'follower', fault: "the node's disk hangs" });
      await group.until(() => leader.replica.leader === successor.id);
      await expect(group.propose(leader, 'x')).rejects.toMatchObject({
        reason: 'NOT_LEADER',
        facts: { leader: successor.id },
      });
      for (let at = 0; at < 50; at += 1) await group.propose(successor, `more${at}`);
    }),
  );

  it('and all the log waits for is a segment that is being made, hands over as well', () =>
    withGroup(5, 3, async (group, leader) => {
      leader.disk.intercept = ({ path }) =>
        path.includes('/wal/') && !path.endsWith('.wal') ? { kind: 'delay', delayMs: 60_000 } : undefined;
      const done: Promise<unknown>[] = [];
      for (let at = 0; at < 100 && leader.replica.isLeader; at += 1) {
        done.push(group.propose(leader, `x${at}`.padEnd(2000, '.')).catch(() => {}));
        await group.world.sleep(20);
      }
      await served(group, othersOf(group, leader), electionMs + 300);
      expect(leader.replica.status).toMatchObject({ role: 'follower', fault: "the node's disk hangs" });
      await Promise.all(done);
    }));

  it('follows when the disk is well again, has all that it missed, and may lead', () =>
    withGroup(6, 3, async (group, leader) => {
      slow(leader, 3000);
      void group.propose(leader, 'under way').catch(() => {});
      const successor = await served(group, othersOf(group, leader), electionMs + 300);
      for (let at = 0; at < 20; at += 1) await group.propose(successor, `more${at}`);
      expect(leader.replica.status.appliedLsn).toBeLessThan(successor.replica.status.appliedLsn);
      leader.disk.intercept = undefined;
      await group.until(() => leader.replica.status.appliedLsn === successor.replica.status.appliedLsn, 5000);
      expect(leader.replica.status).toMatchObject({ role: 'follower', fault: undefined });
      successor.replica.group.transferLeader(leader.replica.status.replicaId);
      await group.until(() => leader.replica.isLeader, 2000);
      await group.propose(leader, 'leads again');
    }));

  it('neither campaigns nor votes while it hangs, so that it disturbs nobody', () =>
    withGroup(7, 3, async (group, leader) => {
      hang(leader);
      void group.propose(leader, 'under way').catch(() => {});
      const successor = await served(group, othersOf(group, leader), electionMs + 300);
      const { term } = successor.replica.status;
      // Alone with its election timeout it would campaign.
      group.travel = (_message, from, to) => (from === leader.id || to === leader.id ? undefined : 1);
      await group.world.sleep(10 * electionMs);
      expect(leader.replica.status.role).toBe('follower');
      expect(leader.replica.status.term).toBeLessThanOrEqual(term);
      expect(successor.replica.isLeader).toBe(true);
    }));

  it('keeps its leadership when it is merely slow', () =>
    withGroup(8, 3, async (group, leader) => {
      slow(leader, electionMs - 60);
      const { term } = leader.replica.status;
      for (let at = 0; at < 40; at += 1) await group.propose(leader, `x${at}`);
      await group.world.sleep(2000);
      expect(leader.replica.status).toMatchObject({ role: 'leader', term, fault: undefined });
    }));

  it('and comes to an end every time, is found to be slow: leaderships are not handed around for as long as it lasts', () =>
    withGroup(10, 3, async (group) => {
      for (const node of group.nodes) {
        let writes = 0;
        node.disk.intercept = ({ kind, path }) => {
          if (kind !== 'datasync' || !path.endsWith('.wal')) return undefined;
          writes += 1;
          return { kind: 'delay', delayMs: writes % 10 === 0 ? electionMs + 300 : 10 };
        };
      }
      const terms = new Set<number>();
      for (let at = 0; at < 600; at += 1) {
        const leader = await group.leader();
        if (at >= 300) terms.add(leader.replica.status.term);
        await group.propose(leader, `x${at}`).catch(() => {});
      }
      expect(terms.size).toBe(1);
    }));

  it('keeps its leadership when it was the process that stood still', () =>
    withGroup(9, 3, async (group, leader) => {
      slow(leader, 50);
      const under = group.propose(leader, 'under way');
      await group.world.sleep(10);
      // Others elect no successor: nothing arrives anywhere.
      group.travel = () => undefined;
      leader.clock.pause();
      await group.world.sleep(electionMs + 20);
      group.travel = () => 1;
      leader.clock.resume();
      await group.world.sleep(200);
      expect(leader.complaints.filter((line) => line.includes('disk'))).toEqual([]);
      await under.catch(() => {});
    }));

  it('keeps its leadership, for reads, as long as the others cannot go on without it', () =>
    withGroup(10, 3, async (group, leader) => {
      const [gone, other] = othersOf(group, leader);
      gone!.crash('process');
      hang(leader);
      void group.propose(leader, 'under way').catch(() => {});
      await group.world.sleep(10 * electionMs);
      expect(leader.replica.isLeader).toBe(true);
      await leader.replica.awaitLinearizable();
      await gone!.start();
      await served(group, [gone!, other!], 2 * electionMs);
    }));

  it.each([1, 2])('keeps it in a group of %i, where nobody could take over', (nodes) =>
    withGroup(11, nodes, async (group, leader) => {
      slow(leader, 3000);
      const under = group.propose(leader, 'under way');
      await group.world.sleep(2500);
      expect(leader.replica.status).toMatchObject({ role: 'leader', fault: undefined });
      await leader.replica.awaitLinearizable();
      expect(await under).toBe(2);
      expect(leader.complaints.filter((line) => line.includes('stepping down'))).toEqual([]);
    }),
  );
});

describe('a follower whose disk hangs', () => {
  it('in a group of two, which cannot do without it, stays available', () =>
    withGroup(12, 2, async (group, leader) => {
      const [follower] = othersOf(group, leader);
      slow(follower!, 3000);
      const under = group.propose(leader, 'under way');
      await group.world.sleep(2500);
      expect(follower!.replica.status.fault).toBeUndefined();
      expect(await under).toBe(2);
    }));

  it('takes no entries that would pile up in memory, and catches up afterwards', () =>
    withGroup(13, 3, async (group, leader) => {
      const [follower] = othersOf(group, leader);
      slow(follower!, 3000);
      await group.propose(leader, 'under way');
      await group.until(() => follower!.replica.status.fault);
      const { lastLsn } = follower!.replica.raftStatus;
      for (let at = 0; at < 20; at += 1) await group.propose(leader, `x${at}`);
      expect(follower!.replica.raftStatus.lastLsn).toBe(lastLsn);
      follower!.disk.intercept = undefined;
      await group.until(() => follower!.replica.status.appliedLsn === leader.replica.status.appliedLsn, 5000);
      expect(leader.replica.isLeader).toBe(true);
    }));
});

describe('a leader whose disk is full', () => {
  it.each([1, 2, 3, 4])('hands over to one that has room, and comes back when it has (seed %i)', (seed) =>
    withGroup(seed, 3, async (group, leader) => {
      await fill(group, leader);
      const others = othersOf(group, leader);
      const successor = await served(group, others, 500);
      expect(leader.complaints.filter((line) => line.includes('short of disk space'))).toHaveLength(1);
      await group.until(() => leader.replica.leader === successor.id);
      // Not DISK_FULL: another one takes it.
      await expect(group.propose(leader, 'x')).rejects.toMatchObject({
        reason: 'NOT_LEADER',
        facts: { leader: successor.id },
      });
      for (let at = 0; at < 100; at += 1) await group.propose(successor, `more${at}`.padEnd(1000, '.'));
      expect(leader.replica.status).toMatchObject({ role: 'follower', fault: "the node's disk is full" });
      // No reason to take its node out of service.
      expect(leader.replica).toMatchObject({ waitsForSpace: true, fault: undefined });

      leader.disk.capacityBytes = Number.POSITIVE_INFINITY;
      await group.until(() => leader.replica.status.appliedLsn === successor.replica.status.appliedLsn, 5000);
      expect(leader.replica.status.fault).toBeUndefined();
      successor.replica.group.transferLeader(leader.replica.status.replicaId);
      await group.until(() => leader.replica.isLeader, 2000);
      await group.propose(leader, 'leads again');
    }),
  );

  it.each([1, 2, 3, 4])('commits a command that frees space, when no node has room for a segment (seed %i)', (seed) =>
    withGroup(seed, 3, async (group, first) => {
      for (const { disk } of group.nodes) disk.capacityBytes = disk.usedBytes;
      await fill(group, first);
      await group.world.sleep(20 * electionMs);
      for (const { running } of group.nodes) expect(running.walHealth.isOutOfSpace).toBe(true);
      const leader = await group.leader();
      await expect(group.propose(leader, 'x')).rejects.toMatchObject({ reason: 'DISK_FULL' });
      const { lsn } = await leader.replica.propose(Buffer.from('delete'), { freesSpace: true });
      await group.until(() => group.nodes.every(({ replica }) => replica.status.appliedLsn >= lsn), 1000);
    }),
  );

  it('as a follower, keeps room for its vote when more entries arrive at once than its last segment holds', () =>
    withGroup(8, 3, async (group, leader) => {
      const [full, other] = othersOf(group, leader) as [TestNode, TestNode];
      full.disk.capacityBytes = full.disk.usedBytes;
      while (!full.running.walHealth.isOutOfSpace) await group.propose(leader, 'x'.repeat(2000));
      for (let at = 0; at < 4; at += 1) await group.propose(leader, 'x'.repeat(20_000));
      await group.world.sleep(electionMs);
      expect(full.replica.status.durableLsn).toBe(full.replica.raftStatus.lastLsn);
      leader.crash('process');
      await group.until(() => other.replica.isLeader, 20 * electionMs);
    }));

  it('as a follower, needs no room for entries that arrive a second time', () =>
    withGroup(8, 3, async (group, leader) => {
      const [full] = othersOf(group, leader) as [TestNode];
      full.disk.capacityBytes = full.disk.usedBytes;
      while (!full.running.walHealth.isOutOfSpace) await group.propose(leader, 'x'.repeat(2000));
      const sent: RaftMessage[] = [];
      group.travel = (message, _from, to) => {
        if (to === full.id && message.type === 'append' && message.entries.length > 0) sent.push(message);
        return 1;
      };
      await group.propose(leader, 'x'.repeat(30_000));
      await group.world.sleep(electionMs);
      full.replica.deliver(sent.at(-1)!);
      await group.world.sleep(electionMs);
      expect(full.replica.status).toMatchObject({ appliedLsn: leader.replica.status.appliedLsn, fault: undefined });
    }));

  it('keeps its leadership when a quorum is full: there is nobody to append, and reads go on', () =>
    withGroup(6, 3, async (group, leader) => {
      const [full, roomy] = othersOf(group, leader);
      const makeRoom = useUpWal(full!);
      await group.world.sleep(200);
      for (let at = 0; at < 10; at += 1) await group.propose(leader, `x${at}`);
      useUpWal(leader);
      const { term } = leader.replica.status;
      for (let at = 0; at < 20; at += 1) {
        await group.world.sleep(electionMs);
        await leader.replica.awaitLinearizable();
      }
      expect(leader.replica.status).toMatchObject({ role: 'leader', term });
      await expect(group.propose(leader, 'x')).rejects.toMatchObject({ reason: 'DISK_FULL' });
      makeRoom();
      await served(group, [full!, roomy!], 1000);
    }));

  it('does not leave the group without leader when all are: reads go on, and appends when there is room', () =>
    withGroup(7, 3, async (group) => {
      const ends = group.nodes.map(useUpWal);
      await group.world.sleep(200);
      const startedMs = group.world.nowMs;
      const leader = await group.leader();
      await group.until(() => leader.replica.status.appliedLsn === leader.replica.status.commitLsn);
      await leader.replica.awaitLinearizable();
      expect(group.world.nowMs - startedMs).toBeLessThan(8 * electionMs);
      await expect(group.propose(leader, 'x')).rejects.toMatchObject({ reason: 'DISK_FULL' });
      // Each of them passes the leadership on once, in case another has room.
      await group.world.sleep(4 * electionMs);
      const settled = await group.leader();
      const { term } = settled.replica.status;
      await group.world.sleep(40 * electionMs);
      expect(settled.replica.status).toMatchObject({ role: 'leader', term });
      await settled.replica.awaitLinearizable();
      for (const makeRoom of ends) makeRoom();
      await group.propose(settled, 'there is room');
      expect(settled.replica.status).toMatchObject({ role: 'leader', term, fault: undefined });
    }));

  it('or of a node that is short of space goes to one that is not, with no fault at any', () =>
    withGroup(9, 3, async (group, leader) => {
      const ids = [leader.id, (leader.id % 3) + 1, ((leader.id + 1) % 3) + 1];
      const [, second, third] = ids.map((id) => group.node(id));
      leader.running.walHealth.space.isFull = true;
      second!.running.walHealth.space.isFull = true;
      await group.until(() => third!.replica.isLeader, 1000);
      for (let at = 0; at < 20; at += 1) await group.propose(third!, `x${at}`);
      for (const { replica } of group.nodes) {
        await group.until(() => replica.status.appliedLsn === third!.replica.status.appliedLsn, 1000);
        expect(replica.status.fault).toBeUndefined();
      }
    }));

  it('or of a node that is short of space goes to the next one soon, when the first does not take over', () =>
    withGroup(13, 3, async (group, leader) => {
      const deaf = (leader.id % 3) + 1;
      group.travel = ({ type }, _from, to) => (type === 'timeout-now' && to === deaf ? undefined : 1);
      leader.running.walHealth.space.isFull = true;
      const others = othersOf(group, leader).filter(({ id }) => id !== deaf);
      await served(group, others, 10 * electionMs);
    }));

  it('and short of space, stays for a while when it has asked each of the others, and none takes over', () =>
    withGroup(14, 3, async (group, leader) => {
      const asked: number[] = [];
      group.travel = ({ type }, _from, to) => {
        if (type !== 'timeout-now') return 1;
        if (asked.at(-1) !== to) asked.push(to);
        return undefined;
      };
      leader.running.walHealth.space.isFull = true;
      await group.world.sleep(100 * electionMs);
      const round = [(leader.id % 3) + 1, ((leader.id + 1) % 3) + 1];
      expect(asked).toEqual(round);
      await group.world.sleep(100 * electionMs);
      expect(asked).toEqual([...round, ...round]);
      expect(leader.replica.isLeader).toBe(true);
    }));

  it('and goes on again when that node is short of space once more, after it had some', () =>
    withGroup(12, 3, async (group, leader) => {
      for (let time = 1; time <= 3; time += 1) {
        leader.running.walHealth.space.isFull = true;
        const successor = await served(group, othersOf(group, leader), 1000);
        leader.running.walHealth.space.isFull = false;
        await group.world.sleep(electionMs);
        await group.until(() => leader.replica.status.appliedLsn === successor.replica.status.appliedLsn, 1000);
        successor.replica.group.transferLeader(leader.replica.status.replicaId);
        await group.until(() => leader.replica.isLeader, 2000);
        await group.propose(leader, 'leads again');
      }
    }));

  it('stays with one of those that are all short of space', () =>
    withGroup(10, 3, async (group) => {
      for (const node of group.nodes) node.running.walHealth.space.isFull = true;
      await group.world.sleep(1000);
      const settled = await group.leader();
      const { term } = settled.replica.status;
      await group.world.sleep(20 * electionMs);
      expect(settled.replica.status).toMatchObject({ role: 'leader', term, fault: undefined });
      // What frees space still goes through.
      await group.propose(settled, 'retention');
    }));

  it.each([1, 2])('and short of space, stays where it is in a group of %i', (nodes) =>
    withGroup(11, nodes, async (group, leader) => {
      for (const node of group.nodes) node.running.walHealth.space.isFull = true;
      const { term } = leader.replica.status;
      await group.world.sleep(4 * electionMs);
      expect(leader.replica.status).toMatchObject({ role: 'leader', term });
    }),
  );

  it('alone, makes room by flushing and trimming before that is due', () =>
    singleNode(8, { manager: { flush: { ageMs: 3_600_000 } } }, async (node, group) => {
      await group.propose(node, 'first');
      await fill(group, node);
      await group.world.sleep(10 * electionMs);
      expect(node.replica.status.trimPoint).toBeGreaterThan(0);
      expect(await group.propose(node, 'x')).toBeGreaterThan(1);
    }));

  it('alone, and with nothing to trim, refuses appends and leads on', () =>
    singleNode(8, { manager: { flush: { ageMs: 3_600_000 }, replica: { trimMode: 'none' } } }, async (node, group) => {
      await group.propose(node, 'first');
      await fill(group, node);
      await group.world.sleep(10 * electionMs);
      expect(node.replica.status).toMatchObject({ role: 'leader', fault: undefined });
      await node.replica.awaitLinearizable();
      await expect(group.propose(node, 'x')).rejects.toMatchObject({ reason: 'DISK_FULL' });
    }));
});

/** Each group that is applied waits for the write of the one before. */
const applyByApply: NodeOptions = { manager: { storeSizes: { ...defaultStateStoreSizes, heldBytesMax: 1 } } };
const stalled = 'committed entries are not being applied';

/** What its databases are given from now on is not written before `forMs` are over. */
function hangStores(group: TestGroup, node: TestNode, forMs = 3_600_000): void {
  const untilMs = group.world.nowMs + forMs;
  node.stores.disk = () => ({ slowness: 1, hangMs: Math.max(0, untilMs - group.world.nowMs) });
}

/** Appends to whoever leads, without waiting for what becomes of it, for so long. */
async function appendFor(group: TestGroup, forMs: number): Promise<void> {
  for (const endMs = group.world.nowMs + forMs; group.world.nowMs < endMs; await group.world.sleep(50)) {
    const leader = leaderAmong(group.nodes.filter(({ manager }) => manager !== undefined));
    if (leader !== undefined) void group.propose(leader, 'x').catch(() => {});
  }
}

describe('a leader whose state store makes no progress', () => {
  it.each([1, 2, 3, 4])(
    'hands over to one that applies, follows, and may lead when it applies again (seed %i)',
    (seed) =>
      withGroup(
        seed,
        3,
        async (group, leader) => {
          hangStores(group, leader, 60_000);
          await appendFor(group, 12 * electionMs);
          const successor = await served(group, othersOf(group, leader), 2 * electionMs);
          expect(
            leader.complaints.filter((line) => line.includes(`stepping down as leader, because ${stalled}`)),
          ).toHaveLength(1);
          expect(leader.replica.status).toMatchObject({ role: 'follower', fault: stalled });
          expect(leader.replica.status.appliedLsn).toBeLessThan(leader.replica.status.commitLsn);
          await group.until(() => leader.replica.status.appliedLsn === successor.replica.status.appliedLsn);
          // Looked at once a tick.
          await group.until(() => leader.replica.status.fault === undefined, electionMs);
          successor.replica.group.transferLeader(leader.replica.status.replicaId);
          await group.until(() => leader.replica.isLeader, 2000);
          await group.propose(leader, 'leads again');
        },
        applyByApply,
      ),
  );

  it('stores and votes meanwhile, so that its group can lose another one', () =>
    withGroup(
      5,
      3,
      async (group, leader) => {
        hangStores(group, leader);
        await appendFor(group, 12 * electionMs);
        const successor = await served(group, othersOf(group, leader), 2 * electionMs);
        const [last] = othersOf(group, successor).filter((node) => node !== leader);
        successor.crash('power');
        // Sooner than it would take part for want of a leader.
        await served(group, [last!], 3 * electionMs);
        expect(leader.replica.status.role).toBe('follower');
      },
      applyByApply,
    ));

  it('keeps its leadership when nobody applies more: it is not handed around', () =>
    withGroup(
      6,
      3,
      async (group, leader) => {
        const { term } = leader.replica.status;
        for (const node of group.nodes) hangStores(group, node, 60_000);
        await appendFor(group, 80 * electionMs);
        const terms = new Set(group.nodes.map(({ replica }) => replica.status.term));
        expect(Math.max(...terms)).toBeLessThanOrEqual(term + 2);
        const stepDowns = group.nodes.flatMap(({ complaints }) =>
          complaints.filter((line) => line.includes('stepping down')),
        );
        expect(stepDowns.length).toBeLessThanOrEqual(2);
        await group.world.sleep(30_000);
        await group.propose(await group.leader(), 'goes on');
      },
      applyByApply,
    ));

  it.each([1, 2])('keeps it in a group of %i, where nobody could take over, and says so', (nodes) =>
    withGroup(
      7,
      nodes,
      async (group, leader) => {
        hangStores(group, leader, 30_000);
        await appendFor(group, 12 * electionMs);
        expect(leader.replica.status).toMatchObject({ role: 'leader', fault: stalled });
        await group.until(() => leader.replica.status.fault === undefined);
        await group.propose(leader, 'goes on');
      },
      applyByApply,
    ),
  );
});

it('a replica that replays much of its log is not stalled', () =>
  withGroup(
    8,
    3,
    async (group, leader) => {
      const follower = othersOf(group, leader)[0]!;
      for (let at = 0; at < 200; at += 1) await group.propose(leader, `x${at}`);
      follower.crash('power');
      // Each group of entries takes its time, for two writes.
      follower.stores.faults.writeMsMax = 1.4 * electionMs;
      await follower.start();
      await appendFor(group, 40 * electionMs);
      expect(follower.complaints.filter((line) => line.includes(stalled) || line.includes('apply paused'))).toEqual([]);
      expect(follower.replica.status.fault).toBeUndefined();
    },
    {
      manager: {
        ...applyByApply.manager,
        flush: { ageMs: 3_600_000 },
        replica: { processor: { ...defaultReplicaOptions.processor, groupEntriesMax: 10 } },
      },
    },
  ));
