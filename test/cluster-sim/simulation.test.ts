/** Short runs; CI runs the short stored seeds, and the soak the others and wide ranges. */
import { describe, expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import { describeOutcome, kindOf, mutantOptions, type SeedReport } from '../../cluster-sim/cli/run-seed.js';
import { shrinkPlan } from '../../cluster-sim/cli/shrink.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import type { Plan, Profile } from '../../cluster-sim/plan.js';
import { timeLinePage } from '../../cluster-sim/report/time-line-page.js';
import { bundledSimulator, mutatedRunPlan } from '../support/mutated.js';
import { isSoak, rounds } from '../support/rounds.js';

const { runPlan, runSeed } = await bundledSimulator();

const run = (plan: Plan, mutant?: string): Promise<SeedReport> =>
  inMacrotask(() => runPlan(plan, mutantOptions(mutant)).report);

const slowSeeds: [Profile, number][] = [
  ['sealing', 2],
  ['operator', 4],
];

describe('a seed takes the same course each time', () => {
  test.each<[Profile, number]>([
    ['calm', 1],
    ['swarm', 2],
    ['wired', 3],
    ['wired', 4],
    ['bootstrap', 1],
    ['churn', 5],
    ['single', 6],
    ['lease', 7],
    ['quiet', 8],
    ['cluster', 5],
    ['groups', 3],
    ['tiering', 2],
    ...rounds([], slowSeeds),
  ])('%s %i', async (profile, seed) => {
    const first = await run(makePlan(seed, profile, 15_000));
    const second = await run(makePlan(seed, profile, 15_000));
    expect(second.traceHash).toBe(first.traceHash);
    expect(second.counts).toEqual(first.counts);
    expect(describeOutcome(first.outcome)).toBe('passed');
  });
});

test.runIf(isSoak)(
  'a few seeds of `tiering` evict files, read their records from the repository, and bring them back',
  async () => {
    let wanted = ['files evicted under faults', 'pages read that no disk has', 'evicted files brought back'];
    // Any change of the server gives a seed another course, so further ones run until all is reached.
    for (let seed = 1; seed <= 2 || (seed <= 20 && wanted.length > 0); seed += 1) {
      const { outcome, counts } = await inMacrotask(() => runSeed(seed, { profile: 'tiering', durationMs: 40_000 }));
      expect(describeOutcome(outcome)).toBe('passed');
      wanted = wanted.filter((name) => (counts[name] ?? 0) === 0);
    }
    expect(wanted).toEqual([]);
  },
);

test('seeds differ', async () => {
  const hashes = await Promise.all([1, 2, 3].map(async (seed) => (await run(makePlan(seed, 'wired', 5000))).traceHash));
  expect(new Set(hashes).size).toBe(3);
});

test.each(rounds([14, 15], [11, 12, 13, 14, 15, 16]))(
  'all faults, on replicas and on the whole server: %i',
  async (seed) => {
    for (const profile of ['wired', 'swarm'] as const)
      expect(describeOutcome((await run(makePlan(seed, profile, 30_000))).outcome)).toBe('passed');
  },
);

test.each([
  ['vote-before-durable', 'promises-are-durable'],
  ['leader-counts-itself-at-send', 'committed-is-on-a-durable-quorum'],
] as const)('the mutant %s is caught as %s', async (mutant, invariant) => {
  const runMutated = await mutatedRunPlan(mutant);
  const { report } = await inMacrotask(() => runMutated(makePlan(1, 'wired', 30_000)));
  expect(kindOf(report.outcome)).toBe(invariant);
});

test('a replica that is deleted before its group has let it go is caught', async () => {
  const { outcome } = await run(makePlan(1, 'cluster', 30_000), 'leaving-replica-is-gone');
  expect(kindOf(outcome)).toBe('placement-keeps-majorities');
});

test('heartbeats that wait behind appends on a full link are caught', async () => {
  let kind = 'passed';
  // Any change of the server gives a seed another course, and some seeds break a connection first.
  for (let seed = 1; seed <= 10 && kind !== 'elections-have-a-cause'; seed += 1)
    kind = kindOf((await run(makePlan(seed, 'congestion', 30_000), 'control-waits-behind-data')).outcome);
  expect(kind).toBe('elections-have-a-cause');
});

test('a failing run shrinks, and its time line names what is broken', async () => {
  const mutant = 'leader-counts-itself-at-send';
  const plan = makePlan(2, 'wired', 20_000);
  const runMutated = await mutatedRunPlan(mutant);
  const kind = kindOf((await inMacrotask(() => runMutated(plan))).report.outcome);
  const fails = (candidate: Plan): boolean => kindOf(runMutated(candidate).report.outcome) === kind;
  const smallest = await inMacrotask(() => shrinkPlan(plan, { fails, print: () => {}, runsMax: 40 }));
  expect(smallest.actions.length).toBeLessThan(plan.actions.length);
  const { result } = await inMacrotask(() => runMutated(smallest, { keepTimeLine: true }));
  const page = timeLinePage(result, { commit: 'test', mutant });
  expect(page).toContain(kind);
  expect(page).not.toMatch(/<(script|link|img)[^>]+(src|href)=/);
});
