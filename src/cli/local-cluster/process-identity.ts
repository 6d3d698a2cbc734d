import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';

export interface ProcessState {
  /** The start time in the system's units, which distinguishes processes that got the same pid. */
  readonly start: string;
  readonly command: string;
  /** Whether a signal such as SIGSTOP has stopped the process. */
  readonly isPaused: boolean;
}

/** Returns undefined if the process does not exist or is a zombie. */
export function findProcess(pid: number): ProcessState | undefined {
  return process.platform === 'linux' ? findInProc(pid) : findWithPs(pid);
}

function findInProc(pid: number): ProcessState | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    const command = readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ');
    // The name in parentheses may itself hold spaces and parentheses.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const state = fields[0] ?? '';
    const start = fields[19];
    if (start === undefined || 'ZX'.includes(state)) return undefined;
    return { start, command, isPaused: state === 'T' };
  } catch (error) {
    if (isGone(error)) return undefined;
    throw error;
  }
}

const isGone = (error: unknown): boolean => ['ENOENT', 'ESRCH'].includes((error as NodeJS.ErrnoException).code ?? '');

function findWithPs(pid: number): ProcessState | undefined {
  try {
    const text = execFileSync('ps', ['-o', 'stat=', '-o', 'lstart=', '-o', 'command=', '-p', String(pid)], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
      env: { ...process.env, LC_ALL: 'C' },
    });
    // The output looks like `S+   Mon Jan  5 10:11:12 2026 node ...`
    const [, state = '', start = '', command = ''] =
      /^(\S+)\s+(\w+\s+\w+\s+\d+\s+[\d:]+\s+\d+)\s+(.*)$/m.exec(text.trim()) ?? [];
    if (start === '' || state.startsWith('Z')) return undefined;
    return { start, command, isPaused: state.startsWith('T') };
  } catch {
    // ps fails when there is no such process.
    return undefined;
  }
}
