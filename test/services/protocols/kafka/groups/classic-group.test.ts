import { describe, expect, test } from 'vitest';
import { selectProtocol } from '../../../../../src/services/protocols/kafka/groups/member.js';
import type { Joined } from '../../../../../src/services/protocols/kafka/groups/member.js';
import { ErrorCode, KafkaRefusal } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import {
  GroupRig,
  neverClosed,
  profile,
  rebalanceTimeoutMs,
  refusalOf,
  senderOf,
  sessionTimeoutMs,
} from './group-rig.js';

const idsOf = ({ members }: Joined): string[] => members.map(({ memberId }) => memberId);

/** Each returns the follower. */
const states: Record<string, (rig: GroupRig) => Promise<Joined>> = {
  Stable: async (rig) => (await rig.stable())[1],
  CompletingRebalance: async (rig) => (await rig.completing())[1],
  PreparingRebalance: async (rig) => {
    const [, follower] = await rig.stable();
    rig.join();
    return follower;
  },
  'storing a generation': async (rig) => {
    const members = await rig.stable();
    for (const { memberId } of members) rig.join({ memberId });
    return members[1];
  },
  Empty: async (rig) => {
    const members = await rig.stable();
    for (const member of members) rig.group.leave(senderOf(member));
    return members[1];
  },
};

describe('requests of a follower', () => {
  test.each([
    // state, heartbeat, commit, sync, the same join again
    ['Stable', 'none', 'none', 'none', 'none'],
    ['CompletingRebalance', 'none', 'rebalanceInProgress', 'waiting', 'none'],
    ['PreparingRebalance', 'rebalanceInProgress', 'none', 'rebalanceInProgress', 'waiting'],
    ['storing a generation', 'rebalanceInProgress', 'rebalanceInProgress', 'rebalanceInProgress', 'waiting'],
    ['Empty', 'unknownMemberId', 'unknownMemberId', 'unknownMemberId', 'unknownMemberId'],
  ])('in %s', async (state, ...expected) => {
    const rig = new GroupRig();
    const follower = await states[state]!(rig);
    const heartbeat = refusalOf(() => rig.group.heartbeat(senderOf(follower)));
    const commit = refusalOf(() => rig.group.admitCommit(senderOf(follower)));
    const [sync, join] = [rig.sync(follower), rig.join({ memberId: follower.memberId })];
    await rig.clock.advance(0);
    expect([heartbeat, commit, sync.outcome, join.outcome]).toEqual(expected);
  });

  test.each([
    [{ generation: 0 }, 'illegalGeneration'],
    [{ generation: 2 }, 'illegalGeneration'],
    [{ memberId: 'other' }, 'unknownMemberId'],
    [{ memberId: '' }, 'unknownMemberId'],
    [{ instanceId: 'unknown' }, 'unknownMemberId'],
    [{ instanceId: 'leader' }, 'fencedInstanceId'],
  ])('with %j are refused as %s', async (change, expected) => {
    const rig = new GroupRig();
    const [, follower] = await rig.stable({ instanceId: 'leader' });
    const sender = { ...senderOf(follower), ...change };
    expect(refusalOf(() => rig.group.heartbeat(sender))).toBe(expected);
    expect(refusalOf(() => rig.group.admitCommit(sender))).toBe(expected);
    await expect(rig.group.sync({ ...sender, assignments: new Map() }, neverClosed())).rejects.toThrow(expected);
  });
});

test.each([
  [['a b', 'b a', 'b a'], 'b'],
  [['a b', 'b a'], 'a'],
  [['a b', 'a b', 'b'], 'b'],
  [['c a b', 'c b a', 'b a'], 'b'],
  [['a', 'b'], undefined],
  [[''], undefined],
])('members with the protocols %j select %s', (members, expected) => {
  expect(selectProtocol(members.map((names) => profile({ protocols: names.match(/\w/g) ?? [] })))).toBe(expected);
});

