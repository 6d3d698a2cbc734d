/** What keeps the log of a cluster from being trimmed, and only a person can change, is said in the log of the leader's node. */
import { describe, expect, it } from 'vitest';
import { asLsn, asPartitionId, asReplicaId } from '../../../../src/lib/base/ids.js';
import type { Clock } from '../../../../src/lib/base/ports/clock.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { trimHolds } from '../../../../src/core/partition/common/trim-holds.js';
import { TrimWarnings, type TrimmedReplica } from '../../../../src/core/partition/manager/trim-warnings.js';
import { archived, three } from '../support/archived-groups.js';
import { sharedObjects, singleNode, type TestGroup } from '../support/nodes.js';

const said = (group: TestGroup): string[][] =>
  group.nodes.map(({ complaints }) =>
    complaints.filter((line) => line.startsWith('Raft log trimming is blocked; the WAL grows')),
  );

describe('the log of a node', () => {
  it('says once that there is no repository, and what to set, where the node leads', () =>
    three(7, archived(undefined), async (group, leader) => {
      await group.world.sleep(200_000);
      const lines = said(group);
      expect(lines.flat()).toHaveLength(1);
      expect(lines[leader.id - 1]).toEqual([expect.stringContaining('set snapshots.repository on every node')]);
    }));

  it('says that a node has not proved that it sees the repository', () => {
    const objects = sharedObjects();
    return three(7, archived(objects), async (group, leader) => {
      const other = group.nodes.find((node) => node !== leader)!;
      await other.stop();
      other.recordedRepository = '';
      other.options = archived(undefined);
      await other.start();
      await group.propose(await group.leader(), 'x');
      await (await group.leader()).replica.snapshot();
      await group.world.sleep(200_000);
      expect(said(group).flat()).toEqual([expect.stringContaining(`replica ${other.id}: the node has not proved`)]);
    });
  });

  it('says nothing where a node alone trims to what is persisted, or where nothing is archived yet', async () => {
    await singleNode(1, { nodesKnown: () => 1 }, async (_node, group) => {
      await group.world.sleep(200_000);
      expect(said(group).flat()).toEqual([]);
    });
    await three(7, archived(sharedObjects()), async (group) => {
      await group.world.sleep(200_000);
      expect(said(group).flat()).toEqual([]);
    });
  });
});

it('is said hourly for all partitions together, and anew when it comes back', () => {
  let nowMs = 0;
  const lines: { atMs: number; fields: unknown }[] = [];
  const warnings = new TrimWarnings({ monotonicMs: () => nowMs } as Clock, {
    ...noLogger,
    warn: (_message: string, fields?: object) => void lines.push({ atMs: nowMs, fields }),
  });
  const reason = 'no snapshot repository is configured: set snapshots.repository on every node';
  let hold = trimHolds.noRepository;
  const replicas = [1, 2, 3].map((id): TrimmedReplica => ({
    partitionId: asPartitionId(id),
    isLeader: id !== 2,
    get status() {
      return { trimHolds: [hold] };
    },
  }));
  const minuteMs = 60_000;
  const until = (endMs: number): void => {
    for (; nowMs < endMs; nowMs += 1000) warnings.check(replicas);
  };
  until(130 * minuteMs);
  expect(lines.map(({ atMs }) => atMs / minuteMs)).toEqual([1, 61, 121]);
  expect(lines[0]!.fields).toEqual({ reason, partitions: '1, 3' });
  hold = trimHolds.delay(5, asLsn(5));
  until(135 * minuteMs);
  expect(lines).toHaveLength(3);
  hold = trimHolds.noRepository;
  until(140 * minuteMs);
  expect(lines.map(({ atMs }) => atMs / minuteMs).slice(3)).toEqual([136]);
});

it('is not said of a proof that is missing for moments, as after each snapshot and while a node is replaced', () => {
  let nowMs = 0;
  let lines = 0;
  const warnings = new TrimWarnings({ monotonicMs: () => nowMs } as Clock, { ...noLogger, warn: () => void lines++ });
  const checkFor = (seconds: number, isHeld: (second: number) => boolean): void => {
    for (let second = 0; second < seconds; second++, nowMs += 1000) {
      const holds = isHeld(second) ? [trimHolds.repositoryNotProved([asReplicaId(2)])] : [];
      warnings.check([{ partitionId: asPartitionId(1), isLeader: true, status: { trimHolds: holds } }]);
    }
  };
  checkFor(600, (second) => second % 60 < 10);
  expect(lines).toBe(0);
  checkFor(61, () => true);
  expect(lines).toBe(1);
});
