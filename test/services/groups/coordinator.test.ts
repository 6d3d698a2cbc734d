/** What bounds the memory and the work of a coordinator, over a table in memory and shards that answer at once. */
import { expect, onTestFinished, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import type { Environment } from '../../../src/lib/base/ports/environment.js';
import { NativeCoordinator, type MemberHeartbeat } from '../../../src/services/groups/members/coordinator.js';
import type { ShardProbe } from '../../../src/services/groups/shards/shard-probe.js';
import type { GroupsState, GroupTable } from '../../../src/services/groups/table/draft.js';
import { GroupEntries, groupKeyOf } from '../../../src/services/groups/table/group-entries.js';
import { groupLimits } from '../../../src/services/groups/table/limits.js';
import type { AssignedShard } from '../../../src/lib/proto/generated/logboom/v1/groups.js';

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function memoryTable(entries: GroupEntries): GroupTable {
  let state: GroupsState = { epoch: 1, revision: 0, entries };
  const read = (): Promise<GroupsState> => Promise.resolve(state);
  const change: GroupTable['change'] = async (_signal, plan) => {
    await settled();
    const { edits, result } = plan(state);
    for (const [key, value] of edits) {
      if (value === undefined) state.entries.delete(key);
      else state.entries.set(key, value);
    }
    state = { ...state, revision: state.revision + edits.size };
    return result;
  };
  return { read, readApplied: read, change, changeBytesMax: 1 << 20 } as GroupTable;
}

/** Every topic exists, with one shard. Time stands still. */
class Rig {
  readonly asked: string[] = [];
  readonly coordinator: NativeCoordinator;

  constructor(entries = new GroupEntries()) {
    const ask: ShardProbe['ask'] = (questions) => {
      for (const { stream } of questions) this.asked.push(stream);
      return Promise.resolve(questions.map(() => ({ epoch: 1, forks: [], firstSeq: 0, endSeq: 0, shardCount: 1 })));
    };
    const environment = {
      clock: { monotonicMs: () => 0, wallMs: () => 0, setTimer: () => ({ cancel: () => {} }) },
      metrics: { counter: () => ({}) },
    } as unknown as Environment;
    const probe = { ask, partitionOf: () => 1 } as unknown as ShardProbe;
    this.coordinator = new NativeCoordinator({
      environment,
      table: memoryTable(entries),
      probe,
      cluster: { featureLevel: () => 6 },
      stopIfBroken: () => {},
      hasFollowed: () => true,
    });
    onTestFinished(() => this.coordinator.end(new LogboomError('NOT_LEADER', 'the test is over', { retryAfterMs: 1 })));
  }

  async beat(
    group: string,
    topics: readonly string[],
    owned: MemberHeartbeat['owned'] = [],
    id = 'a',
  ): Promise<AssignedShard[]> {
    const heartbeat = { id, clientId: '', topics, isFromNewest: false, timeoutMs: 10_000, owned, waitMs: 0 };
    const { signal } = this.coordinator;
    return (await this.coordinator.heartbeat(group, heartbeat, await this.coordinator.read(signal), signal)).shards;
  }
}

test('of the leases that a heartbeat names, only those that the member has are kept', async () => {
  const rig = new Rig();
  const [own] = await rig.beat('g', ['t']);
  const invented = Array.from({ length: 100 }, (_, index) => ({ topic: `x${index}`, shard: 0, generation: 1 }));
  await rig.beat('g', ['t'], [own!.lease!, ...invented]);
  expect([...rig.coordinator.member('g', 'a')!.held.keys()]).toEqual(['t']);
});

test('a tick looks at 2,000 topics at most, and the next one at the others', async () => {
  const rig = new Rig();
  const topicsOf = (group: number): string[] => Array.from({ length: 100 }, (_, index) => `t${group}-${index}`);
  for (let group = 0; group < 25; group++) await rig.beat(`g${group}`, topicsOf(group));
  const askedInTick = async (): Promise<string[]> => {
    rig.asked.length = 0;
    await rig.coordinator.tick();
    await settled();
    return [...rig.asked];
  };
  const [first, second, third] = [await askedInTick(), await askedInTick(), await askedInTick()];
  expect([first.length, new Set([...first, ...second]).size, third.length]).toEqual([2000, 2500, 2000]);
});

test.each([
  { limit: 'groups', kind: 'subscribed', groups: groupLimits.groups, isOneGroup: false },
  { limit: 'subscriptions', kind: 'subscribed', groups: 1000, isOneGroup: false },
  { limit: 'checkpoints', kind: 'checkpoint', groups: 1000, isOneGroup: false },
  { limit: 'topicsOfGroup', kind: 'subscribed', groups: 1, isOneGroup: true },
] as const)(
  'members that join at once do not exceed the limit of $limit',
  async ({ limit, kind, groups, isOneGroup }) => {
    const entries = new GroupEntries();
    const value = kind === 'subscribed' ? 1 : { seq: 0, epoch: 1, timeMs: 0 };
    const room = 2;
    for (let index = 0; index < groupLimits[limit] - room; index++)
      entries.set(groupKeyOf(kind, `t${index}`, `g${index % groups}`), value);
    const rig = new Rig(entries);
    const joins = [...'abcde'].map((id) =>
      rig.beat(isOneGroup ? 'g0' : id, [id], [], id).then(
        (shards) => shards.length,
        (error: LogboomError) => error.facts['limit'],
      ),
    );
    expect(await Promise.all(joins)).toEqual([1, 1, limit, limit, limit]);
    expect(entries.counts[kind]).toBe(groupLimits[limit]);
  },
);
