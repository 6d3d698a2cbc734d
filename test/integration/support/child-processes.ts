/** Processes as /proc shows them. */
import { readFileSync } from 'node:fs';

/** The first child whose command line has `word`. */
export function childOf(pid: number, word: string): number {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ').filter(Boolean);
  const found = children.find((child) => readFileSync(`/proc/${child}/cmdline`, 'utf8').includes(word));
  if (found === undefined) throw new Error(`process ${pid} has no child with ${word}`);
  return Number(found);
}

/** An orphan that has ended stays a zombie where nobody reaps it. */
export function isRunning(pid: number): boolean {
  try {
    return !/^State:\s+Z/m.test(readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
}
