import fc from 'fast-check';
import { beforeAll, describe, expect, test } from 'vitest';
import { inMacrotask } from '../../cluster-sim/cli/run-range.js';
import type { StreamOperation } from '../../cluster-sim/clients/history.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import {
  conflictOf,
  failedPartition,
  lastMoments,
  withoutRepeats,
  type Conflict,
} from '../../cluster-sim/report/last-moments.js';
import type { StreamPlan } from '../../cluster-sim/plan.js';
import { placeLabels, type Label } from '../../cluster-sim/report/time-line-layout.js';
import { timeLinePage } from '../../cluster-sim/report/time-line-page.js';
import { partitionNamed, TimeLine, type TimeLineEvent } from '../../cluster-sim/report/time-line.js';
import type { RunResult } from '../../cluster-sim/simulation.js';
import { openPage } from './support/page.js';
import { mutatedRunPlan } from '../support/mutated.js';
import { isSoak } from '../support/rounds.js';

const spacing = { gap: 10, slideMax: 40 };
const message = (wanted: number): Label => ({ wanted, isAlwaysShown: false });
const event = (wanted: number): Label => ({ wanted, isAlwaysShown: true });

describe('labels of a column', () => {
  test('stand at their own places where there is room', () => {
    const rows = placeLabels([message(0), event(10), message(25)], spacing);
    expect(rows.map(({ at }) => at)).toEqual([0, 10, 25]);
  });

  test('of a crowd slide a little; the rest is counted, and the next one stands at its own place', () => {
    const crowd = Array.from({ length: 20 }, () => message(0));
    const rows = placeLabels([...crowd, message(200)], spacing);
    expect(rows.map(({ at }) => at)).toEqual([0, 10, 20, 30, 40, 50, 200]);
    expect(rows[5]).toMatchObject({ type: 'more', items: crowd.slice(5) });
  });

  test('an event is shown in any crowd, behind what came before it', () => {
    const rows = placeLabels([...Array.from({ length: 20 }, () => message(0)), event(1), message(1)], spacing);
    expect(rows.map(({ type }) => type)).toEqual(['label', 'label', 'label', 'label', 'label', 'more', 'label']);
    expect(rows.at(-1)).toMatchObject({ at: 60, item: event(1) });
    expect(rows[5]).toHaveProperty('items.length', 16);
  });

  test('are all shown or counted, once, in order, with room between, and never above their time or far below it', () => {
    const labels = fc.array(fc.record({ wanted: fc.integer({ min: 0, max: 400 }), isAlwaysShown: fc.boolean() }), {
      maxLength: 80,
      size: 'max',
    });
    fc.assert(
      fc.property(labels, (items) => {
        items.sort((a, b) => a.wanted - b.wanted);
        const rows = placeLabels(items, spacing);
        const told = rows.flatMap((row) => (row.type === 'label' ? [row.item] : row.items));
        expect(told).toHaveLength(items.length);
        expect(new Set(told)).toEqual(new Set(items));
        rows.forEach((row, index) => {
          const before = rows[index - 1];
          if (before !== undefined) expect(row.at - before.at).toBeGreaterThanOrEqual(spacing.gap);
          if (row.type === 'more') return expect(row.items.every(({ isAlwaysShown }) => !isAlwaysShown)).toBe(true);
          expect(row.at).toBeGreaterThanOrEqual(row.item.wanted);
          if (!row.item.isAlwaysShown) expect(row.at).toBeLessThanOrEqual(row.item.wanted + spacing.slideMax);
        });
      }),
    );
  });
});

test('a partition is known by all the ways in which texts name it', () => {
  const texts = ['p12: falls quiet', 'partition 2 replica 1', 'error: failed partition=3 a=b', 'main-1 (p1): a read'];
  expect(texts.map(partitionNamed)).toEqual([12, 2, 3, 1]);
  expect(['start', 'disk: a write to /data/partitions/4', '3 partitions'].map(partitionNamed)).toEqual(
    Array(3).fill(undefined),
  );
});

