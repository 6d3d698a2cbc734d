/** Tests and benchmarks start their nodes, and the servers that those are compared with, as `logboom/testing` does. */
import type { ChildProcess, SpawnOptions } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { running, WatchedProcess, watchOver, type Exit } from '../../../src/testing/launcher.js';

export * from '../../../src/testing/launcher.js';

export interface LaunchOptions extends Pick<SpawnOptions, 'cwd' | 'env' | 'detached'> {
  /** Both outputs are appended to this file. Without it, the end of standard error is kept in memory. */
  readonly logFile?: string;
  /** Standard error goes to that of this process, and is not kept. */
  readonly showsLog?: boolean;
  /** The process gets this signal, or else SIGKILL, if it still runs when this process exits. */
  readonly signalAtExit?: NodeJS.Signals;
}

/** Ends every child that {@link watchOver} was given. */
export async function killAll(): Promise<void> {
  for (const [child, signal] of running) child.kill(signal);
  await Promise.all([...running.keys()].map(endOf));
}

export function endOf(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => child.once('exit', () => resolve()));
}

/** Adds the choice of a log and of signals, which `logboom/testing` does not need. */
export class LaunchedProcess extends WatchedProcess {
  readonly #logFile: string | undefined;

  constructor(command: readonly string[], { logFile, showsLog, signalAtExit, ...options }: LaunchOptions = {}) {
    const file = logFile === undefined ? undefined : openSync(logFile, 'a');
    super(command, { ...options, stdio: ['ignore', file ?? 'ignore', file ?? (showsLog ? 'inherit' : 'pipe')] });
    if (file !== undefined) closeSync(file);
    if (signalAtExit !== undefined) watchOver(this.child, signalAtExit);
    this.#logFile = logFile;
  }

  get pid(): number {
    return this.child.pid as number;
  }

  override get log(): string {
    return this.#logFile === undefined ? super.log : readFileSync(this.#logFile, 'utf8') + super.log;
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Sends the signal, and resolves when the process has exited. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<Exit> {
    this.signal(signal);
    return this.exited;
  }

  override kill(): Promise<Exit> {
    return this.stop('SIGKILL');
  }
}
