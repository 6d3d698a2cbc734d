/** Recording rules on a clock that the test moves. */
import { expect, test } from 'vitest';
import type { MetricSample } from '../../../src/services/alerts/common/ports.js';
import { AlertEntries } from '../../../src/services/alerts/state/entries.js';
import { AlertWorld } from './world.js';

const rule = { record: 'a:count', expr: 'sum by (host) (count_over_time({topic="t"} [1m]))' };

async function recording(...hosts: string[]): Promise<AlertWorld> {
  const world = new AlertWorld();
  world.seriesAt = () => hosts.map((host) => ({ host }));
  await world.apply([rule]);
  await world.pass(21);
  return world;
}

const samplesOf = ({ destination }: AlertWorld, host: string): MetricSample[] =>
  destination.taken.filter(({ labels }) => labels['host'] === host);

/** Returns the distinct distances between the samples, in seconds. */
function stepsOf(world: AlertWorld, host = 'a'): number[] {
  const samples = samplesOf(world, host);
  return [...new Set(samples.slice(1).map(({ timeMs }, at) => (timeMs - samples[at]!.timeMs) / 1000))];
}

test('a sample has the labels of its rule and group, and the time that was queried', async () => {
  const world = new AlertWorld();
  world.seriesAt = () => [{ 'service.name': 'web', team: 'old', gone: 'x' }];
  await world.apply([{ ...rule, labels: { team: 'new', gone: '' } }], { labels: { dc: 'eu' }, queryOffsetMs: 60_000 });
  await world.pass(11);
  const labels = { __name__: 'a:count', dc: 'eu', service_name: 'web', team: 'new' };
  expect(world.destination.taken).toEqual([{ labels, value: 1, timeMs: world.evaluatedMs.at(-1) }]);
  expect(world.evaluatedMs.at(-1)).toBeLessThan(world.clock.wallMs() - 60_000);
});

test('failovers, outages and lost answers leave no gap and no repeat', async () => {
  const world = await recording('a');
  world.destination.isAway = world.sampleTopic.losesAnswers = world.table.losesAnswer = true;
  await world.pass(20);
  expect(world.findings()).toEqual(['REMOTE_WRITE_FAILING']);
  await world.failOver(300);
  world.destination.isAway = world.sampleTopic.losesAnswers = false;
  await world.pass(130);
  expect([stepsOf(world), samplesOf(world, 'a').length, world.findings()]).toEqual([[10], 47, []]);
});

test('ticks that are too old to be made up are reported', async () => {
  const world = await recording('a');
  await world.failOver(7200);
  await world.pass(3);
  expect(world.receivers[0].taken[0]?.annotations['description']).toMatch(/missed 3\d\d evaluations.*have a gap/);
});

test('a series is marked stale when it vanishes and when its rule is deleted, and is then forgotten', async () => {
  const world = await recording('a', 'b');
  world.seriesAt = () => [{ host: 'a' }];
  await world.pass(20);
  await world.deleteRules();
  await world.failOver(1);
  await world.pass(3);
  expect(samplesOf(world, 'b').map(({ value }) => value)).toEqual([1, 1, 'stale']);
  expect(samplesOf(world, 'a').map(({ value }) => value)).toEqual([1, 1, 1, 1, 'stale']);
  await world.failOver(3600);
  await world.pass(2);
  expect([...world.table.state.entries.keys()].filter((key) => /\d/.test(key))).toEqual([]);
});

test('neither a longer offset nor a second rule writes into the past of a series', async () => {
  const world = await recording('a');
  await world.apply([rule, rule], { queryOffsetMs: 30_000 });
  await world.pass(50);
  expect([stepsOf(world), samplesOf(world, 'a').length]).toEqual([[10], 4]);
  expect(world.receivers[0].taken[0]?.annotations['description']).toContain('Another rule records 1 of its series');
});

test('a rule over its limit fails, and records nothing', async () => {
  const world = await recording('a', 'b');
  await world.apply([rule], { limit: 1 });
  await world.pass(20);
  expect([world.destination.taken.length, world.findings()]).toEqual([4, ['ALERT_RULE_FAILING']]);
});

