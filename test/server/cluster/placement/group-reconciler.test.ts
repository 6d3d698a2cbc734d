import { afterEach, expect, test } from 'vitest';
import { LogboomError } from '../../../../src/lib/base/errors.js';
import { asLsn, asNodeId, asPartitionId, asReplicaId, asTerm } from '../../../../src/lib/base/ids.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { GroupReconciler } from '../../../../src/server/cluster/placement/group-reconciler.js';
import { ManualClock } from '../../../support/manual-clock.js';
import type { PartitionView, ReplicaView } from '../../../../src/core/metadata/index.js';
import type { Lsn, ReplicaId } from '../../../../src/lib/base/ids.js';
import type { ConfChange, ConfState, RaftStatus } from '../../../../src/core/raft/types.js';
import type { NodeReplica } from '../../../../src/server/cluster/common/replicas.js';

const partitionId = asPartitionId(1);
const ids = [1, 2, 3].map(asReplicaId);

function confOf(voters: readonly number[]): ConfState {
  return {
    voters: voters.map(asReplicaId),
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  };
}

/** The part of a leading replica that the reconciler looks at; counts the looks that cost something. */
class Leading {
  readonly partitionId = partitionId;
  readonly isLeader = true;
  readonly highestReplicaId = asReplicaId(3);
  readonly changes: ConfChange[] = [];
  /** Replicas whose disks take nothing; they answer all the same. */
  readonly full = new Set<ReplicaId>();
  /** Who was asked to lead; nobody takes over. */
  readonly asked: ReplicaId[] = [];
  term = asTerm(1);
  confState = confOf([1, 2, 3]);
  lastLsn = asLsn(5);
  looks = 0;
  rounds = 0;

  /** This object stands for the replica's components too. */
  readonly group = this;
  readonly leadership = this;
  readonly proposals = this;

  get raftStatus(): Omit<RaftStatus, 'role' | 'leader' | 'vote' | 'applied' | 'durableLsn' | 'transferee'> {
    this.looks += 1;
    const progress = ids.map((replica) => ({
      replica,
      state: 'replicate' as const,
      match: this.full.has(replica) ? asLsn(5) : this.lastLsn,
      next: asLsn(6),
      learner: false,
      paused: false,
      recentActive: true,
      pendingSnapshot: asLsn(0),
      inflightMessages: 0,
      inflightBytes: 0,
      inflightFull: false,
    }));
    const { term, confState, lastLsn } = this;
    return { id: asReplicaId(1), term, confState, confChangePending: false, commit: lastLsn, lastLsn, progress };
  }

  proposeConfChange(change: ConfChange): Lsn {
    this.changes.push(change);
    this.lastLsn = asLsn(this.lastLsn + 1);
    return this.lastLsn;
  }

  handOver(to: ReplicaId): Promise<void> {
    this.asked.push(to);
    return Promise.reject(new LogboomError('TRANSFER_FAILED', 'it does not take over'));
  }
}

function desiredOf(states: readonly ReplicaView['state'][]): PartitionView {
  const replicas = ids.map((replicaId, index): ReplicaView => {
    const state = states[index] ?? 'settled';
    return { replicaId, nodeId: asNodeId(index + 1), role: 'voter', state };
  });
  return { id: partitionId, replicas, initialVoters: ids, nextReplicaId: 4, lastRequestId: 0, version: 1 };
}

let reconciler: GroupReconciler | undefined;
afterEach(() => reconciler?.stop());

function run(replica: Leading, desired: () => PartitionView): ManualClock {
  const clock = new ManualClock();
  reconciler = new GroupReconciler({
    environment: { clock, logger: noLogger },
    electionTimeoutMs: 1000,
    replicas: {
      get all() {
        replica.rounds += 1;
        return [replica as unknown as NodeReplica];
      },
    },
    view: { partition: desired },
    proposals: { report: () => Promise.resolve() },
  });
  reconciler.run();
  return clock;
}

test('a group that is as it is to be is looked at once, until its table, its configuration or the term has changed', async () => {
  const replica = new Leading();
  let desired = desiredOf([]);
  const clock = run(replica, () => desired);
  for (let look = 0; look < 10; look += 1) await clock.advance(100);
  expect(replica.looks).toBe(1);
  // At rest it is asked twice a second whether anything has changed.
  expect(replica.rounds).toBe(3);
  replica.term = asTerm(3);
  await clock.advance(500);
  expect(replica.looks).toBe(2);
  replica.confState = confOf([1, 2, 3]);
  await clock.advance(500);
  expect(replica.looks).toBe(3);
  desired = desiredOf(['settled', 'settled', 'leaving']);
  await clock.advance(500);
  await clock.advance(100);
  expect(replica.changes.map(({ steps }) => steps)).toEqual([[], [{ type: 'remove', replica: 3 }]]);
});

test('a voter stays while another one that is to stay cannot store, also in a group at rest', async () => {
  const replica = new Leading();
  const [, second] = ids;
  replica.full.add(second!);
  const desired = desiredOf(['settled', 'settled', 'leaving']);
  const clock = run(replica, () => desired);
  const removals = (): number => replica.changes.filter(({ steps }) => steps.length > 0).length;
  for (let look = 0; look < 50; look += 1) await clock.advance(100);
  expect(removals()).toBe(0);
  expect(reconciler?.waitReason(partitionId)).toBe('quorum-at-risk: replica 3');
  replica.full.clear();
  await clock.advance(100);
  expect(removals()).toBe(1);
});

test('a leader that is to go asks another replica when the first does not take over, and none of them again at once', async () => {
  const replica = new Leading();
  const desired = desiredOf(['leaving', 'settled', 'settled']);
  const clock = run(replica, () => desired);
  for (let look = 0; look < 48; look += 1) await clock.advance(100);
  expect(replica.asked).toEqual([2, 3]);
  for (let look = 0; look < 10; look += 1) await clock.advance(100);
  expect(replica.asked).toEqual([2, 3, 2]);
});

test('a group that something is to be done for is looked at every time', async () => {
  const replica = new Leading();
  const desired = desiredOf(['settled', 'settled', 'leaving']);
  const clock = run(replica, () => desired);
  for (let look = 0; look < 4; look += 1) await clock.advance(100);
  expect(replica.looks).toBe(5);
  expect(replica.changes).toHaveLength(5);
});

test('a group whose replica is still to be reported is looked at every time', async () => {
  const replica = new Leading();
  const desired = desiredOf(['settled', 'settled', 'joining']);
  const clock = run(replica, () => desired);
  for (let look = 0; look < 4; look += 1) await clock.advance(100);
  expect(replica.looks).toBe(5);
});
