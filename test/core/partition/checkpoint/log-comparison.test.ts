/** Node 2 is put back from a backup and goes on with node 3. Node 1 then returns with committed entries that they lack. */
import { expect, test } from 'vitest';
import { RandomStream } from '../../../../cluster-sim/engine/random.js';
import { SimulatedStoreProvider } from '../../../../cluster-sim/simulated-ordered-store.js';
import { asReplicaId } from '../../../../src/lib/base/ids.js';
import { appendMany, archived, expectEqualReplicas, three, trimmedTo } from '../support/archived-groups.js';
import { textsOf } from '../support/list-machine.js';
import { partitionId, sharedObjects, type TestGroup, type TestNode } from '../support/nodes.js';

interface History {
  readonly elections: number;
  readonly entries: number;
  readonly trims?: boolean;
  readonly restarts?: boolean;
}

/** Returns the function that puts the backup back. */
function backUp({ clock, disk, stores }: TestNode): () => void {
  const random = new RandomStream(1, 'backup');
  const files = disk.copy(clock, random);
  const databases = new SimulatedStoreProvider({ clock, random });
  databases.fillFrom(stores);
  return () => {
    disk.fillFrom(files);
    stores.fillFrom(databases);
  };
}

async function restart(group: TestGroup, nodes: readonly TestNode[]): Promise<void> {
  for (const node of nodes) node.crash('process');
  for (const node of nodes) await node.start();
  await (await group.leader()).replica.awaitLinearizable();
}

async function live(group: TestGroup, nodes: readonly TestNode[], text: string, history: History): Promise<void> {
  for (let count = 0; count < history.elections; count += 1) await restart(group, nodes);
  const leader = await group.leader();
  for (let count = 0; count < history.entries; count += 1) await group.propose(leader, text);
  if (history.trims === true) {
    await trimmedTo(group, (await leader.replica.snapshot()).archivedLsn);
    await group.world.sleep(2000);
  }
  if (history.restarts === true) await restart(group, nodes);
  await group.world.sleep(200);
}

async function fork(group: TestGroup, lost: History, kept: History): Promise<void> {
  const [first, second, third] = group.nodes as [TestNode, TestNode, TestNode];
  await appendMany(group, 3);
  await expectEqualReplicas(group);
  third.crash('process');
  await (await group.leader()).replica.awaitLinearizable();
  const putBack = backUp(second);
  await live(group, [first, second], 'lost', lost);
  first.crash('process');
  second.crash('process');
  putBack();
  await live(group, [second, third], 'kept', kept);
}

const fencedIn = (group: TestGroup): number[] =>
  group.nodes.filter(({ manager }) => manager?.divergedReplicas.length === 1).map(({ id }) => id);

const terms = { higher: 0, equal: 1, lower: 3 };
const shapes = Object.entries(terms).flatMap(([term, elections]): [string, History, History][] =>
  [0, 2, 5, 20].map((entries) => [
    `${term} term, ${entries} entries`,
    { elections, entries: 5 },
    { elections: 1, entries },
  ]),
);
shapes.push(
  ['equal term, and node 1 has trimmed', { elections: 1, entries: 5, trims: true }, { elections: 1, entries: 20 }],
  ['trimmed', { elections: 0, entries: 5 }, { elections: 1, entries: 20, trims: true, restarts: true }],
  ['below the trim point of node 1', { elections: 2, entries: 20, trims: true }, { elections: 1, entries: 2 }],
);

test.each(shapes)('only node 1 is fenced, at once, whatever the log of the majority: %s', (_, lost, kept) =>
  three(1, archived(sharedObjects()), async (group) => {
    await fork(group, lost, kept);
    const leader = await group.leader();
    const { term } = leader.replica.raftStatus;
    await group.node(1).start();
    await group.until(() => fencedIn(group).length > 0, 500);
    await group.propose(leader, 'later');
    expect(fencedIn(group)).toEqual([1]);
    expect(leader.replica.raftStatus.term).toBe(term);
    expect(await textsOf(leader.replica.reader)).not.toContain('lost');
  }),
);

test('node 1 wins no election with its higher term, and nobody is fenced until a majority agrees', () =>
  three(2, {}, async (group) => {
    await fork(group, { elections: 3, entries: 20 }, { elections: 1, entries: 2 });
    group.node(3).crash('process');
    await group.node(1).start();
    await group.world.sleep(20_000);
    expect([1, 2].filter((id) => group.node(id).replica.isLeader)).toEqual([]);
    expect(fencedIn(group)).toEqual([]);
    await group.node(3).start();
    await group.until(() => fencedIn(group).length > 0);
    await appendMany(group, 1);
    expect(fencedIn(group)).toEqual([1]);
  }));

