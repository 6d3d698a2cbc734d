import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { onTestFinished, vi } from 'vitest';
import { temporaryDirectory } from '../integration/support/temporary-directory.js';

/** A test that is interrupted runs no hooks. So a process outside its group waits for its end, and clears up what it starts from now on. */
export function leaveNothingBehind(): void {
  const directory = temporaryDirectory();
  vi.stubEnv('TMPDIR', directory);
  const args = [path.join(import.meta.dirname, 'reaper.mjs'), String(process.pid), directory];
  const reaper = spawn(process.execPath, args, { detached: true, stdio: ['pipe', 'ignore', 'ignore'] });
  const exited = once(reaper, 'exit');
  // The worker would go on for half an hour after vitest was killed.
  const die = (): void => void process.kill(process.pid, 'SIGKILL');
  process.once('disconnect', die);
  onTestFinished(async () => {
    process.off('disconnect', die);
    reaper.stdin.end();
    await exited;
    vi.unstubAllEnvs();
  });
}
