/** The consumer protocol (KIP-848), request by request. Real clients are in third-party/kafka-consumer-protocol. */
import { isDeepStrictEqual } from 'node:util';
import { expect, onTestFinished, test, vi } from 'vitest';
import { noLogger } from '../../../../../src/lib/base/ports/logger.js';
import { UserRegexp } from '../../../../../src/lib/parsers/pattern.js';
import { GroupProtocol } from '../../../../../src/lib/proto/generated/logboom/v1/groups.js';
import { groupLimits } from '../../../../../src/services/groups/table/limits.js';
import { metadata } from '../../../../../src/services/protocols/kafka/cluster/messages.js';
import {
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
} from '../../../../../src/services/protocols/kafka/groups/messages.js';
import { apiVersions } from '../../../../../src/services/protocols/kafka/server/messages.js';
import { ErrorCode } from '../../../../../src/services/protocols/kafka/wire/error-codes.js';
import type { KafkaClient, RequestInit, ResponseOf } from '../support/kafka-client.js';
import { startKafkaNode, startSecuredKafkaNode, type KafkaNode } from '../support/kafka-node.js';
import { commit, committed, described, joinAlone, joinRequest } from './support.js';

type Fields = RequestInit<typeof consumerGroupHeartbeat>;
type Response = ResponseOf<typeof consumerGroupHeartbeat>;

/** A member of the group `g`. */
class Member {
  epoch = 0;
  assigned: NonNullable<Response['assignment']>['topicPartitions'] = [];

  constructor(
    readonly client: KafkaClient,
    readonly memberId: string,
  ) {}

  get partitions(): number[] {
    return this.assigned.flatMap(({ partitions }) => partitions);
  }

  /** Returns the error code. */
  async beat(fields: Fields = {}): Promise<number> {
    const request = { groupId: 'g', memberId: this.memberId, memberEpoch: this.epoch, ...fields };
    const { errorCode, memberEpoch, assignment } = await this.client.call(consumerGroupHeartbeat, request);
    if (errorCode === ErrorCode.none) this.epoch = memberEpoch;
    this.assigned = assignment?.topicPartitions ?? this.assigned;
    return errorCode;
  }

  join(fields: Fields = {}): Promise<number> {
    const whole = { rebalanceTimeoutMs: 600_000, subscribedTopicNames: ['web'], topicPartitions: [] };
    return this.beat({ memberEpoch: 0, ...whole, ...fields });
  }

  /** Acknowledges each assignment, until it has acknowledged one of this many partitions. */
  async gets(count: number): Promise<void> {
    const acknowledge = async (): Promise<number[]> => {
      const before = this.partitions.length;
      return [await this.beat({ topicPartitions: this.assigned }), before, this.partitions.length];
    };
    await expect.poll(acknowledge).toEqual([ErrorCode.none, count, count]);
  }

  async commit(partition: number, offset: number, generationId = this.epoch): Promise<number | undefined> {
    const sender = { groupId: 'g', memberId: this.memberId, generationId };
    return (await commit(this.client, sender, [['web', partition, offset]]))[0];
  }
}

async function start(
  shards: number,
  warn = vi.fn(),
): Promise<KafkaNode & { client: KafkaClient; a: Member; b: Member }> {
  const started = await startKafkaNode([], undefined, {
    logger: { ...noLogger, warn, child: () => ({ ...noLogger, warn }) },
  });
  await started.node.api.call('CreateTopic', { name: 'web', shards }, {});
  const client = await started.connect();
  return { ...started, client, a: new Member(client, 'a'), b: new Member(client, 'b') };
}

const describedGroup = async (
  client: KafkaClient,
): Promise<ResponseOf<typeof consumerGroupDescribe>['groups'][number]> =>
  (await client.call(consumerGroupDescribe, { groupIds: ['g'] })).groups[0]!;

const idOf = async (client: KafkaClient, name: string): Promise<string | undefined> =>
  (await client.call(metadata, { topics: [{ name }] })).topics[0]?.topicId;

