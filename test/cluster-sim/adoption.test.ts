/** A cluster that has pinned a mistaken repository, and the operator who corrects it. */
import { expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import { describeOutcome, runPlan } from '../../cluster-sim/cli/run-seed.js';
import { calmSnapshots } from '../../cluster-sim/faults/draw-snapshots.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import type { Plan } from '../../cluster-sim/plan.js';

test('nodes join a sole founder that began with a mistaken repository, once the right one is adopted', async () => {
  const calm = makePlan(1, 'calm', 12_000);
  const plan: Plan = {
    ...calm,
    initialVoters: [1],
    // Only a founder that has trimmed its log needs the repository to let nodes join.
    segmentBytes: 65_536,
    flushAgeMs: 1000,
    maintenanceMs: 1000,
    clients: { ...calm.clients, recordBytesMax: 4000 },
    snapshots: { ...calmSnapshots, blind: [{ node: 1, untilMs: 8000 }] },
    actions: [2, 3].map((node) => ({ atMs: 10_000, kind: 'node-joins', node })),
  };
  const { report } = await inMacrotask(() => runPlan(plan, {}));
  expect(describeOutcome(report.outcome)).toBe('passed');
  expect(report.counts).toMatchObject({ 'repositories adopted': 1, 'nodes that joined one that was alone': 2 });
});
