import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { invariants } from '../../cluster-sim/checkers/invariants.js';
import { concludeRange, inMacrotask, seedsToRun } from '../../cluster-sim/cli/run-range.js';
import { describeReport, statusOf } from '../../cluster-sim/cli/run-seed.js';
import { parseDuration, parseSeeds } from '../../cluster-sim/cli/seeds.js';
import { makePlan } from '../../cluster-sim/faults/make-plan.js';
import { missingCoverage } from '../../cluster-sim/report/coverage.js';
import { timeLinePage } from '../../cluster-sim/report/time-line-page.js';
import type { Outcome } from '../../cluster-sim/simulation.js';
import { mutatedRunPlan } from '../support/mutated.js';

test('docs/internals/simulator.md explains every invariant', () => {
  const page = readFileSync('docs/internals/simulator.md', 'utf8');
  for (const name of Object.keys(invariants)) expect(page).toContain(`\`${name}\``);
});

test('exit statuses tell a crash, a lack of liveness and a broken invariant apart', () => {
  const violation = { invariant: 'log-matching', message: '', atMs: 0 } as const;
  expect(statusOf({ type: 'passed' })).toBe(0);
  expect(statusOf({ type: 'crashed', error: '', atMs: 0 })).toBe(127);
  expect(statusOf({ type: 'no-liveness', missing: '', atMs: 0 })).toBe(128);
  expect(statusOf({ type: 'violated', violation })).toBe(129);
});

test('a range that never met a kind of fault is told so, by name', () => {
  const missing = missingCoverage('wired', { elections: 3, 'torn sectors': 0 });
  expect(missing).not.toContain('elections');
  for (const name of [
    'log truncations',
    'partial partitions',
    'configuration changes',
    'crashes with pending writes',
    'torn sectors',
    'power losses',
    'slow disks',
    'hung disks',
    'leaders that stepped down for a disk that hung',
    'leaders that stepped down for a disk that was full',
    'misdirected writes',
  ]) {
    expect(missing).toContain(name);
  }
});

/** What is said of a range of which some seeds have run, and its exit status. */
function conclusion(asked: number, outcomes: readonly Outcome[], counts: Record<string, number> = {}) {
  const lines: string[] = [];
  const seeds = Array.from({ length: asked }, (_, index) => index + 1);
  const reports = outcomes.map((outcome, index) => ({ seed: index + 1, outcome }));
  const status = concludeRange({ profile: 'churn', seeds, print: (line) => lines.push(line) }, reports, counts);
  return { status, text: lines.join('\n') };
}

const passed: Outcome = { type: 'passed' };

test('a seed that was left out does not excuse a range from meeting what it is to meet', () => {
  const { status, text } = conclusion(30, new Array<Outcome>(29).fill(passed));
  expect(status).toBe(1);
  expect(text).toContain('1 of 30 seeds');
  expect(conclusion(29, new Array<Outcome>(29).fill(passed)).status).toBe(0);
});

test('a range with a failed seed says what never happened, too', () => {
  const { status, text } = conclusion(2, [passed, { type: 'no-liveness', missing: '', atMs: 0 }], { elections: 1 });
  expect(status).toBe(128);
  expect(text).toMatch(/never happened: .*wiped disks/);
  expect(text).toContain('FAILED seeds: 2');
});

test('a run tells what happened in it, and of what it proves nothing', () => {
  const report = { seed: 1, outcome: passed, traceHash: '', simulatedMs: 0, wallMs: 0, cpuMs: 0, events: 0 };
  expect(describeReport({ ...report, counts: { elections: 3, crashes: 2, commits: 9 } })).toMatch(
    /elections 3, crashes 2, no snapshot installed, no trim: nothing is proved about them\) passed$/,
  );
  const met = { 'snapshots installed': 1, trims: 2 };
  expect(describeReport({ ...report, counts: met })).not.toContain('nothing is proved');
  expect(conclusion(1, [passed], { trims: 1 }).text).toContain('no snapshot installed: nothing is proved about that');
});

test('seeds and durations are read as they are written', () => {
  expect(parseSeeds('1..3,7')).toEqual([1, 2, 3, 7]);
  expect(() => parseSeeds('3..1')).toThrow(/empty/);
  expect(parseDuration('1h')).toBe(3_600_000);
  expect(parseDuration('90')).toBe(90_000);
  expect(() => parseDuration('soon')).toThrow(/no duration/);
});

test('the page of a failed run says what the invariant means, and lists the last moments', async () => {
  const mutant = 'leader-counts-itself-at-send';
  const plan = makePlan(1, 'wired', 30_000);
  const runMutated = await mutatedRunPlan(mutant);
  const { result } = await inMacrotask(() => runMutated(plan, { keepTimeLine: true }));
  const page = timeLinePage(result, { commit: 'test', mutant });
  expect(page).toContain(invariants['committed-is-on-a-durable-quorum']);
  expect(page).toContain('Deliberate bug: a leader counts its own entries');
  expect(page).toMatch(/<td>node \d<\/td><td>leads partition/);
  expect(page).toMatch(/<pre>partition 1: /);
});

test.each([
  { count: 30, meetsAt: 5, last: 30 },
  { count: 30, meetsAt: 41, last: 41 },
  { count: 30, meetsAt: 500, last: 120 },
  { count: 29, meetsAt: 41, last: 29 },
])('a range of $count seeds ends at $last if only seed $meetsAt meets all events', ({ count, meetsAt, last }) => {
  const all = Object.fromEntries(missingCoverage('quiet', {}).map((name) => [name, 1]));
  const reports: { seed: number; outcome: Outcome; counts: Record<string, number> }[] = [];
  for (const seed of seedsToRun({ profile: 'quiet', seeds: parseSeeds(`1..${count}`) }, reports))
    reports.push({ seed, outcome: passed, counts: seed === meetsAt ? all : {} });
  expect(reports.map(({ seed }) => seed)).toEqual(parseSeeds(`1..${last}`));
});