test('a partition moves only after its owner has given it up, and then the old owner cannot commit it', async () => {
  const { node, client, a, b } = await start(2);
  await a.join();
  await a.gets(2);
  expect(a.assigned).toEqual([{ topicId: await idOf(client, 'web'), partitions: [0, 1] }]);
  expect(await committed(client, 'g'), 'auto.offset.reset decides where it begins').toEqual([]);
  const { epoch: firstEpoch, assigned: both } = a;

  await b.join();
  await a.beat();
  expect(a.partitions).toHaveLength(1);
  const moved = 1 - a.partitions[0]!;
  await a.beat({ topicPartitions: both });
  await b.beat();
  expect(b.partitions).toEqual([]);
  expect((await describedGroup(client)).groupState).toBe('Reconciling');
  expect([await a.commit(moved, 7), await b.commit(moved, 1)]).toEqual([ErrorCode.none, ErrorCode.unknownMemberId]);

  await a.gets(1);
  await b.gets(1);
  expect(await a.commit(moved, 9)).toBe(ErrorCode.unknownMemberId);
  expect(await committed(client, 'g')).toEqual([['web', moved, 7, '']]);
  expect(await b.commit(moved, 3), 'after a seek').toBe(ErrorCode.none);
  const assignment = { topicPartitions: [{ topicName: 'web', partitions: [moved] }] };
  expect(await describedGroup(client)).toMatchObject({
    groupState: 'Stable',
    members: [
      { memberId: 'a' },
      { memberEpoch: b.epoch, subscribedTopicNames: ['web'], assignment, targetAssignment: assignment },
    ],
  });
  expect((await client.call(listGroups, { typesFilter: ['Consumer'] })).groups).toMatchObject([
    { groupState: 'Stable' },
  ]);
  expect((await described(client, 'g')).members).toHaveLength(2);
  const { group } = await node.api.call('DescribeGroup', { group: 'g' }, {});
  expect(group).toMatchObject({ protocol: GroupProtocol.GROUP_PROTOCOL_KAFKA, memberCount: 2 });

  await b.beat({ memberEpoch: -1 });
  await a.gets(2);
  expect(await a.commit(moved, 9, firstEpoch), 'a commit of its earlier lease').toBe(ErrorCode.unknownMemberId);
  expect(await committed(client, 'g')).toEqual([['web', moved, 3, '']]);
});

test('only a member of version 0 is told its id, because librdkafka would misread it', async () => {
  const { client } = await start(1);
  const request = { groupId: 'g', rebalanceTimeoutMs: 1000, subscribedTopicNames: ['web'] };
  expect((await client.call(consumerGroupHeartbeat, request, 0)).memberId).toHaveLength(36);
  expect(await client.call(consumerGroupHeartbeat, { ...request, memberId: 'a' }, 1)).toMatchObject({
    errorCode: 0,
    memberId: null,
  });
});

test('a member that keeps a partition beyond its rebalance timeout is fenced', async () => {
  const { client, a, b } = await start(2);
  await a.join({ rebalanceTimeoutMs: 1 });
  await a.gets(2);
  await b.join();
  await expect.poll(async () => (await b.beat(), b.partitions)).not.toEqual([]);
  expect((await describedGroup(client)).members, 'no partition has two owners').toMatchObject([{ memberId: 'b' }]);
  expect([await a.commit(0, 1), await a.commit(1, 1), await a.beat()]).toEqual(
    Array(3).fill(ErrorCode.unknownMemberId),
  );
  await b.gets(2);
});

test('a pattern matches whole names, and follows new topics and partitions', async () => {
  const { node, client, a, b } = await start(1);
  await node.api.call('CreateTopic', { name: 'cobweb' }, {});
  expect(await b.join({ subscribedTopicRegex: 'a)|(b' })).toBe(ErrorCode.invalidRegularExpression);
  await a.join({ subscribedTopicNames: null, subscribedTopicRegex: 'web|api' });
  await a.gets(1);
  await node.api.call('CreateTopic', { name: 'api' }, {});
  await node.api.call('UpdateTopic', { name: 'web', shards: 2 }, {});
  await a.gets(3);
  expect(a.assigned).toEqual([
    { topicId: await idOf(client, 'api'), partitions: [0] },
    { topicId: await idOf(client, 'web'), partitions: [0, 1] },
  ]);
  const asJavaAsks = a.assigned.map(({ topicId }) => ({ name: '', topicId }));
  expect((await client.call(metadata, { topics: asJavaAsks })).topics).toMatchObject([
    { name: 'api' },
    { name: 'web' },
  ]);
  await a.beat({ subscribedTopicNames: ['cobweb', 'no topic'], subscribedTopicRegex: '' });
  await a.gets(1);
  expect(a.assigned).toMatchObject([{ topicId: await idOf(client, 'cobweb') }]);
});

test('a member that reports only changes gets a topic that is deleted and created again', async () => {
  const { node, client, a } = await start(2);
  await a.join();
  await a.gets(2);
  await node.api.call('DeleteTopic', { name: 'web' }, {});
  await a.beat({ topicPartitions: a.assigned });
  let reported: Member['assigned'] | undefined;
  const follow = async (): Promise<Member['assigned'] | undefined> => {
    const topicPartitions = isDeepStrictEqual(reported, a.assigned) ? null : a.assigned;
    reported = a.assigned;
    expect(await a.beat({ topicPartitions })).toBe(ErrorCode.none);
    return reported;
  };
  await expect.poll(follow).toEqual([]);
  const { epoch } = a;
  await node.api.call('CreateTopic', { name: 'web' }, {});
  await expect.poll(follow).toEqual([{ topicId: await idOf(client, 'web'), partitions: [0] }]);
  expect([await a.commit(0, 9, epoch), await a.commit(0, 0)]).toEqual([ErrorCode.unknownMemberId, ErrorCode.none]);
});

