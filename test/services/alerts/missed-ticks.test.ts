/** No evaluation of a metric rule is lost in silence. */
import { expect, test } from 'vitest';
import { LogboomError } from '../../../src/lib/base/errors.js';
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
