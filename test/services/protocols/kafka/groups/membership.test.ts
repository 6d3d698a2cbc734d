import { expect, test } from 'vitest';
import { GroupProtocol } from '../../../../../src/lib/proto/generated/logboom/v1/groups.js';
import {
  decodeAssignment,
  decodeSubscription,
  encodeAssignment,
  encodeSubscription,
} from '../../../../../src/services/protocols/kafka/groups/consumer-protocol.js';
import { classicGroupLimits } from '../../../../../src/services/protocols/kafka/groups/limits.js';
import {
  consumerGroupHeartbeat,
  deleteGroups,
  heartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  offsetFetch,
  syncGroup,
} from '../../../../../src/services/protocols/kafka/groups/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import type { KafkaClient, RequestInit } from '../support/kafka-client.js';
import { startKafkaNode, startSecuredKafkaNode } from '../support/kafka-node.js';
import { commit, committed, described, joinAlone, joinRequest } from './support.js';

const web0 = { topic: 'web', shard: 0 };
const web1 = { topic: 'web', shard: 1 };

const deleted = async (client: KafkaClient, group: string): Promise<number | undefined> =>
  (await client.call(deleteGroups, { groupsNames: [group] })).results[0]?.errorCode;

test('two consumers share a topic, and both APIs show it', async () => {
  const { node, connect, append } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  await append('web', ['a', 'b', 'c']);
  const [one, two] = [await connect(), await connect()];
  const old = await joinAlone(one, 'g', [web0, web1]);

  const { errorCode, memberId } = await two.call(joinGroup, joinRequest('g'), 4);
  expect(errorCode).toBe(ErrorCode.memberIdRequired);
  const joining = two.call(joinGroup, { ...joinRequest('g'), memberId });
  await expect.poll(async () => (await one.call(heartbeat, old)).errorCode).toBe(ErrorCode.rebalanceInProgress);
  expect(await commit(one, old, [['web', 0, 2]])).toEqual([ErrorCode.none]);
  const { generationId, members } = await one.call(joinGroup, { ...joinRequest('g'), memberId: old.memberId });
  expect(generationId).toBeGreaterThan(old.generationId);
  expect(members.map((member) => member.memberId)).toEqual([old.memberId, memberId]);
  expect(await joining).toMatchObject({ generationId, leader: old.memberId, protocolName: 'range', members: [] });

  const [leader, follower] = [
    { ...old, generationId },
    { groupId: 'g', memberId, generationId },
  ];
  const syncing = two.call(syncGroup, follower);
  const assignments = [
    { memberId: old.memberId, assignment: encodeAssignment([web0]) },
    { memberId, assignment: encodeAssignment([web1]) },
  ];
  await one.call(syncGroup, { ...leader, assignments });
  expect(await syncing).toMatchObject({
    protocolType: 'consumer',
    protocolName: 'range',
    assignment: encodeAssignment([web1]),
  });
  expect(await commit(one, old, [['web', 0, 3]])).toEqual([ErrorCode.illegalGeneration]);
  expect(await commit(one, { groupId: 'g' }, [['web', 0, 3]])).toEqual([ErrorCode.unknownMemberId]);
  expect(await commit(one, leader, [['web', 0, 1, 'after a seek']])).toEqual([ErrorCode.none]);
  expect(await committed(two, 'g')).toEqual([['web', 0, 1, 'after a seek']]);

  expect(await described(one, 'g')).toMatchObject({
    groupState: 'Stable',
    protocolData: 'range',
    members: assignments.map(({ memberId, assignment }) => ({
      memberId,
      clientId: 'test',
      memberAssignment: assignment,
    })),
  });
  expect(await node.api.call('DescribeGroup', { group: 'g' }, {})).toMatchObject({
    group: { protocol: GroupProtocol.GROUP_PROTOCOL_KAFKA, memberCount: 2, topics: ['web'] },
    shards: [
      { ...web0, memberId: old.memberId, lagRecords: 2 },
      { ...web1, memberId },
    ],
  });
  expect((await one.call(listGroups, { statesFilter: ['STABLE'] })).groups).toMatchObject([{ groupId: 'g' }]);
  expect((await one.call(listGroups, { statesFilter: ['Empty'] })).groups).toEqual([]);
  expect(await deleted(one, 'g')).toBe(ErrorCode.nonEmptyGroup);

  expect((await one.call(leaveGroup, leader, 0)).errorCode).toBe(ErrorCode.none);
  const left = await two.call(leaveGroup, { groupId: 'g', members: [leader, follower] });
  expect(left.members.map((member) => member.errorCode)).toEqual([ErrorCode.unknownMemberId, ErrorCode.none]);
  expect(await described(one, 'g')).toMatchObject({ groupState: 'Empty', members: [] });
  expect([await deleted(one, 'g'), await deleted(one, 'g')]).toEqual([ErrorCode.none, ErrorCode.groupIdNotFound]);
  expect(await described(one, 'g')).toMatchObject({ errorCode: ErrorCode.none, groupState: 'Dead' });
});

