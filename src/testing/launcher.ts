/** Starts and watches the processes of servers, for `logboom/testing` and for the project's own tests and benchmarks. */
import { spawn, type ChildProcess, type SpawnOptions } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { packageFile } from '../lib/platform/package-files.js';

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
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
export const running = new Map<ChildProcess, NodeJS.Signals>();
process.on('exit', () => running.forEach((signal, child) => child.kill(signal)));

/** Sends the signal to this child too when this process exits. */
export function watchOver(child: ChildProcess, signal: NodeJS.Signals = 'SIGKILL'): ChildProcess {
  running.set(child, signal);
  return child.once('exit', () => running.delete(child));
}

/** One run of a program, from its start to its exit. */
export class WatchedProcess {
  readonly exited: Promise<Exit>;
  protected readonly child: ChildProcess;
  #log = '';
  #hasExited = false;

  constructor([program = '', ...args]: readonly string[], options: SpawnOptions) {
    this.child = watchOver(spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe'], ...options }));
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

  get hasExited(): boolean {
    return this.#hasExited;
  }

  get log(): string {
    return this.#log;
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

  /** Resolves when the process has exited. */
  kill(): Promise<Exit> {
    this.child.kill('SIGKILL');
    return this.exited;
  }
}
