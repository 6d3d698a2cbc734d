/** One system's day: the fleet's pods send at a steady rate, and a dashboard refreshes. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Piece } from '../corpus/made-up.js';
import { check } from '../driver/answers.js';
import { call, type System } from '../driver/systems.js';
import { addTo, Fleet, type Tally } from '../fleet/fleet.js';
import { paced, pushBodyOf, type Load } from '../fleet/senders.js';
import { proportionalBytesOfTree, usageOfTree } from '../support/proc.js';
import { spreadOf, type Figures } from '../support/statistics.js';
import { panelsOf, panelStepMs } from './panels.js';

export interface Day {
  readonly pieces: readonly Piece[];
  readonly topics: number;
  readonly linesPerSecond: number;
  readonly linesPerRequest: number;
  /** With 0, the dashboard is closed. */
  readonly refreshMs: number;
  readonly warmUpMs: number;
  readonly lengthMs: number;
}

const rangeMsMin = 15 * 60_000;
const memorySamples = 10;

export async function measureDay(system: System, day: Day): Promise<Figures> {
  const { linesPerSecond, linesPerRequest, warmUpMs, lengthMs } = day;
  const [startMs, wholeMs] = [Date.now(), warmUpMs + lengthMs];
  const [endMs, lines] = [startMs + wholeMs, (linesPerSecond * wholeMs) / 1000];
  const fleet = new Fleet({ lines, linesPerRequest, seed: 1, startMs, endMs }, day.pieces);
  const load: Load = { fleet, system, linesPerSecond, progress: { sent: new Map(), acknowledged: new Map() } };
  // The range covers the whole run, so that the tallies give the right answers.
  const rangeMs = rangeMsMin * Math.ceil((wholeMs + 60_000) / rangeMsMin);
  const timesMs = { pushes: [] as number[], refreshes: [] as number[] };
  const timed = async (into: number[], work: () => Promise<unknown>): Promise<void> => {
    const beganMs = performance.now();
    await work();
    if (Date.now() >= startMs + warmUpMs) into.push(performance.now() - beganMs);
  };
  const keepRefreshing = async (): Promise<void> => {
    while (day.refreshMs > 0 && Date.now() + day.refreshMs < endMs) {
      await delay(day.refreshMs);
      await timed(timesMs.refreshes, () => refresh(load, rangeMs, system.findsAtOnce));
    }
  };
  const [usage] = await Promise.all([
    delay(warmUpMs).then(() => watchUsage(load, lengthMs)),
    send(load, day.topics, (push) => timed(timesMs.pushes, push)),
    keepRefreshing(),
  ]);
  if (!system.findsAtOnce) await system.flush();
  await refresh(load, rangeMs, true);
  return {
    ...usage,
    'refresh, median ms': spreadOf(timesMs.refreshes).median,
    'acknowledgement, median ms': spreadOf(timesMs.pushes).median,
  };
}

/** Pods do not wait for each other. Each has one topic, or takes several in turn if there are more topics than pods. */
async function send(load: Load, topics: number, timed: (push: () => Promise<unknown>) => Promise<void>): Promise<void> {
  const { pods } = load.fleet;
  const bursts = paced(load);
  let pushes = 0;
  const sendSome = async (): Promise<void> => {
    for await (const burst of bursts) {
      const topic = (pods.indexOf(burst.pod) + pods.length * (pushes++ % Math.ceil(topics / pods.length))) % topics;
      const headers = { 'content-type': 'application/json', 'x-logboom-topic': `t${topic}` };
      const body = pushBodyOf(burst);
      await timed(() => call(load.system.pushUrl, body, { headers }));
      addTo(load.progress.acknowledged, burst.tally);
    }
  };
  await Promise.all(pods.map(sendSome));
}

/** Asks all panels at once, and checks their answers. */
async function refresh({ fleet, system, progress }: Load, rangeMs: number, mustFindAll: boolean): Promise<void> {
  const endMs = Math.ceil(Date.now() / panelStepMs) * panelStepMs;
  const times = { startMs: endMs - rangeMs, endMs, stepMs: panelStepMs };
  const acknowledged: Tally = mustFindAll ? progress.acknowledged : new Map<string, number>();
  await Promise.all(
    panelsOf(fleet.subjects.pod, rangeMs).map(async (panel) => {
      const least = panel.expected(acknowledged);
      check(panel, await system.ask(panel, times), least, panel.expected(progress.sent));
    }),
  );
}

async function watchUsage({ system: { pid }, progress }: Load, lengthMs: number): Promise<Figures> {
  const lines = (): number => progress.acknowledged.get('lines') ?? 0;
  const [cpuBefore, linesBefore, beganMs] = [usageOfTree(pid).cpuSeconds, lines(), performance.now()];
  let memoryMb = 0;
  for (let sample = 1; sample <= memorySamples; sample += 1) {
    await delay(Math.max(0, beganMs + (lengthMs * sample) / memorySamples - performance.now()));
    memoryMb += proportionalBytesOfTree(pid) / 1e6 / memorySamples;
  }
  const seconds = (performance.now() - beganMs) / 1000;
  const cpuPercent = (100 * (usageOfTree(pid).cpuSeconds - cpuBefore)) / seconds;
  return {
    'CPU, % of a core': cpuPercent,
    'memory, mean MB': memoryMb,
    'lines a second': (lines() - linesBefore) / seconds,
  };
}