test('a native group is shown to Kafka clients, who cannot join it', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web', shards: 2 }, {});
  const native = { group: 'g', memberId: 'm', clientId: 'app', topics: ['web'], sessionTimeoutMs: 60_000 };
  const { shards } = await node.api.call('GroupHeartbeat', native, {});
  const client = await connect();
  expect((await client.call(joinGroup, joinRequest('g'), 0)).errorCode).toBe(ErrorCode.inconsistentGroupProtocol);
  const { groupState, members } = await described(client, 'g');
  expect([groupState, members.map(({ clientId }) => clientId)]).toEqual(['Stable', ['app']]);
  expect(decodeSubscription(members[0]!.memberMetadata)).toEqual(['web']);
  expect(decodeAssignment(members[0]!.memberAssignment, ['web'])).toEqual([web0, web1]);
  expect((await client.call(listGroups, {})).groups).toMatchObject([{ groupId: 'g', groupState: 'Stable' }]);
  const owned = shards.map(({ lease }) => lease!);
  expect((await node.api.call('GroupHeartbeat', { ...native, owned }, {})).shards).toEqual(shards);

  await joinAlone(client, 'kafka', [web0]);
  await expect(node.api.call('GroupHeartbeat', { ...native, group: 'kafka' }, {})).rejects.toMatchObject({
    reason: 'GROUP_IN_USE',
  });
});

test('joins beyond the limits are refused; one that waits ends with its connection, or with the node', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const protocol = (metadata: Buffer): RequestInit<typeof joinGroup> => ({ protocols: [{ name: 'range', metadata }] });
  const refusals: [RequestInit<typeof joinGroup>, ErrorCode][] = [
    [{ groupId: '' }, ErrorCode.invalidGroupId],
    [{ sessionTimeoutMs: 999 }, ErrorCode.invalidSessionTimeout],
    [{ sessionTimeoutMs: 1_800_001 }, ErrorCode.invalidSessionTimeout],
    [{ memberId: 'of another coordinator' }, ErrorCode.unknownMemberId],
    [{ protocolType: '' }, ErrorCode.inconsistentGroupProtocol],
    [{ protocols: [] }, ErrorCode.inconsistentGroupProtocol],
    [protocol(Buffer.from('00007fffffff', 'hex')), ErrorCode.inconsistentGroupProtocol],
    [protocol(Buffer.alloc(256 * 1024)), ErrorCode.invalidRequest],
    [
      protocol(encodeSubscription(Array.from({ length: 1001 }, (_, index) => `t${index}`))),
      ErrorCode.groupMaxSizeReached,
    ],
  ];
  for (const [change, errorCode] of refusals) {
    expect(await client.call(joinGroup, { ...joinRequest('g'), ...change })).toMatchObject({
      errorCode,
      generationId: -1,
    });
  }

  await joinAlone(client, 'g', [web0]);
  const memberCount = async (): Promise<number> => (await described(client, 'g')).members.length;
  const [leaving, staying] = [await connect(), await connect()];
  leaving.send(joinGroup, joinRequest('g'), 0);
  const waiting = staying.call(joinGroup, joinRequest('g'), 0);
  await expect.poll(memberCount).toBe(3);
  leaving.socket.destroy();
  await expect.poll(memberCount).toBe(2);
  await node.stop();
  expect((await waiting).errorCode).toBe(ErrorCode.notCoordinator);
});

