import { describe, expect, it } from 'vitest';
import { accessMutants } from '../../../cluster-sim/mutants/access-mutants.js';
import { alertMutants } from '../../../cluster-sim/mutants/alert-mutants.js';
import { clockMutants } from '../../../cluster-sim/mutants/clock-mutants.js';
import { fitnessMutants } from '../../../cluster-sim/mutants/fitness-mutants.js';
import { erasureMutants } from '../../../cluster-sim/mutants/erasure-mutants.js';
import { growthMutants } from '../../../cluster-sim/mutants/growth-mutants.js';
import { linkMutants } from '../../../cluster-sim/mutants/link-mutants.js';
import { mergingMutants } from '../../../cluster-sim/mutants/merging-mutants.js';
import { operatorMutants } from '../../../cluster-sim/mutants/operator-mutants.js';
import { sealingMutants } from '../../../cluster-sim/mutants/sealing-mutants.js';
import { stateMutants } from '../../../cluster-sim/mutants/state-mutants.js';
import { sourceMutants, type SourceMutant } from '../../../cluster-sim/mutants/source-mutants.js';
import { tieringMutants } from '../../../cluster-sim/mutants/tiering-mutants.js';
import { importMutated } from '../../support/mutated.js';
import { runSoup } from './soup.js';
import { rounds } from '../../support/rounds.js';

/** Enough schedules for every kind of event to have happened often; the simulator does many more. */
const seeds = rounds(200, 1000);
const steps = 4000;

/**
 * Nodes are no part of the soup, so its groups never fall quiet; it has no metadata and no streams; and it sees a wrong election only
 * when harm comes of it. The cluster simulator catches these.
 */
const uncaught = [
  'epoch-is-never-withdrawn',
  'quiet-although-a-follower-lags',
  'quiet-under-a-dead-leader',
  'replicas-move-at-once',
  'append-time-goes-back',
  'time-spreads-over-the-partition',
  'time-reset-skips-stored-records',
  'fenced-producer-appends',
  'fencing-token-is-optional',
  'fencing-token-replaced-blindly',
  'labels-left-out-for-old-readers',
  'labels-of-the-first-record',
  'repeat-changes-the-checkpoint',
  'other-content-is-a-repeat',
  'position-before-producer',
  'shards-counted-before-they-exist',
  'topic-shown-before-it-is-whole',
  'retention-switches-the-index-on',
  'lost-lease-commits',
  'kafka-consumer-commits-any-shard',
  'old-commit-moves-the-checkpoint',
  'new-shard-starts-at-its-end',
  'record-in-hand-is-committed',
  'export-forgets-its-intent',
  'export-step-is-not-compared',
  'export-holds-nothing',
  'any-receiver-answers',
  'own-settings-delete',
  'campaign-without-pre-vote',
  'joint-election-by-all-voters',
] as const;
type SoupMutant = Exclude<
  SourceMutant,
  | (typeof uncaught)[number]
  | keyof typeof accessMutants
  | keyof typeof alertMutants
  | keyof typeof clockMutants
  | keyof typeof fitnessMutants
  | keyof typeof erasureMutants
  | keyof typeof sealingMutants
  | keyof typeof tieringMutants
>;

/** The first seed from 1 that catches each, so that this test is quick. A change of the soup moves them: search again. */
const caughtAt: Record<SoupMutant, number> = {
  'vote-before-durable': 25,
  'leader-counts-itself-at-send': 1,
  'drop-current-term-check': 739,
  'read-before-term-commit': 1,
  'ignore-lease-drift-bound': 4002,
  'conf-change-before-current-term-commit': 25,
  'removed-leader-counts-itself': 47,
  'accept-stale-append': 2,
  'accept-append-below-snapshot': 233,
  'campaign-with-unapplied-conf-change': 5,
  'ignore-durability-term': 7,
  'vote-for-a-shorter-log': 3,
  'joint-election-by-new-voters': 676,
};

describe('consensus under random schedules', () => {
  it('keeps election safety, log matching, leader completeness, committed entries and linearizable reads', () => {
    const total = { commits: 0, elections: 0, reads: 0, restarts: 0, installs: 0, confChanges: 0 };
    for (let seed = 1; seed <= seeds; seed += 1) {
      const { violation, counts } = runSoup({ seed, steps });
      expect(violation, `seed ${seed}`).toBeUndefined();
      for (const key of Object.keys(total) as (keyof typeof total)[]) total[key] += counts[key];
    }
    // A run in which something never happened proves nothing about it.
    expect(total.commits).toBeGreaterThan(50 * seeds);
    expect(total.elections).toBeGreaterThan(2 * seeds);
    expect(total.reads).toBeGreaterThan(5 * seeds);
    expect(total.restarts).toBeGreaterThan(10 * seeds);
    expect(total.installs).toBeGreaterThan(seeds / 20);
    expect(total.confChanges).toBeGreaterThan(seeds);
  });

  it('is the same for the same seed', () => {
    for (let seed = 1; seed <= 20; seed += 1) expect(runSoup({ seed, steps })).toEqual(runSoup({ seed, steps }));
  });

  it('has a seed for every mutant that it can catch', () => {
    expect(
      [
        ...Object.keys(caughtAt),
        ...uncaught,
        ...Object.keys({
          ...accessMutants,
          ...alertMutants,
          ...clockMutants,
          ...fitnessMutants,
          ...erasureMutants,
          ...growthMutants,
          ...linkMutants,
          ...mergingMutants,
          ...operatorMutants,
          ...sealingMutants,
          ...stateMutants,
          ...tieringMutants,
        }),
      ].toSorted(),
    ).toEqual(Object.keys(sourceMutants).toSorted());
  });

  it.each(Object.keys(caughtAt) as SoupMutant[])('catches the mutant %s', async (mutant) => {
    const mutated = await importMutated<{ runSoup: typeof runSoup }>('test/core/raft/soup.ts', mutant);
    const seed = caughtAt[mutant];
    expect(mutated.runSoup({ seed, steps: 6000 }).violation).toBeDefined();
    expect(runSoup({ seed, steps: 6000 }).violation).toBeUndefined();
  });
});
