import { expect, test } from 'vitest';
import { ClusterChecker, type ClusterEvents } from '../../../cluster-sim/checkers/cluster-checker.js';
import { Verdict } from '../../../cluster-sim/checkers/verdict.js';
import type { ReplicaStart } from '../../../src/core/partition/index.js';
import { EntryKind, type RaftOutput } from '../../../src/core/raft/types.js';

const confState = { voters: [1, 2, 3], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
const emptyStart = {
  log: { firstLsn: 1, lastLsn: 0, termAt: () => 0 },
  hardState: { term: 0, vote: 0, commit: 0 },
  confState,
  durableLsn: 0,
  appliedLsn: 0,
  persistedLsn: 0,
  stateHash: { high: 0, low: 0 },
};
const events = new Proxy({} as ClusterEvents, { get: () => () => {} });

/** Three replicas of partition 1, as far as their logs go. */
function group() {
  const verdict = new Verdict(
    () => 0,
    () => {},
  );
  const checker = new ClusterChecker(verdict, events, { nodesKnown: () => 3, isPlaced: false });
  const observers = [1, 2, 3].map((replicaId) =>
    checker.observe(replicaId, { ...emptyStart, partitionId: 1, replicaId } as unknown as ReplicaStart),
  );
  let token = 0;
  /** A replica of this term writes entries from LSN 1 on, durably, and knows so many to be committed. */
  const writes = (replica: number, term: number, entryTerms: readonly number[], commit = 0): void => {
    token += 1;
    const entries = entryTerms.map((entryTerm, index) => ({
      lsn: index + 1,
      term: entryTerm,
      kind: EntryKind.normal,
      data: new Uint8Array(),
    }));
    const persist = { token, hardState: { term, vote: 0, commit }, entries, mustSync: true };
    const observer = observers[replica - 1];
    observer?.onOutput({ persist } as unknown as RaftOutput);
    observer?.onDurable(token, 0 as never);
  };
  return { writes, broken: () => verdict.violation };
}

test('a replica that has acknowledged a committed entry may not drop it, although it knows of no commit', () => {
  const { writes, broken } = group();
  writes(1, 2, [2, 2]);
  writes(2, 2, [2, 2]);
  writes(1, 2, [], 2);
  expect(broken()).toBeUndefined();
  writes(2, 3, [2, 3]);
  expect(broken()?.invariant).toBe('committed-never-changes');
  expect(broken()?.message).toContain('replica 2 (node 2): entry 2 is committed');
});

test('entries that are written once more are not lost', () => {
  const { writes, broken } = group();
  writes(1, 2, [2, 2]);
  writes(2, 2, [2, 2, 2]);
  writes(1, 2, [], 2);
  writes(2, 3, [2, 2, 3]);
  expect(broken()).toBeUndefined();
});

test('a replica that still follows an earlier leader may drop what a later one has committed with others', () => {
  const { writes, broken } = group();
  writes(1, 1, [1]);
  writes(3, 1, [1]);
  writes(3, 3, []);
  writes(1, 4, [1]);
  writes(2, 4, [1]);
  writes(1, 4, [], 1);
  writes(3, 3, [3]);
  expect(broken()).toBeUndefined();
});
