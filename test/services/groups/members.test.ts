/** Native members on three simulated nodes. Times are simulated. */
import { expect, test } from 'vitest';
import { systemStreams } from '../../../src/lib/base/shards.js';
import { GroupStart } from '../../../src/lib/proto/generated/logboom/v1/groups.js';
import { append, checkpointsOf, commitAlone, simulate, TestMember } from './support.js';

const inUse = { reason: 'GROUP_IN_USE' };

test('a shard is revoked before it moves, and a leave is rebalanced at once', () =>
  simulate(async ({ world, call }) => {
    await append(call, 't#1', 5);
    const [a, b] = [new TestMember(call, 'a'), new TestMember(call, 'b')];
    expect(await a.beat()).toEqual(['t', 't#1']);
    const both = a.shards;
    const waiting = a.beat({ waitMs: 3000 });
    const joinedMs = world.nowMs;
    expect(await b.beat()).toEqual([]);
    expect(await waiting).toEqual(['t']);
    expect(world.nowMs - joinedMs).toBeLessThan(1000);

    // Until it gives the lease up, the old owner's commits count.
    expect(await a.commit(both[1], 3)).toBe('');
    expect(await b.beat()).toEqual([]);
    await a.beat();
    expect(await b.beat()).toEqual(['t#1']);
    expect(b.shards[0]?.nextSeq).toBe(3);
    expect(a.shards).toEqual([both[0]]);
    expect(await a.commit(both[1], 5)).toBe('MEMBER_FENCED');
    expect(await a.commit(b.shards[0], 5)).toBe('MEMBER_FENCED');

    expect([await b.commit(b.shards[0], 4), await b.commit(b.shards[0], 2)]).toEqual(['', '']);
    expect(await b.commit(b.shards[0], 6)).toBe('SEQ_BEYOND_END');
    expect(await checkpointsOf(call)).toEqual([0, 4]);
    await expect(commitAlone(call, 'g', {})).rejects.toMatchObject(inUse);
    await expect(call('DeleteGroup', { group: 'g' })).rejects.toMatchObject(inUse);

    const taking = a.beat({ waitMs: 3000 });
    const leftMs = world.nowMs;
    await b.leave();
    expect(await taking).toEqual(['t', 't#1']);
    expect(world.nowMs - leftMs).toBeLessThan(1000);
    expect(await a.commit(both[1], 5), 'the same member, under its earlier lease').toBe('MEMBER_FENCED');
  }));

test('a member that is silent, or keeps a revoked lease, loses it after its session timeout', () =>
  simulate(async ({ world, call }) => {
    const [hung, other] = [new TestMember(call, 'hung', { sessionTimeoutMs: 3000 }), new TestMember(call, 'other')];
    await hung.beat();
    const owned = hung.shards;
    let sinceMs = world.nowMs;
    while ((await other.beat({ waitMs: 500 })).length === 0) await hung.beat({ owned });
    expect(world.nowMs - sinceMs).toBeGreaterThanOrEqual(3000);
    expect(world.nowMs - sinceMs).toBeLessThan(5000);
    expect([await hung.commit(owned[0], 0), await hung.commit(owned[1], 0)]).toEqual(['', 'MEMBER_FENCED']);

    sinceMs = world.nowMs;
    await hung.beat();
    while ((await other.beat({ waitMs: 3000 })).length === 1);
    expect(world.nowMs - sinceMs).toBeGreaterThanOrEqual(3000);
    expect(world.nowMs - sinceMs).toBeLessThan(5000);
    expect(await hung.commit(owned[0], 0)).toBe('MEMBER_FENCED');
  }));

