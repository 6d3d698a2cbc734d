/** What Linux says of a process. */
import { readFileSync } from 'node:fs';

const clockTicksPerSecond = 100;

/** User and system time of all its threads, in seconds. */
export const cpuSecondsOf = (pid: number): number => cpuSecondsIn(`/proc/${pid}/stat`);

/** The same of its first thread alone. In Node.js that one runs the event loop, so it bounds what more cores can add. */
const mainThreadSecondsOf = (pid: number): number => cpuSecondsIn(`/proc/${pid}/task/${pid}/stat`);

function cpuSecondsIn(file: string): number {
  const stat = readFileSync(file, 'utf8');
  // The name in parentheses may hold anything; utime and stime are the 12th and 13th field behind it.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return (Number(fields[11]) + Number(fields[12])) / clockTicksPerSecond;
}

/** RssAnon, in bytes: without pages that are mapped from files. */
export function anonymousBytesOf(pid: number): number {
  return Number(/^RssAnon:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}

/** The most that was resident at any time, in bytes, mapped files included. */
export function peakResidentBytesOf(pid: number): number {
  return Number(/^VmHWM:\s+(\d+) kB/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]) * 1024;
}

/** Bytes that reached the block layer. */
export function writtenBytesOf(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
}

export interface CpuTime {
  readonly seconds: number;
  readonly mainThreadSeconds: number;
}

/** The returned function answers the CPU time that the process has taken since this call. */
export function watchCpu(pid: number): () => CpuTime {
  const [before, mainBefore] = [cpuSecondsOf(pid), mainThreadSecondsOf(pid)];
  return () => ({ seconds: cpuSecondsOf(pid) - before, mainThreadSeconds: mainThreadSecondsOf(pid) - mainBefore });
}
