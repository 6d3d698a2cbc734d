/** Logboom and VictoriaLogs behind one interface. */
import { Agent, request, type RequestOptions } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { freePorts } from '../../test/integration/support/free-ports.js';
import { LaunchedProcess } from '../../test/support/processes/launcher.js';
import type { Protocol } from '../ingest/requests.js';
import { countRecords, topic, type BenchNode } from '../support/nodes.js';
import { requireProgram } from '../support/programs.js';
import { linesMax, lokiAnswer, victoriaLogsAnswer, type Answer, type Query } from './answers.js';
import { peerTitle } from './report.js';

export type TimeRange = Readonly<Record<'startMs' | 'endMs' | 'stepMs', number>>;

export interface System {
  readonly title: string;
  readonly pid: number;
  readonly dataDirectory: string;
  /** Only Logboom has one. */
  readonly node?: BenchNode;
  /** It takes Loki's pushes. */
  readonly pushUrl: string;
  /** The routes of the system's own query language are below it. */
  readonly queryUrl: string;
  /** Whether a query finds every line that has been acknowledged. */
  readonly findsAtOnce: boolean;
  ingestUrl(protocol: Protocol): string;
  /** Resolves when all acknowledged lines are visible and indexed. */
  untilIndexed(): Promise<unknown>;
  /** Makes all acknowledged lines visible, and waits for the work that the server does only after a pause. */
  flush(): Promise<unknown>;
  ask(query: Query, times: TimeRange): Promise<Answer>;
  countRecords(): Promise<number>;
  /** Leaves the data as it is. */
  stop(): Promise<unknown>;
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

const pushAttemptsMax = 600;

/** A server that is behind with its background work asks senders to come back. */
export async function push(url: string, body: string): Promise<unknown> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await call(url, body);
    } catch (error) {
      if (attempt === pushAttemptsMax || !/^(429|503):/.test((error as Error).message)) throw error;
      await delay(500);
    }
  }
}

/** @param get answers a route below `/loki/api/v1/` */
export async function askLoki(
  get: (route: string) => Promise<string>,
  query: Query,
  times: TimeRange,
): Promise<Answer> {
  const [start, end, step] = [times.startMs / 1000, times.endMs / 1000, times.stepMs / 1000];
  const range = `query_range?start=${start}&end=${end}&step=${step}&limit=${linesMax}`;
  const route = query.kind === 'instant' ? `query?time=${end}` : range;
  return lokiAnswer(await get(`${route}&query=${encodeURIComponent(query.logql)}`), query);
}

/** Sealed batches leave the state store after a flush and a round of retention, which come every ten seconds each. */
const releaseMs = 24_000;
const sealingMsMax = 600_000;

async function sealedAndReleased(node: BenchNode): Promise<void> {
  const startedMs = performance.now();
  let changedMs = startedMs;
  let before = '';
  for (;;) {
    const metrics = await node.metrics();
    const backlog = metrics.sum('logboom_sealing_backlog_bytes');
    const files = metrics.sum('logboom_sealing_files');
    const state = `${files} ${metrics.sum('logboom_retention_deleted_batches_total')}`;
    const nowMs = performance.now();
    if (state !== before || backlog > 0) changedMs = nowMs;
    if (nowMs - changedMs >= (files === 0 ? 2000 : releaseMs)) return;
    if (nowMs - startedMs > sealingMsMax) throw new Error(`sealing has not caught up: ${backlog} bytes are left`);
    before = state;
    await delay(2000);
  }
}

export function ingestUrlOf({ port, apiUrl }: BenchNode, protocol: Protocol): string {
  if (protocol === 'fluent') return `tcp://127.0.0.1:${port + 8}`;
  if (protocol === 'hec') return `${apiUrl}/services/collector/event`;
  if (protocol === 'elasticsearch') return `${apiUrl}/elasticsearch/_bulk`;
  const records = `/v1/topics/${topic}/records?message_field=message&time_field=time&label_fields=app,host`;
  return `${apiUrl}${protocol === 'json-lines' ? records : '/v1/logs'}`;
}

export function logboomOf(node: BenchNode): System {
  const loki = `${node.apiUrl}/loki/api/v1`;
  return {
    title: 'Logboom',
    pid: node.pid,
    dataDirectory: node.dataDirectory,
    node,
    pushUrl: `${loki}/push`,
    queryUrl: loki,
    findsAtOnce: true,
    ingestUrl: (protocol) => ingestUrlOf(node, protocol),
    untilIndexed: () => node.untilIndexed(),
    flush: () => sealedAndReleased(node),
    ask: (query, times) => askLoki((route) => call(`${loki}/${route}`), query, times),
    countRecords: () => countRecords(node.client),
    stop: () => node.stop(),
  };
}

export async function startVictoriaLogs(dataDirectory: string): Promise<System> {
  const address = `127.0.0.1:${await freePorts(1)}`;
  const flags = [
    `-httpListenAddr=${address}`,
    `-storageDataPath=${dataDirectory}`,
    '-loggerLevel=ERROR',
    '-retentionPeriod=1y',
    '-search.maxQueryDuration=5m',
  ];
  const server = new LaunchedProcess([requireProgram('victoria-logs'), ...flags], { showsLog: true });
  await server.untilReady(`http://${address}/health`);
  const queryUrl = `http://${address}/select/logsql`;
  const jsonLines = 'jsonline?_msg_field=message&_time_field=time&_stream_fields=app,host';
  const flush = (): Promise<string> => call(`http://${address}/internal/force_flush`, '');
  const ask = async (query: Omit<Query, 'logql'>): Promise<Answer> =>
    victoriaLogsAnswer(await call(`${queryUrl}/query?query=${encodeURIComponent(query.logsql)}`), query);
  return {
    title: peerTitle,
    pid: server.pid,
    dataDirectory,
    pushUrl: `http://${address}/insert/loki/api/v1/push?_msg_field=msg`,
    queryUrl,
    findsAtOnce: false,
    ingestUrl: (protocol) =>
      `http://${address}/insert/${protocol === 'json-lines' ? jsonLines : 'opentelemetry/v1/logs'}`,
    untilIndexed: flush,
    flush,
    ask,
    countRecords: async () => (await ask({ logsql: '* | count() as n', kind: 'instant' })).get('') ?? 0,
    stop: () => server.stop(),
  };
}