test('a new coordinator keeps the leases and the fences, and an idle group writes nothing', () =>
  simulate(async ({ world, call, failOver, router, partition }) => {
    const [a, b] = ['a', 'b'].map((id) => new TestMember(call, id, { sessionTimeoutMs: 5000 })) as [
      TestMember,
      TestMember,
    ];
    await a.beat();
    const first = a.shards;
    for (const member of [b, a, a, b]) await member.beat();
    const [ofA, ofB] = [a.shards, b.shards];
    const revision = (): number | undefined =>
      router()
        .replica(partition as never)
        .machine.streamByName(systemStreams.groups)?.nextSeq;
    const before = revision();
    await failOver();
    expect(await a.commit(first[1], 0)).toBe('MEMBER_FENCED');
    expect(await b.commit(ofB[0], 0)).toBe('');
    for (const untilMs = world.nowMs + 8000; world.nowMs < untilMs;)
      await Promise.all([a.beat({ waitMs: 1000 }), b.beat({ waitMs: 1000 })]);
    expect([a.shards, b.shards, revision()]).toEqual([ofA, ofB, before]);

    // An owner that the new coordinator never hears of has one timeout.
    await failOver();
    expect(await a.beat()).toEqual(['t']);
    while ((await a.beat({ waitMs: 1000 })).length === 1);
    expect(await b.commit(ofB[0], 0)).toBe('MEMBER_FENCED');
  }));

test('a group from the newest record misses nothing of shards and topics that come later', () =>
  simulate(async ({ world, call }) => {
    await append(call, 't', 2);
    const a = new TestMember(call, 'a', { topics: ['t', 'u'], start: GroupStart.GROUP_START_NEWEST });
    const startsOnceThereAre = async (count: number): Promise<number[]> => {
      await world.sleep(2500);
      await a.beat();
      expect(await a.beat()).toHaveLength(count);
      return a.shards.map(({ nextSeq }) => nextSeq);
    };
    expect(await startsOnceThereAre(2)).toEqual([2, 0]);
    // So that the records are there before the shards are assigned.
    await a.leave();
    a.shards = [];
    await call('UpdateTopic', { name: 't', shards: 3 });
    await call('CreateTopic', { name: 'u' });
    for (const stream of ['t', 't#2', 'u']) await append(call, stream, 1);
    expect(await startsOnceThereAre(4)).toEqual([2, 0, 0, 0]);
    await call('UpdateTopic', { name: 'u', shards: 2 });
    expect(await startsOnceThereAre(5)).toEqual([2, 0, 0, 0, 0]);

    const old = a.shards[0];
    await call('DeleteTopic', { name: 't' });
    await call('CreateTopic', { name: 't', shards: 2 });
    await append(call, 't', 3);
    // It may still be stored, but as a position in the old stream.
    await a.commit(old, 3);
    expect(await checkpointsOf(call)).not.toContain(3);
    expect(await startsOnceThereAre(4)).toEqual([0, 0, 0, 0]);
    expect(await a.commit(old, 3)).toBe('MEMBER_FENCED');
    expect(a.shards[0]?.streamEpoch).not.toBe(old?.streamEpoch);
    await call('DeleteTopic', { name: 't' });
    expect(await startsOnceThereAre(2)).toEqual([0, 0]);
  }));

test('a group that a reset created misses nothing of a shard that came before its first member', () =>
  simulate(async ({ call }) => {
    await append(call, 't', 2);
    await call('ResetGroup', { group: 'g', topic: 't', end: GroupStart.GROUP_START_NEWEST });
    await call('UpdateTopic', { name: 't', shards: 3 });
    await append(call, 't#2', 3);
    const a = new TestMember(call, 'a', { start: GroupStart.GROUP_START_NEWEST });
    await a.beat();
    expect(a.shards.map(({ nextSeq }) => nextSeq)).toEqual([2, 0, 0]);
  }));

