/** `logboom operator` in this process, and an agent on a node whose pods are only log files. */
import { appendFileSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { runHere } from '../../cli/command-runner.js';
import { AgentProcess } from '../../integration/agent/agent-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';

export interface RunningOperator {
  readonly log: () => string;
  /** Of its metrics listener. */
  readonly get: (route: string) => Promise<Response>;
  readonly stop: () => Promise<void>;
}

export async function startOperator(flags: readonly string[], env: Record<string, string>): Promise<RunningOperator> {
  const stopping = new AbortController();
  let log = '';
  const options = { env, signal: stopping.signal, onError: (text: string) => (log += text) };
  const ended = runHere(['operator', ...flags, '--interval=200ms', '--json', '--metrics=127.0.0.1:0'], options);
  const stop = async (): Promise<void> => {
    stopping.abort();
    await ended;
  };
  onTestFinished(stop);
  await expect.poll(() => log).not.toBe('');
  const { metricsPort } = JSON.parse(log.split('\n')[0]!) as { metricsPort: number };
  return { log: () => log, get: (route) => fetch(`http://127.0.0.1:${metricsPort}${route}`), stop };
}

export interface PodNode {
  readonly agent: AgentProcess;
  /** @param container NAMESPACE/NAME */
  readonly print: (container: string, line: string) => void;
}

export function startPodNode(address: string, settings: object): PodNode {
  const podLogDirectory = temporaryDirectory();
  const agent = new AgentProcess(address, {
    group: 'kubernetes',
    allowedPaths: ['container:stdout'],
    containers: { podLogDirectory },
    ...settings,
  });
  agent.start();
  const print = (container: string, line: string): void => {
    const [namespace, name = ''] = container.split('/');
    const directory = path.join(podLogDirectory, `${namespace}_${name}-0_uid-${namespace}-${name}`, name);
    mkdirSync(directory, { recursive: true });
    appendFileSync(path.join(directory, '0.log'), `${new Date().toISOString()} stdout F ${line}\n`);
  };
  return { agent, print };
}
