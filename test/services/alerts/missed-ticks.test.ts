/** No evaluation of a metric rule is lost in silence. */
import fc from 'fast-check';
import { expect, test, vi } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
import { planRulesTask } from '../../../src/services/alerts/search/tasks.js';
import { rounds } from '../../support/rounds.js';
import { AlertWorld } from './world.js';

const rule = { alert: 'M', expr: 'count_over_time({topic="t"}[10s])' };

/** Returns a world with a series that exists between these seconds from now. */
async function worldWithSeries(from: number, to: number, more = {}): Promise<AlertWorld> {
  const world = new AlertWorld();
  const startMs = world.clock.nowMs;
  world.append('t', 'line');
  world.seriesAt = (timeMs) => (timeMs > startMs + 1000 * from && timeMs <= startMs + 1000 * to ? [{ app: 'x' }] : []);
  await world.apply([{ ...rule, ...more }]);
  return world;
}

const statesOf = (world: AlertWorld): string[] =>
  world.changes.map(({ labels, state }) => `${labels['alertname']} ${state}`);

test.each([
  [{}, ['M firing', 'M resolved'], 60_000],
  [{ forMs: 30_000, keepFiringForMs: 40_000 }, ['M pending', 'M firing', 'M resolved'], 70_000],
])(
  'a series that came and went during an outage fires once, with few queries: %o',
  async (more, states, firedForMs) => {
    const world = await worldWithSeries(1000, 1060, more);
    await world.failOver(3000);
    await world.pass(2);
    expect(world.evaluatedMs.length).toBeLessThan(15);
    await world.failOver(1);
    await world.pass(2);
    expect(statesOf(world)).toEqual(states);
    const resolved = world.receivers[0].taken.at(-1)!;
    expect([resolved.state, resolved.resolvedUnixMs - resolved.firedUnixMs]).toEqual(['resolved', firedForMs]);
  },
);

test('ticks that fail for a while are made up, also by the next leader', async () => {
  const world = await worldWithSeries(15, 25);
  const { seriesAt } = world;
  await world.pass(5);
  world.seriesAt = () => {
    throw new LogboomError('NODE_UNREACHABLE', 'No leader.');
  };
  await world.pass(28);
  await world.failOver(1, () => (world.seriesAt = seriesAt));
  await world.pass(2);
  expect(statesOf(world)).toEqual(['M firing', 'M resolved']);
});

test('ticks from before the last hour are reported', async () => {
  const world = await worldWithSeries(100, 200);
  await world.failOver(7200);
  await world.pass(2);
  expect(world.receivers[0].taken).toMatchObject([
    {
      labels: { alertname: 'LogboomRuleFailing' },
      annotations: { description: expect.stringMatching(/^It missed 359 evaluations/) as string },
    },
  ]);
});

