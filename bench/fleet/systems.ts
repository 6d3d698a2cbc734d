/** The two servers, each on a directory that may have data already. */
import { Agent, request, type RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { apiPortOf, runVictoriaLogs } from '../ingest/servers.js';
import { startNodeProcess, type NodeProcess } from '../support/node-process.js';
import { stepMs } from './fleet.js';
import { linesMax, type Answer, type Question, type Scope } from './questions.js';

export interface System {
  readonly pid: number;
  /** Where agents send to. */
  readonly address: string;
  readonly pushUrl: string;
  /** Whether a query finds every line that has been acknowledged. */
  readonly findsAtOnce: boolean;
  /** Makes all acknowledged lines visible, and waits for the work that the server does only after a pause. */
  flush(): Promise<unknown>;
  ask(question: Question, scope: Scope): Promise<Answer>;
  stop(): Promise<void>;
}

interface Series {
  readonly metric?: Readonly<Record<string, string>>;
  readonly value?: [number, string];
  readonly values?: [unknown, string][];
}

/** It closes an idle connection before either server does, so that no request meets a closed one. */
const connections = new Agent({ keepAlive: true, timeout: 2000 });

/** `fetch` takes several times the CPU of this, on the cores that the servers need. */
export function call(url: string, body?: string, options: RequestOptions = {}): Promise<string> {
  const post = body !== undefined && { method: 'POST', headers: { 'content-type': 'application/json' } };
  return new Promise((resolve, reject) => {
    const sent = request(url, { agent: connections, ...post, ...options }, (response) => {
      const { statusCode = 0 } = response;
      text(response).then(
        (answer) => (statusCode < 300 ? resolve(answer) : reject(new Error(`${statusCode}: ${answer.slice(0, 300)}`))),
        reject,
      );
    });
    sent.once('error', reject).end(body);
  });
}

function summed(numbers: readonly (readonly [key: string | undefined, value: unknown])[]): Answer {
  const sums = new Map<string, number>();
  for (const [key = '', value] of numbers) sums.set(key, (sums.get(key) ?? 0) + Number(value));
  return sums;
}

/** @param get answers a route below `/loki/api/v1/` */
export async function askLoki(
  get: (route: string) => Promise<string>,
  { logql, kind, by = '' }: Question,
  times: Readonly<Record<'startMs' | 'endMs' | 'stepMs', number>>,
): Promise<Answer> {
  const [start, end, step] = [times.startMs / 1000, times.endMs / 1000, times.stepMs / 1000];
  const range = `query_range?start=${start}&end=${end}&step=${step}&limit=${linesMax}`;
  const answer = await get(`${kind === 'instant' ? `query?time=${end}` : range}&query=${encodeURIComponent(logql)}`);
  const { result } = (JSON.parse(answer) as { data: { result: Series[] } }).data;
  return summed(
    result.flatMap(({ metric, value, values = value ? [value] : [] }) =>
      values.map(([, number]) => [metric?.[by], kind === 'lines' ? 1 : number] as const),
    ),
  );
}

/** Sealed batches leave the state store after a flush and a round of retention, which come every ten seconds each. */
const releaseMs = 24_000;
const sealingMsMax = 600_000;

async function sealedAndReleased(node: NodeProcess): Promise<void> {
  const startedMs = performance.now();
  for (let [before, sinceMs] = ['', startedMs]; ; await delay(2000)) {
    const metrics = await node.metrics();
    const sumOf = (name: string): number =>
      [...metrics.matchAll(new RegExp(`^logboom_${name}(?:{.*})? (\\S+)$`, 'gm'))].reduce(
        (sum, [, value]) => sum + Number(value),
        0,
      );
    const [backlog, files] = [sumOf('sealing_backlog_bytes'), sumOf('sealing_files')];
    const [state, nowMs] = [`${files} ${sumOf('retention_deleted_batches_total')}`, performance.now()];
    if (state !== before || backlog > 0) [before, sinceMs] = [state, nowMs];
    if (nowMs - sinceMs >= (files === 0 ? 2000 : releaseMs)) return;
    if (nowMs - startedMs > sealingMsMax) throw new Error(`sealing has not caught up: ${backlog} bytes are left`);
  }
}

export async function logboomIn(
  dataDirectory: string,
  flags: readonly string[],
  nodeFlags: readonly string[],
): Promise<System> {
  return logboomOf(await startNodeProcess({ parentDirectory: dataDirectory, dataDirectory, flags, nodeFlags }));
}

export function logboomOf(node: NodeProcess): System {
  const loki = `http://127.0.0.1:${apiPortOf(node)}/loki/api/v1`;
  return {
    pid: node.pid,
    address: node.address,
    pushUrl: `${loki}/push`,
    findsAtOnce: true,
    flush: () => sealedAndReleased(node),
    ask: (question, scope) => askLoki((route) => call(`${loki}/${route}`), question, { stepMs, ...scope }),
    stop: () => node.kill('SIGTERM'),
  };
}

export async function victoriaLogsIn(directory: string): Promise<System> {
  const { pid, address, ask, stop } = await runVictoriaLogs(directory);
  return {
    pid,
    address,
    pushUrl: `http://${address}/insert/loki/api/v1/push?_msg_field=msg`,
    findsAtOnce: false,
    flush: () => ask('/internal/force_flush'),
    async ask({ logsql, kind, by = '' }) {
      const answer = await call(`http://${address}/select/logsql/query?query=${encodeURIComponent(logsql)}`);
      const rows = answer.split('\n').flatMap((line) => (line ? [JSON.parse(line) as Record<string, string>] : []));
      return summed(rows.map((row) => [row[by], kind === 'lines' ? 1 : row['n']]));
    },
    stop,
  };
}
