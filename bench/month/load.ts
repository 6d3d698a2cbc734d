/** Loads the month into a server's data directory, unless an earlier run has left it there. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { readPieces } from '../corpus/corpus.js';
import type { SystemName } from '../driver/comparison.js';
import { push, type System } from '../driver/systems.js';
import { removeDirectory } from '../support/scratch.js';
import { cpuSecondsWhenQuiet } from '../support/usage.js';
import { Company, dayMs, type Plan, type Subjects } from './company.js';

const connections = 3;
const quietSeconds = 10;

type Starter = (dataDirectory: string) => Promise<System>;

interface Load {
  readonly subjects: Subjects;
  readonly cpuSeconds: number;
}

/** Returns what an earlier run has noted in the file, or else notes there what `make` gives. */
async function kept<Value>(file: string, make: () => Value | Promise<Value>): Promise<Value> {
  mkdirSync(path.dirname(file), { recursive: true });
  if (!existsSync(file)) writeFileSync(file, JSON.stringify(await make()));
  return JSON.parse(readFileSync(file, 'utf8')) as Value;
}

async function load(start: Starter, dataDirectory: string, plan: Plan): Promise<Load> {
  removeDirectory(dataDirectory);
  const system = await start(dataDirectory);
  const company = new Company(plan, readPieces().pieces);
  const showProgress = (): void =>
    console.log(`${system.title} has ${company.lines} lines, ${(company.bytes / 1e9).toFixed(1)} GB`);
  const timer = setInterval(showProgress, 30_000).unref();
  const bodies = company.pushes();
  const sendSome = async (): Promise<void> => {
    for (const body of bodies) await push(system.pushUrl, body);
  };
  await Promise.all(Array.from({ length: connections }, sendSome));
  clearInterval(timer);
  showProgress();
  await system.flush();
  const cpuSeconds = await cpuSecondsWhenQuiet(system.pid, quietSeconds);
  await system.stop();
  return { subjects: company.subjects, cpuSeconds };
}

export function keptPlan(root: string, { gigabytes, seed }: Record<'gigabytes' | 'seed', number>): Promise<Plan> {
  const endMs = Math.floor(Date.now() / dayMs) * dayMs;
  return kept(path.join(root, 'plan.json'), () => ({ bytes: gigabytes * 1e9, seed, endMs }));
}

/** `data` is the data directory, whose server is stopped. */
export async function keptLoad(
  root: string,
  name: SystemName,
  plan: Plan,
  start: Starter,
): Promise<Load & { readonly data: string }> {
  const data = path.join(root, name, 'data');
  return { ...(await kept(path.join(root, name, 'load.json'), () => load(start, data, plan))), data };
}
