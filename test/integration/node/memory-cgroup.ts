/** A control group with a memory limit, below the one that the test runs in. No existing group is changed. */
import { existsSync, mkdtempSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { onTestFinished, vi, type TestContext } from 'vitest';
import { patienceMs } from '../../support/patience.js';
import { temporaryDirectory } from '../support/temporary-directory.js';

export interface MemoryCgroup {
  /** With these flags, Node.js enters the group before it runs its program. */
  readonly nodeFlags: readonly string[];
  /** The number of processes that the kernel has killed for memory. */
  kills(): number;
}

/** Skips the test where it cannot have a group. Call it before starting a server, so that the server is stopped first. */
export function memoryCgroup(context: Pick<TestContext, 'skip'>, limitBytes: number): MemoryCgroup {
  let directory: string;
  try {
    const memberships = readFileSync('/proc/self/cgroup', 'utf8');
    const [, controller = '', own = ''] = /^\d+:(memory):(.*)$/m.exec(memberships) ?? /^0:():(.*)$/m.exec(memberships)!;
    directory = mkdtempSync(path.join('/sys/fs/cgroup', controller, own, 'logboom-test-'));
  } catch (error) {
    return context.skip(`needs Linux and root, to make a control group: ${String(error)}`);
  }
  // The children of a killed node take a moment to leave.
  onTestFinished(() => vi.waitFor(() => rmdirSync(directory), patienceMs));
  const file = (...names: string[]): string | undefined =>
    names.map((name) => path.join(directory, name)).find((each) => existsSync(each));
  const limit = file('memory.max', 'memory.limit_in_bytes');
  if (limit === undefined) return context.skip('needs a control group whose children have the memory controller');
  writeFileSync(limit, String(limitBytes));
  const swap = file('memory.swap.max', 'memory.swappiness');
  if (swap !== undefined) writeFileSync(swap, '0');
  const enter = path.join(temporaryDirectory(), 'enter.cjs');
  writeFileSync(enter, `require('fs').writeFileSync(${JSON.stringify(file('cgroup.procs'))}, String(process.pid));`);
  const events = file('memory.events', 'memory.oom_control')!;
  return {
    nodeFlags: ['--require', enter],
    kills: () => Number(/^oom_kill (\d+)$/m.exec(readFileSync(events, 'utf8'))?.[1]),
  };
}
