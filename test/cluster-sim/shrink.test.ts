import { expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import { runPlan } from '../../cluster-sim/cli/run-seed.js';
import { shrinkPlan } from '../../cluster-sim/cli/shrink.js';
import { withoutNode } from '../../cluster-sim/cli/without-node.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import type { Action, OperationCrash, Plan } from '../../cluster-sim/plan.js';

const crashOf = (node: number, atMs: number): OperationCrash => ({
  atMs,
  node,
  where: 'disk',
  kind: 'power',
  downMs: 100,
});

const shrink = (plan: Plan, fails: (plan: Plan) => boolean, operationCrashes: readonly OperationCrash[] = []): Plan =>
  shrinkPlan(plan, { fails, operationCrashes, print: () => {}, runsMax: 400 });

test('crashes that chance had drawn come about again where a plan names them', async () => {
  const plan = makePlan(28, 'wired', 15_000);
  const { result } = await inMacrotask(() => runPlan(plan));
  expect(result.operationCrashes.length).toBeGreaterThan(0);
  const { operationCrashes } = result;
  const again = await inMacrotask(() => runPlan({ ...plan, operationCrashes }));
  expect(again.result.traceHash).toBe(result.traceHash);
});

test('of the crashes that chance has drawn, only the one that a failure needs is left', () => {
  const crashes = [1, 2, 3, 4, 5].map((node) => crashOf(node, 1000 * node));
  const needed = (plan: Plan): boolean => plan.operationCrashes?.some(({ atMs }) => atMs === 4000) ?? true;
  expect(shrink(makePlan(2, 'wired', 10_000), needed, crashes).operationCrashes).toHaveLength(1);
});

test('faults of one kind are left out one by one, when a failure needs some of them', () => {
  const drawn = makePlan(2, 'wired', 10_000);
  const disk = { ...drawn.disk, tornSectorsPerMille: 500, crashPerMillion: 60 };
  const network = { ...drawn.network, loss: 0.1, duplicate: 0.1, replayOld: 0.02 };
  const needed = (plan: Plan): boolean => plan.disk.tornSectorsPerMille === 500 && plan.network.replayOld > 0;
  const smallest = shrink({ ...drawn, disk, network }, needed);
  expect(smallest.disk.crashPerMillion).toBe(0);
  expect(smallest.network).toMatchObject({ loss: 0, duplicate: 0, replayOld: 0.02 });
});

test('any node goes that a failure does not need, and the others take its place in the whole plan', () => {
  const actions: Action[] = [
    { atMs: 1, kind: 'crash', target: { node: 2 }, downMs: 5 },
    { atMs: 2, kind: 'crash', target: { node: 3 }, downMs: 5 },
    { atMs: 3, kind: 'crash', target: { leaderOf: 2 }, downMs: 5 },
    { atMs: 4, kind: 'cut', topology: 'halves', order: [3, 1, 2], forMs: 5 },
    { atMs: 5, kind: 'slow-link', from: 1, to: 3, extraMs: 1, bytesPerMs: 0, forMs: 5 },
    { atMs: 6, kind: 'power-loss-all', downMs: [10, 20, 30] },
    { atMs: 7, kind: 'transfer-leader', partition: 2, to: 2 },
    { atMs: 8, kind: 'wipe', node: 3, downMs: 5 },
  ];
  const plan = {
    ...makePlan(1, 'calm', 1000),
    clocks: [1, 2, 3].map((skewMs) => ({ skewMs, drift: 0 })),
    operationCrashes: [crashOf(2, 1), crashOf(3, 1)],
    actions,
  };
  expect(withoutNode(plan, 2)).toMatchObject({
    nodes: 2,
    initialVoters: [1, 2],
    clocks: [{ skewMs: 1 }, { skewMs: 3 }],
    operationCrashes: [crashOf(2, 1)],
    actions: [
      { atMs: 2, target: { node: 2 } },
      { atMs: 3, target: { leaderOf: 2 } },
      { atMs: 4, order: [2, 1] },
      { atMs: 5, from: 1, to: 2 },
      { atMs: 6, downMs: [10, 30] },
      { atMs: 8, node: 2 },
    ],
  });
  const needsThird = ({ actions: left }: Plan): boolean => left.some(({ atMs }) => atMs === 8);
  expect(shrink(plan, needsThird)).toMatchObject({ nodes: 1, actions: [{ kind: 'wipe', node: 1 }] });
  expect(withoutNode({ ...plan, initialVoters: [2] }, 2)).toBeUndefined();
});
