/**
 * Global setup: makes a temporary directory in memory for this run. On a real file system, the syncs and the many small files
 * of the tests' nodes take a tenth of the processor time, and every sync is a wait.
 */
import { accessSync, chmodSync, constants, mkdtempSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestProject } from 'vitest/node';
import { testFiles } from '../suites.js';
import { isSoak } from './rounds.js';

declare module 'vitest' {
  interface ProvidedContext {
    temporaryDirectories: { readonly disk: string; readonly memory: string; readonly onDisk: readonly string[] };
  }
}

const memoryFileSystem = '/dev/shm';
/** A node with the default settings refuses appends well before its disk is full. */
const freeBytesMin = 6 * 2 ** 30;

/** Returns undefined where there is no suitable file system: on macOS, and by default in a container. */
function makeDirectoryInMemory(): string | undefined {
  let directory: string | undefined;
  try {
    const { bavail, bsize } = statfsSync(memoryFileSystem);
    if (bavail * bsize < freeBytesMin) return undefined;
    directory = mkdtempSync(path.join(memoryFileSystem, 'tests-'));
    // Some tests run a program as another user.
    chmodSync(directory, 0o1777);
    // Tests run programs that they have written, which the mount option `noexec` forbids.
    const program = path.join(directory, 'program');
    writeFileSync(program, '', { mode: 0o755 });
    accessSync(program, constants.X_OK);
    return directory;
  } catch {
    if (directory !== undefined) rmSync(directory, { recursive: true });
    return undefined;
  }
}

export default function provideMemoryDisk(project: TestProject): () => void {
  const memory = isSoak ? undefined : makeDirectoryInMemory();
  const onDisk = testFiles.filter(({ isOnRealDisk }) => isOnRealDisk).map(({ name }) => name);
  project.provide('temporaryDirectories', { disk: tmpdir(), memory: memory ?? tmpdir(), onDisk });
  return () => {
    if (memory !== undefined) rmSync(memory, { recursive: true, force: true, maxRetries: 10 });
  };
}
