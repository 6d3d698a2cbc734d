import { mkdtempSync, rmSync } from 'node:fs';
import path from 'node:path';

const directories: string[] = [];

export function removeDirectory(directory: string): void {
  rmSync(directory, { recursive: true, force: true, maxRetries: 10 });
}

/** Makes a directory that is removed at exit, if not before. */
export function scratchDirectory(parent: string): string {
  // The listener is added late, so that it runs after the launcher's has killed the servers.
  if (directories.length === 0) process.once('exit', () => directories.forEach(removeDirectory));
  const directory = mkdtempSync(path.join(parent, 'logboom-bench-'));
  directories.push(directory);
  return directory;
}