test('a static leader that restarts does not assign again, in old and new versions', async () => {
  const { node, connect } = await startKafkaNode();
  await node.api.call('CreateTopic', { name: 'web' }, {});
  const client = await connect();
  const request = { ...joinRequest('g'), groupInstanceId: 'one' };
  const { memberId, generationId } = await client.call(joinGroup, request);
  const member = { groupId: 'g', groupInstanceId: 'one', memberId, generationId };
  // No consumer would send it, and it must not break DescribeGroup.
  const assignment = Buffer.from('not an assignment');
  await client.call(syncGroup, { ...member, assignments: [{ memberId, assignment }] });
  const older = await client.call(joinGroup, request, 5);
  expect(older).toMatchObject({ generationId, members: [] });
  expect(older.leader).not.toBe(older.memberId);
  const newer = await client.call(joinGroup, request, 9);
  expect(newer).toMatchObject({ generationId, leader: newer.memberId, skipAssignment: true });
  expect((await client.call(syncGroup, { ...member, memberId: newer.memberId })).assignment).toEqual(assignment);
  expect((await client.call(heartbeat, member)).errorCode).toBe(ErrorCode.fencedInstanceId);
  expect((await node.api.call('DescribeGroup', { group: 'g' }, {})).shards).toMatchObject([{ ...web0, memberId: '' }]);
});

test("a token that may not read a group's topics can neither disturb nor see it", async () => {
  const { node, connect } = await startSecuredKafkaNode({
    owner: { token: 'token-of-the-owner', grants: [{ streams: '*', rights: ['read', 'admin'] }] },
    other: { token: 'token-of-the-other', grants: [{ streams: 'db', rights: ['read', 'admin'] }] },
  });
  for (const name of ['web', 'db'])
    await node.api.call('CreateTopic', { name }, { authorization: 'Bearer token-of-the-owner' });
  const [owner, other] = [await connect('token-of-the-owner'), await connect('token-of-the-other')];
  const denied = ErrorCode.groupAuthorizationFailed;
  const member = await joinAlone(owner, 'g', [web0]);
  const answers = [
    await other.call(joinGroup, joinRequest('g', ['db']), 0),
    await other.call(joinGroup, joinRequest('g', [])),
    await other.call(joinGroup, joinRequest('own', ['web']), 0),
    await other.call(syncGroup, member),
    await other.call(heartbeat, member),
    await other.call(leaveGroup, { groupId: 'g', members: [member] }),
    await other.call(offsetFetch, { groupId: 'g', topics: [{ name: 'web', partitionIndexes: [0] }] }, 7),
    await described(other, 'g'),
  ];
  expect(answers.map(({ errorCode }) => errorCode)).toEqual(answers.map(() => denied));
  expect(await commit(other, member, [['db', 0, 0]])).toEqual([denied]);
  expect((await other.call(listGroups, {})).groups).toEqual([]);
  expect((await owner.call(heartbeat, member)).errorCode).toBe(ErrorCode.none);

  // Without members, its checkpoints say which topics are the group's.
  expect(await commit(owner, member, [['web', 0, 0]])).toEqual([ErrorCode.none]);
  await owner.call(leaveGroup, { groupId: 'g', members: [member] });
  expect((await other.call(joinGroup, joinRequest('g', ['db']), 0)).errorCode).toBe(denied);
  expect(await commit(other, { groupId: 'g' }, [['web', 0, 0]])).not.toEqual([ErrorCode.none]);
  expect(await deleted(other, 'g')).not.toBe(ErrorCode.none);
  expect((await other.call(offsetFetch, { groupId: 'g', topics: null }, 7)).topics).toEqual([]);
  expect(await committed(owner, 'g')).toEqual([['web', 0, 0, '']]);
  await joinAlone(other, 'own', [{ topic: 'db', shard: 0 }]);
});