test('other work runs while a slow pattern is matched', async () => {
  const { node, a } = await start(1);
  await node.api.call('CreateTopic', { name: 'api' }, {});
  const events: string[] = [];
  const slow = vi.spyOn(UserRegexp.prototype, 'test').mockImplementation((name) => {
    events.push(name);
    setImmediate(() => events.push('other work'));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
    return true;
  });
  onTestFinished(() => slow.mockRestore());
  await a.join({ subscribedTopicRegex: '.*' });
  expect(events.slice(0, 3)).toEqual(['api', 'other work', 'web']);
});

test('a static member that restarts gets its partitions back, and nobody else has had them', async () => {
  const { client, a, b } = await start(4);
  await a.join({ instanceId: 'one' });
  await a.gets(4);
  await b.join();
  await a.gets(2);
  await b.gets(2);
  const { assigned } = a;
  const { epoch } = b;
  const next = new Member(client, 'next');
  expect(await next.join({ instanceId: 'one' })).toBe(ErrorCode.unreleasedInstanceId);
  await a.beat({ memberEpoch: -2 });
  await b.gets(2);
  await next.join({ instanceId: 'one' });
  await next.gets(2);
  await b.gets(2);
  expect([next.assigned, b.epoch]).toEqual([assigned, epoch]);
  expect(await a.beat({ memberEpoch: 1, instanceId: 'one' })).toBe(ErrorCode.fencedInstanceId);

  const removal = await client.call(leaveGroup, { groupId: 'g', members: [{ groupInstanceId: 'one' }] });
  expect(removal.members).toMatchObject([{ errorCode: ErrorCode.none }]);
  await b.gets(4);
});

