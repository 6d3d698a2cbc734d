/** What HTTP listeners answer: the API port of a node, and the ports for health and metrics. */
import { once } from 'node:events';
import { expect } from 'vitest';
import { WebSocket } from 'ws';
import type { Build } from '../support/build.js';
import { jsonFacts, labelFacts } from './output.js';
import { openApiRoutes } from './schemas.js';

const lokiReads = [
  'query',
  'query_range',
  'labels',
  'label',
  'label/host/values',
  'series',
  'index/stats',
  'index/volume',
  'index/volume_range',
  'detected_labels',
  'detected_fields',
  'detected_field/level/values',
];

const otlpLogs = { resourceLogs: [{ scopeLogs: [{ logRecords: [{ body: { stringValue: 'line' } }] }] }] };
const pushes: Readonly<Record<string, object>> = {
  '/v1/logs': otlpLogs,
  '/otlp/v1/logs': otlpLogs,
  '/loki/api/v1/push': { streams: [{ stream: { host: 'web-1' }, values: [['1700000000000000000', 'line']] }] },
};

const mediaTypeOf = ({ headers }: Response): string => headers.get('content-type')?.split(';')[0] ?? 'empty';

/** The node must have recent records in the topic `web`. */
export async function apiFacts(server: Build, port: number): Promise<string[]> {
  const origin = `http://127.0.0.1:${port}`;
  const facts: string[] = [];
  const ask = async (route: string, init: RequestInit = {}, query = ''): Promise<string> => {
    const [method = '', path = ''] = route.split(' ');
    // Each request has its own name, because an append creates its topic.
    const response = await fetch(`${origin}${path.replace(/\{\w+\}/, `absent-${facts.length}`)}${query}`, {
      ...init,
      method,
    });
    const text = await response.text();
    // The reason tells a missing topic from a missing route.
    const reason = response.ok ? '' : ` ${/"reason":"(\w+)"/.exec(text)?.[1]}`;
    facts.push(`http api ${route}: ${response.status} ${mediaTypeOf(response)}${reason}`);
    return text;
  };

  for (const name of lokiReads) {
    const path = `/loki/api/v1/${name}`;
    const selector = '{topic="web"}';
    const query = name === 'query' ? `count_over_time(${selector}[1h])` : selector;
    const body = new URLSearchParams(name === 'series' ? { 'match[]': selector } : { query });
    facts.push(...jsonFacts(`http api GET ${path} `, JSON.parse(await ask(`GET ${path}`, {}, `?${String(body)}`))));
    await ask(`POST ${path}`, { body });
  }
  const tail = new WebSocket(`${origin}/loki/api/v1/tail?query={topic="web"}`);
  const [message] = (await once(tail, 'message').finally(() => tail.terminate())) as [Buffer];
  facts.push(...jsonFacts('http api WebSocket /loki/api/v1/tail ', JSON.parse(String(message))));

  const headers = { 'content-type': 'application/json' };
  for (const [path, logs] of Object.entries(pushes)) await ask(`POST ${path}`, { headers, body: JSON.stringify(logs) });
  // The fields of these are among the declared facts. A bare request shows that the node has the route.
  for (const route of ['GET /', 'GET /ready', ...openApiRoutes(server)]) await ask(route);
  return facts;
}

export async function healthFacts(listener: string, port: number): Promise<string[]> {
  const origin = `http://127.0.0.1:${port}`;
  await expect.poll(async () => (await fetch(`${origin}/readyz`)).status).not.toBe(503);
  const facts: string[] = [];
  for (const path of ['/healthz', '/readyz', '/metrics']) {
    for (const method of ['GET', 'HEAD']) {
      const response = await fetch(`${origin}${path}`, { method });
      facts.push(`http ${listener} ${method} ${path}: ${response.status} ${mediaTypeOf(response)}`);
      facts.push(...labelFacts(await response.text()));
    }
  }
  return facts;
}