describe('a rebalance', () => {
  test('shows the members to the leader only, and gives each what the leader assigned', async () => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.completing({ metadata: 'one' }, { metadata: 'two' });
    expect(leader.members.map(({ metadata }) => String(metadata))).toEqual(['one', 'two']);
    expect(follower).toMatchObject({ generation: 1, leaderId: leader.memberId, protocolName: 'range', members: [] });
    const syncs = [
      rig.sync({ ...follower, members: leader.members, generation: 1 }),
      rig.sync({ ...leader, members: leader.members.slice(1) }),
    ];
    await rig.clock.advance(0);
    expect(syncs.map(({ answer }) => String(answer))).toEqual([`${follower.memberId}@1`, '']);
    expect(rig.group.state).toBe('Stable');
  });

  test.each<[string, (rig: GroupRig, leader: Joined, follower: Joined) => unknown]>([
    ['a new member', (rig) => rig.join()],
    ['a join of the leader', (rig, { memberId }) => rig.join({ memberId })],
    [
      'new metadata, as after a cooperative revocation',
      (rig, _, { memberId }) => rig.join({ memberId, metadata: 'less' }),
    ],
    ['a leave', (rig, leader) => rig.group.leave(senderOf(leader))],
    ['a silent member', (rig, leader) => rig.pass(sessionTimeoutMs, leader)],
  ])('begins with %s', async (_, act) => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.stable();
    await rig.pass(2 * rebalanceTimeoutMs, leader, follower);
    expect(rig.group.state).toBe('Stable');
    await act(rig, leader, follower);
    expect(rig.group.state).toBe('PreparingRebalance');
  });

  test('does not begin for a member that has no protocol in common with the others', async () => {
    const rig = new GroupRig();
    await rig.stable();
    const join = rig.join({ protocols: ['cooperative-sticky'] });
    await rig.clock.advance(0);
    expect([join.outcome, rig.group.state]).toEqual(['inconsistentGroupProtocol', 'Stable']);
  });

  test('keeps those who wait beyond their session, and drops a live member that does not join', async () => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.stable();
    const join = rig.join({ memberId: follower.memberId, metadata: 'new' });
    await rig.pass(rebalanceTimeoutMs - 1000, leader);
    expect(rig.stores).toHaveLength(0);
    await rig.pass(1000, leader);
    await rig.store();
    expect(join.answer).toMatchObject({ generation: 2, leaderId: follower.memberId });
    expect(rig.memberIds).toEqual([follower.memberId]);
  });

  test('drops a live leader that does not assign', async () => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.completing();
    const sync = rig.sync(follower);
    await rig.pass(rebalanceTimeoutMs, leader);
    expect(sync.outcome).toBe('rebalanceInProgress');
    expect(rig.memberIds).toEqual([follower.memberId]);
  });

  test('that another overtakes refuses the assignment of the first', async () => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.completing();
    const early = rig.sync(follower);
    const third = rig.join();
    const late = rig.sync(leader);
    for (const { memberId } of [leader, follower]) rig.join({ memberId });
    await rig.store();
    const stale = rig.sync(leader);
    await rig.clock.advance(0);
    expect([early, late, stale].map(({ outcome }) => outcome)).toEqual([
      'rebalanceInProgress',
      'rebalanceInProgress',
      'illegalGeneration',
    ]);
    expect([third.answer.generation, rig.group.state]).toEqual([2, 'CompletingRebalance']);
  });
});

describe('while a generation is stored', () => {
  test('nobody is told of it, and joins and leaves become part of it', async () => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.stable();
    const [first, second] = [rig.join({ memberId: leader.memberId }), rig.join({ memberId: follower.memberId })];
    const third = rig.join();
    rig.group.leave(senderOf(leader));
    await rig.clock.advance(0);
    expect([first.outcome, second.outcome, rig.stores.length]).toEqual(['unknownMemberId', 'waiting', 1]);
    await rig.store();
    expect(idsOf(second.answer)).toEqual([follower.memberId, third.answer.memberId]);
    expect(rig.storedGeneration).toBe(2);
  });

  test('a failure answers all joins, and the members can join again', async () => {
    const rig = new GroupRig();
    const members = await rig.stable();
    const joins = [rig.join(), ...members.map(({ memberId }) => rig.join({ memberId }))];
    await rig.store(new KafkaRefusal(ErrorCode.coordinatorNotAvailable));
    expect(joins.map(({ outcome }) => outcome)).toEqual(Array(3).fill('coordinatorNotAvailable'));
    const again = members.map(({ memberId }) => rig.join({ memberId }));
    await rig.store();
    expect(idsOf(again[0]!.answer)).toEqual(members.map(({ memberId }) => memberId));
  });

  test('a group that was dissolved does not use it', async () => {
    const rig = new GroupRig();
    const first = rig.join();
    await rig.clock.advance(1000);
    rig.group.dissolve(new KafkaRefusal(ErrorCode.notCoordinator));
    const second = rig.join();
    await rig.store();
    expect([first.outcome, second.outcome, rig.timesUnused]).toEqual(['notCoordinator', 'waiting', 0]);
    await rig.store();
    expect(second.answer.generation).toBe(2);
  });
});

