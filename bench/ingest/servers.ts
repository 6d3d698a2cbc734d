/** The servers that take the load, each new and empty. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { LogboomClient } from '../../src/client/index.js';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { startNodeProcess, type NodeProcess } from '../support/node-process.js';
import type { Protocol } from './requests.js';

export interface Server {
  readonly pid: number;
  urlOf(protocol: Protocol): string;
  /** Resolves when all that it has acknowledged can be read, and is indexed. */
  settle(): Promise<void>;
  countRecords(): Promise<number>;
  stop(): Promise<void>;
}

export const topic = 'logs';

export function logboomUrl(apiPort: number, protocol: Protocol): string {
  if (protocol === 'fluent') return `tcp://127.0.0.1:${apiPort + 5}`;
  if (protocol === 'hec') return `http://127.0.0.1:${apiPort}/services/collector/event`;
  if (protocol === 'elasticsearch') return `http://127.0.0.1:${apiPort}/elasticsearch/_bulk`;
  const records = `/v1/topics/${topic}/records?message_field=message&time_field=time&label_fields=app,host`;
  return `http://127.0.0.1:${apiPort}${protocol === 'json-lines' ? records : '/v1/logs'}`;
}

export async function countRecords(client: LogboomClient): Promise<number> {
  const { shards } = await client.topics.get(topic);
  return shards.reduce((sum, { nextSeq }) => sum + nextSeq, 0);
}

export const apiPortOf = ({ address }: NodeProcess): number => Number(address.split(':')[1]) + 3;

/** Resolves with the bytes of the search index when it has caught up. */
export async function awaitIndex(node: NodeProcess): Promise<number> {
  const metric = async (name: string): Promise<number> =>
    Number(new RegExp(`^logboom_index_${name} (.*)$`, 'm').exec(await node.metrics())?.[1] ?? 0);
  for (const before = await metric('rounds_total'); (await metric('rounds_total')) < before + 2;) await delay(100);
  return metric('bytes');
}

export async function startLogboom(parentDirectory: string, nodeFlags: readonly string[]): Promise<Server> {
  const node = await startNodeProcess({ parentDirectory, nodeFlags });
  const client = new LogboomClient({ address: node.address });
  return {
    pid: node.pid,
    urlOf: (protocol) => logboomUrl(apiPortOf(node), protocol),
    settle: async () => void (await awaitIndex(node)),
    countRecords: () => countRecords(client),
    async stop() {
      await client.close();
      await node.stop();
    },
  };
}

export interface VictoriaLogsProcess {
  readonly pid: number;
  readonly address: string;
  readonly ask: (route: string) => Promise<string>;
  /** Leaves its directory as it is. */
  readonly stop: () => Promise<void>;
}

export async function runVictoriaLogs(directory: string): Promise<VictoriaLogsProcess> {
  const address = `127.0.0.1:${await freePorts(1)}`;
  const flags = [
    `-httpListenAddr=${address}`,
    `-storageDataPath=${directory}`,
    '-loggerLevel=ERROR',
    '-search.maxQueryDuration=5m',
  ];
  const child = spawn(requireProgram('victoria-logs'), flags, { stdio: ['ignore', 'ignore', 'inherit'] });
  const exited = once(child, 'exit');
  const ask = async (route: string): Promise<string> =>
    (await fetch(`http://${address}${route}`, { method: 'POST' })).text();
  while ((await ask('/health').catch(() => '')) !== 'OK') {
    if (child.exitCode !== null) throw new Error(`VictoriaLogs ended with code ${child.exitCode}`);
    await delay(20);
  }
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM');
    await exited;
  };
  return { pid: child.pid as number, address, ask, stop };
}

export async function startVictoriaLogs(parentDirectory: string): Promise<Server> {
  const directory = await mkdtemp(path.join(parentDirectory, 'victoria-logs-bench-'));
  const { pid, address, ask, stop } = await runVictoriaLogs(directory);
  const jsonLines = '/insert/jsonline?_msg_field=message&_time_field=time&_stream_fields=app,host';
  return {
    pid,
    urlOf: (protocol) => `http://${address}${protocol === 'json-lines' ? jsonLines : '/insert/opentelemetry/v1/logs'}`,
    settle: async () => void (await ask('/internal/force_flush')),
    async countRecords() {
      const answer = await ask(`/select/logsql/query?query=${encodeURIComponent('* | count() as n')}`);
      return Number((JSON.parse(answer) as { n: string }).n);
    },
    async stop() {
      await stop();
      await rm(directory, { recursive: true, force: true });
    },
  };
}

/** Returns the path of a program that scripts/ci-services.mjs has installed. */
export function findProgram(service: string): string | undefined {
  const services = path.resolve(import.meta.dirname, '../../scripts/ci-services.mjs');
  return execFileSync(process.execPath, [services, '--where', service], { encoding: 'utf8' }).trim() || undefined;
}

/** Returns the program's path, or exits and says how to install it. A benchmark asks before it starts anything. */
export function requireProgram(service: 'victoria-logs' | 'otelcol' | 'ripgrep'): string {
  const program = findProgram(service);
  if (program !== undefined) return program;
  const ofPeer = service === 'ripgrep' ? '' : ', which needs Go, or measure Logboom alone with --no-peer';
  console.error(`${service} is missing: run \`node scripts/ci-services.mjs ${service}\`${ofPeer}`);
  process.exit(2);
}