test('a failure is about the partition that it names, or whose stream it names', () => {
  const { streams, ...plan } = makePlan(12, 'wired', 1000);
  const named = [
    { ...(streams[0] as StreamPlan), name: 'main-1', partition: 4 },
    { ...(streams[0] as StreamPlan), name: 'main-12', partition: 5 },
  ];
  const violated = (message: string) =>
    failedPartition({
      plan: { ...plan, streams: named },
      outcome: { type: 'violated', violation: { invariant: 'assertion', message, atMs: 0 } },
    });
  expect(violated('partition 3 replica 1 (node 1): trims')).toBe(3);
  expect(violated('stream main-12: no order explains')).toBe(5);
  expect(violated('forward walk over main-1: a page')).toBe(4);
  expect(violated('300 events are scheduled at once')).toBeUndefined();
  const missing = 'a leader of partition 2\npartition 1: {1 2 3}';
  expect(
    failedPartition({ plan: { ...plan, streams: named }, outcome: { type: 'no-liveness', missing, atMs: 0 } }),
  ).toBe(2);
});

test('what happens again at one place is one moment, unless something else came between', () => {
  const moment = (where: string, text: string) => ({ atMs: 0, order: 0, where, text, times: 1, isInConflict: false });
  const moments = [
    moment('node 1', 'rejects 35, hint 29'),
    moment('node 2', 'else'),
    moment('node 1', 'rejects 36, hint 29'),
    moment('node 1', 'has up to 3'),
    moment('node 1', 'has up to 4'),
    moment('node 1', 'rejects 36, hint 29'),
  ];
  expect(withoutRepeats(moments).map(({ text, times }) => [text, times])).toEqual([
    ['rejects 35, hint 29', 2],
    ['else', 1],
    ['has up to 3', 1],
    ['has up to 4', 1],
    ['rejects 36, hint 29', 1],
  ]);
});

test('a stale read is shown with the first answer that it contradicts', () => {
  const operation = (at: number, parts: Partial<StreamOperation>): StreamOperation => ({
    client: 1,
    stream: 0,
    call: { type: 'append', count: 1, expectedNextSeq: undefined, expectedEpoch: undefined },
    invokedMs: at,
    invokedAt: at,
    returnedMs: at + 1,
    returnedAt: at + 1,
    outcome: undefined,
    withoutEffect: false,
    node: 1,
    commandKeys: [],
    isOpaque: false,
    content: undefined,
    ...parts,
  });
  const appended = (firstSeq: number, epoch = 1) => ({ type: 'appended', epoch, firstSeq }) as const;
  const operations = [
    operation(1, { outcome: appended(17) }),
    operation(3, { outcome: appended(30), stream: 1 }),
    operation(5, { outcome: appended(30, 2) }),
    operation(7, { outcome: appended(18) }),
    operation(9, { outcome: appended(19) }),
    operation(11, { call: { type: 'get' }, outcome: { type: 'found', epoch: 1, nextSeq: 18 } }),
  ];
  const violation = { invariant: 'no-stale-reads', message: '', atMs: 12 } as const;
  expect(conflictOf({ outcome: { type: 'violated', violation }, operations })).toEqual({
    missed: operations[3],
    read: operations[5],
  });
});

test('what a disk did long before a failure stands in the list, with what the replica made of it', () => {
  const timeLine = new TimeLine(true);
  timeLine.event(1000, 1, 'disk: datasync fails');
  timeLine.step(1000.6, 1, 1, 'has synced up to 50');
  for (let at = 2000; at < 2200; at += 1) {
    timeLine.event(at, 2, at % 2 === 0 ? 'pause' : 'resume');
    timeLine.step(at, 1, 1, `has synced up to ${at}`);
  }
  const violation = { invariant: 'sound-data-is-accepted', message: 'node 1 does not start', atMs: 3000 } as const;
  const plan = makePlan(1, 'wired', 1000);
  const result = { timeLine, plan, operations: [], outcome: { type: 'violated', violation } } as unknown as RunResult;
  expect(lastMoments(result).moments.map(({ text }) => text)).toEqual(
    expect.arrayContaining(['disk: datasync fails', 'p1 has synced up to 50', 'p1 has synced up to 2199']),
  );
});

const mutant = 'read-before-term-commit';
const runMutated = await mutatedRunPlan(mutant);