test.each([2, 3])('%i of 3 records that expire unsent are counted', async (count) => {
  const world = await recording('a', 'b');
  world.destination.isAway = true;
  await world.pass(30);
  world.sampleTopic.firstSeq = 2 + count;
  world.destination.isAway = false;
  await world.failOver(0);
  await world.pass(30);
  expect([stepsOf(world), world.findings()]).toEqual([[10, 10 + 10 * count], ['SAMPLES_LOST']]);
  expect(world.table.state.entries.recordings.checkpoint.loss?.count).toBe(2 * count);
});

test('after a restore, the records that the table does not know are not sent', async () => {
  const world = await recording('a');
  world.sampleTopic.records.push({ ...world.sampleTopic.records[1]!, first: 2 });
  world.table.state = { ...world.table.state, epoch: 2 };
  await world.pass(20);
  expect([stepsOf(world), samplesOf(world, 'a').length]).toEqual([[10], 4]);
});

test.each([
  ['samples', rule],
  ['changes', { alert: 'A', expr: rule.expr }],
])('%s keep their append ids in a failover, and get new ones after their table has gone back', async (_, each) => {
  const world = new AlertWorld();
  world.featureLevel = 6;
  world.seriesAt = () => [{ host: 'a' }];
  await world.apply([each]);
  const { state } = world.table;
  const entries = new AlertEntries();
  for (const key of state.entries.keys()) entries.set(key, state.entries.get(key)!);
  world.sampleTopic.losesAnswers = true;
  await world.pass(21);
  await world.failOver(1);
  await world.pass(5);
  world.sampleTopic.losesAnswers = false;
  await world.pass(5);
  const before = world.appended.length;
  world.seriesAt = () => [{ host: 'b' }, { host: 'c' }];
  await world.failOver(1, () => void (world.table.state = { ...state, entries }));
  // Samples wait for the senders, for twice as long as the rule was not evaluated.
  await world.pass(90);
  expect([before > 0, world.appended.length > before]).toEqual([true, true]);
  // The stream also refuses a number that is lower than one which it has from that sender.
  const senders = world.appended.map(({ id }) => id.split(' ')[1]);
  expect(senders.slice(before).filter((sender) => senders.indexOf(sender) < before)).toEqual([]);
  const distinct = (keyOf: (attempt: { id: string; record: string }) => string) =>
    new Set(world.appended.map(keyOf)).size;
  const pairs = distinct(({ id, record }) => id + record);
  expect([distinct(({ id }) => id), distinct(({ record }) => record)]).toEqual([pairs, pairs]);
});

test('an erasure takes the unsent samples of its own series, and no others', async () => {
  const world = await recording();
  world.destination.isAway = true;
  const endMs = world.clock.wallMs() + 10_000;
  const hostsAt = (timeMs: number): string[] => ['a', 's3cret', ...(timeMs < endMs ? ['b', 's3cret2'] : [])];
  world.seriesAt = (timeMs) => hostsAt(timeMs).map((host) => ({ host }));
  await world.pass(30);
  world.seriesAt = (timeMs) => hostsAt(timeMs).flatMap((host) => (host.length > 1 ? [] : { host }));
  await world.scrub();
  world.destination.isAway = false;
  await world.pass(20);
  const { series } = world.table.state.entries.recordings;
  expect(JSON.stringify([world.destination, world.sampleTopic, [...series]])).not.toContain('s3cret');
  expect([samplesOf(world, 'a').length, samplesOf(world, 'b').length]).toEqual([5, 2]);
});

test.each([
  [{ alert: 'A' }, 'either "alert" or "record"'],
  [{ record: '5xx' }, 'the name of a metric'],
  [{ forMs: 1000 }, 'cannot have "for"'],
  [{ expr: '{topic="t"}' }, 'needs a metric query'],
  [{}, 'feature level 4'],
])('%j is refused at feature level 3, and nothing is stored', async (fields, words) => {
  const world = new AlertWorld();
  world.featureLevel = 3;
  await expect(world.apply([{ ...rule, ...fields }])).rejects.toThrow(words);
  expect(world.table.state.revision).toBe(0);
});
