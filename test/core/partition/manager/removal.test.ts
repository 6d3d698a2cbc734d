/** Replicas that a node removes, and what is left of them when it is killed on the way. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asPartitionId, asReplicaId } from '../../../../src/lib/base/ids.js';
import { replaceFile } from '../../../../src/lib/base/ports/disk.js';
import { noMetrics } from '../../../../src/lib/base/ports/metrics.js';
import { StoreFailure } from '../../../../src/core/state-store/index.js';
import { confState } from '../../wal/support/simulated.js';
import { TestGroup } from '../support/nodes.js';
import type { TestNode } from '../support/nodes.js';
import { rounds } from '../../../support/rounds.js';

const [kept, dropped] = [asPartitionId(1), asPartitionId(2)];
const [first, second] = [asReplicaId(1), asReplicaId(2)];

/** A node alone with two partitions, both with entries and a flushed store. */
function withTwo(seed: number, body: (node: TestNode, group: TestGroup) => Promise<void>): Promise<void> {
  const group = new TestGroup(seed, 1, { partitions: 2 });
  return group.run(async () => {
    await group.startAll();
    const node = group.node(1);
    for (const id of [kept, dropped]) {
      for (let at = 0; at < 5; at += 1) await node.running.replicaOf(id).propose(Buffer.from(`${id}: ${at}`));
      await node.running.replicaOf(id).flush();
    }
    await body(node, group);
  });
}

const namesOf = (node: TestNode): Promise<string[]> => node.disk.mount().list('/data/partitions');

test('a removed replica is gone with its log, does not come back, and another one takes its place', () =>
  withTwo(1, async (node, group) => {
    await node.running.removeReplica(dropped, first);
    expect(node.running.partitionIds).toEqual([kept]);
    expect(await namesOf(node)).not.toContain('2');
    // What the options name was removed.
    await node.stop();
    await node.start();
    expect(node.running.partitionIds).toEqual([kept]);
    expect(node.running.wasRemoved({ partitionId: dropped, replicaId: first })).toBe(true);
    await expect(
      node.running.addReplica({ partitionId: dropped, replicaId: first, confState: confState(1) }),
    ).rejects.toThrow(/cannot be started again/);

    const placement = { partitionId: dropped, replicaId: second, confState: confState(2) };
    await node.running.addReplica(placement);
    await group.until(() => node.running.replicaOf(dropped).isLeader);
    await node.running.replicaOf(dropped).propose(Buffer.from('anew'));
    node.crash('power');
    await node.start();
    await group.until(() => node.running.replicaOf(dropped).isLeader);
    expect(node.running.replicaOf(dropped).replicaId).toBe(second);
    expect(node.running.replicaOf(dropped).status.commitLsn).toBeGreaterThan(0);
    // An order that comes late is for the replica that was, not for the one that is.
    await node.running.removeReplica(dropped, first);
    expect(node.running.partitionIds).toEqual([kept, dropped]);
  }));

test('a replica that could be made half-way only leaves its place to a later one', () =>
  withTwo(3, async (node, group) => {
    await node.running.removeReplica(dropped, first);
    const add = (id: number): Promise<unknown> =>
      node.running.addReplica({ partitionId: dropped, replicaId: asReplicaId(id), confState: confState(id) });
    const open = vi.spyOn(node.stores, 'open').mockRejectedValue(new StoreFailure('no space left'));
    await expect(add(2)).rejects.toThrow('no space left');
    await expect(add(2)).rejects.toThrow('no space left');
    open.mockRestore();
    await add(3);
    await group.until(() => node.running.replicaOf(dropped).isLeader);
    expect(node.running.replicaOf(dropped).replicaId).toBe(3);
  }));

test('the metrics of a removed replica were reported until the process ended', () =>
  withTwo(2, async (node) => {
    const forget = vi.spyOn(noMetrics, 'forget');
    onTestFinished(() => forget.mockRestore());
    await node.running.removeReplica(dropped, first);
    expect(forget.mock.calls).toEqual([[{ partition: '2' }]]);
  }));

test('killed at any step of a removal, the replica is whole or gone, and the others lose nothing', async () => {
  const outcomes = new Set<string>();
  for (let step = 0; step < 60; step += rounds(5, 1)) {
    await withTwo(100 + step, async (node, group) => {
      const removal = node.running.removeReplica(dropped, first).catch(() => {});
      await group.world.sleep(step / 4);
      node.crash(step % 2 === 0 ? 'process' : 'power');
      await node.start();
      await group.until(() => node.running.replicaOf(kept).isLeader);
      await group.until(() => node.running.replicaOf(kept).status.appliedLsn >= 6);
      const isThere = node.running.partitionIds.includes(dropped);
      expect(node.running.wasRemoved({ partitionId: dropped, replicaId: first })).toBe(!isThere);
      if (isThere) {
        await group.until(() => node.running.replicaOf(dropped).status.appliedLsn >= 6);
      } else {
        expect((await namesOf(node)).filter((name) => name.startsWith('2'))).toEqual([]);
      }
      outcomes.add(isThere ? 'whole' : 'gone');
      void removal;
    });
  }
  expect([...outcomes].toSorted()).toEqual(['gone', 'whole']);
});