test('a group changes its protocol only while it is empty, and keeps its offsets', async () => {
  const { node, connect, client, a } = await start(1);
  const classic = await joinAlone(client, 'g', [{ topic: 'web', shard: 0 }]);
  await commit(client, classic, [['web', 0, 5]]);
  const java = await connect();
  await java.call(apiVersions, { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4' });
  expect(await new Member(java, 'java').join()).toBe(ErrorCode.groupIdNotFound);
  expect(await a.join(), 'franz-go then joins as a classic member').toBe(ErrorCode.unsupportedVersion);
  expect((await describedGroup(client)).errorCode).toBe(ErrorCode.groupIdNotFound);
  await client.call(leaveGroup, { groupId: 'g', members: [classic] });

  await a.join();
  await a.gets(1);
  expect(await committed(client, 'g')).toEqual([['web', 0, 5, '']]);
  expect((await client.call(joinGroup, joinRequest('g'), 3)).errorCode).toBe(ErrorCode.inconsistentGroupProtocol);
  const native = { group: 'g', memberId: 'native', topics: ['web'] };
  const inUse = { reason: 'GROUP_IN_USE' };
  await expect(node.api.call('GroupHeartbeat', native, {})).rejects.toMatchObject(inUse);
  await expect(node.api.call('ResetGroup', { group: 'g', seq: 0 }, {})).rejects.toMatchObject(inUse);
  await a.commit(0, 0);
  await a.beat({ memberEpoch: -1 });
  const listed = async (): Promise<unknown> => (await client.call(listGroups, {})).groups;
  expect(await listed()).toMatchObject([{ groupState: 'Empty', groupType: 'consumer' }]);
  expect(await describedGroup(client)).toMatchObject({ errorCode: ErrorCode.none, groupState: 'Empty', members: [] });

  await node.api.call('GroupHeartbeat', native, {});
  expect(await a.join()).toBe(ErrorCode.groupIdNotFound);
  await node.api.call('LeaveGroup', native, {});
  const last = await joinAlone(client, 'g', [{ topic: 'web', shard: 0 }]);
  expect(await committed(client, 'g')).toEqual([['web', 0, 0, '']]);
  await client.call(leaveGroup, { groupId: 'g', members: [last] });
  expect(await listed()).toMatchObject([{ groupState: 'Empty', groupType: 'classic' }]);
});

test('a classic consumer that tries to join is logged, and does not make the commits of the members fail', async () => {
  const warn = vi.fn();
  const { connect, a } = await start(1, warn);
  await a.join();
  await a.gets(1);
  const classic = await connect();
  const refusals: number[] = [];
  void classic.call(joinGroup, joinRequest('g'), 3).then(({ errorCode }) => refusals.push(errorCode));
  while (refusals.length === 0) expect(await a.commit(0, 0)).toBe(ErrorCode.none);
  expect(refusals).toEqual([ErrorCode.inconsistentGroupProtocol]);
  expect(JSON.stringify(warn.mock.calls)).toMatch(/cannot join its group.*has members with group.protocol=consumer/);
});

test('the subscriptions of all groups share one limit, which a member frees when it leaves', async () => {
  const { client, a, b } = await start(1);
  const { memberBytes } = groupLimits;
  Object.assign(groupLimits, { memberBytes: 1000 });
  onTestFinished(() => void Object.assign(groupLimits, { memberBytes }));
  const large = { subscribedTopicNames: ['x'.repeat(200), 'y'.repeat(200)], subscribedTopicRegex: 'z'.repeat(200) };
  expect([await a.join(large), await a.beat(large)]).toEqual([ErrorCode.none, ErrorCode.none]);
  expect(await new Member(client, 'c').join({ ...large, groupId: 'other' })).toBe(ErrorCode.groupMaxSizeReached);
  expect([await b.join(), await b.beat(large)]).toEqual([ErrorCode.none, ErrorCode.groupMaxSizeReached]);
  await a.beat({ memberEpoch: -1 });
  expect(await b.beat(large)).toBe(ErrorCode.none);
});

test('range is refused where it would promise the same partitions of several topics', async () => {
  const { a, b } = await start(1);
  expect(await a.join({ serverAssignor: 'range' })).toBe(ErrorCode.none);
  expect(await a.beat({ subscribedTopicNames: ['web', 'api'] })).toBe(ErrorCode.unsupportedVersion);
  expect(await b.join({ serverAssignor: 'mine' })).toBe(ErrorCode.unsupportedVersion);
});

test('members join again after the whole cluster has started, because it may have started from a backup', async () => {
  const { stop, directory, a } = await start(1);
  await a.join();
  await a.gets(1);
  await stop();
  const again = new Member(await (await startKafkaNode([], directory)).connect(), 'a');
  again.epoch = a.epoch;
  await expect.poll(() => again.commit(0, 1)).toBe(ErrorCode.unknownMemberId);
  const other = new Member(again.client, 'b');
  await other.join();
  await other.beat({ memberEpoch: -1 });
  expect(other.partitions, 'the owner may be reading until it learns that it is fenced').toEqual([]);
  expect(await again.beat()).toBe(ErrorCode.fencedMemberEpoch);
  await again.join();
  await again.gets(1);
  expect(again.epoch).toBeGreaterThan(a.epoch);
});

test('a pattern gets only the topics that its token may read, and other tokens cannot disturb the group', async () => {
  const { node, connect } = await startSecuredKafkaNode({
    owner: {
      token: 'token-of-the-owner',
      grants: [
        { streams: '*', rights: ['admin'] },
        { streams: 'web', rights: ['read'] },
      ],
    },
    other: { token: 'token-of-the-other', grants: [{ streams: 'db', rights: ['read'] }] },
  });
  for (const name of ['web', 'db'])
    await node.api.call('CreateTopic', { name }, { authorization: 'Bearer token-of-the-owner' });
  const [owner, other] = [await connect('token-of-the-owner'), await connect('token-of-the-other')];
  const a = new Member(owner, 'a');
  await a.join({ subscribedTopicNames: [], subscribedTopicRegex: '.*' });
  await a.gets(1);
  expect(a.assigned).toMatchObject([{ topicId: await idOf(owner, 'web') }]);
  const intruder = new Member(other, 'a');
  const codes = [
    await intruder.beat({ memberEpoch: a.epoch, subscribedTopicNames: [], subscribedTopicRegex: '' }),
    await intruder.beat({ memberEpoch: -1 }),
    await intruder.commit(0, 1, a.epoch),
    await new Member(other, 'b').join({ subscribedTopicNames: [] }),
    await new Member(other, 'b').join({ groupId: 'own' }),
    (await describedGroup(other)).errorCode,
  ];
  expect(codes).toEqual(codes.map(() => ErrorCode.groupAuthorizationFailed));
  await a.beat({ subscribedTopicNames: ['web'] });
  for (const topicPartitions of [null, []]) {
    const asMember = { groupId: 'g', memberId: 'a', memberEpoch: a.epoch, topicPartitions };
    expect((await other.call(consumerGroupHeartbeat, asMember)).errorMessage, 'it names no topic').toBe(
      'group "g" also has topics on which the token lacks the read permission',
    );
  }
  await a.gets(1);
});
