import { expect, test } from 'vitest';
import type { ClusterChecker } from '../../cluster-sim/checkers/cluster-checker.js';
import { QuietFollowers, quietWithoutLeaderMsMax, type Sleeper } from '../../cluster-sim/checkers/quiet-followers.js';
import { Verdict } from '../../cluster-sim/checkers/verdict.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';

const plan = makePlan(1, 'calm', 1000);

/** Two replicas of partition 1 as far as their records go; the first one leads in term 3. */
function group() {
  let nowMs = 0;
  const verdict = new Verdict(
    () => nowMs,
    () => {},
  );
  const records = new Map([
    [1, { nodeId: 1, term: 3, isLeader: true, discarded: false }],
    [2, { nodeId: 2, term: 3, isLeader: false, discarded: false }],
  ]);
  const checker = {
    record: (_partition: number, replica: number) => records.get(replica),
  } as unknown as ClusterChecker;
  const followers = new QuietFollowers({ verdict, checker, plan });
  const group = { isQuiet: true, leadership: { leader: 1 } };
  const sleeper: Sleeper = { partitionId: 1, replicaId: 2, isLeader: false, group };
  /** Looks for a while, once a second, and answers what is broken by then. */
  const looksBroken = (forMs: number, change: Partial<Sleeper['group']> = {}, runs = [1, 2]): string | undefined => {
    Object.assign(group, change);
    for (const endMs = nowMs + forMs; nowMs < endMs; nowMs += 1000)
      followers.look(nowMs, [sleeper], (nodeId) => runs.includes(nodeId));
    return verdict.violation?.invariant;
  };
  return { records, looksBroken };
}

const longMs = quietWithoutLeaderMsMax(plan) + 2000;
const shortMs = longMs - 3000;

test('a follower may sleep for as long as its leader leads', () => {
  expect(group().looksBroken(10 * longMs)).toBeUndefined();
});

test.each([
  ['steps down', (one: { isLeader: boolean }) => (one.isLeader = false)],
  ['leads in another term', (one: { term: number }) => (one.term = 4)],
  ['is deleted', (one: { discarded: boolean }) => (one.discarded = true)],
])('one whose leader %s has to notice it', (_what, change) => {
  const { records, looksBroken } = group();
  change(records.get(1)!);
  expect(looksBroken(shortMs)).toBeUndefined();
  expect(looksBroken(longMs)).toBe('quiet-followers-have-a-leader');
});

test("one whose leader's node is gone has to notice it, and one that wakes meanwhile has", () => {
  const { looksBroken } = group();
  expect(looksBroken(shortMs, {}, [2])).toBeUndefined();
  expect(looksBroken(1000, { isQuiet: false }, [2])).toBeUndefined();
  expect(looksBroken(shortMs, { isQuiet: true }, [2])).toBeUndefined();
  expect(looksBroken(longMs, {}, [2])).toBe('quiet-followers-have-a-leader');
});
