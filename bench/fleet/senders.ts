/** The two ways in which the fleet's lines reach a server. */
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { logboomCommand } from '../../test/support/processes/launcher.js';
import { startWith } from '../agent/agents.js';
import { call, type System } from '../driver/systems.js';
import { countRecords, topic } from '../support/nodes.js';
import { cpuSecondsOf } from '../support/proc.js';
import { timed } from '../support/statistics.js';
import { addTo, type Burst, type Fleet, type Pod, type Tally } from './fleet.js';

/** A query may find any line that is sent, and must find those that are acknowledged. */
export interface Progress {
  readonly sent: Tally;
  readonly acknowledged: Tally;
}

export interface Load<Target = System> {
  readonly fleet: Fleet;
  readonly system: Target;
  readonly progress: Progress;
  readonly linesPerSecond: number;
}

/** Agents that store nothing for so long have lost lines. */
const stallMs = 120_000;

export async function* paced({
  fleet,
  progress: { sent },
  linesPerSecond,
}: Omit<Load, 'system'>): AsyncGenerator<Burst> {
  const startedMs = performance.now();
  for (const burst of fleet.bursts()) {
    const earlyMs = startedMs + (1000 * (sent.get('lines') ?? 0)) / linesPerSecond - performance.now();
    if (earlyMs >= 1) await delay(earlyMs);
    addTo(sent, burst.tally);
    yield burst;
  }
}

export const pushBodyOf = ({ pod, entries }: Burst): string =>
  JSON.stringify({ streams: [{ stream: { ...pod.labels, container: 'main' }, values: entries }] });

/** Sends each burst as one push of Loki's protocol, over so many connections. Resolves with the time that each took. */
export async function push(load: Load<Pick<System, 'pushUrl'>>, connections: number): Promise<number[]> {
  const bursts = paced(load);
  const timesMs: number[] = [];
  const sendSome = async (): Promise<void> => {
    for await (const burst of bursts) {
      const body = pushBodyOf(burst);
      await timed(timesMs, () => call(load.system.pushUrl, body));
      addTo(load.progress.acknowledged, burst.tally);
    }
  };
  await Promise.all(Array.from({ length: connections }, sendSome));
  return timesMs;
}

/** Appends each burst to its pod's file, and lets so many agents share the files. Resolves with the agents' CPU seconds. */
export async function writeForAgents(load: Load, agentCount: number, directory: string): Promise<number> {
  const { fleet, system, progress } = load;
  const fileOf = ({ labels }: Pod): string => path.join(directory, `${labels.pod}.log`);
  if (!system.node) throw new Error('agents send only to Logboom');
  const { client, address } = system.node;
  await client.topics.create(topic);
  for (const pod of fleet.pods) writeFileSync(fileOf(pod), '');
  const agents = Array.from({ length: agentCount }, (_, index) => {
    const own = path.join(directory, `agent-${index}`);
    mkdirSync(own);
    return startWith(logboomCommand(['agent']), own, {
      address,
      name: `agent-${index}`,
      stateDir: path.join(own, 'state'),
      log: { level: 'warn' },
      pipelines: fleet.pods
        .filter((_pod, number) => number % agentCount === index)
        .map((pod, number) => ({ name: `pod-${number}`, topic, files: fileOf(pod), labels: pod.labels })),
    });
  });
  try {
    for await (const { pod, entries } of paced(load))
      appendFileSync(fileOf(pod), entries.map(([, line]) => `${line}\n`).join(''));
    const written = progress.sent.get('lines') ?? 0;
    for (let [stored, changedMs] = [0, performance.now()]; stored !== written; await delay(100)) {
      const before = stored;
      stored = await countRecords(client);
      if (stored !== before) changedMs = performance.now();
      if (stored > written || performance.now() - changedMs > stallMs || agents.some((agent) => agent.hasExited))
        throw new Error(`${written} lines were written, and ${stored} are stored`);
    }
    return agents.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  } finally {
    await Promise.all(agents.map((agent) => agent.stop()));
  }
}
