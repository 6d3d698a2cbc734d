/** The record of how long each test file takes, and the parts of Vitest that renew it and use it. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Reporter, TestModule, TestSpecification } from 'vitest/node';

/** Seconds, by the name of the test file. */
export type Durations = Readonly<Record<string, number>>;

const testDirectory = path.dirname(import.meta.dirname);
export const recordFile = path.join(testDirectory, 'durations.json');
export const latestRunsFile = path.join(testDirectory, '../artifacts/durations.json');

export const readDurations = (file: string): Durations =>
  existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as Durations) : {};

export function writeDurations(file: string, durations: Durations): void {
  const sorted = Object.entries(durations).sort(([one], [other]) => (one < other ? -1 : 1));
  mkdirSync(path.dirname(file), { recursive: true });
  writeFileSync(file, `${JSON.stringify(Object.fromEntries(sorted), undefined, 2)}\n`);
}

/** A test file's name is its path below test/, without `.test.ts`. */
export const nameOfTestFile = (file: string): string =>
  path.relative(testDirectory, file).slice(0, -'.test.ts'.length).replaceAll(path.sep, '/');

/**
 * Returns the files that remain after the fastest, which together take `share` of the time. Unlike a limit in seconds, a share
 * means the same whichever machine has made the record. A file without an entry counts as fast.
 */
export function slowFiles(names: readonly string[], durations: Durations, share: number): Set<string> {
  const secondsOf = (name: string): number => durations[name] ?? 0;
  const fastestFirst = names.toSorted().sort((one, other) => secondsOf(one) - secondsOf(other));
  let secondsLeft = share * names.reduce((sum, name) => sum + secondsOf(name), 0);
  return new Set(fastestFirst.filter((name) => (secondsLeft -= secondsOf(name)) < 0));
}

/** Adds the files of a run to `latestRunsFile`. */
export class DurationReporter implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const measured = modules
      // The project `sealed` repeats the files of others.
      .filter((module) => module.state() === 'passed' && module.project.name !== 'sealed')
      .map((module) => [nameOfTestFile(module.moduleId), Math.round(module.diagnostic().duration / 100) / 10] as const);
    writeDurations(latestRunsFile, { ...readDurations(latestRunsFile), ...Object.fromEntries(measured) });
  }
}

/**
 * Puts the longest files first, so that a run does not end with one of them on its own. A project's files stay together, because
 * Vitest keeps a process only if the next file is of the same project.
 */
export function longestFirst<File extends Pick<TestSpecification, 'moduleId'> & { project: { name: string } }>(
  files: readonly File[],
  durations: Durations,
): File[] {
  const secondsOf = ({ moduleId }: File): number => durations[nameOfTestFile(moduleId)] ?? 0;
  const sorted = files.toSorted((one, other) => secondsOf(other) - secondsOf(one));
  const projects = new Set(sorted.map(({ project }) => project.name));
  return [...projects].flatMap((name) => sorted.filter(({ project }) => project.name === name));
}
