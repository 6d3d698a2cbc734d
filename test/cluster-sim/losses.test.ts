/** What no cluster can survive, at the end of a run: it must be told, and a cluster that is silent about it is caught. */
import { expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import { describeOutcome, kindOf, mutantOptions, runPlan, type SeedReport } from '../../cluster-sim/cli/run-seed.js';
import { wiredCalmPlan } from './wired-calm.js';

/** Nothing goes wrong before the end; the seed decides what is lost then. */
function run(seed: number, mutant?: string): Promise<SeedReport> {
  const plan = { ...wiredCalmPlan(seed, 3000), profile: 'wired' } as const;
  return inMacrotask(() => runPlan(plan, mutantOptions(mutant)).report);
}

test.each([
  ['a record on every replica', 1, 'damage of all replicas told', 'damage-is-served', 'damage-is-told'],
  ['every copy of the log', 2, 'damage of all logs told', 'damage-is-cut-away', 'durable-is-durable'],
  ['most disks', 22, 'lost majorities told', 'wiped-disk-keeps-its-identity', 'loss-is-told'],
])('%s', async (_what, seed, told, mutant, invariant) => {
  const { outcome, counts } = await run(seed);
  expect(describeOutcome(outcome)).toBe('passed');
  expect(counts[told]).toBeGreaterThan(0);
  expect(kindOf((await run(seed, mutant)).outcome)).toBe(invariant);
});
