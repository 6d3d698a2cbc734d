/** Groups on a real node: rights, names, limits, a full disk, and a restore. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test, vi } from 'vitest';
import { GroupDraft } from '../../../src/services/groups/table/draft.js';
import { loadConfiguration, restoreNode, withRepository } from '../../../src/node/index.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { append, callsOf, checkpointsOf, commitAlone, TestMember, type Call } from './support.js';
import { eventually } from '../../support/patience.js';

const reasonOf = (outcome: Promise<unknown>): Promise<string> =>
  outcome.then(
    () => 'OK',
    (error: { reason: string }) => error.reason,
  );

test('a token sees and changes only what concerns its topics', async () => {
  const { node } = await startSecuredNode({
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'admin'] }] },
    reader: { token: 'reader', grants: [{ streams: 't', rights: ['read'] }] },
    admin: { token: 'admin', grants: [{ streams: 't', rights: ['admin'] }] },
    nobody: { token: 'nobody' },
  });
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  for (const name of ['t', 'secret']) await as('owner')('CreateTopic', { name });
  const member = new TestMember(as('owner'), 'of-secret', { topics: ['secret'] });
  await new TestMember(as('reader'), 'of-t').beat();
  await member.beat();
  await as('owner')('UpdateGroup', { group: 'g', hold: { topic: 'secret', bytes: 1 } });

  const seen = [
    await as('reader')('DescribeGroup', { group: 'g' }),
    await as('reader')('ListGroups', { withLag: true }),
    await as('reader')('GetCheckpoints', { group: 'g' }),
  ];
  expect(seen).toMatchObject([
    { members: [{ memberId: 'of-t' }], shards: [{ topic: 't' }], holds: [] },
    { groups: [{ name: 'g', memberCount: 1, topics: ['t'], lagRecords: 0 }] },
    { checkpoints: [{ topic: 't' }] },
  ]);
  expect(JSON.stringify(seen)).not.toContain('secret');
  expect((await as('nobody')('ListGroups', {})).groups).toEqual([]);
  for (const method of ['DescribeGroup', 'DeleteGroup'] as const)
    expect(await reasonOf(as('nobody')(method, { group: 'g' }))).toBe('GROUP_NOT_FOUND');

  const denied = [
    new TestMember(as('reader'), 'of-secret').beat(),
    new TestMember(as('reader'), 'of-secret').leave(),
    new TestMember(as('reader'), 'of-secret').commit(member.shards[0], 0),
    as('admin')('ResetGroup', { group: 'g', seq: 0 }),
    as('admin')('DeleteGroup', { group: 'g' }),
  ];
  expect(await Promise.all(denied.map(reasonOf))).toEqual(denied.map(() => 'PERMISSION_DENIED'));
  for (const refusal of denied.slice(0, 2)) expect(await refusal.catch(String)).not.toContain('secret');
  await commitAlone(as('reader'), 'only-t', {});
  expect(await reasonOf(as('reader')('DeleteGroup', { group: 'only-t' }))).toBe('PERMISSION_DENIED');
  expect(await reasonOf(as('admin')('DeleteGroup', { group: 'only-t' }))).toBe('OK');
});

test('a token cannot add its topic to a group whose topics it may not see', async () => {
  const { node } = await startSecuredNode({
    owner: { token: 'owner', grants: [{ streams: '*', rights: ['read', 'admin'] }] },
    other: { token: 'other', grants: [{ streams: 't', rights: ['read', 'admin'] }] },
  });
  const as = (token: string): Call => callsOf(() => node.api, { authorization: `Bearer ${token}` });
  const [owner, other] = [as('owner'), as('other')];
  for (const name of ['t', 'secret']) await owner('CreateTopic', { name });
  await commitAlone(owner, 'g', { topic: 'secret' });
  const member = new TestMember(other, 'of-t');
  const ways = [
    () => other('UpdateGroup', { group: 'g', hold: { topic: 't', bytes: 1 } }),
    () => other('ResetGroup', { group: 'g', topic: 't', seq: 0 }),
    () => commitAlone(other, 'g', {}),
    () => member.beat(),
  ];
  for (const way of ways) expect(await reasonOf(way())).toBe('PERMISSION_DENIED');
  expect((await owner('DescribeGroup', { group: 'g' })).group?.topics).toEqual(['secret']);

  // Once the topic is the group's, the rights on it are enough.
  await owner('ResetGroup', { group: 'g', topic: 't', seq: 0 });
  for (const way of ways) expect(await reasonOf(way())).toBe('OK');
});

test('metrics, names, pages and refusals; and groups go on while the disk is full', async () => {
  const first = await startTestNode();
  const before = callsOf(() => first.node.api);
  await before('CreateTopic', { name: 't' });
  await append(before, 't', 2);
  await commitAlone(before, ' a.b "c" ', { nextSeq: 1 });
  await first.stop();
  const { node, metrics } = await startTestNode({
    directory: first.directory,
    flags: ['--disk-low-water-mark-bytes=64TiB'],
  });
  const call = callsOf(() => node.api);
  const lag = /^logboom_group_lag_records\{group=" a\.b \\"c\\" ",topic="t"\} 1$/m;
  await expect.poll(metrics).toMatch(lag);
  expect(await reasonOf(append(call, 't', 1))).toBe('DISK_FULL');

  const names = [' a.b "c" ', '__proto__', 'spark-kafka-source-9b1f-driver-0', 'x'.repeat(255), '组 一'];
  for (const group of names) expect(await commitAlone(call, group, { nextSeq: 2 })).toBe('');
  const listed: string[] = [];
  let pageToken = '';
  do {
    const page = await call('ListGroups', { topic: 't', pageSize: 2, pageToken });
    listed.push(...page.groups.map(({ name }) => name));
    pageToken = page.nextPageToken;
  } while (pageToken !== '');
  expect(listed).toEqual(names);
  for (const group of ['', 'a\nb', 'x'.repeat(256)])
    expect(await reasonOf(commitAlone(call, group, {}))).toBe('GROUP_NAME_INVALID');

  const refusals = [
    [{ nextSeq: 3 }, 'SEQ_BEYOND_END'],
    [{ streamEpoch: 1 }, 'STREAM_EPOCH_MISMATCH'],
    [{ shard: 1 }, 'STREAM_NOT_FOUND'],
    [{ shard: 256 }, 'STREAM_NOT_FOUND'],
    [{ topic: '@groups' }, 'STREAM_NAME_INVALID'],
    [{ metadata: 'm'.repeat(4097) }, 'CHECKPOINT_TOO_LARGE'],
  ] as const;
  for (const [checkpoint, reason] of refusals) expect(await commitAlone(call, 'g', checkpoint)).toBe(reason);
  expect(await reasonOf(call('DescribeGroup', { group: 'g' }))).toBe('GROUP_NOT_FOUND');

  const commits = [{ checkpoint: { topic: 't', nextSeq: 9 } }];
  await call('CommitCheckpoints', { group: 'g', commits, allowBeyondEnd: true });
  expect(await checkpointsOf(call)).toEqual([9]);
  const member = new TestMember(call, 'a');
  await member.beat();
  expect(member.shards).toMatchObject([{ nextSeq: 2 }]);
});

test('after a restore a checkpoint is at most the fork, and no earlier lease counts', async () => {
  const directory = await temporaryDirectory();
  const url = pathToFileURL(path.join(directory, 'snapshots')).href;
  const first = await startTestNode({ flags: [`--snapshots-repository=${url}`] });
  const before = callsOf(() => first.node.api);
  // The groups are in partition 1, whose snapshot will be the later one.
  const { topic } = await before('CreateTopic', { name: 't', shards: 2 });
  expect(topic?.shards.map(({ partition }) => partition)).toEqual([1, 2]);
  for (const stream of ['t', 't#1']) await append(before, stream, 2);
  // A node serves before it has reached its repository.
  await eventually(() => before('ListSnapshots', { partition: 2 }));
  await before('CreateSnapshot', { partition: 2 });
  for (const stream of ['t', 't#1']) await append(before, stream, 3);
  const old = new TestMember(before, 'a');
  await old.beat();
  const inSnapshot = old.shards;
  for (const shard of inSnapshot) await old.commit(shard, 4);
  await before('CreateSnapshot', { partition: 1 });
  await before('ResetGroup', { group: 'g', seq: 5 });
  await old.beat();
  await first.stop();

  const restored = path.join(directory, 'restored');
  const { signal } = new AbortController();
  const { configuration } = loadConfiguration({
    flags: [`--data-dir=${restored}`, '--partitions=2', '--wal-segment-bytes=32MiB'],
  });
  const options = { sourceClusterId: undefined, joinPlan: undefined, without: [], allowMissing: false, signal };
  await withRepository(url, { signal, writes: true }, (repository, environment) =>
    restoreNode(environment, repository, configuration, options),
  );
  const { node } = await startTestNode({ directory: restored, flags: [`--snapshots-repository=${url}`] });
  const call = callsOf(() => node.api);
  // The positions above the fork now belong to other records.
  for (const stream of ['t', 't#1']) await append(call, stream, 5);
  expect(await checkpointsOf(call)).toEqual([4, 2]);
  const again = new TestMember(call, 'a');
  expect(await again.commit(inSnapshot[0], 1)).toBe('MEMBER_FENCED');
  await again.beat({ owned: old.shards });
  expect(again.shards.map(({ nextSeq }) => nextSeq)).toEqual([4, 2]);
  expect(again.shards[0]?.lease?.generation).toBeGreaterThan(old.shards[0]!.lease!.generation);
});

test('a broken invariant of the coordinator stops its partition', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 't' });
  const forgetful = vi.spyOn(GroupDraft.prototype, 'set').mockReturnValue();
  onTestFinished(() => forgetful.mockRestore());
  expect(await reasonOf(new TestMember(call, 'a').beat())).toBe('NOT_LEADER');
  const { findings } = await call('Diagnose', {});
  expect(JSON.stringify(findings.find(({ code }) => code === 'REPLICA_FAULT'))).toContain(
    'group g: t is leased without a checkpoint',
  );
});
