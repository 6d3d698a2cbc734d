/** What each HTTP route requires, on a real server: a route that is not in the table here fails. */
import { mkdtempSync, rmSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';
import Router from 'find-my-way';
import { afterAll, expect, test, vi } from 'vitest';
import type { HttpRoute } from '../../../src/services/protocols/http/server/exchange.js';
import { alertsOf, append, apply } from '../../services/alerts/support.js';
import { callsOf } from '../../services/groups/support.js';
import { eventually } from '../../support/patience.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { allBut, byName, tokenWith } from './rights.js';

interface Options {
  readonly query?: string;
  readonly body?: string | object;
  readonly headers?: Readonly<Record<string, string>>;
  /** The route hides instead of refusing: only a token with the right gets this text. */
  readonly shows?: string;
  /** The status for a token with the right, if it is an error. */
  readonly status?: number;
  /** The status for a token without the right, if it is not 403. */
  readonly refusal?: number;
  /** A further right that the request takes. */
  readonly also?: string;
}

/** Methods, paths, and the rights of which any one allows the request. Every parameter of a path becomes `web-1`. */
type Row = readonly [
  methods: string,
  paths: string | readonly string[],
  anyOf: 'public' | 'any token' | readonly string[],
  options?: Options,
];

const lake = mkdtempSync(`${tmpdir()}/logboom-lake-`);
afterAll(() => rmSync(lake, { recursive: true }));

const name = 'web-1';
const selector = `{topic="${name}"}`;
const search = { query: `topic=${name}&query={}` };
const tenant = { 'x-scope-orgid': name };
const lokiSearch = { query: `query=${selector}&match[]=${selector}`, headers: tenant };
const loki = (...names: string[]): string[] => names.map((each) => `/loki/api/v1/${each}`);
const ruler = (rest: string): string[] => ['/loki/api/v1/rules', '/api/prom/rules'].map((prefix) => prefix + rest);
const elastic = (...paths: string[]): string[] => paths.map((path) => `/elasticsearch${path}`);
const elasticSetup = '_ilm/policy _index_template _component_template _template _ingest/pipeline _data_stream _alias';
const hec = (...paths: string[]): string[] =>
  paths.flatMap((path) => [path, `${path}/1.0`]).map((path) => `/services/collector${path}`);
const group = { name, rules: [{ alert: 'Seen', expr: selector }] };
const view = { kind: 'dashboard', name, panels: [{ title: 'Seen', topic: name }] };
const viewName = `kind=dashboard&name=${name}`;
const changesRules = ['cluster-alerts', 'cluster-admin'];

/** The rows run in this order, so a deletion comes after whatever needs the thing. */
const rows: readonly Row[] = [
  ['GET', ['/', '/ready', '/v1/openapi.json'], 'public'],
  ['GET', '/assets/:name', 'public', { status: 404 }],
  ['GET', '/v1/sign-in', 'public'],
  ['GET', '/v1/sign-in/callback', 'public', { status: 303 }],
  // This node has no provider. test/services/access/sign-in checks the secrets that guard these.
  ['POST', ['start', 'finish', 'renew', 'end'].map((step) => `/v1/sign-in/${step}`), 'public', { status: 404 }],
  ['GET', ['/v1/console', '/v1/whoami'], 'any token'],
  ['GET', ['/v1/tokens', '/v1/roles', '/v1/users'], ['cluster-access']],
  ['POST', '/v1/tokens', ['cluster-access'], { body: { name, rights: { cluster: ['read'] } } }],
  ['POST', '/v1/roles', ['cluster-access'], { body: { name, rights: { cluster: ['read'] }, groups: ['a'] } }],
  ['DELETE', ['/v1/tokens', '/v1/roles'], ['cluster-access'], { query: `name=${name}` }],
  ['DELETE', ['/v1/users', '/v1/users/sign-ins'], ['cluster-access'], { query: 'name=nobody', status: 404 }],

  ['POST PUT', '/v1/topics/:topic/records', ['append'], { body: 'line\n' }],
  [
    'POST',
    loki('push'),
    ['append'],
    {
      headers: tenant,
      body: { streams: [{ stream: { a: 'b' }, values: [[`${Date.now()}000000`, 'line']] }] },
      refusal: 429,
    },
  ],
  [
    'POST',
    ['/v1/logs', '/otlp/v1/logs'],
    ['append'],
    {
      headers: tenant,
      body: { resourceLogs: [{ scopeLogs: [{ logRecords: [{ body: { stringValue: 'line' } }] }] }] },
      refusal: 429,
    },
  ],
  [
    'POST PUT',
    elastic('/_bulk', '/:index/_bulk', '/:index/:type/_bulk', '/:index/_doc/_bulk'),
    ['append'],
    { body: `{"index":{"_index":"${name}"}}\n{"message":"line"}\n`, shows: '"status":201', refusal: 429 },
  ],
  [
    'POST PUT',
    elastic('/:index/_doc', '/:index/_doc/:id', '/:index/_create/:id'),
    ['append'],
    { body: { message: 'line' }, refusal: 429 },
  ],
  ['GET POST', elastic('/_refresh', '/:index/_refresh'), 'any token'],
  ['GET HEAD', elastic('', '/_license', '/_xpack', '/_cluster/health', '/_cat/health'), 'any token'],
  ['GET HEAD', elastic('/_cat/templates/:name', '/_nodes/ingest'), 'any token'],
  ['GET HEAD PUT POST', elasticSetup.split(' ').flatMap((path) => elastic(`/${path}/:name`)), 'any token'],
  ['PUT HEAD', elastic('/:index'), 'any token'],
  ['GET POST PUT DELETE', elastic('/*'), 'any token', { status: 400 }],
  ['POST', hec('', '/event', '/raw'), ['append'], { query: `index=${name}`, body: { event: 'line' }, refusal: 429 }],
  ['POST', hec('/ack'), 'any token', { body: { acks: [1] } }],
  ['GET', hec('/health'), 'public'],
  ['OPTIONS', hec('', '/event', '/raw'), 'public'],

  ['GET', '/v1/topics/:topic/records', ['read']],
  ['GET', '/v1/topics/:topic/context', ['read'], { query: 'seq=0' }],
  ['GET POST', ['/v1/query', '/v1/query/patterns'], ['read'], search],
  ['GET', '/v1/query/sources', ['read'], { query: `topic=${name}` }],
  ['GET', '/v1/query/context', ['read'], { query: `topic=${name}&shard=0&seq=0` }],
  ['GET POST', '/v1/query/why-empty', ['read'], { query: `topic=${name}&search=nothing` }],
  ['GET POST', '/v1/query/compile', 'any token', { query: 'search=word' }],
  ['POST', '/v1/sql', ['read'], { body: `SELECT * FROM "${name}"` }],
  ['GET POST', loki('query'), ['read'], { query: `query=rate(${selector}[1m])`, headers: tenant }],
  [
    'GET POST',
    loki('query_range', 'labels', 'label', 'label/:name/values', 'series', 'patterns'),
    ['read'],
    lokiSearch,
  ],
  ['GET POST', loki('index/stats', 'index/volume', 'index/volume_range'), ['read'], lokiSearch],
  ['GET POST', loki('detected_labels', 'detected_fields', 'detected_field/:name/values'), ['read'], lokiSearch],
  ['GET POST', loki('format_query', 'drilldown-limits'), 'any token', lokiSearch],
  [
    'GET',
    loki('tail'),
    ['read'],
    {
      ...lokiSearch,
      headers: {
        ...tenant,
        connection: 'upgrade',
        upgrade: 'websocket',
        'sec-websocket-version': '13',
        'sec-websocket-key': Buffer.alloc(16).toString('base64'),
      },
    },
  ],

  ['GET', ['/v1/groups', '/v1/groups/:name'], ['read', 'admin'], { shows: 'web-1"' }],
  ['GET', ['/v1/exports', '/v1/exports/:name'], ['read'], { shows: 'web-1"' }],
  ['POST', '/v1/exports', ['admin'], { also: 'read', body: { name: 'new', topic: name, location: `${lake}/new` } }],
  ['POST', ['pause', 'resume', 'flush'].map((action) => `/v1/exports/:name/${action}`), ['admin'], { also: 'read' }],
  ['DELETE', '/v1/exports/:name', ['admin'], { also: 'read' }],

  ['GET', ['/v1/alerts', '/prometheus/api/v1/alerts'], ['read'], { shows: 'Seen' }],
  ['POST', '/v1/rules/test', ['read'], { body: { group, start_unix_ms: Date.now() - 60_000 } }],
  ['POST', '/v1/rules', changesRules, { also: 'read', body: { namespace: name, groups: [group] } }],
  [
    'POST',
    '/v1/silences',
    changesRules,
    { also: 'read', body: { namespace: name, group: name, rule: 'Seen', duration_ms: 1000 } },
  ],
  ['DELETE', '/v1/silences', changesRules, { also: 'read', query: `namespace=${name}&group=${name}&rule=Seen` }],
  ['POST', ruler('/:namespace'), changesRules, { also: 'read', body: group }],
  [
    'GET',
    ['/v1/rules', '/prometheus/api/v1/rules', ...['', '/:namespace', '/:namespace/:group'].flatMap(ruler)],
    ['read'],
    { shows: 'Seen' },
  ],
  ['DELETE', '/v1/rules', changesRules, { also: 'read', query: `namespace=${name}` }],
  ['DELETE', ['/:namespace', '/:namespace/:group'].flatMap(ruler), changesRules, { status: 404 }],

  ['POST', '/v1/views', ['read'], { body: { views: [view] } }],
  ['GET', '/v1/views', ['read', 'cluster-admin'], { shows: name }],
  ['GET', '/v1/view', ['read'], { query: viewName, shows: 'Seen' }],
  ['DELETE', '/v1/view', ['cluster-admin'], { also: 'read', query: viewName }],
  ['GET', '/v1/owned', ['cluster-admin']],
  ['POST', '/v1/owned', ['cluster-admin'], { body: { owner: 'nobody' } }],

  ['POST', '/v1/erasures', ['erase'], { body: { query: '{}', topics: [name] } }],
  ['POST PUT', loki('delete'), ['erase'], { query: `query=${selector}&start=1000000000`, headers: tenant }],
  ['GET', '/v1/erasures', ['erase', 'cluster-read', 'cluster-admin'], { shows: name }],
  ['GET', loki('delete'), ['erase', 'cluster-read', 'cluster-admin'], { headers: tenant, shows: 'request_id' }],
  ['DELETE', loki('delete'), 'any token', { status: 400 }],

  ['GET', '/v1/agents', ['cluster-pipelines', 'cluster-read', 'cluster-admin']],
  [
    'POST',
    '/v1/pipelines',
    ['cluster-pipelines'],
    { body: { pipelines: [{ name, groups: [name], topic: name, files: '/logs/*.log' }] } },
  ],
  ['GET', ['/v1/pipelines', '/v1/pipelines/:name'], ['cluster-pipelines']],
  ['POST', '/v1/pipelines/:name/rollback', ['cluster-pipelines'], { query: 'version=1' }],
  ['DELETE', '/v1/pipelines/:name', ['cluster-pipelines']],
  ['POST', '/v1/parse', ['cluster-pipelines'], { body: 'not JSON', status: 400 }],

  ['GET', '/v1/cluster', ['cluster-read', 'cluster-admin']],
  // What this one hides is tested in test/server/api/admin/growth.test.ts.
  ['GET', '/v1/growth', 'any token'],
  ['GET', '/v1/topics', ['read', 'append', 'admin', 'erase'], { shows: name }],
  ['GET', '/v1/topics/:topic', ['read', 'append', 'admin']],
  ['GET', '/v1/topics/:topic/retention-forecast', ['read'], { query: 'age=1d', shows: '"deletes"' }],
  // The node has no repository.
  ['GET', '/v1/snapshots', ['cluster-read', 'cluster-admin'], { query: 'partition=1', status: 409 }],
  ['POST', '/v1/snapshots', ['cluster-admin'], { query: 'partition=1', status: 409 }],
  ['POST', '/v1/topics', ['admin'], { body: { name: 'web-2' } }],
  ['PATCH', '/v1/topics/:topic', ['admin'], { body: { retention_bytes: 1e9 } }],
  ['DELETE', '/v1/topics/:topic', ['admin']],
];

const cases = rows.flatMap(([methods, paths, anyOf, options = {}]) => {
  const rights = typeof anyOf === 'string' ? [] : anyOf;
  const tokens = { right: tokenWith([rights[0] ?? '', options.also ?? '']), wrong: tokenWith(allBut(rights)) };
  return methods
    .split(' ')
    .flatMap((method) => [paths].flat().map((path) => ({ method, path, anyOf, ...options, ...tokens })));
});

/** `fetch` cannot ask for a WebSocket. */
function send(
  base: string,
  { method, path, query = '', body, headers }: (typeof cases)[number],
  token?: string,
): Promise<{ status: number; text: string }> {
  return new Promise((resolve, reject) => {
    const isJson = typeof body === 'object';
    const all = {
      ...(isJson && { 'content-type': 'application/json' }),
      ...(token && { authorization: `Bearer ${token}` }),
      ...headers,
    };
    httpRequest(`${base}${path.replaceAll(/:\w+/g, name).replace('*', 'any/other')}?${query}`, {
      method,
      headers: all,
      agent: false,
    })
      .on('response', (response) =>
        resolve(text(response).then((content) => ({ status: response.statusCode!, text: content }))),
      )
      .on('upgrade', (_, socket) => {
        socket.destroy();
        resolve({ status: 200, text: '' });
      })
      .on('error', reject)
      .end(isJson ? JSON.stringify(body) : body);
  });
}

test('every route refuses a request without a token or without its right, and takes one with it', async () => {
  const owner = { ...tokenWith(allBut([])), token: 'owner' };
  const registered = vi.spyOn(Router.prototype as { on(...args: unknown[]): void }, 'on');
  const { node } = await startSecuredNode(byName([owner, ...cases.flatMap(({ right, wrong }) => [right, wrong])]), [
    '--api-enabled',
    '--elasticsearch-enabled',
    '--hec-enabled',
    `--export-allowed-locations=${lake}`,
  ]);
  const routes = registered.mock.calls.map((args) => args.at(-1) as HttpRoute);
  registered.mockRestore();
  const labelOf = ({ method, path }: { method: string; path: string }): string => `${method} ${path}`;
  expect.soft(cases.map(labelOf).toSorted()).toEqual(routes.map(labelOf).toSorted());

  const call = callsOf(() => node.api, { authorization: 'Bearer owner' });
  await call('CreateTopic', { name });
  await apply(call, ...group.rules);
  await append(call, name, ['line']);
  await call('CommitCheckpoints', { group: name, commits: [{ checkpoint: { topic: name } }] });
  await call('CreateExport', { definition: { name, topic: name, format: 'json', location: `${lake}/web` } });
  await eventually(async () => expect(await alertsOf(call)).toHaveLength(1));

  const problems: string[] = [];
  for (const each of cases) {
    const { anyOf, shows } = each;
    const check = async (
      who: string,
      token: string | undefined,
      isRight: (status: number, text: string) => boolean,
    ): Promise<void> => {
      const answer = await send(node.addresses.api!, each, token);
      if (!isRight(answer.status, answer.text))
        problems.push(`${labelOf(each)} ${who}: ${answer.status} ${answer.text.slice(0, 200)}`);
    };
    const isServed = (status: number, content: string): boolean =>
      (each.status === undefined ? status < 300 : status === each.status) && content.includes(shows ?? '');
    const isRefused = (status: number, content: string): boolean =>
      status === (each.refusal ?? 403) ||
      (shows !== undefined && (status === 404 || (status === 200 && !content.includes(shows))));
    await check('without a token', undefined, anyOf === 'public' ? isServed : (status) => status === 401);
    if (typeof anyOf !== 'string') await check('with every other right', each.wrong.token, isRefused);
    if (anyOf !== 'public') await check('with the right', each.right.token, isServed);
  }
  expect(problems).toEqual([]);
});
