/** How often a receiver is asked, in simulated time. */
import { expect, test, vi } from 'vitest';
import type { Pace } from '../../../src/services/alerts/common/ports.js';
import { StatusError } from '../../../src/services/alerts/common/status-error.js';
import { AlertWorld, type TestReceiver } from './world.js';

const expr = 'count_over_time({topic="t"}[1m])';
const merging: Pace = { intervalMs: 13_000, merges: true };
const single: Pace = { intervalMs: 500, merges: false };

/** Two rules share the receiver, and each has an alert for each host. */
async function start(pace: Pace | undefined, hosts: number): Promise<{ world: AlertWorld; receiver: TestReceiver }> {
  const world = new AlertWorld(['default']);
  const receiver = Object.assign(world.named[0]!, { pace });
  world.append('t', 'line');
  world.seriesAt = () => Array.from({ length: hosts }, (_, host) => ({ host: String(host) }));
  await world.apply(['A', 'B'].map((alert) => ({ alert, expr })));
  return { world, receiver };
}

function refuse(receiver: TestReceiver, status: number, retryAfterMs?: number): void {
  receiver.refusal = new StatusError(`it answered ${status}`, status, '', retryAfterMs);
  receiver.refuses = () => true;
}

const gapsMs = ({ attemptsMs }: TestReceiver): number[] => attemptsMs.slice(1).map((ms, at) => ms - attemptsMs[at]!);

/** Returns what the receiver has heard of each alert, in order. */
function stories({ taken }: TestReceiver): string[] {
  const states = new Map<string, string[]>();
  for (const { fingerprint, state } of taken) states.set(fingerprint, [...(states.get(fingerprint) ?? []), state]);
  return [...states.values()].map((each) => each.join(' '));
}

test('alerts that wait for the pace go together, and that is no finding', async () => {
  const { world, receiver } = await start(merging, 60);
  await world.pass(12);
  expect(receiver.taken.length).toBeLessThan(120);
  expect(world.findings()).toEqual([]);
  world.seriesAt = () => [];
  await world.pass(90);
  expect(stories(receiver)).toEqual(Array(120).fill('firing resolved'));
  expect(receiver.attemptsMs.length).toBeLessThanOrEqual(6);
  expect(Math.min(...gapsMs(receiver))).toBeGreaterThanOrEqual(13_000);
});

test('a receiver that cannot merge gets one alert at a time, and the next leader sends the rest', async () => {
  const { world, receiver } = await start(single, 30);
  await world.pass(15);
  expect(receiver.taken.length).toBeGreaterThan(0);
  expect(receiver.taken.length).toBeLessThan(60);
  world.seriesAt = () => [];
  await world.failOver(1);
  await world.pass(90);
  expect(stories(receiver)).toEqual(Array(60).fill('firing resolved'));
  expect(receiver.attemptsMs).toHaveLength(120);
  expect(Math.min(...gapsMs(receiver))).toBeGreaterThanOrEqual(500);
});

test.each([
  [merging, 429, 30_000, 30_000, []],
  [merging, 429, 0, 13_000, []],
  [single, 429, undefined, 60_000, []],
  [undefined, 429, 30_000, 30_000, []],
  [undefined, 503, 30_000, 30_000, ['ALERT_RECEIVER_FAILING']],
  [merging, 500, undefined, 13_000, ['ALERT_RECEIVER_FAILING']],
])('at the pace %j, a %d with Retry-After %s pauses for %d ms', async (pace, status, askedMs, pauseMs, findings) => {
  const { world, receiver } = await start(pace, 3);
  refuse(receiver, status, askedMs);
  await world.pass(12);
  expect(world.findings()).toEqual(findings);
  receiver.refuses = () => false;
  await world.pass(pauseMs / 1000 + 5);
  expect(gapsMs(receiver)[0]).toBeGreaterThanOrEqual(pauseMs);
  expect(gapsMs(receiver)[0]).toBeLessThan(pauseMs + 1000);
  expect(stories(receiver)).toEqual(Array(6).fill('firing'));
  expect(world.findings()).toEqual([]);
});

test('a receiver that answers only 429 becomes a finding, and its alerts still go together', async () => {
  const { world, receiver } = await start(merging, 3);
  refuse(receiver, 429, 200_000);
  await world.pass(590);
  expect(world.findings()).toEqual([]);
  await world.pass(30);
  expect(world.findings()).toEqual(['ALERT_RECEIVER_FAILING']);
  receiver.refuses = () => false;
  await world.pass(200);
  expect(receiver.taken.map(({ atMs }) => atMs)).toEqual(Array(6).fill(receiver.attemptsMs.at(-1)));
  expect(world.findings()).toEqual([]);
});

test('only the first pause that a receiver asks for is logged', async () => {
  const { world, receiver } = await start(single, 1);
  const warn = vi.spyOn(world.logger, 'warn');
  refuse(receiver, 429, 2000);
  await world.pass(20);
  expect(receiver.attemptsMs.length).toBeGreaterThan(2);
  expect(warn.mock.calls).toEqual([
    ['a receiver asks for a pause; its alerts wait', { receiver: 'default', pauseMs: 2000 }],
  ]);
});

test('a 429 does not end the finding of a receiver that fails', async () => {
  const { world, receiver } = await start(single, 1);
  refuse(receiver, 500);
  await world.pass(12);
  refuse(receiver, 429, 1000);
  await world.pass(20);
  expect(gapsMs(receiver).at(-1)).toBe(1000);
  expect(world.findings()).toEqual(['ALERT_RECEIVER_FAILING']);
});

test('an alert that is always refused does not hold back those that were merged with it', async () => {
  const { world, receiver } = await start(merging, 3);
  receiver.refuses = ({ labels }) => labels['alertname'] === 'A' && labels['host'] === '0';
  await world.pass(300);
  expect(stories(receiver)).toEqual(Array(5).fill('firing'));
});