describe('when the connection of a waiting join closes', () => {
  test('a new member is gone at once', async () => {
    const rig = new GroupRig();
    const connection = new AbortController();
    rig.join({ closed: connection.signal });
    const other = rig.join();
    connection.abort();
    await rig.store();
    expect(idsOf(other.answer)).toEqual([other.answer.memberId]);
  });

  test('an old member keeps its place for a session timeout, but does not lead', async () => {
    const rig = new GroupRig();
    const [leader, follower] = await rig.stable();
    const connection = new AbortController();
    rig.join({ memberId: leader.memberId, closed: connection.signal });
    connection.abort();
    const join = rig.join({ memberId: follower.memberId });
    await rig.store();
    expect(idsOf(join.answer)).toEqual([leader.memberId, follower.memberId]);
    await rig.pass(sessionTimeoutMs, join.answer);
    expect(rig.memberIds).toEqual([follower.memberId]);
  });
});

describe('a static member', () => {
  test.each([
    ['leader', 0, true],
    ['follower', 1, false],
  ] as const)(
    'that restarts as %s keeps its assignment, and fences its earlier run',
    async (instanceId, index, skipAssignment) => {
      const rig = new GroupRig();
      const earlier = (await rig.stable({ instanceId: 'leader' }, { instanceId: 'follower' }))[index];
      const join = rig.join({ instanceId, metadata: 'owns nothing' });
      await rig.clock.advance(0);
      const sync = rig.sync(join.answer);
      await rig.clock.advance(0);
      expect(join.answer).toMatchObject({ generation: 1, skipAssignment });
      expect([String(sync.answer), rig.group.state]).toEqual([`${earlier.memberId}@1`, 'Stable']);
      expect(refusalOf(() => rig.group.admitCommit(senderOf(earlier, instanceId)))).toBe('fencedInstanceId');
    },
  );

  test('that restarts with other topics starts a rebalance, and fences a waiting join', async () => {
    const rig = new GroupRig();
    await rig.stable({}, { instanceId: 'one' });
    const joins = [rig.join({ instanceId: 'one', topics: ['db'] }), rig.join({ instanceId: 'one' })];
    await rig.clock.advance(0);
    expect(joins.map(({ outcome }) => outcome)).toEqual(['fencedInstanceId', 'waiting']);
  });

  test('that restarts before the leader has assigned starts a rebalance', async () => {
    const rig = new GroupRig();
    await rig.completing({}, { instanceId: 'one' });
    rig.join({ instanceId: 'one' });
    expect(rig.group.state).toBe('PreparingRebalance');
  });

  test('stays in the group when it misses a rebalance, until an operator removes it', async () => {
    const rig = new GroupRig();
    const [late, follower] = await rig.stable({ instanceId: 'one' });
    const join = rig.join({ memberId: follower.memberId, metadata: 'new' });
    await rig.pass(rebalanceTimeoutMs, late);
    await rig.store();
    expect(idsOf(join.answer)).toEqual([late.memberId, follower.memberId]);
    rig.group.leave({ memberId: '', instanceId: 'one' });
    expect(rig.memberIds).toEqual([follower.memberId]);
  });
});

describe('limits', () => {
  test('a promised member id counts as a member, and ends with the session timeout', async () => {
    const rig = new GroupRig({ membersPerGroup: 2 });
    const [used, unused] = [rig.group.promiseMemberId(profile()), rig.group.promiseMemberId(profile())];
    const [join, surplus] = [rig.join({ memberId: used }), rig.join()];
    await rig.store();
    expect([join.answer.memberId, surplus.outcome]).toEqual([used, 'groupMaxSizeReached']);
    await rig.pass(sessionTimeoutMs, join.answer);
    const late = rig.join({ memberId: unused });
    await rig.clock.advance(0);
    expect([late.outcome, rig.usage.members]).toEqual(['unknownMemberId', 1]);
  });

  test.each([{ members: 2 }, { bytes: 34 }, { topicsPerGroup: 1 }])(
    'a join beyond %j disturbs nobody',
    async (limits) => {
      const rig = new GroupRig(limits);
      await rig.stable();
      const join = rig.join({ metadata: 'x'.repeat(20), topics: ['db'] });
      await rig.clock.advance(0);
      expect([join.outcome, rig.group.state, rig.usage.members]).toEqual(['groupMaxSizeReached', 'Stable', 2]);
    },
  );

  test.each([
    [{ memberBytes: 9 }, 'invalidRequest'],
    [{ bytes: 29 }, 'groupMaxSizeReached'],
  ])('an assignment beyond %j is refused', async (limits, expected) => {
    const rig = new GroupRig(limits);
    const sync = rig.sync((await rig.completing())[0]);
    await rig.clock.advance(0);
    expect([sync.outcome, rig.group.state]).toEqual([expected, 'CompletingRebalance']);
  });
});
