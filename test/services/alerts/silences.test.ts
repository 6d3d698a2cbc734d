/** Which receiver hears of an alert, by the rule's label and under silences, in simulated time. */
import { describe, expect, test } from 'vitest';
import { fifthFeatureLevel } from '../../../src/lib/base/feature-level.js';
import { AlertWorld, type TestReceiver } from './world.js';

const expr = 'count_over_time({topic="t"}[1m])';
const heard = ({ taken }: TestReceiver): string[] =>
  taken.map(({ labels, state }) => `${labels['app'] ?? labels['alertname']} ${state}`);

async function start(...apps: string[]): Promise<{
  world: AlertWorld;
  pager: TestReceiver;
  show: (...apps: string[]) => Promise<void>;
}> {
  const world = new AlertWorld(['pager']);
  world.featureLevel = fifthFeatureLevel;
  world.append('t', 'line');
  await world.apply([{ alert: 'M', expr, labels: { receiver: 'pager' } }]);
  const show = async (...now: string[]): Promise<void> => {
    world.seriesAt = () => now.map((app) => ({ app }));
    await world.pass(12);
  };
  await show(...apps);
  return { world, pager: world.named[0]!, show };
}

describe('a silence', () => {
  test('holds a firing back over a failover, and it is sent when the time is up', async () => {
    const { world, pager, show } = await start();
    await world.silence('M', 60);
    await show('x', 'brief');
    await world.failOver(1);
    await show('x');
    expect([heard(pager), heard(world.receivers[0])]).toEqual([[], []]);
    expect(await world.alerts()).toEqual(['M x pager firing 1']);
    expect(await world.statuses()).toMatchObject([{ silences: [{ fingerprint: '' }], alerts: [{ silence: {} }] }]);
    await world.pass(40);
    expect([heard(pager), heard(world.receivers[0])]).toEqual([['x firing'], ['x firing']]);
    expect([world.table.state.entries.silences.size, world.table.state.entries.alerts.size]).toEqual([0, 1]);
  });

  test('lets resolutions through, keeps Alertmanager up to date, and ends with a reminder', async () => {
    const { world, pager, show } = await start('x', 'y');
    await world.silence('M', 86_400);
    await show('x');
    await world.clock.advance(5 * 3_600_000);
    const repeated = world.receivers[0].taken.length;
    await world.pass(65);
    expect(world.receivers[0].taken.length).toBeGreaterThan(repeated);
    const own = (): string[] => heard(pager).filter((line) => !line.startsWith('Logboom'));
    expect(own().sort()).toEqual(['x firing', 'y firing', 'y resolved']);
    expect([await world.endSilence('M'), await world.endSilence('M')]).toEqual([true, false]);
    await world.failOver(0);
    await world.pass(5);
    expect(own().slice(3)).toEqual(['x firing']);
  });

  test('resolves an incident whose trigger lost its answer, without triggering it again', async () => {
    const { world, pager, show } = await start();
    pager.refuses = () => true;
    await show('x');
    await world.silence('M', 600);
    pager.refuses = () => false;
    await show();
    await world.pass(20);
    expect(heard(pager)).toEqual(['x resolved']);
  });

  test('does not swallow what had resolved before it, while the receiver was away', async () => {
    const { world, pager, show } = await start();
    pager.refuses = () => true;
    await show('x');
    await show();
    await world.silence('M', 600);
    pager.refuses = () => false;
    await world.pass(45);
    expect(heard(pager)).toEqual(['x firing', 'x resolved']);
  });

  test('of one alert covers its next firing, and no other alert', async () => {
    const { world, pager, show } = await start('x');
    await world.silence('M', 600, pager.taken[0]!.fingerprint);
    await show();
    await show('x', 'y');
    expect(heard(pager)).toEqual(['x firing', 'x resolved', 'y firing']);
  });

  test('releases more alerts than could be marked one a second between two resends', async () => {
    const apps = Array.from({ length: 70 }, (_, index) => `app${index}`);
    const { world, pager } = await start(...apps);
    world.table.changeBytesMax = 32 * 1024;
    await world.silence('M', 1);
    await world.pass(6);
    expect(world.table.state.entries.silences.size).toBe(0);
    expect(heard(pager).sort()).toEqual([...apps, ...apps].map((app) => `${app} firing`).sort());
  });

  test('outlasts a change of the query, and goes with its rule', async () => {
    const { world, pager } = await start();
    const apply = (text: string) =>
      world.apply([{ alert: 'L', expr: `{topic="t"} |= "${text}"`, labels: { receiver: 'pager' } }]);
    await apply('bang');
    await world.silence('L', 600);
    await apply('boom');
    world.append('t', 'boom');
    await world.pass(3);
    expect(await world.alerts()).toEqual(['L pager firing 1']);
    await world.deleteRules();
    await world.pass(4);
    expect([heard(pager), world.table.state.entries.silences.size]).toEqual([[], 0]);
  });

  test('is refused for what does not exist, without an end, and while a node runs 0.4.0', async () => {
    const { world } = await start();
    await expect(world.silence('Typo', 60)).rejects.toThrow('has no rule "Typo"');
    await expect(world.silence('M', 60, 'abc')).rejects.toThrow('has no active alert "abc"');
    for (const seconds of [0, 366 * 86_400]) await expect(world.silence('M', seconds)).rejects.toThrow('1s to 365d');
    world.featureLevel = 4;
    await expect(world.silence('M', 60)).rejects.toMatchObject({ reason: 'FEATURE_LEVEL_UNSUPPORTED' });
  });
});