test('a group of another type takes admin on its name, also while it has no members', async () => {
  const { node, connect } = await startSecuredKafkaNode({
    worker: { token: 'token-of-the-worker', grants: [{ streams: 'connect-*', rights: ['admin'] }] },
    other: {
      token: 'token-of-the-other',
      grants: [
        { streams: '*', rights: ['read', 'append'] },
        { streams: 'web*', rights: ['admin'] },
      ],
    },
  });
  const asOther = { authorization: 'Bearer token-of-the-other' };
  await node.api.call('CreateTopic', { name: 'web' }, asOther);
  const [worker, other] = [await connect('token-of-the-worker'), await connect('token-of-the-other')];
  const groupId = 'connect-cluster';
  const metadata = Buffer.from('not a subscription');
  const request = { ...joinRequest(groupId), protocolType: 'connect', protocols: [{ name: 'range', metadata }] };
  const denied = ErrorCode.groupAuthorizationFailed;
  expect((await other.call(joinGroup, request)).errorCode).toBe(denied);

  const { memberId } = await worker.call(joinGroup, request);
  const joined = await worker.call(joinGroup, { ...request, memberId });
  expect(joined).toMatchObject({ errorCode: 0, protocolType: 'connect', members: [{ memberId, metadata }] });
  const member = { groupId, memberId, generationId: joined.generationId };
  const assignment = Buffer.from('not an assignment');
  const synced = await worker.call(syncGroup, { ...member, assignments: [{ memberId, assignment }] });
  expect(synced).toMatchObject({ protocolType: 'connect', assignment });
  expect(await described(worker, groupId)).toMatchObject({ protocolType: 'connect', groupState: 'Stable' });
  expect((await worker.call(listGroups, {})).groups).toMatchObject([{ groupId, protocolType: 'connect' }]);
  expect((await worker.call(joinGroup, joinRequest(groupId, []))).errorCode).toBe(ErrorCode.inconsistentGroupProtocol);

  const expectShutOut = async (client: KafkaClient): Promise<void> => {
    const answers = [
      await client.call(joinGroup, request),
      await client.call(joinGroup, joinRequest(groupId), 0),
      await client.call(joinGroup, joinRequest(groupId, []), 0),
      await client.call(syncGroup, member),
      await client.call(leaveGroup, { groupId, members: [member] }),
      await described(client, groupId),
    ];
    expect(answers.map(({ errorCode }) => errorCode)).toEqual(answers.map(() => denied));
    expect(await commit(client, { groupId }, [['web', 0, 0]])).toEqual([denied]);
    expect(await deleted(client, groupId)).not.toBe(ErrorCode.none);
    const results = await Promise.allSettled([
      node.api.call('GroupHeartbeat', { group: groupId, memberId: 'native', topics: ['web'] }, asOther),
      node.api.call('ResetGroup', { group: groupId, topic: 'web', seq: 0 }, asOther),
    ]);
    expect(results).toMatchObject(results.map(() => ({ reason: { reason: 'PERMISSION_DENIED' } })));
  };
  await expectShutOut(other);
  expect((await worker.call(heartbeat, member)).errorCode).toBe(ErrorCode.none);
  await worker.call(leaveGroup, { groupId, members: [member] });
  await expectShutOut(other);
  expect(await deleted(worker, groupId)).toBe(ErrorCode.none);
  await joinAlone(other, groupId, [web0]);

  // A reservation would shut out the consumers for which the records are held.
  expect(await commit(other, { groupId: 'web-readers' }, [['web', 0, 0]])).toEqual([ErrorCode.none]);
  await node.api.call('UpdateGroup', { group: 'web-readers', hold: { topic: 'web', bytes: 1000 } }, asOther);
  const taking = await other.call(joinGroup, { ...request, groupId: 'web-readers' }, 0);
  expect(taking.errorCode).toBe(ErrorCode.inconsistentGroupProtocol);

  // A reader's checkpoints do not keep the name from the worker, which may not read their topic.
  expect(await commit(other, { groupId: 'connect-two' }, [['web', 0, 0]])).toEqual([ErrorCode.none]);
  const taken = await worker.call(joinGroup, { ...request, groupId: 'connect-two' }, 0);
  const leader = { groupId: 'connect-two', memberId: taken.memberId, generationId: taken.generationId };
  expect([taken.errorCode, (await worker.call(syncGroup, leader)).errorCode]).toEqual([0, 0]);
  await worker.call(leaveGroup, { groupId: 'connect-two', members: [leader] });
  expect(await commit(other, { groupId: 'connect-two' }, [['web', 0, 0]])).toEqual([denied]);
  expect((await worker.call(joinGroup, { ...request, groupId: 'connect-two' }, 0)).errorCode).toBe(ErrorCode.none);
});

