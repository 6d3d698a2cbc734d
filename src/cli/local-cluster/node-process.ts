/** Starts, finds and signals the process of one node of a local cluster. */
import { spawn, type ChildProcess } from 'node:child_process';
import { trialListenerFlags } from '../common/trial-listeners.js';
import { existsSync } from 'node:fs';
import { mkdir, open, readFile, rm, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { CommandError } from '../common/failure.js';
import { packageFile } from '../../lib/platform/package-files.js';
import type { NodeEntry, ProcessEntry } from './node-list.js';
import { findProcess, type ProcessState } from './process-identity.js';
import { cutFileOf } from './run-node.js';

const pollMs = 50;
/** This timeout is longer than a node needs to finish its calls and flush. */
const stopMs = 30_000;
const killMs = 10_000;
const cutMs = 30_000;
/** A node that takes longer has something to wait for, and says so in its log. */
const longStartMs = 10_000;
const logTailCharacters = 2000;

/** These variables would make all nodes identical, or hold a secret that the nodes should not get. */
const notPassedOn = ['LOGBOOM_CONFIG', 'LOGBOOM_ADVERTISED_ADDRESSES', 'LOGBOOM_ZONE', 'LOGBOOM_TOKEN'];

/** Returns the node's process, or undefined if it has exited, even if its pid was reused. */
export function processOf(entry: NodeEntry): ProcessState | undefined {
  if (entry.pid === null) return undefined;
  const found = findProcess(entry.pid);
  const isNode = found?.start === entry.process_start && found?.command.includes(directoryFlag(entry));
  return isNode ? found : undefined;
}

export function isRunning({ pid, start }: ProcessEntry): boolean {
  return findProcess(pid)?.start === start;
}

const directoryFlag = (entry: NodeEntry): string => `--data-dir=${entry.data_directory}`;

/** Returns a node's flags. If a setting is given twice, the later flag wins. */
export function flagsOf(entry: NodeEntry, nodes: readonly NodeEntry[], more: readonly string[]): string[] {
  const given = (flag: string): boolean => more.some((each) => each === flag || each.startsWith(`${flag}=`));
  return [
    `--node-id=${entry.node_id}`,
    `--node-name=${entry.name}`,
    directoryFlag(entry),
    '--host=127.0.0.1',
    `--port=${portOf(entry.grpc)}`,
    `--http-port=${portOf(entry.http)}`,
    // A single node needs no member list.
    ...(nodes.length === 1
      ? []
      : [
          `--cluster-nodes=${nodes.map((node) => `${node.node_id}@${node.links}`).join(',')}`,
          `--cluster-link-port=${portOf(entry.links)}`,
        ]),
    ...(given('--log-format') ? [] : ['--log-format=text']),
    // The nodes share a repository next to their directories. Without one, the Raft log would never be trimmed.
    ...(given('--snapshots-repository')
      ? []
      : [`--snapshots-repository=${path.join(path.dirname(entry.data_directory), '..', 'snapshots')}`]),
    // The Raft log is trimmed right after a snapshot, so that users can watch a returning node install one.
    ...(given('--trim-delay-ms') ? [] : ['--trim-delay-ms=0']),
    ...trialListenerFlags((name) => given(`--${name}`)),
    ...more,
  ];
}

export const portOf = (address: string): number => Number(address.slice(address.lastIndexOf(':') + 1));

/**
 * Starts a node in its own process group, so that Ctrl-C reaches only the supervisor, which stops the nodes gracefully.
 * The node's output is appended to its log.
 */
export async function spawnNode(
  entry: NodeEntry,
  nodes: readonly NodeEntry[],
  flags: readonly string[],
  env: Readonly<Record<string, string | undefined>>,
): Promise<{ readonly child: ChildProcess; readonly process: ProcessEntry }> {
  await mkdir(path.dirname(entry.log), { recursive: true });
  // A node starts connected to its peers, even if its previous process was cut off.
  await rm(cutFileOf(entry.data_directory), { force: true });
  const log = await open(entry.log, 'a');
  try {
    const passedOn = Object.fromEntries(Object.entries(env).filter(([name]) => !notPassedOn.includes(name)));
    const launcher = fileURLToPath(packageFile('bin/logboom.cjs'));
    const child = spawn(process.execPath, [launcher, 'cluster', 'local', 'run-node', ...flagsOf(entry, nodes, flags)], {
      detached: true,
      stdio: ['ignore', log.fd, log.fd],
      env: passedOn,
    });
    await new Promise<void>((resolve, reject) => child.once('spawn', resolve).once('error', reject));
    const pid = child.pid as number;
    return { child, process: { pid, start: findProcess(pid)?.start ?? '' } };
  } finally {
    await log.close();
  }
}

export async function isReady(entry: NodeEntry): Promise<boolean> {
  try {
    const { smallFetch } = await import('../../lib/platform/outgoing/small-fetch.js');
    const signal = AbortSignal.timeout(2000);
    const response = await smallFetch(new URL('/readyz', entry.http), { method: 'GET', headers: {}, signal });
    return response.status === 200;
  } catch {
    return false;
  }
}

/**
 * Resolves when the node serves.
 *
 * @param onWait is called periodically during a slow start, with the last line of the node's log
 * @throws CommandError with the end of its log when its process has ended; the signal's reason
 */
export async function untilReady(
  entry: NodeEntry,
  timeoutMs: number,
  signal?: AbortSignal,
  onWait?: (line: string) => void,
): Promise<void> {
  const untilMs = performance.now() + timeoutMs;
  let tellMs = performance.now() + longStartMs;
  while (!(await isReady(entry))) {
    signal?.throwIfAborted();
    if (!processOf(entry)) throw await startFailure(entry, 'exited during startup');
    if (onWait !== undefined && performance.now() >= tellMs) {
      tellMs += longStartMs;
      onWait((await logEnd(entry)).at(-1) ?? '');
    }
    if (performance.now() >= untilMs) throw await startFailure(entry, `is not ready after ${timeoutMs / 1000} s`);
    await sleep(pollMs, undefined, { signal });
  }
}

async function logEnd({ log }: NodeEntry): Promise<readonly string[]> {
  const text = await readFile(log, 'utf8').catch(() => '');
  return text.slice(-logTailCharacters).trimEnd().split('\n');
}

async function startFailure(entry: NodeEntry, what: string): Promise<CommandError> {
  const tail = (await logEnd(entry)).slice(-3).join(' / ');
  return new CommandError('NODE_START_FAILED', `node ${entry.name} ${what}: ${tail}`, `Its log is ${entry.log}`);
}

/** Sends a signal to the process of a node, and returns whether there was one. */
export function signalNode(entry: NodeEntry, signal: NodeJS.Signals): boolean {
  if (!processOf(entry)) return false;
  try {
    return process.kill(entry.pid as number, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
    throw error;
  }
}

/** Resolves with whether the process is gone within the time. */
export async function untilGone(entry: NodeEntry, timeoutMs: number): Promise<boolean> {
  const untilMs = performance.now() + timeoutMs;
  while (processOf(entry)) {
    if (performance.now() >= untilMs) return false;
    await sleep(pollMs);
  }
  return true;
}

/** Whether the node was cut off from the others, and not healed since. */
export const isCut = (entry: NodeEntry): boolean => existsSync(cutFileOf(entry.data_directory));

/** Cuts or restores a node's peer connections, and waits until that has taken effect. @throws CommandError */
export async function setCut(entry: NodeEntry, shouldBeCut: boolean): Promise<void> {
  const file = cutFileOf(entry.data_directory);
  if (shouldBeCut) await writeFile(file, '');
  else await rm(file, { force: true });
  const untilMs = performance.now() + cutMs;
  while ((await takesConnections(portOf(entry.links))) === shouldBeCut) {
    if (performance.now() >= untilMs || !processOf(entry)) {
      const what = shouldBeCut ? 'is not cut off' : 'does not listen for other nodes';
      throw new CommandError(
        'NODE_NOT_ANSWERING',
        `node ${entry.name} ${what} after ${cutMs / 1000} s`,
        `Its log is ${entry.log}`,
      );
    }
    await sleep(pollMs);
  }
}

function takesConnections(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    const end = (answer: boolean): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.once('connect', () => end(true)).once('error', () => end(false));
  });
}

/** Sends SIGKILL, and returns whether the process was running. */
export async function killNode(entry: NodeEntry): Promise<boolean> {
  if (!signalNode(entry, 'SIGKILL')) return false;
  await untilGone(entry, killMs);
  await rm(cutFileOf(entry.data_directory), { force: true });
  return true;
}

/** Stops a node gracefully, and kills it if that takes too long. */
export async function stopNode(entry: NodeEntry): Promise<'stopped' | 'killed' | 'did not run'> {
  // SIGTERM comes before SIGCONT, so that a paused node sees it as soon as it resumes.
  const wasThere = signalNode(entry, 'SIGTERM');
  if (!wasThere) return 'did not run';
  signalNode(entry, 'SIGCONT');
  const hasStopped = await untilGone(entry, stopMs);
  await rm(cutFileOf(entry.data_directory), { force: true });
  if (hasStopped) return 'stopped';
  await killNode(entry);
  return 'killed';
}
