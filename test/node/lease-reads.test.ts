/** The setting for lease reads, on its way from the configuration to the leader of a group. */
import { expect, test } from 'vitest';
import { asNodeId } from '../../src/lib/base/ids.js';
import { defaultReplicaOptions } from '../../src/core/partition/index.js';
import { loadConfiguration } from '../../src/node/index.js';
import { partitionManagerOptions } from '../../src/server/cluster/common/partition-options.js';
import { TestGroup, type TestNode } from '../core/partition/support/nodes.js';

function groupOf(flags: readonly string[], mayUseLeases = true): TestGroup {
  const { configuration } = loadConfiguration({ flags });
  const { replica } = partitionManagerOptions(configuration, asNodeId(1), {} as never, () => {}, {} as never);
  const { reads, electionTicks, heartbeatTicks } = { ...defaultReplicaOptions, ...replica };
  return new TestGroup(7, 3, {
    manager: {
      timingsAgree: () => mayUseLeases,
      replica: { ...defaultReplicaOptions, reads, electionTicks, heartbeatTicks },
    },
  });
}

/** Whether a read is answered at once. */
function isAnswered(group: TestGroup, { replica }: TestNode): Promise<boolean> {
  const answered = replica.awaitLinearizable().then(
    () => true,
    () => false,
  );
  return Promise.race([answered, group.world.sleep(1).then(() => false)]);
}

/** What a read at the leader sends, and whether it is answered while nothing gets through. */
async function readCutOff(
  flags: readonly string[],
  mayUseLeases = true,
): Promise<{ readonly sent: number; readonly isAnswered: boolean }> {
  const group = groupOf(flags, mayUseLeases);
  return group.run(async () => {
    await group.startAll();
    const leader = await group.leader();
    await group.propose(leader, 'a');
    // A heartbeat that all have answered begins a lease.
    await group.until(() => leader.replica.isLeader);
    await group.world.sleep(500);
    let sent = 0;
    group.travel = (_message, from) => {
      if (from === leader.id) sent += 1;
      return undefined;
    };
    const answered = await isAnswered(group, leader);
    return { sent, isAnswered: answered };
  });
}

test('leaders ask a quorum for every read unless a drift bound is set', async () => {
  expect(await readCutOff([])).toEqual({ sent: 2, isAnswered: false });
});

test('with a drift bound, leaders answer reads of their lease without a message', async () => {
  expect(await readCutOff(['--cluster-lease-drift-bound=2'])).toEqual({ sent: 0, isAnswered: true });
});

test('a leader that stood still for longer than its lease does not answer by it', async () => {
  const group = groupOf(['--cluster-lease-drift-bound=2']);
  await group.run(async () => {
    await group.startAll();
    const old = await group.leader();
    await group.propose(old, 'a');
    await group.world.sleep(500);
    expect(await isAnswered(group, old)).toBe(true);
    // It hears nothing of the others, neither then nor when it goes on.
    group.travel = (_message, from, to) => (from === old.id || to === old.id ? undefined : 1);
    old.clock.pause();
    const next = await group.until(() => group.nodes.find((node) => node !== old && node.replica.isLeader));
    await group.propose(next, 'b');
    old.clock.resume();
    expect(old.replica.isLeader).toBe(true);
    expect(await isAnswered(group, old)).toBe(false);
  });
});

test('leaders ask a quorum while the nodes differ in the settings of leases', async () => {
  expect(await readCutOff(['--cluster-lease-drift-bound=2'], false)).toEqual({ sent: 2, isAnswered: false });
});

test('a lease ends with a suspend that only the system clock shows, and a new one follows', async () => {
  const group = groupOf(['--cluster-lease-drift-bound=2']);
  await group.run(async () => {
    await group.startAll();
    const leader = await group.leader();
    await group.propose(leader, 'a');
    await group.world.sleep(500);
    leader.clock.jumpWall(60_000);
    expect(await isAnswered(group, leader)).toBe(false);
    await group.world.sleep(500);
    expect(await isAnswered(group, leader)).toBe(true);
  });
});
