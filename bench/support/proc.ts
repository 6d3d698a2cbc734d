/** What Linux says of a process. */
import { readdirSync, readFileSync } from 'node:fs';

const clockTicksPerSecond = 100;

/** User and system time of all its threads, in seconds. */
export const cpuSecondsOf = (pid: number): number => cpuSecondsIn(`/proc/${pid}/stat`);

/** The same of its first thread alone. In Node.js that one runs the event loop, so it bounds what more cores can add. */
const mainThreadSecondsOf = (pid: number): number => cpuSecondsIn(`/proc/${pid}/task/${pid}/stat`);

/** The name in parentheses may hold anything. Behind it come the state, the parent, and from the 12th field on the four times. */
function statFieldsIn(file: string): number[] {
  const stat = readFileSync(file, 'utf8');
  return stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .map(Number);
}

const secondsOf = (ticks: readonly number[]): number =>
  ticks.reduce((sum, each) => sum + each, 0) / clockTicksPerSecond;

const cpuSecondsIn = (file: string): number => secondsOf(statFieldsIn(file).slice(11, 13));

/** A process may end at any time between two looks at it. */
function unlessEnded<Value>(read: () => Value): Value[] {
  try {
    return [read()];
  } catch {
    return [];
  }
}

export interface TreeUsage {
  /** It includes the children that have ended. */
  readonly cpuSeconds: number;
  /** The processes map the same program and libraries, so mapped files count once: as many as the process with the most has. */
  readonly residentBytes: number;
  readonly anonymousBytes: number;
}

function treeOf(root: number): { pid: number; fields: number[] }[] {
  const processes = readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .flatMap((name) => unlessEnded(() => ({ pid: Number(name), fields: statFieldsIn(`/proc/${name}/stat`) })));
  const tree = processes.filter(({ pid }) => pid === root);
  for (const parent of tree) tree.push(...processes.filter(({ fields }) => fields[1] === parent.pid));
  return tree;
}

/** The proportional set size of a process and all its descendants, in which a shared page is divided among its users. */
export function proportionalBytesOfTree(root: number): number {
  return treeOf(root)
    .flatMap(({ pid }) => unlessEnded(() => readFileSync(`/proc/${pid}/smaps_rollup`, 'utf8')))
    .reduce((sum, text) => sum + 1024 * Number(/^Pss:\s+(\d+)/m.exec(text)?.[1] ?? 0), 0);
}

/** What a process and all its descendants take now. */
export function usageOfTree(root: number): TreeUsage {
  const tree = treeOf(root);
  const statuses = tree.flatMap(({ pid }) => unlessEnded(() => readFileSync(`/proc/${pid}/status`, 'utf8')));
  const bytes = (line: RegExp): number[] => statuses.map((text) => 1024 * Number(line.exec(text)?.[1] ?? 0));
  const total = (line: RegExp): number => bytes(line).reduce((sum, each) => sum + each, 0);
  const anonymousBytes = total(/^RssAnon:\s+(\d+)/m);
  return {
    cpuSeconds: secondsOf(tree.flatMap(({ fields }) => fields.slice(11, 15))),
    residentBytes: anonymousBytes + total(/^RssShmem:\s+(\d+)/m) + Math.max(0, ...bytes(/^RssFile:\s+(\d+)/m)),
    anonymousBytes,
  };
}

/** RssAnon, in bytes: without pages that are mapped from files. */
export function anonymousBytesOf(pid: number): number {
  return Number(/^RssAnon:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}

/** The most that was resident at any time, in bytes, mapped files included. */
export function peakResidentBytesOf(pid: number): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}

export interface CpuTime {
  readonly seconds: number;
  readonly mainThreadSeconds: number;
}

/** The returned function answers the CPU time that the process and its descendants have taken since this call. */
export function watchCpu(pid: number): () => CpuTime {
  const [before, mainBefore] = [usageOfTree(pid).cpuSeconds, mainThreadSecondsOf(pid)];
  return () => ({
    seconds: usageOfTree(pid).cpuSeconds - before,
    mainThreadSeconds: mainThreadSecondsOf(pid) - mainBefore,
  });
}
