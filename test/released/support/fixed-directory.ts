/** Exports and the positions in log files are stored with absolute paths, so their fixtures are opened where they were written. */
import { once } from 'node:events';
import { mkdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { onTestFinished } from 'vitest';
import { eventually } from '../../support/patience.js';

export const fixedDirectory = '/tmp/logboom-pinned';

/** Makes the directory empty and keeps other test runs out of it until the test ends. It needs Linux. */
export async function claimFixedDirectory(): Promise<void> {
  // The lock is an abstract socket, which even a killed process gives back.
  const lock = await eventually(async () => {
    const server = createServer().listen(`\0${fixedDirectory}`);
    await once(server, 'listening');
    return server;
  });
  const remove = (): void => rmSync(fixedDirectory, { recursive: true, force: true });
  onTestFinished(() => {
    remove();
    lock.close();
  });
  remove();
  mkdirSync(fixedDirectory, { mode: 0o700 });
}