/** A seed is good for one commit: the first one in whose run a read goes wrong after a node went down. */
function runWithStaleRead(): RunResult {
  for (let seed = 83; seed < 400; seed += 1) {
    const plan = makePlan(seed, 'wired', 120_000);
    const { result } = runMutated(plan, { keepTimeLine: true });
    if (conflictOf(result) !== undefined && lossOfPower(result) !== undefined) return result;
  }
  throw new Error(`no seed shows a stale read with ${mutant}`);
}

/** The last one of a single node that was up. */
function lossOfPower({ timeLine }: RunResult): TimeLineEvent | undefined {
  const losses = timeLine.events.filter(({ text }) => text === 'power loss');
  return losses.findLast(({ atMs, nodeId }) => {
    const before = timeLine.samples.findLast((sample) => sample.nodeId === nodeId && sample.atMs < atMs);
    const isAlone = losses.filter((other) => Math.abs(other.atMs - atMs) < 1).length === 1;
    return isAlone && before !== undefined && before.role !== 'down';
  });
}

// The search for a seed takes a minute or more.
describe.runIf(isSoak)('the page of a stale read', () => {
  let result: RunResult;
  let html: string;
  let conflict: Conflict;
  let failed: number;
  beforeAll(async () => {
    result = await inMacrotask(runWithStaleRead);
    html = timeLinePage(result, { commit: 'test', mutant });
    conflict = conflictOf(result) as Conflict;
    failed = result.plan.streams[conflict.read.stream]?.partition as number;
  });

  test('a run that is watched takes the same course', async () => {
    const { result: unwatched } = await inMacrotask(() => runMutated(result.plan));
    expect(unwatched.traceHash).toBe(result.traceHash);
    expect(unwatched.timeLine).toMatchObject({ events: [], details: [], heartbeats: [], samples: [] });
  });

  test('names the two operations that contradict each other, and lists them with the step between', () => {
    const { read, missed } = conflict;
    expect(html).toContain(`client ${read.client}'s read`);
    expect(html).toContain(`client ${missed.client}'s ${missed.call.type} at node ${missed.node}, answered at`);
    const { moments } = lastMoments(result);
    expect(moments.filter(({ isInConflict }) => isInConflict)).toHaveLength(4);
    const since = missed.returnedMs as number;
    const others = Array.from({ length: 200 }, () => ({ ...missed, invokedMs: since, returnedMs: since + 1 }));
    const crowded = lastMoments({ ...result, operations: [...result.operations, ...others] });
    expect(crowded.moments.filter(({ isInConflict }) => isInConflict)).toHaveLength(4);
    expect(crowded.leftOut).toBeGreaterThan(200);
    // One row may stand for several reads that were confirmed alike, and has the time of the first.
    const confirmed = moments.filter(
      ({ atMs, where, text }) =>
        atMs > since && where === `node ${read.node}` && text.startsWith(`p${failed} confirms a read`),
    );
    expect(confirmed).not.toEqual([]);
    expect(moments.at(-1)?.text).toMatch(/^BROKEN no-stale-reads/);
  });

  test.each([0.5, 1.5, 2.5, 3.5])('draws or counts all that is in view at scale %d', (scale) => {
    const page = openPage(html);
    page.set('scale', String(scale));
    page.click('end');
    const { fromMs, toMs } = page.view();
    const items = [...result.timeLine.events, ...result.timeLine.details].filter(
      ({ atMs, partitionId }) => atMs >= fromMs && atMs < toMs && [undefined, failed].includes(partitionId),
    );
    const labels = page.labels();
    expect(labels.length + page.counted()).toBe(items.length);
    for (const { atMs, y, kind } of labels) {
      expect(y).toBeGreaterThan(page.yOf(atMs));
      if (kind === 'message' || kind === 'step') expect(y - page.yOf(atMs)).toBeLessThan(50);
    }
  });

  test('opens on the partition of the failure, and shows a node as down from the moment it is', () => {
    const page = openPage(html);
    expect(page.value('partition')).toBe(String(failed));
    page.set('scale', '2');
    const { atMs } = lossOfPower(result) as TimeLineEvent;
    page.showMs(atMs);
    const begun = page.strips().filter(({ isDown, fromMs }) => isDown && Math.abs(fromMs - atMs) < 0.1);
    expect(begun).toHaveLength(1);
  });
});
