/** Groups that nobody uses go by themselves. */
import { expect, test } from 'vitest';
import type { Environment } from '../../../src/lib/base/ports/environment.js';
import type { Coordination } from '../../../src/services/groups/coordination.js';
import { Expiry } from '../../../src/services/groups/expiry.js';
import { GroupDraft, type GroupTable } from '../../../src/services/groups/table/draft.js';
import { exportGroupOf, GroupEntries, groupKeyOf } from '../../../src/services/groups/table/group-entries.js';
import { groupLimits } from '../../../src/services/groups/table/limits.js';
import { startTestNode } from '../../support/test-node.js';
import { callsOf, commitAlone, TestMember, type Call } from './support.js';

const namesOf = async (call: Call): Promise<string[]> => (await call('ListGroups', {})).groups.map(({ name }) => name);

test('a group goes with its last member, unless it has a checkpoint or a hold', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 't' });
  await commitAlone(call, 'committed', {});
  const members = ['held', 'joined', 'left'].map(
    (group) => new TestMember(call, 'a', { group, topics: ['missing'], sessionTimeoutMs: 600_000 }),
  );
  for (const member of members) await member.beat();
  await call('UpdateGroup', { group: 'held', hold: { topic: 't', bytes: 1 } });
  for (const index of [0, 2]) await members[index]?.leave();
  await expect.poll(() => namesOf(call)).toEqual(['committed', 'held', 'joined']);
});

test('with groups.expiryMs a group that repeats its commit stays, and an unused one goes', async () => {
  const { node } = await startTestNode({ flags: ['--groups-expiry-ms=1s'] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 't' });
  await commitAlone(call, 'unused', {});
  const afterCommit = (): Promise<string[]> => commitAlone(call, 'used', {}).then(() => namesOf(call));
  await expect.poll(afterCommit).toEqual(['used']);
});

const hourMs = 3_600_000;

/** A table in memory, and clocks that the test moves. */
class Rig {
  readonly entries = new GroupEntries();
  readonly withMembers = new Set<string>();
  readonly expiry: Expiry;
  level = 3;
  epoch = 1;
  wallMs = 0;
  isClockTrusted = true;
  changes = 0;
  #monotonicMs = 0;
  readonly #coordination = { coordinator: {}, hasMembers: (name: string) => this.withMembers.has(name) };

  constructor(expiryMs: number, groups: readonly string[]) {
    for (const group of groups) this.entries.set(groupKeyOf('checkpoint', 't', group), { seq: 0, epoch: 1, timeMs: 0 });
    const clock = {
      wallMs: () => this.wallMs,
      monotonicMs: () => this.#monotonicMs,
      isTrusted: () => this.isClockTrusted,
    };
    this.expiry = new Expiry({
      environment: { clock, logger: { info: () => {} } } as unknown as Environment,
      coordination: this.#coordination as unknown as Coordination,
      table: { readApplied: () => Promise.resolve({ epoch: this.epoch, entries: this.entries }) } as GroupTable,
      featureLevel: () => this.level,
      expiryMs,
    });
    this.failOver();
  }

  failOver(): void {
    const change = <Result>(name: string, _signal: unknown, plan: (draft: GroupDraft) => Result): Promise<Result> => {
      const draft = new GroupDraft(
        { epoch: this.epoch, revision: 0, entries: this.entries },
        name,
        this.wallMs,
        2 ** 20,
        6,
      );
      const result = plan(draft);
      for (const [key, value] of draft.edits) {
        if (value === undefined) this.entries.delete(key);
        else this.entries.set(key, value);
      }
      this.changes += 1;
      return Promise.resolve(result);
    };
    this.#coordination.coordinator = { change };
  }

  /** With a sweep in every minute. Answers the groups that are left. */
  async pass(hours: number, eachMinute = (): void => {}): Promise<string[]> {
    for (let minute = 0; minute < hours * 60; minute += 1) {
      this.wallMs += 60_000;
      this.#monotonicMs += 60_000;
      eachMinute();
      await this.expiry.sweep();
    }
    return this.entries.groupNames();
  }
}

test('one sweep removes as many empty groups as there can be, and keeps their highest generation', async () => {
  const rig = new Rig(0, ['kept']);
  for (let generation = 1; generation < groupLimits.groups; generation += 1)
    rig.entries.set(groupKeyOf('generation', 'external', `viewer-${generation}`), { generation, tableEpoch: 1 });
  await rig.expiry.sweep();
  expect(rig.entries.groupNames()).toEqual(['kept']);
  expect(rig.entries.group('').generation.get('external')?.generation).toBe(groupLimits.groups - 1);
  expect(await rig.pass(24)).toEqual(['kept']);
});

test('the time since the last use counts across coordinators, and is seldom written', async () => {
  const rig = new Rig(10 * hourMs, ['idle', 'member', 'commits', exportGroupOf('archive')]);
  rig.withMembers.add('member');
  expect(await rig.pass(20, () => rig.expiry.noteUse('commits'))).toEqual(['member', 'commits']);
  expect(rig.changes).toBeLessThan(50);
  rig.withMembers.clear();
  for (let hour = 0; hour < 10; hour += 1) {
    rig.failOver();
    expect(await rig.pass(1)).toEqual(['member', 'commits']);
  }
  expect(await rig.pass(1.1)).toEqual([]);
  expect([...rig.entries.keys()]).toEqual([groupKeyOf('checkpoint', 't', exportGroupOf('archive'))]);
});

test('consumers have time to return after an outage, and a clock that jumps expires none that was just used', async () => {
  const rig = new Rig(10 * hourMs, ['returns', 'gone']);
  await rig.pass(1);
  rig.wallMs += 100 * hourMs;
  rig.failOver();
  expect(await rig.pass(0.1)).toEqual(['returns', 'gone']);
  rig.expiry.noteUse('returns');
  expect(await rig.pass(1)).toEqual(['returns']);
  rig.wallMs += 100 * hourMs;
  expect(await rig.pass(1)).toEqual(['returns']);
});

test('no group expires while the clock is not trusted', async () => {
  const rig = new Rig(hourMs, ['idle']);
  await rig.pass(0.1);
  rig.isClockTrusted = false;
  expect(await rig.pass(3)).toEqual(['idle']);
  rig.isClockTrusted = true;
  expect(await rig.pass(0.1)).toEqual([]);
});

test('the age of a snapshot does not count against the groups that are restored from it', async () => {
  const rig = new Rig(10 * hourMs, ['nightly']);
  await rig.pass(1);
  rig.wallMs += 100 * hourMs;
  rig.epoch += 1;
  rig.failOver();
  expect(await rig.pass(10)).toEqual(['nightly']);
  expect(await rig.pass(1.1)).toEqual([]);
});

test('a new coordinator keeps the subscription of a member that waits for its topic', async () => {
  const rig = new Rig(0, []);
  for (const group of ['returns', 'leaves', 'gone']) rig.entries.set(groupKeyOf('subscribed', 'missing', group), 0);
  rig.expiry.noteUse('leaves');
  expect(await rig.pass(0.1)).toEqual(['returns', 'gone']);
  rig.withMembers.add('returns');
  expect(await rig.pass(0.1)).toEqual(['returns']);
});

test('below feature level 3 nothing is written that an earlier release could not read', async () => {
  const rig = new Rig(hourMs, ['idle']);
  rig.level = 2;
  expect([await rig.pass(3), rig.changes]).toEqual([['idle'], 0]);
});