test('a reset fences the owner, which goes on from there; no generation repeats after a deletion', () =>
  simulate(async ({ world, call }) => {
    await append(call, 't', 2);
    await world.sleep(1000);
    const timeUnixMs = (await call('GetStream', { name: 't' })).stream!.lastAppendUnixMs + 1;
    await append(call, 't', 3);
    const a = new TestMember(call, 'a');
    await a.beat();
    const [old] = a.shards;
    await a.commit(old, 4);
    const { resets } = await call('ResetGroup', { group: 'g', end: GroupStart.GROUP_START_NEWEST, dryRun: true });
    expect(resets).toMatchObject([
      { oldNextSeq: 4, newNextSeq: 5 },
      { oldNextSeq: 0, newNextSeq: 0 },
    ]);
    await expect(call('ResetGroup', { group: 'g', seq: 1 })).rejects.toMatchObject({ reason: 'SEQ_BEYOND_END' });
    expect(await checkpointsOf(call)).toEqual([4, 0]);

    const waiting = a.beat({ waitMs: 3000 });
    await call('ResetGroup', { group: 'g', topic: 't', shards: [0], timeUnixMs });
    await waiting;
    expect(a.shards[0]?.nextSeq).toBe(2);
    expect(await a.commit(old, 5)).toBe('MEMBER_FENCED');
    await world.sleep(5000);
    const described = await call('DescribeGroup', { group: 'g' });
    expect(described.shards).toMatchObject([
      { memberId: 'a', endSeq: 5, lagRecords: 3 },
      { lagRecords: 0, lagMs: 0 },
    ]);
    expect(described.group?.lagMs).toBeGreaterThanOrEqual(5000);
    expect(described.group?.lagMs).toBeLessThan(6000);

    const [last] = a.shards;
    await a.leave();
    await call('DeleteGroup', { group: 'g' });
    await expect(call('DescribeGroup', { group: 'g' })).rejects.toMatchObject({ reason: 'GROUP_NOT_FOUND' });
    await a.beat();
    expect(a.shards[0]?.nextSeq).toBe(0);
    expect(a.shards[0]?.lease?.generation).toBeGreaterThan(last!.lease!.generation);
  }));

test('the members of another protocol exclude native ones, and their generations hold over coordinators', () =>
  simulate(async ({ call, coordinator, failOver, cluster, partition }) => {
    await append(call, 't', 3);
    const commit = async (generation: number, nextSeq: number): Promise<unknown> => {
      const checkpoint = { topic: 't', shard: 0, nextSeq, streamEpoch: 0, metadata: '', commitTimeUnixMs: 0 };
      return coordinator().groups.external.commit('g', generation, [{ checkpoint, remove: false }], {});
    };
    const begin = (): Promise<number> => coordinator().groups.external.beginGeneration('g', {});
    const fenced = { reason: 'MEMBER_FENCED' };
    // Without members or a checkpoint the group would be removed.
    await commitAlone(call, 'g', {});
    const [first, second] = [await begin(), await begin()];
    expect([first < second, second < 2 ** 31]).toEqual([true, true]);
    await failOver();
    await expect(commit(first, 1)).rejects.toMatchObject(fenced);
    for (const nextSeq of [9, 2]) await commit(second, nextSeq);
    expect(await checkpointsOf(call)).toEqual([2]);

    const members = [{ memberId: 'k', clientId: '', topics: ['t'], shards: [], lastHeartbeatUnixMs: 1 }];
    coordinator().groups.external.attach({ membersOf: () => members, forgetAll: () => void members.pop() });
    const a = new TestMember(call, 'a');
    await expect(a.beat()).rejects.toMatchObject(inUse);
    await expect(call('ResetGroup', { group: 'g', seq: 0 })).rejects.toMatchObject(inUse);
    const node = cluster.nodes.find((each) => each !== cluster.leaderOf(partition))!.id;
    await call('TransferLeadership', { partition, node });
    expect(members).toEqual([]);

    await a.beat();
    await expect(begin()).rejects.toMatchObject(inUse);
    await expect(commit(second, 3)).rejects.toMatchObject(fenced);
    await a.leave();
    await call('DeleteGroup', { group: 'g' });
    expect(await begin()).toBeGreaterThan(second);
  }));
