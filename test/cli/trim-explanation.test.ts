import { describe, expect, test } from 'vitest';
import { asLsn, asReplicaId } from '../../src/lib/base/ids.js';
import { explainTrim } from '../../src/server/api/diagnosis/trim-explanation.js';
import { explainHolds } from '../../src/server/api/diagnosis/trim-advice.js';
import type { PartitionInfo, ReplicaInfo } from '../../src/client/index.js';
import { nothingArchived } from '../../src/core/partition/common/archive-state.js';
import { holdsText, trimHolds, type TrimHold } from '../../src/core/partition/common/trim-holds.js';
import { decideTrim, proposeTrim } from '../../src/core/partition/archive/trim.js';
import type { TrimFacts, TrimProposalFacts } from '../../src/core/partition/archive/trim.js';

const archive = { archivedLsn: asLsn(100), manifest: 'm', trimPoint: asLsn(50) };
const facts: TrimFacts = {
  mode: 'archived',
  trimPoint: asLsn(10),
  persistedLsn: asLsn(100),
  archive,
  nodesKnown: 3,
  hasRepository: true,
  leaderHolds: [],
};
const proposal: TrimProposalFacts = {
  archive,
  archived: [{ lsn: asLsn(100), forMs: 1000 }],
  marginEntries: 0,
  delayMs: 0,
  unverified: [],
  bootstrapping: [],
};
const decided = (over: Partial<TrimFacts>): readonly TrimHold[] => decideTrim({ ...facts, ...over }).holds;
const proposed = (over: Partial<TrimProposalFacts>): readonly TrimHold[] => proposeTrim({ ...proposal, ...over }).holds;
const explainHeld = (holds: readonly TrimHold[]): ReturnType<typeof explainHolds> =>
  explainHolds(holds, holdsText(holds));
const [one, two] = [asReplicaId(1), asReplicaId(2)];

describe('what a server says holds trimming is understood', () => {
  test.each([
    ['NO_REPOSITORY', decided({ hasRepository: false })],
    ['NO_SNAPSHOT', decided({ archive: nothingArchived })],
    ['REPLICA_BEHIND', decided({ persistedLsn: asLsn(20) })],
    ['MODE_NONE', decided({ mode: 'none' })],
    ['SECOND_NODE', decided({ mode: 'persisted' })],
    ['MARGIN', proposed({ marginEntries: 1000 })],
    ['REPOSITORY_NOT_PROVED', proposed({ unverified: [one] })],
    ['REPOSITORY_NOT_PROVED', proposed({ unverified: [one, two] })],
    ['BOOTSTRAP', proposed({ bootstrapping: [{ replica: one, forMs: 5, holdMs: 60_000 }] })],
    ['DELAY', proposed({ delayMs: 5000 })],
    ['SNAPSHOT_UNDER_WAY', [trimHolds.snapshotUnderWay]],
    ['SNAPSHOT_FAILED', [trimHolds.snapshotFailed('no space; and more')]],
    ['SNAPSHOT_NOT_READABLE', [trimHolds.snapshotNotReadable('x of the snapshot repository: gone')]],
    ['NOT_COMMITTED', [trimHolds.notCommitted('too many proposals are waiting')]],
    ['REPOSITORY_PROBLEM', [trimHolds.repositoryProblem('any words')]],
  ] as const)('%s (case %#)', (kind, holds) => {
    expect(explainHeld(holds)).toMatchObject([
      { kind, reason: holdsText(holds), action: expect.stringMatching(/\w/) as string },
    ]);
  });

  test('a node alone without a repository lacks that, whatever its trim.mode', () => {
    const [held] = explainHeld(decided({ mode: 'persisted' }));
    expect(held?.action).toMatch(/Set snapshots\.repository on every node/);
    expect(held?.action).not.toMatch(/set trim\.mode/i);
  });

  test('several reasons are told apart, a mark within one is not', () => {
    const behind = decided({
      persistedLsn: asLsn(20),
      leaderHolds: [trimHolds.snapshotFailed('a; b'), trimHolds.repositoryNotProved([one])],
    });
    expect(explainHeld(behind).map(({ kind, reason }) => [kind, reason.slice(-10)])).toEqual([
      ['REPLICA_BEHIND', 'm point 50'],
      ['SNAPSHOT_FAILED', 'iled: a; b'],
      ['REPOSITORY_NOT_PROVED', 'repository'],
    ]);
    expect(explainHeld([])).toEqual([]);
  });

  test('a code of a later release is passed on, and words of the first release are shown as they are', () => {
    expect(explainHolds([{ code: 'LATER', message: 'new words', details: {} }], 'new words')).toEqual([
      { kind: 'LATER', reason: 'new words', action: '', details: {} },
    ]);
    expect(explainHolds([], 'trim.mode is none')).toMatchObject([{ kind: 'OTHER', reason: 'trim.mode is none' }]);
  });
});

describe('where the log of a partition begins', () => {
  const replica = (nodeId: number, more: Partial<ReplicaInfo> = {}): ReplicaInfo =>
    ({
      replicaId: nodeId,
      nodeId,
      role: nodeId === 1 ? 'leader' : 'follower',
      term: 3,
      commitLsn: 120,
      persistedLsn: 110,
      trimPoint: 100,
      groupTrimPoint: 100,
      archivedLsn: 100,
      trimMode: 'archived',
      trimHeldBecause: '',
      trimHolds: [],
      fault: '',
      ...more,
    }) as ReplicaInfo;
  const explain = (...replicas: ReplicaInfo[]): ReturnType<typeof explainTrim> => {
    const partition: PartitionInfo = { id: 7, replicas, slotCount: 1, streamCount: 0 };
    return explainTrim(partition);
  };

  test('nothing holds it', () => {
    expect(explain(replica(1), replica(2), replica(3))).toEqual({
      partition: 7,
      leaderNode: 1,
      mode: 'archived',
      trimPoint: 100,
      archivedLsn: 100,
      commitLsn: 120,
      held: [],
      behind: [],
    });
  });

  test('single replicas keep more than the group needs, each for its own reason', () => {
    const { behind, held } = explain(
      replica(1, { trimPoint: 90, persistedLsn: 95, trimHolds: decided({ persistedLsn: asLsn(20) }) }),
      replica(2, {
        trimPoint: 10,
        bootstrap: {
          fromReplica: 0,
          preparing: false,
          waiting: false,
          neededLsn: 100,
          progress: undefined,
          problem: '',
          problemCode: '',
        },
      }),
      replica(3, { role: 'unreachable', trimPoint: 0 }),
    );
    expect(held).toEqual([]);
    expect(behind.map(({ node, why }) => `${node}: ${why}`)).toEqual([
      "1: it trims by itself after its store's next flush; the last one reached LSN 95",
      '2: it is fetching a snapshot, which replaces its old log',
      '3: it does not answer, and keeps its log until it is back',
    ]);
  });

  test('without a leader nobody trims; a node alone trims its own log', () => {
    expect(explain(replica(2)).held[0]?.reason).toMatch(/no leader/);
    expect(explain(replica(1, { trimMode: 'persisted', groupTrimPoint: 0 }))).toMatchObject({
      trimPoint: 100,
      held: [],
    });
  });
});
