/** Starts and watches the processes of servers, for `logboom/testing` and for the project's own tests and benchmarks. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { packageFile } from '../lib/platform/package-files.js';

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export interface LaunchOptions extends Pick<SpawnOptions, 'cwd' | 'env' | 'detached'> {
  /** Both outputs are appended to this file. Without it, the end of standard error is kept in memory. */
  readonly logFile?: string;
  /** Standard error goes to that of this process, and is not kept. */
  readonly showsLog?: boolean;
  /** The process gets this signal, or else SIGKILL, if it still runs when this process exits. */
  readonly signalAtExit?: NodeJS.Signals;
}

const logCharactersMax = 1_000_000;
const pollMs = 20;
/** The limit ends a wait that hangs. It is long, because on a busy machine everything takes ten times its usual time. */
export const waitMsMax = 300_000;

export const logboomScript = fileURLToPath(packageFile('bin/logboom.cjs'));

/** Returns the command that runs `logboom` on the same Node.js as this process. */
export function logboomCommand(args: readonly string[], nodeFlags: readonly string[] = []): string[] {
  return [process.execPath, ...nodeFlags, logboomScript, ...args];
}

// No run, however it fails, leaves a server behind.
const running = new Map<ChildProcess, NodeJS.Signals>();
process.on('exit', () => void killAll());

/** Makes {@link killAll} end this child too. */
export function watchOver(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): ChildProcess {
  running.set(child, signal);
  return child.once('exit', () => running.delete(child));
}

export async function killAll(): Promise<void> {
  for (const [child, signal] of running) child.kill(signal);
  await Promise.all([...running.keys()].map(endOf));
}

export function endOf(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return Promise.resolve();
  return new Promise((resolve) => child.once('exit', () => resolve()));
}

/** One run of a program, from its start to its exit. */
export class LaunchedProcess {
  readonly exited: Promise<Exit>;
  protected readonly child: ChildProcess;
  readonly #logFile: string | undefined;
  #log = '';
  #hasExited = false;

  constructor([program = '', ...args]: readonly string[], options: LaunchOptions = {}) {
    const { logFile, showsLog, signalAtExit, ...spawnOptions } = options;
    const file = logFile === undefined ? undefined : openSync(logFile, 'a');
    const stderr = file ?? (showsLog ? 'inherit' : 'pipe');
    this.child = spawn(program, args, { ...spawnOptions, stdio: ['ignore', file ?? 'ignore', stderr] });
    if (file !== undefined) closeSync(file);
    watchOver(this.child, signalAtExit);
    this.#logFile = logFile;
    this.child.on('error', (error) => (this.#log += error.message));
    this.child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#log = (this.#log + text).slice(-logCharactersMax);
    });
    this.exited = new Promise((resolve) => {
      // Unlike 'exit', 'close' comes after all output has been read.
      this.child.on('close', (code, signal) => {
        this.#hasExited = true;
        resolve({ code, signal });
      });
    });
  }

  get pid(): number {
    return this.child.pid as number;
  }

  get hasExited(): boolean {
    return this.#hasExited;
  }

  get log(): string {
    return this.#logFile === undefined ? this.#log : readFileSync(this.#logFile, 'utf8') + this.#log;
  }

  /** Returns undefined if the URL answers with success, and otherwise the reason. */
  async whyNotReady(url: string): Promise<string | undefined> {
    if (this.#hasExited) return `the process has exited: ${JSON.stringify(await this.exited)}`;
    try {
      const response = await fetch(url, { signal: AbortSignal.timeout(2000) });
      const text = await response.text();
      return response.ok ? undefined : text;
    } catch (error) {
      return String(error);
    }
  }

  /** Resolves when the URL answers with success. Rejects with the end of the log if the process exits or hangs. */
  async untilReady(url: string, timeoutMs: number = waitMsMax): Promise<void> {
    const deadlineMs = performance.now() + timeoutMs;
    for (;;) {
      const isLastTry = this.#hasExited || performance.now() > deadlineMs;
      const reason = await this.whyNotReady(url);
      if (reason === undefined) return;
      if (isLastTry) throw new Error(`${url} is not ready: ${reason}\n${this.log.slice(-4000)}`);
      await delay(pollMs);
    }
  }

  signal(signal: NodeJS.Signals): void {
    this.child.kill(signal);
  }

  /** Sends the signal, and resolves when the process has exited. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<Exit> {
    this.signal(signal);
    return this.exited;
  }

  async kill(): Promise<Exit> {
    return this.stop('SIGKILL');
  }
}