test.each([0, 20])(
  'a replica that lags installs no snapshot of the lost history: the leader has %i new entries',
  (entries) =>
    three(4, archived(sharedObjects()), async (group) => {
      const [first, second, third] = group.nodes as [TestNode, TestNode, TestNode];
      await live(group, group.nodes, 'shared', { elections: 0, entries: 3, trims: true });
      third.crash('process');
      await live(group, [first, second], 'shared', { elections: 0, entries: 5, trims: true });
      const backups = [first, second].map(backUp);
      await live(group, [first, second], 'lost', { elections: 1, entries: 5, trims: true });
      first.crash('process');
      second.crash('process');
      for (const putBack of backups) putBack();
      await live(group, [first, second], 'kept', { elections: 1, entries });
      first.crash('process');
      await third.start();
      await group.until(() => third.replica.status.appliedLsn >= second.replica.status.appliedLsn);
      expect(await textsOf(third.replica.reader)).toEqual(await textsOf(second.replica.reader));
      await appendMany(group, 1);
    }),
);

const uncompared = ({ complaints }: TestNode): string[] =>
  complaints.filter((line) => line.includes('cannot be compared'));

/** A release up to 0.4.0 does not know the kind of the request. */
function answerAsOlderRelease(group: TestGroup): void {
  group.onAsk = ({ request }) => {
    request[1] = 99;
    return (answer) => answer;
  };
}

test('replicas that cannot compare their logs still form a group, and say so', () =>
  three(3, {}, async (group) => {
    await appendMany(group, 3);
    await group.world.sleep(200);
    answerAsOlderRelease(group);
    await restart(group, group.nodes);
    await appendMany(group, 1);
    await expectEqualReplicas(group);
    for (const node of group.nodes) expect(uncompared(node)[0]).toContain('it runs 0.4.0 or earlier');
  }));

test('a comparison that gets no answer is repeated, and the replica follows nobody meanwhile', () =>
  three(5, {}, async (group) => {
    await fork(group, { elections: 1, entries: 5 }, { elections: 1, entries: 20 });
    const { onAsk } = group;
    group.onAsk = () => 'lose';
    await group.node(1).start();
    await group.world.sleep(20_000);
    expect(group.node(1).replica.leader).toBe(0);
    expect(await textsOf(group.node(1).replica.reader)).not.toContain('kept');
    group.onAsk = onAsk;
    await group.until(() => fencedIn(group).length > 0);
    expect(group.node(1).replica.fault).toContain('that the majority lacks');
  }));

/** Node 1 starts and gets no messages, as after its group has removed it. */
async function startRemoved(group: TestGroup): Promise<(leader: TestNode) => Promise<boolean>> {
  group.travel = (_, from, to) => (from === 1 || to === 1 ? undefined : 1);
  await group.node(1).start();
  return ({ id }) => group.node(1).replica.compareBeforeRemoval(asReplicaId(id));
}

async function keptAfterRemoval(node: TestNode): Promise<readonly string[]> {
  await node.running.removeReplica(partitionId, asReplicaId(node.id));
  return node.running.divergedStates.names;
}

test('only the answer of a leader lets a removed replica go, and its lost entries are kept', () =>
  three(6, {}, async (group) => {
    await fork(group, { elections: 1, entries: 5 }, { elections: 1, entries: 20 });
    const leader = await group.leader();
    const compareWith = await startRemoved(group);
    expect(await compareWith(group.node(leader.id === 2 ? 3 : 2))).toBe(false);
    const { onAsk } = group;
    group.onAsk = () => 'lose';
    expect(await compareWith(leader)).toBe(false);
    group.onAsk = onAsk;
    expect(await compareWith(leader)).toBe(true);
    expect(await keptAfterRemoval(group.node(1))).toEqual(['1']);
  }));

test('a removed replica whose leader cannot compare says so', () =>
  three(6, {}, async (group) => {
    await fork(group, { elections: 1, entries: 5 }, { elections: 1, entries: 20 });
    const compareWith = await startRemoved(group);
    answerAsOlderRelease(group);
    expect(await compareWith(await group.leader())).toBe(true);
    expect(uncompared(group.node(1))).toEqual([expect.stringContaining('it runs 0.4.0 or earlier')]);
  }));

/** Both histories use one term, and the majority trims, so that no sample shows the difference. */
async function forkWithoutTrace(group: TestGroup, hasSeenFork: boolean): Promise<void> {
  await fork(group, { elections: 1, entries: 5 }, { elections: 1, entries: 20, trims: true });
  const { options } = group.node(1);
  group.node(1).options = { ...options, manager: { ...options.manager, hasSeenFork: () => hasSeenFork } };
}

test.each([
  [true, ['1']],
  [false, []],
])(
  'a removed replica whose entries the leader has trimmed, if a rollback is known (%s), keeps %j',
  (hasSeenFork, kept) =>
    three(1, archived(sharedObjects()), async (group) => {
      await forkWithoutTrace(group, hasSeenFork);
      const compareWith = await startRemoved(group);
      expect(await compareWith(await group.leader())).toBe(true);
      expect(await keptAfterRemoval(group.node(1))).toEqual(kept);
    }),
);

test('a replica that knows of a rollback says that its leader has trimmed the entries to compare', () =>
  three(1, archived(sharedObjects()), async (group) => {
    await forkWithoutTrace(group, true);
    await group.node(1).start();
    expect(await group.until(() => uncompared(group.node(1))[0])).toContain('it has trimmed them');
  }));
