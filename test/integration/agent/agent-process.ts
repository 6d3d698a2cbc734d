/** `logboom agent` as a process that a test starts, kills and reconfigures. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { onTestFinished } from 'vitest';
import { ledgerTopic } from '../../../src/lib/base/shards.js';
import { patienceMs } from '../../support/patience.js';
import { launcher } from '../support/server-process.js';
import { temporaryDirectory } from '../support/temporary-directory.js';
import type { ChildProcess } from 'node:child_process';
import type { LogboomClient, LogRecord } from '../../../src/client/index.js';

const tellAfterMs = 30_000;

export class AgentProcess {
  /** Of all its runs. */
  log = '';
  readonly stateDirectory: string;
  readonly #address: string;
  readonly #file: string;
  #run: { readonly child: ChildProcess; readonly exited: Promise<unknown[]> } | undefined;

  constructor(address: string, settings: object) {
    const directory = temporaryDirectory();
    this.stateDirectory = path.join(directory, 'state');
    this.#file = path.join(directory, 'agent.json');
    this.#address = address;
    this.configure(settings);
    onTestFinished(async ({ task }) => {
      await this.stop('SIGKILL');
      if (task.result?.state === 'fail') console.error(`the agent's log ends with:\n${this.log.slice(-6000)}`);
    });
  }

  /** Undefined unless it runs. */
  get pid(): number | undefined {
    const child = this.#run?.child;
    return (child?.exitCode ?? child?.signalCode) === null ? child?.pid : undefined;
  }

  /** A running agent notices the change by itself. */
  configure(settings: object): void {
    const own = { address: this.#address, stateDir: this.stateDirectory, name: 'web-1' };
    writeFileSync(`${this.#file}.new`, JSON.stringify({ ...own, ...settings }));
    renameSync(`${this.#file}.new`, this.#file);
  }

  start(env: NodeJS.ProcessEnv = {}): void {
    const args = [launcher, 'agent', '--config', this.#file];
    const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr.setEncoding('utf8').on('data', (text: string) => (this.log += text));
    this.#run = { child, exited: once(child, 'close') };
  }

  /** Answers the exit code. */
  async stop(signal: 'SIGKILL' | 'SIGTERM'): Promise<unknown> {
    const run = this.#run;
    this.#run = undefined;
    run?.child.kill(signal);
    return (await run?.exited)?.[0];
  }

  /** Waits until nothing is missing. Fails at once when the agent ends by itself, or when `missing` throws. */
  async until(missing: () => Promise<string | false> | string | false): Promise<void> {
    const untilMs = performance.now() + patienceMs;
    let tellAtMs = performance.now() + tellAfterMs;
    for (let what; (what = await missing()) !== false; await pause(50)) {
      const { exitCode = null, signalCode = null } = this.#run?.child ?? {};
      if ((exitCode ?? signalCode) !== null) throw new Error(`the agent has ended with ${exitCode ?? signalCode}`);
      if (performance.now() > untilMs) throw new Error(`still missing: ${what}`);
      if (performance.now() < tellAtMs) continue;
      tellAtMs += tellAfterMs;
      console.warn(`waiting for ${what}`);
    }
  }
}

/** The records of a topic of one shard, which may not exist yet. */
export async function recordsOf(client: LogboomClient, topic: string, fromSeq = 0): Promise<LogRecord[]> {
  const records: LogRecord[] = [];
  try {
    for await (const record of client.read(topic, { fromSeq, deadlineMs: patienceMs })) records.push(record);
  } catch (error) {
    if ((error as { reason?: string }).reason !== 'STREAM_NOT_FOUND') throw error;
  }
  return records;
}

/** Labels and attributes. */
export const fieldsOf = (record: LogRecord): Record<string, string> =>
  Object.fromEntries(record.attributes.map(({ key, value }) => [key, value]));

export interface LedgerEntry {
  readonly cause: string;
  readonly count: number;
  readonly bytes: number;
  readonly labels: Readonly<Record<string, string>>;
}

export async function ledgerOf(client: LogboomClient): Promise<LedgerEntry[]> {
  return (await recordsOf(client, ledgerTopic)).map(({ text }) => JSON.parse(text) as LedgerEntry);
}