test('running consumers of any protocol keep a name from a worker only with admin on it, or with a hold', async () => {
  const read = { streams: 'web', rights: ['read'] } as const;
  const { node, connect } = await startSecuredKafkaNode({
    worker: { token: 'token-of-the-worker', grants: [{ streams: 'connect-*', rights: ['admin'] }] },
    reader: { token: 'token-of-the-reader', grants: [read] },
    owner: { token: 'token-of-the-owner', grants: [read, { streams: '*', rights: ['admin'] }] },
  });
  const asOwner = { authorization: 'Bearer token-of-the-owner' };
  await node.api.call('CreateTopic', { name: 'web' }, asOwner);

  // Each joins a group, and returns a heartbeat that tells whether the member is still admitted.
  type Join = (token: string, groupId: string) => Promise<() => Promise<boolean>>;
  const isAdmitted = ({ errorCode }: { errorCode: number }): boolean => {
    expect([ErrorCode.none, ErrorCode.groupAuthorizationFailed]).toContain(errorCode);
    return errorCode === ErrorCode.none;
  };
  const joins: Record<string, Join> = {
    classic: async (token, groupId) => {
      const client = await connect(token);
      const member = await joinAlone(client, groupId, [web0]);
      return async () => isAdmitted(await client.call(heartbeat, member));
    },
    consumer: async (token, groupId) => {
      const client = await connect(token);
      const request = { groupId, memberId: 'a', rebalanceTimeoutMs: 600_000, subscribedTopicNames: ['web'] };
      return async () => isAdmitted(await client.call(consumerGroupHeartbeat, request));
    },
    native: async (token, group) => {
      const request = { group, memberId: 'a', topics: ['web'], sessionTimeoutMs: 600_000 };
      return () =>
        node.api.call('GroupHeartbeat', request, { authorization: `Bearer ${token}` }).then(
          () => true,
          (error: { reason: string }) =>
            error.reason !== 'PERMISSION_DENIED' && Promise.reject(error as unknown as Error),
        );
    },
  };
  const workerJoins = async (groupId: string): Promise<number> => {
    const worker = await connect('token-of-the-worker');
    const request = { ...joinRequest(groupId), protocolType: 'connect' };
    const { errorCode, memberId } = await worker.call(joinGroup, request);
    if (errorCode !== ErrorCode.memberIdRequired) return errorCode;
    return (await worker.call(joinGroup, { ...request, memberId })).errorCode;
  };
  const outcomeOf = async (protocol: string, token: string, hasHold = false): Promise<[number, boolean]> => {
    const group = `connect-${protocol}-${token}-${hasHold}`;
    const beat = await joins[protocol]!(`token-of-the-${token}`, group);
    expect(await beat()).toBe(true);
    if (hasHold) await node.api.call('UpdateGroup', { group, hold: { topic: 'web', bytes: 1000 } }, asOwner);
    return [await workerJoins(group), await beat()];
  };
  const kept = [ErrorCode.inconsistentGroupProtocol, true];
  const outcomes = Object.keys(joins).map((protocol) =>
    Promise.all([outcomeOf(protocol, 'reader'), outcomeOf(protocol, 'owner'), outcomeOf(protocol, 'reader', true)]),
  );
  expect(await Promise.all(outcomes)).toEqual(outcomes.map(() => [[ErrorCode.none, false], kept, kept]));

  // Ids that are handed out and never used count as members.
  const reader = await connect('token-of-the-reader');
  const ask = (): Promise<unknown> => reader.call(joinGroup, joinRequest('connect-full'));
  await Promise.all(Array.from({ length: classicGroupLimits.membersPerGroup }, ask));
  expect(await ask()).toMatchObject({ errorCode: ErrorCode.groupMaxSizeReached });
  expect(await workerJoins('connect-full')).toBe(ErrorCode.none);
});