describe('a resolution under a leader that does not know its receiver', () => {
  async function resolveWithoutPager(): ReturnType<typeof start> {
    const started = await start('x');
    started.world.unknownReceiver = 'pager';
    await started.world.failOver(0);
    await started.show();
    expect([heard(started.pager), await started.world.alerts()]).toEqual([['x firing'], []]);
    return started;
  }

  test('is sent by the next leader', async () => {
    const { world, pager } = await resolveWithoutPager();
    world.unknownReceiver = '';
    await world.failOver(0);
    await world.pass(3);
    expect([heard(pager), world.table.state.entries.alerts.size]).toEqual([['x firing', 'x resolved'], 0]);
  });

  test('is given up after an hour', async () => {
    const { world } = await resolveWithoutPager();
    const isKept = (): boolean => [...world.table.state.entries.alerts.values()].some(({ trouble }) => !trouble);
    await world.failOver(3500);
    await world.pass(3);
    expect(isKept()).toBe(true);
    await world.failOver(100);
    await world.pass(3);
    expect(isKept()).toBe(false);
  });
});

describe('the label receiver', () => {
  const ruleOf = (alert: string, receiver?: string) => ({ alert, expr, labels: receiver ? { receiver } : {} });

  test('chooses receivers, of which one may fail; a label of the series does not', async () => {
    const world = new AlertWorld(['default', 'pager', 'away']);
    const [fallback, pager, away] = world.named as [TestReceiver, TestReceiver, TestReceiver];
    away.refuses = () => true;
    world.append('t', 'line');
    world.seriesAt = () => [{ receiver: 'pager' }];
    expect(await world.apply([ruleOf('Both', 'away, pager'), ruleOf('None'), ruleOf('Typo', 'pagre')])).toEqual([
      'Typo: There is no receiver "pagre", so its alerts go only to the receivers of all alerts and default. Set its label receiver to one of default, pager, away.',
    ]);
    await world.pass(12);
    expect([heard(pager), heard(fallback).sort()]).toEqual([['Both firing'], ['None firing', 'Typo firing']]);
    expect(world.receivers[0].story).toHaveLength(3);
    expect(world.findings()).toEqual(['ALERT_RULE_FAILING', 'ALERT_RECEIVER_FAILING']);
  });

  test('may change, and the former receiver still gets the resolution', async () => {
    const { world, pager } = await start('x');
    await world.apply([ruleOf('M')]);
    await world.pass(25);
    expect(heard(pager)).toEqual(['x firing', 'x resolved']);
    expect(world.table.state.entries.alerts.size).toBe(1);
  });

  test.each(['chat', undefined])('may change from %s, and the new receiver gets only the new alerts', async (old) => {
    const world = new AlertWorld([old ?? 'default', 'pager']);
    const [former, pager] = world.named as [TestReceiver, TestReceiver];
    former.refuses = () => true;
    world.append('t', 'line');
    await world.apply([ruleOf('M', old)]);
    for (const app of ['past', 'x']) {
      world.seriesAt = () => [{ app }];
      await world.pass(12);
    }
    await world.apply([ruleOf('M', 'pager')]);
    await world.pass(25);
    expect(heard(pager)).toEqual(['x firing']);
    expect(pager.taken[0]!.labels['receiver']).toBe('pager');
  });

  test('may gain a name, and the receiver that stays keeps its backlog', async () => {
    const { world, pager, show } = await start();
    pager.refuses = () => true;
    await show('x');
    await show();
    await world.apply([ruleOf('M', 'pager, chat')]);
    pager.refuses = () => false;
    await world.pass(45);
    expect(heard(pager)).toEqual(['x firing', 'x resolved']);
  });

  test('is an ordinary label without named receivers', async () => {
    const world = new AlertWorld();
    world.append('t', 'line');
    expect(await world.apply([ruleOf('M', 'team-a')])).toEqual([]);
    expect(world.findings()).toEqual([]);
  });
});

test('a rule that names no known receiver is a finding only while it is not silenced', async () => {
  const { world } = await start();
  await world.apply([{ alert: 'Lost', expr, labels: { receiver: 'gone' } }]);
  await world.silence('Lost', 10);
  expect(world.findings()).toEqual([]);
  await world.pass(12);
  expect(world.findings()).toEqual(['ALERT_RULE_FAILING']);
});
