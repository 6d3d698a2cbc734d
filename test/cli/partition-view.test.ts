import { describe, expect, test } from 'vitest';
import type { PartitionInfo, ReplicaInfo } from '../../src/client/index.js';
import { partitionTable } from '../../src/cli/output/partition-view.js';
import { progressLine } from '../../src/cli/output/progress.js';

const replica = (nodeId: number, more: Partial<ReplicaInfo> = {}): ReplicaInfo =>
  ({
    replicaId: nodeId,
    nodeId,
    role: nodeId === 1 ? 'leader' : 'follower',
    term: 2,
    trimPoint: 5,
    groupTrimPoint: 5,
    persistedLsn: 7,
    appliedLsn: 8,
    commitLsn: 9,
    durableLsn: 9,
    storeBytes: 0,
    dirtyBytes: 0,
    trimHeldBecause: '',
    snapshotFailure: '',
    fault: '',
    ...more,
  }) as ReplicaInfo;
const partition = (id: number, ...replicas: ReplicaInfo[]): PartitionInfo => ({
  id,
  replicas,
  slotCount: 1,
  streamCount: 0,
});
const columns = (table: string): string[] => (table.split('\n')[0] ?? '').split(/ {2,}/);

describe('a table of partitions', () => {
  test('has no column for what there is not', () => {
    expect(columns(partitionTable([partition(1, replica(1))]))).not.toContain('ARCHIVED');
    expect(columns(partitionTable([partition(1, replica(1, { archivedLsn: 0 }))]))).not.toContain('ARCHIVED');
  });

  test('shows the archived LSN, and the trim point of the group where a replica has not followed it', () => {
    const behind = replica(2, { trimPoint: 3, archivedLsn: 5 });
    const table = partitionTable([
      partition(1, replica(1, { archivedLsn: 5 }), behind, replica(3, { role: 'unreachable' })),
    ]);
    expect(columns(table).slice(4, 9)).toEqual(['TERM', 'TRIM', 'GROUP TRIM', 'ARCHIVED', 'PERSISTED']);
    const rows = table.trim().split('\n').slice(1);
    expect(rows.map((row) => row.trim().split(/ +/).slice(4, 10))).toEqual([
      ['2', '5', '5', '5', '7', '8'],
      ['2', '3', '5', '5', '7', '8'],
      ['-', '-', '-', '-', '-', '-'],
    ]);
  });

  test('shows who leads, who has no vote, who is behind, and which partition is the metadata', () => {
    const table = partitionTable([
      partition(0, replica(1, { appliedLsn: 9 }), replica(2, { learner: true, appliedLsn: 4 })),
      partition(1, replica(2, { appliedLsn: 4 }), replica(3, { role: 'unreachable', learner: true })),
    ]);
    const [header = '', ...rows] = table.trimEnd().split('\n');
    const [role, lag] = [header.indexOf('ROLE'), header.indexOf('LAG')];
    const shown = rows.map((row) => [
      row.slice(role).split(' ')[0],
      row.slice(lag, lag + 3).trim(),
      row.split(' ').at(-1),
    ]);
    expect(shown).toEqual([
      ['leader', '0', 'metadata'],
      ['learner', '5', 'metadata'],
      // Nobody leads whom it could be compared with.
      ['follower', '-', '0'],
      ['unreachable', '-', '0'],
    ]);
  });
});

test('the rate of a snapshot that was joined counts from there', () => {
  const state = { bytes: 3 << 20, bytesBefore: 2 << 20, totalBytes: 4 << 20 };
  expect(progressLine(state, 1000, 120)).toBe('[##################------]  75 %  3.0 MiB  1.0 MiB/s  1.00 s left');
});
