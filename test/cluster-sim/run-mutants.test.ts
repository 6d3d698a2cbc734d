import { expect, test } from 'vitest';
import { huntSeeds } from '../../cluster-sim/cli/run-mutants.js';
import type { SeedReport } from '../../cluster-sim/cli/run-seed.js';
import type { Invariant } from '../../cluster-sim/checkers/invariants.js';

/** What the runs of seeds find: with the bug, and without it. */
function hunt(
  mutant: string,
  found: Readonly<Record<number, Invariant>>,
  foundWithout: Readonly<Record<number, Invariant>> = {},
) {
  const lines: string[] = [];
  const run = (seed: number, planted: string | undefined): Promise<SeedReport> => {
    const invariant = (planted === undefined ? foundWithout : found)[seed];
    const outcome =
      invariant === undefined
        ? ({ type: 'passed' } as const)
        : ({ type: 'violated', violation: { invariant, message: 'found', atMs: 1 } } as const);
    return Promise.resolve({ seed, outcome } as SeedReport);
  };
  const caught = huntSeeds({ mutant, firstSeed: 1, seedsMax: 5, print: (line) => lines.push(line) }, run);
  return caught.then(({ seeds, report }) => ({ seeds: report && seeds, lines }));
}

test('a mutant is caught by the first seed that fails with it', async () => {
  expect((await hunt('trim-to-applied', { 3: 'lsn-order', 4: 'lsn-order' })).seeds).toBe(3);
  expect((await hunt('trim-to-applied', {})).seeds).toBeUndefined();
});

test('a seed that fails without the bug, too, does not count, and is named', async () => {
  const { seeds, lines } = await hunt('trim-to-applied', { 2: 'lsn-order', 4: 'lsn-order' }, { 2: 'log-matching' });
  expect(seeds).toBe(4);
  expect(lines).toHaveLength(1);
  expect(lines[0]).toMatch(/^seed 2 .*log-matching/);
});

test('where a check is named that has to find the bug, no other counts', async () => {
  const found = { 1: 'linearizability', 5: 'needed-chunks-stay' } as const;
  expect((await hunt('collect-without-grace', found)).seeds).toBe(5);
});