test('a cluster at level 3 stores no progress, and makes up nothing from before its upgrade', async () => {
  const world = new AlertWorld();
  world.featureLevel = 3;
  world.append('t', 'line');
  world.seriesAt = () => [{ app: 'x' }];
  await world.apply([rule]);
  await world.pass(40);
  expect([...world.table.state.entries.keys()].filter((key) => /^(tick|evaluated)\//.test(key))).toEqual([]);
  await world.failOver(7200, () => (world.featureLevel = 4));
  await world.pass(2);
  expect(statesOf(world)).toEqual(['M firing']);
  expect(world.table.state.entries.evaluated).toBeDefined();
});

test.each([
  ['too many series', Array.from({ length: 1001 }, (_, app) => ({ app: String(app) })), 'more than 1000 series', []],
  [
    'a long label',
    [{ app: 'x' }, { app: 'y'.repeat(5000) }],
    '1 of its series got no alert',
    ['M firing', 'M resolved'],
  ],
])('one evaluation with %s gives one alert that says so', async (_what, series, text, own) => {
  const world = await worldWithSeries(10, 20);
  const { seriesAt } = world;
  world.seriesAt = (timeMs) => (seriesAt(timeMs).length > 0 ? series : []);
  await world.pass(60);
  expect(await world.statuses()).toMatchObject([{ health: 'ok', warnings: [expect.stringContaining(text)] }]);
  await world.pass(90);
  const { story, taken } = world.receivers[0];
  expect(story).toEqual(['LogboomRuleFailing firing', ...own, 'LogboomRuleFailing resolved']);
  expect(taken[0]!.annotations['description']).toContain(text);
});

test('each series that lasts fires once and on time, whenever leaders are killed', async () => {
  const seconds = (min: number, max: number): fc.Arbitrary<number> => fc.integer({ min, max });
  const episodes = fc.array(fc.record({ from: seconds(1, 200), length: seconds(45, 90) }), {
    minLength: 1,
    maxLength: 4,
  });
  // A term of a quarter of a second ends while its rules catch up.
  const kill = fc.record({ term: fc.constantFrom(0, 0.25, 7, 35), outage: seconds(1, 200), losesAnswer: fc.boolean() });
  const property = fc.asyncProperty(
    episodes,
    fc.array(kill, { minLength: 1, maxLength: 4 }),
    fc.constantFrom(0, 20_000),
    async (all, kills, forMs) => {
      const world = await worldWithSeries(0, 0, { forMs });
      const startMs = world.clock.nowMs;
      const spans = all.map(({ from, length }) => [startMs + 1000 * from, startMs + 1000 * (from + length)] as const);
      world.seriesAt = (timeMs) =>
        spans.flatMap(([fromMs, toMs], app) => (timeMs >= fromMs && timeMs < toMs ? [{ app: String(app) }] : []));
      for (const { term, outage, losesAnswer } of kills) {
        world.table.losesAnswer = losesAnswer;
        await world.pass(term);
        await world.failOver(outage);
      }
      await world.failOver(300, () => (world.table.losesAnswer = false));
      await world.pass(5);
      // A leader delays the resolution of an alert that it has sent late, and the next one does not.
      await world.failOver(1);
      await world.pass(2);
      // A kill may cause the same change to be recorded twice.
      const states = [...new Set(world.changes)]
        .map(({ labels, state }) => `${labels['alertname']} ${state}`)
        .filter((state) => state !== 'M pending');
      expect(states.toSorted()).toEqual([...spans.map(() => 'M firing'), ...spans.map(() => 'M resolved')]);
      for (const [app, [fromMs, toMs]] of spans.entries()) {
        const last = world.receivers[0].taken.findLast(({ labels }) => labels['app'] === String(app))!;
        for (const lateMs of [
          last.activeUnixMs - fromMs,
          last.firedUnixMs - last.activeUnixMs - forMs,
          last.resolvedUnixMs - toMs,
        ]) {
          expect(lateMs).toBeGreaterThanOrEqual(0);
          expect(lateMs).toBeLessThanOrEqual(10_000);
        }
      }
    },
  );
  await fc.assert(property, { numRuns: rounds(30, 300) });
});

const count = 'sum(count_over_time({topic="t"}[10s]))';
const absence = { expr: 'absent_over_time({topic="t"}[10s])' };

test.each([
  [absence.expr, true],
  [`${count} < 10`, true],
  [`10 >= ${count}`, true],
  [`(${count} or vector(0)) == 0`, true],
  [`vector(1) unless ${count}`, true],
  [`sum(${absence.expr}) > 0`, true],
  [`${count} > 10`, false],
  [`0.1 < ${count} / ${count}`, false],
])('whether %s fires on silence is %s', (expr, firesOnSilence) => {
  expect(planRulesTask.run([expr])).toMatchObject([{ firesOnSilence }]);
});

const outages: [string, (world: AlertWorld) => Promise<void>][] = [
  ['the cluster', (world) => world.failOver(100)],
  [
    'a shard',
    async (world) => {
      const evaluate = vi.spyOn(world.queries, 'evaluate');
      evaluate.mockRejectedValue(new LogboomError('NODE_UNREACHABLE', 'No leader.'));
      await world.pass(100);
      evaluate.mockRestore();
    },
  ],
];
const ownStatesOf = (world: AlertWorld): string[] => statesOf(world).filter((state) => state.startsWith('M'));

test.each(outages)('an outage of %s is no absence if the senders catch up', async (_what, interrupt) => {
  const world = await worldWithSeries(5, 130, absence);
  await world.pass(1);
  await interrupt(world);
  await world.pass(60);
  world.seriesAt = () => [];
  await world.pass(120);
  expect(ownStatesOf(world)).toEqual([]);
});

test.each(outages)('lines that stay missing after an outage of %s fire', async (_what, interrupt) => {
  const world = await worldWithSeries(5, 50, absence);
  await world.pass(1);
  await interrupt(world);
  await world.pass(140);
  expect(ownStatesOf(world)).toEqual(['M firing', 'M resolved']);
});

test.each([
  { kind: { alert: 'M' }, lateMs: 90_000, queryOffsetMs: 0, warnings: 1 },
  { kind: { record: 'm' }, lateMs: 90_000, queryOffsetMs: 0, warnings: 1 },
  { kind: { alert: 'M' }, lateMs: 90_000, queryOffsetMs: 120_000, warnings: 0 },
  { kind: { record: 'm' }, lateMs: 0, queryOffsetMs: 0, warnings: 0 },
  { kind: { alert: 'M' }, lateMs: 60_000, queryOffsetMs: 0, lastsMs: 300_000, warnings: 0 },
  { kind: { alert: 'M' }, lateMs: 180_000, queryOffsetMs: 0, lastsMs: 300_000, warnings: 1 },
])(
  'a rule warns of lines that arrive after their evaluation: %j',
  async ({ kind, lateMs, queryOffsetMs, lastsMs = 60_000, warnings }) => {
    const world = new AlertWorld();
    const lineMs = world.clock.nowMs + 150_000;
    world.append('t', 'line');
    world.seriesAt = (timeMs) =>
      world.clock.nowMs >= lineMs + lateMs && timeMs >= lineMs && timeMs < lineMs + lastsMs ? [{ app: 'x' }] : [];
    await world.apply([{ ...kind, expr: 'count_over_time({topic="t"}[1m])' }], { intervalMs: 60_000, queryOffsetMs });
    const replay = vi.spyOn(world.queries, 'replay');
    for (let seconds = 0; seconds < 1320; seconds += 10) {
      await world.clock.advance(9750);
      await world.pass(0.25);
    }
    const [status] = await world.statuses();
    expect(status!.warnings.filter((text) => text.includes('Raise query_offset'))).toHaveLength(warnings);
    // The first evaluation is not at a tick, and so is repeated on its own.
    expect(replay).toHaveBeenCalledTimes(2);
  },
);

test('a rule does not warn of lines that retention has deleted since', async () => {
  const world = new AlertWorld();
  world.append('t', 'line');
  world.seriesAt = () => (world.shards.get('t')!.firstSeq === 0 ? [{ app: 'x' }] : []);
  await world.apply([{ alert: 'M', expr: 'count_over_time({topic="t"}[1m])' }], { intervalMs: 60_000 });
  const replay = vi.spyOn(world.queries, 'replay');
  for (let seconds = 0; seconds < 1320; seconds += 10) {
    if (seconds === 300) world.shards.get('t')!.firstSeq = 1;
    await world.clock.advance(9750);
    await world.pass(0.25);
  }
  expect(replay).toHaveBeenCalledTimes(2);
  expect((await world.statuses())[0]!.warnings.join()).not.toContain('Raise query_offset');
});