/** As if the majority of its group had another state; that this is so is written while it is being removed, or before. */
async function diverge(node: TestNode, group: TestGroup, removedAfterMs = 100): Promise<void> {
  const replica = node.running.replicaOf(dropped);
  replica.fail(new LogboomError('STATE_DIVERGED', 'its state is not that of the majority'));
  if (removedAfterMs > 0) await group.world.sleep(removedAfterMs);
}

test.each([0, 100])(
  'what has diverged is kept for its operator, wherever its removal after %d ms is interrupted',
  async (afterMs) => {
    const outcomes = new Set<string>();
    for (let step = 0; step < 80; step += rounds(5, 1)) {
      await withTwo(300 + step, async (node, group) => {
        await diverge(node, group, afterMs);
        node.running.removeReplica(dropped, first).catch(() => {});
        await group.world.sleep(step / 4);
        node.crash(step % 2 === 0 ? 'process' : 'power');
        await node.start();
        const isThere = node.running.partitionIds.includes(dropped);
        const diverged = node.running.divergedReplicas.map(({ partitionId }) => partitionId);
        // Nobody had written down yet what it is; nor that it goes: so it goes on, and its group will say so again.
        if (isThere && diverged.length === 0 && afterMs === 0) return;
        expect(diverged).toEqual(isThere ? [dropped] : []);
        if (isThere) await node.running.removeReplica(dropped, first);
        node.crash('power');
        await node.start();
        const disk = node.disk.mount();
        expect(await disk.list('/data/diverged'), `step ${step}`).toEqual(['2']);
        expect(await disk.list('/data/diverged/2')).toEqual(['index', 'records']);
        expect((await namesOf(node)).filter((name) => name.startsWith('2'))).toEqual([]);
        // It is not the fence of whichever comes next.
        await node.running.addReplica({ partitionId: dropped, replicaId: second, confState: confState(2) });
        await group.until(() => node.running.replicaOf(dropped).isLeader);
        outcomes.add(isThere ? 'whole' : 'gone');
      });
    }
    expect([...outcomes].toSorted()).toEqual(['gone', 'whole']);
  },
);

test('a second diverged state is kept beside the first, and both are listed after a restart', () =>
  withTwo(4, async (node, group) => {
    await diverge(node, group);
    expect(node.running.listDivergedStates()).toEqual([{ partition: dropped, name: '' }]);
    await node.running.removeReplica(dropped, first);
    await node.running.addReplica({ partitionId: dropped, replicaId: second, confState: confState(2) });
    await diverge(node, group);
    await node.running.removeReplica(dropped, second);
    node.crash('power');
    await node.start();
    const names = (): string[] => node.running.listDivergedStates().map(({ name }) => name);
    await node.running.divergedStates.delete('../partitions');
    expect(await node.disk.mount().exists('/data/partitions')).toBe(true);
    expect(names()).toEqual(['2', '2-2']);
    await node.running.divergedStates.delete('2');
    expect(names()).toEqual(['2-2']);
    await node.disk.mount().removeTree('/data/diverged/2-2');
    await group.until(() => names().length === 0);
  }));

test('a node starts although it cannot set a diverged state aside yet, and marks one that lacks its log', () =>
  withTwo(5, async (node, group) => {
    await diverge(node, group);
    const full = new LogboomError('DISK_FULL', 'no space');
    const failures: Error[] = [full, full];
    const onLoad = (): void => {
      const failure = failures.shift();
      if (failure !== undefined) throw failure;
    };
    Object.assign(node.options, { prepareMachine: (machine: object) => Object.assign(machine, { onLoad }) });
    await expect(node.running.removeReplica(dropped, first)).rejects.toBe(full);
    node.crash('process');
    await node.start();
    expect(node.running.divergedReplicas).toHaveLength(1);
    failures.push(new Error('the state is damaged'));
    await node.running.removeReplica(dropped, first);
    expect(await node.disk.mount().list('/data/diverged/2')).toEqual(['incomplete', 'index', 'records']);
  }));

test('the state of a replica that is sound is not kept', () =>
  withTwo(2, async (node) => {
    await node.running.removeReplica(dropped, first);
    expect(await node.disk.mount().exists('/data/diverged')).toBe(false);
  }));

for (const file of ['fenced.json', 'removed.json']) {
  test(`${file}, damaged anywhere, is refused and not taken for an empty one`, () =>
    withTwo(3, async (node, group) => {
      await diverge(node, group);
      if (file === 'removed.json') await node.running.removeReplica(dropped, first);
      const path = `/data/partitions/${file}`;
      await node.stop();
      const whole = await node.disk.mount().readFile(path);
      const attempts = [...whole.keys()].map((at) => {
        const damaged = Buffer.from(whole);
        damaged[at] = whole[at]! ^ 1;
        return damaged;
      });
      for (const damaged of [Buffer.alloc(0), ...attempts]) {
        await replaceFile(node.disk.mount(), path, damaged);
        const outcome = await node.start().then(
          () => node.stop(),
          (error: unknown) => error,
        );
        // White space and the name of the checksum are all that may change without a difference.
        if (outcome === undefined) expect(JSON.parse(String(damaged))).toMatchObject(rowsOf(whole));
        else
          expect(outcome).toMatchObject({ reason: 'DATA_CORRUPT', message: expect.stringContaining(path) as string });
      }
    }));
}

/** Without the checksum. */
function rowsOf(file: Uint8Array): object {
  const { crc32: _, ...rows } = JSON.parse(Buffer.from(file).toString()) as Record<string, unknown>;
  return rows;
}
