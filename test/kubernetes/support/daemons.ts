/** Programs that run beside a test, each with a log file. */
import { spawn } from 'node:child_process';
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { until } from '../../containers/commands.js';

const startTimeoutMs = 180_000;

export class Daemons {
  readonly #directory: string;
  readonly #running: ChildProcess[] = [];

  /** @param directory gets PROGRAM.log for each */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Resolves when `isUp` says so. @throws Error with the end of its log, when the program ends before that */
  async start([program = '', ...args]: readonly string[], isUp: () => Promise<boolean>): Promise<void> {
    const name = path.basename(program);
    const log = path.join(this.#directory, `${name}.log`);
    const output = openSync(log, 'a');
    const daemon = spawn(program, args, { stdio: ['ignore', output, output] });
    closeSync(output);
    await once(daemon, 'spawn');
    this.#running.push(daemon);
    const ask = (): Promise<boolean> => {
      if (!hasEnded(daemon)) return isUp();
      throw new Error(`${name} has ended:\n${readFileSync(log, 'utf8').trim().split('\n').slice(-10).join('\n')}`);
    };
    await until(`${name} to start (${log})`, ask, Boolean, startTimeoutMs);
  }

  /** Kills them: nothing that they have stored is used again. */
  async stop(): Promise<void> {
    for (const daemon of this.#running.splice(0).toReversed()) {
      if (hasEnded(daemon)) continue;
      daemon.kill('SIGKILL');
      await once(daemon, 'exit');
    }
  }
}

const hasEnded = ({ exitCode, signalCode }: ChildProcess): boolean => exitCode !== null || signalCode !== null;
