/** What HTTP listeners answer: the API port of a node, and the ports for health and metrics. */
import { once } from 'node:events';
import { expect } from 'vitest';
import { WebSocket } from 'ws';
import { parse } from 'yaml';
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
  'patterns',
  'format_query',
  'drilldown-limits',
];

const elasticsearchSetup = [
  '_ilm/policy',
  '_index_template',
  '_component_template',
  '_template',
  '_ingest/pipeline',
  '_data_stream',
  '_alias',
];

const otlpLogs = { resourceLogs: [{ scopeLogs: [{ logRecords: [{ body: { stringValue: 'line' } }] }] }] };
const pushes: Readonly<Record<string, object>> = {
  '/v1/logs': otlpLogs,
  '/otlp/v1/logs': otlpLogs,
  '/loki/api/v1/push': { streams: [{ stream: { host: 'web-1' }, values: [['1700000000000000000', 'line']] }] },
};

/** The rule of this group fires while the topic `web` has recent records. */
export const ruleGroup = {
  name: 'checkout',
  interval: '1s',
  rules: [
    {
      alert: 'Busy',
      expr: 'sum by (host) (count_over_time({topic="web"}[1h])) > 0',
      labels: { severity: 'page' },
      annotations: { summary: '{{ $value }} lines' },
    },
  ],
};

/** Sends a request, records its status as a fact, and returns the body of the response. */
type Ask = (route: string, init?: RequestInit, query?: string) => Promise<string>;

const mediaTypeOf = ({ headers }: Response): string => headers.get('content-type')?.split(';')[0] ?? 'empty';

/** The node must have recent records in the topic `web`. */
export async function apiFacts(server: Build, port: number): Promise<string[]> {
  const origin = `http://127.0.0.1:${port}`;
  const facts: string[] = [];
  const ask: Ask = async (route, init = {}, query = '') => {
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
  await askRuler(ask, facts);
  await askToDelete(ask, facts);
  await askAsShippers(ask, facts);
  return facts;
}

async function askRuler(ask: Ask, facts: string[]): Promise<void> {
  const body = JSON.stringify(ruleGroup);
  for (const prefix of ['/loki/api/v1/rules', '/api/prom/rules']) {
    for (const path of [`${prefix}/shop/checkout`, `${prefix}/shop`]) {
      facts.push(...jsonFacts(`http api POST ${prefix}/shop `, JSON.parse(await ask(`POST ${prefix}/shop`, { body }))));
      for (const route of [`GET ${prefix}`, `GET ${path}`])
        facts.push(...jsonFacts(`http api ${route} `, parse(await ask(route))));
      await ask(`DELETE ${path}`);
    }
  }
  await ask('POST /loki/api/v1/rules/shop', { body });
  for (const route of ['GET /prometheus/api/v1/alerts', 'GET /prometheus/api/v1/rules']) {
    await expect.poll(() => ask(route)).toContain('"firing"');
    facts.push(...jsonFacts(`http api ${route} `, JSON.parse(await ask(route))));
  }
}

async function askToDelete(ask: Ask, facts: string[]): Promise<void> {
  const path = '/loki/api/v1/delete';
  const query = new URLSearchParams({ query: '{topic="web"} |= "first"', start: '0' });
  for (const method of ['POST', 'PUT', 'DELETE']) await ask(`${method} ${path}`, {}, `?${String(query)}`);
  facts.push(...jsonFacts(`http api GET ${path} `, JSON.parse(await ask(`GET ${path}`))));
}

async function askAsShippers(ask: Ask, facts: string[]): Promise<void> {
  const askEach = async (methods: string[], paths: string[], body?: string): Promise<void> => {
    const init = { body, headers: { 'content-type': 'application/json', 'x-splunk-request-channel': 'one' } };
    for (const route of methods.flatMap((method) => paths.map((path) => `${method} ${path}`))) {
      const text = await ask(route, init);
      if (text !== '') facts.push(...jsonFacts(`http api ${route} `, JSON.parse(text)));
    }
  };
  const elastic = (...paths: string[]): string[] => paths.map((path) => `/elasticsearch${path}`);
  const bulk = '{"index":{}}\n{"message":"line"}\n{"create":{}}\n{"message":"line"}\n{"delete":{}}\n';
  await askEach(['POST', 'PUT'], elastic('/_bulk', '/logs/_bulk', '/logs/_doc/_bulk'), bulk);
  await askEach(['POST', 'PUT'], elastic('/logs/_doc', '/logs/_doc/1', '/logs/_create/1'), '{"message":"line"}');
  await askEach(
    ['GET', 'HEAD'],
    elastic('', '/_license', '/_xpack', '/_cluster/health', '/_cat/health', '/_cat/templates/logs', '/_nodes/ingest'),
  );
  for (const kind of elasticsearchSetup) await askEach(['GET', 'HEAD', 'PUT', 'POST'], elastic(`/${kind}/logs`));
  await askEach(['GET', 'POST'], elastic('/_refresh', '/logs/_refresh'));
  await askEach(['PUT', 'HEAD'], elastic('/logs'));

  const hec = (...paths: string[]): string[] =>
    paths.flatMap((path) => [`/services/collector${path}`, `/services/collector${path}/1.0`]);
  await askEach(['POST', 'OPTIONS'], hec('', '/event', '/raw'), '{"event":"line"}');
  await askEach(['POST'], hec('/ack'), '{"acks":[1]}');
  await askEach(['GET'], hec('/health'));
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
