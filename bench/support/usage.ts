/** What a server takes of the machine, with its child processes. */
import { readdirSync, statSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { anonymousBytesOf, peakResidentBytesOf, usageOfTree } from './proc.js';

const sampleEveryMs = 250;
/** A server that takes less of a core than this has nothing left to do. */
const quietShare = 0.03;

/** Resolves, once the server has been quiet for so long, with the CPU seconds that it had taken by then. */
export async function cpuSecondsWhenQuiet(pid: number, quietSeconds: number, share = quietShare): Promise<number> {
  const samples = [usageOfTree(pid).cpuSeconds];
  for (;;) {
    const [now, before] = [samples.at(-1) as number, samples.at(-1 - quietSeconds)];
    if (before !== undefined && now - before <= share * quietSeconds) return now;
    await delay(1000);
    samples.push(usageOfTree(pid).cpuSeconds);
  }
}

/** Samples the memory until the returned function is called, which returns the peaks. */
export function watchMemory(pid: number): () => Record<'residentBytes' | 'anonymousBytes', number> {
  let residentBytes = 0;
  let anonymousBytes = 0;
  const sample = (): void => {
    const now = usageOfTree(pid);
    residentBytes = Math.max(residentBytes, now.residentBytes);
    anonymousBytes = Math.max(anonymousBytes, now.anonymousBytes);
  };
  const timer = setInterval(sample, sampleEveryMs);
  return () => {
    clearInterval(timer);
    sample();
    // The kernel knows the peaks between two samples, but only of one process at a time.
    return { residentBytes: Math.max(residentBytes, peakResidentBytesOf(pid)), anonymousBytes };
  };
}

/** Samples one process, without its children. */
export async function peakAnonymousBytesDuring(pid: number, work: () => Promise<void>): Promise<number> {
  let bytes = 0;
  const timer = setInterval(() => (bytes = Math.max(bytes, anonymousBytesOf(pid))), 50);
  await work().finally(() => clearInterval(timer));
  return bytes;
}

/** The write-ahead log is left out: it is preallocated, and does not grow with the data. */
export function diskBytesOf(directory: string): number {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => !name.split(path.sep).includes('wal'))
    .reduce(
      (sum, name) => sum + 512 * (statSync(path.join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0),
      0,
    );
}
