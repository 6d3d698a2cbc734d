/** Nodes that lose their data, and who brings them back. */
import { expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import { describeOutcome, runPlan } from '../../cluster-sim/cli/run-seed.js';
import { wiredCalmPlan } from './wired-calm.js';
import type { Action, Plan } from '../../cluster-sim/plan.js';

/** One group of three, with a write to the log every 100 ms. */
function steadyPlan(durationMs: number, actions: readonly Action[]): Plan {
  const plan = wiredCalmPlan(1, durationMs);
  return {
    ...plan,
    partitions: 1,
    streams: plan.streams.slice(0, 1),
    tickMs: 100,
    clients: { ...plan.clients, producers: 1, appendsPerSecond: 10 },
    actions,
  };
}

test('a node that lost a write, and was replaced twice at once, was forgotten: the group named its first replica for ever', async () => {
  // The process ends before a group behind the write shows that it went astray.
  const lose = (node: number, atMs: number): Action[] => [
    { atMs, kind: 'misdirected-write', target: { node }, pick: 7 },
    { atMs: atMs + 150, kind: 'crash', target: { node }, downMs: 500 },
  ];
  const plan = steadyPlan(30_000, [...lose(2, 10_000), { atMs: 20_000, kind: 'wipe', node: 3, downMs: 500 }]);
  const { report } = await inMacrotask(() => runPlan(plan, {}));
  expect(describeOutcome(report.outcome)).toBe('passed');
  expect(report.counts).toMatchObject({
    'misdirected writes at the tail of a log': 1,
    'wiped disks': 2,
    'nodes replaced': 2,
  });
  // No server has looked at that log again.
  expect(report.counts['damage detected']).toBeUndefined();
});
