/** The requests of Grafana's Loki data source, replayed against a node that was fed by Loki push. */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import { parse } from 'yaml';
import { ServedCommands } from '../../../cli/served-commands.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { Grafana, nowNanos, type Labels, type Result, type Series, type Stream } from './grafana.js';

const served = new ServedCommands([
  ...['--partitions=2', '--api-enabled', '--api-port=0', '--read-tail-keepalive-ms=100'],
  ...['--query-sources=20', '--query-series=100', '--query-result-bytes=3MiB'],
]);
const tenant = (name: string): Grafana => new Grafana(served.node.addresses.api, { 'x-scope-orgid': name });

/** 2026-01-01T00:00:00Z */
const t0 = 1_767_225_600;
const at = (seconds: number, nanos = 0): bigint => BigInt(t0 + seconds) * 1_000_000_000n + BigInt(nanos);
const range = { start: at(0), end: at(60) };
const web = { app: 'web', host: 'a' };
const added = { topic: 'shop', service_name: 'web' };
const paid = '{"level":"info","msg":"paid","order":{"id":7},"took":"15ms","app":"shop"}';
const failed = '{"level":"error","msg":"failed","order":{"id":8},"took":"1.5s"}';
const slow = 'level=warn msg="slow query" share=0.5 size=12KB cached=true';
let shop: Grafana;

beforeAll(async () => {
  shop = tenant('shop');
  await shop.push(
    {
      stream: web,
      values: [
        [at(1, 123_456_789), paid, { trace_id: 't1' }],
        [at(12, 500_300), failed],
        [at(25), paid],
      ],
    },
    { stream: { app: 'web', host: 'b' }, values: [[at(13), failed]] },
    { stream: { app: 'db', 'service.name': 'pg' }, values: [[at(14), slow]] },
  );
  await tenant('billing').push({ stream: { app: 'invoices' }, values: [[at(2), 'sent']] });
});

describe('Explore', () => {
  it('gets lines with their three kinds of labels, in an order that can be read in one pass', async () => {
    const answer = await shop.query<Stream>({ query: '{host="a"} |= `paid` | json msg', start: at(0), end: at(25) });
    expect(Object.keys(answer.data)).toEqual(['resultType', 'encodingFlags', 'result', 'stats']);
    expect(answer).toMatchObject({ status: 'success', data: { resultType: 'streams' } });
    expect(answer.warnings).toBeUndefined();
    const categories = { structuredMetadata: { trace_id: 't1', detected_level: 'info' }, parsed: { msg: 'paid' } };
    expect(answer.data.result).toEqual([
      { stream: { ...web, ...added }, values: [['1767225601123456789', paid, categories]] },
    ]);
    expect(answer.data.stats).toMatchObject({ summary: { totalEntriesReturned: 1 } });
  });

  it('gets them as one label set without the flag, also by POST', async () => {
    const body = new URLSearchParams({ query: '{app="db"} | logfmt size', start: `${t0}`, end: `${t0 + 60}` });
    const response = await fetch(`${served.node.addresses.api}/loki/api/v1/query_range`, { method: 'POST', body });
    const stream = { app: 'db', service_name: 'pg', topic: 'shop', detected_level: 'warn', size: '12KB' };
    expect(((await response.json()) as Result<Stream>).data.result).toEqual([
      { stream, values: [[`${at(14)}`, slow]] },
    ]);
  });

  it('has one limit for all streams, in both directions', async () => {
    expect(await shop.lines({ query: '{app=~".+"}', ...range, limit: 2 })).toEqual([paid, slow]);
    expect(await shop.lines({ query: '{app=~".+"}', ...range, limit: 2, direction: 'forward' })).toEqual([
      paid,
      failed,
    ]);
    const { data } = await shop.query<Stream>({ query: '{app="web"}', ...range });
    expect(data.result.map(({ stream, values }) => [stream['host'], values.length])).toEqual([
      ['a', 3],
      ['b', 1],
    ]);
  });

  it('keeps the order of lines with one timestamp across streams', async () => {
    const ties = tenant('ties');
    const lines = ['a0', 'b1', 'a2', 'a3', 'c4', 'b5'];
    for (const line of lines) await ties.push({ stream: { host: line.charAt(0) }, values: [[at(1), line]] });
    expect(await ties.lines({ query: '{host=~".+"}', ...range, direction: 'forward' })).toEqual(lines);
    expect(await ties.lines({ query: '{host=~".+"}', ...range })).toEqual(lines.toReversed());
  });

  it('gets a long answer whole, and a warning with one that is cut short', async () => {
    const long = tenant('long');
    const lines = Array.from({ length: 40 }, (_, index) => String(index).padEnd(100_000, '"'));
    await long.push({ stream: web, values: lines.map((line, index) => [at(index), line]) });
    const asked = { query: '{app="web"}', ...range, direction: 'forward' };
    expect(await long.lines({ ...asked, limit: 25 })).toEqual(lines.slice(0, 25));
    expect((await long.query({ ...asked, limit: 25 })).warnings).toBeUndefined();
    expect((await long.query(asked)).warnings).toEqual([expect.stringContaining('query.resultBytes')]);
  });

  it('gets the log volume by level', async () => {
    const query = 'sum by (level, detected_level) (count_over_time({app=~".+"} | drop __error__[10s]))';
    const { data } = await shop.query({ query, ...range, step: '10000ms' });
    expect(data.resultType).toBe('matrix');
    expect(data.result).toEqual([
      { metric: { detected_level: 'error' }, values: [[t0 + 20, '2']] },
      {
        metric: { detected_level: 'info' },
        values: [
          [t0 + 10, '1'],
          [t0 + 30, '1'],
        ],
      },
      { metric: { detected_level: 'warn' }, values: [[t0 + 20, '1']] },
    ]);
  });

  it('shows context: the labels of the millisecond of a line select its source', async () => {
    // The browser computes these with doubles, and so may miss the millisecond by a little.
    const rowMs = (t0 + 12) * 1000;
    const instant = { start: rowMs * 1e6, end: rowMs * 1e6 };
    const { data: names } = await shop.get('labels', instant);
    const ofSeries = await shop.get<{ data: Labels[] }>('series', { 'match[]': '{app="web"}', ...instant });
    expect(ofSeries.data).toContainEqual({ ...web, ...added });
    const row = Object.entries({ ...web, topic: 'shop', detected_level: 'error' });
    const query = `{${row.flatMap(([name, value]) => (names.includes(name) ? [`${name}="${value}"`] : [])).join()}}`;
    expect(query).toBe('{app="web",host="a",topic="shop"}');
    expect(await shop.lines({ query, start: at(-7200), end: at(12, 500_300) })).toEqual([paid]);
    expect(await shop.lines({ query, start: at(12, 500_301), end: at(7200), direction: 'forward' })).toEqual([paid]);
  });
});

describe('the label browser and completion', () => {
  it('get names, values and series', async () => {
    expect(await shop.get('labels', range)).toEqual({
      status: 'success',
      data: ['app', 'host', 'service_name', 'topic'],
    });
    expect((await shop.get('labels', { ...range, query: '{app="db"}' })).data).toEqual([
      'app',
      'service_name',
      'topic',
    ]);
    expect((await shop.get('label/host/values', range)).data).toEqual(['a', 'b']);
    expect((await shop.get('label/app/values', { ...range, query: '{host="b"}' })).data).toEqual(['web']);
    expect((await shop.get('label/none/values', range)).data).toEqual([]);
    expect((await shop.get('labels')).data).toEqual([]);
    const selectors = new URLSearchParams([
      ['match[]', '{host="a"}'],
      ['match[]', '{app="web"}'],
      ['start', '0'],
    ]);
    const init = { method: 'POST', body: selectors, headers: { 'x-scope-orgid': 'shop' } };
    expect(await (await fetch(`${served.node.addresses.api}/loki/api/v1/series`, init)).json()).toEqual({
      status: 'success',
      data: [
        { ...web, ...added },
        { app: 'web', host: 'b', ...added },
      ],
    });
    expect(await shop.get('detected_labels', { ...range, query: '{app="web"}' })).toEqual({
      detectedLabels: [
        { label: 'app', cardinality: 1 },
        { label: 'host', cardinality: 2 },
        { label: 'service_name', cardinality: 1 },
        { label: 'topic', cardinality: 1 },
      ],
    });
  });

  it('get detected fields under the names that queries know them by', async () => {
    const field = (
      label: string,
      type: string,
      cardinality: number,
      parsers: string[] | null,
      jsonPath?: string[],
    ): object => ({
      label,
      type,
      cardinality,
      parsers,
      jsonPath,
    });
    expect(await shop.get('detected_fields', { ...range, query: '{app=~".+"}', limit: 1000 })).toEqual({
      limit: 1000,
      fields: [
        field('app_extracted', 'string', 1, ['json'], ['app']),
        field('cached', 'boolean', 1, ['logfmt']),
        field('detected_level', 'string', 3, null),
        field('level', 'string', 3, ['json', 'logfmt'], ['level']),
        field('msg', 'string', 3, ['json', 'logfmt'], ['msg']),
        field('order_id', 'int', 2, ['json'], ['order', 'id']),
        field('share', 'float', 1, ['logfmt']),
        field('size', 'bytes', 1, ['logfmt']),
        field('took', 'duration', 2, ['json'], ['took']),
        field('trace_id', 'string', 1, null),
      ],
    });
    const values = (more: object): Promise<unknown> =>
      shop.get('detected_field/order_id/values', { ...range, ...more });
    expect(await values({ query: '{app="web"} | json' })).toEqual({ values: ['7', '8'], limit: 1000 });
    expect(await values({ limit: 1 })).toEqual({ values: ['7'], limit: 1, warnings: ['These are the first 1 of 2.'] });
  });

  it('get the fields of fewer lines where there are very many', async () => {
    const keyed = tenant('keyed');
    const line = (second: number): string => Array.from({ length: 15_000 }, (_, id) => `k${second}_${id}=1`).join(' ');
    await keyed.push({ stream: web, values: [1, 2, 3].map((second) => [String(at(second)), line(second)]) });
    expect(await keyed.get('detected_fields', { ...range, limit: 1 })).toMatchObject({
      warnings: ['These are the first 1 of 30001.', expect.stringContaining('only the newest')],
    });
    expect(await keyed.get('detected_field/k1_0/values', range)).toMatchObject({ values: ['1'] });
  });

  it('get sizes and volumes', async () => {
    const [a, b] = [2 * paid.length + failed.length, failed.length];
    expect(await shop.get('index/stats', { ...range, query: '{app="web"}' })).toMatchObject({
      streams: 2,
      entries: 4,
      bytes: a + b,
    });
    const volume = async (path: string, more: object): Promise<Series[]> =>
      (await shop.get<Result<Series>>(`index/${path}`, { ...range, query: '{app=~".+"}', ...more })).data.result;
    const of = (metric: Labels, bytes: number): Series => ({ metric, value: [t0 + 60, `${bytes}`] });
    expect(await volume('volume', {})).toEqual([of({ app: 'web' }, a + b), of({ app: 'db' }, slow.length)]);
    expect(await volume('volume', { targetLabels: 'host' })).toEqual([of({ host: 'a' }, a), of({ host: 'b' }, b)]);
    expect(await volume('volume', { query: '{}' })).toEqual([of({ topic: 'shop' }, a + b + slow.length)]);
    expect(await volume('volume', { targetLabels: 'host', aggregateBy: 'labels' })).toEqual([of({ host: '' }, a + b)]);
    const all = a + b + slow.length;
    const bytesByName = { app: all, service_name: all, topic: all, host: a + b };
    for (const path of ['volume', 'volume_range']) {
      const found = (await volume(path, { aggregateBy: 'labels', step: '20s' })).map(({ metric, value, values }) => [
        Object.keys(metric).join(),
        (values ?? [value]).reduce((sum, sample) => sum + Number(sample?.[1]), 0),
      ]);
      expect(Object.fromEntries(found), path).toEqual(bytesByName);
      expect(await volume(path, { aggregateBy: 'labels', query: '{app="none"}' })).toEqual([]);
    }
    expect(await volume('volume_range', { step: '20s', limit: 1 })).toEqual([
      {
        metric: { app: 'web' },
        values: [
          [t0 + 20, `${paid.length + 2 * b}`],
          [t0 + 40, `${paid.length}`],
        ],
      },
    ]);
  });

  it('get the volume of each label name where the streams are more than a query may have', async () => {
    const crowded = tenant('crowded');
    await crowded.push(
      ...Array.from({ length: 120 }, (_, pod) => ({
        stream: { app: 'web', pod: `p${pod}`, ...(pod % 3 === 0 && { json: 'yes' }) },
        values: [[at(pod % 2 === 0 ? 5 : 30), 'ab'] as [bigint, string]],
      })),
    );
    const volumes = async (more: object): Promise<unknown> => {
      const asked = { ...range, query: '{app="web"} # all', aggregateBy: 'labels', step: '20s', ...more };
      const { data, warnings } = await crowded.get<Result<Series>>('index/volume_range', asked);
      expect(warnings).toBeUndefined();
      return Object.fromEntries(data.result.map(({ metric, values }) => [Object.keys(metric).join(), values]));
    };
    const twice = (bytes: number): unknown => [20, 40].map((seconds) => [t0 + seconds, `${bytes}`]);
    const [all, some] = [twice(120), twice(40)];
    expect(await volumes({})).toEqual({ app: all, pod: all, service_name: all, topic: all, json: some });
    expect(await volumes({ targetLabels: 'pod,json' })).toEqual({ json: some, pod: some });
  });

  it('are told of a list that is cut short', async () => {
    const many = tenant('many');
    await many.push(
      ...Array.from({ length: 30 }, (_, pod) => ({
        stream: { pod: `p${pod}` },
        values: [[at(1), 'x'] as [bigint, string]],
      })),
    );
    const warnings = [expect.stringContaining('query.sources')];
    const warn = vi.spyOn(noLogger, 'warn');
    const values = await many.get('label/pod/values', range);
    expect(warn).toHaveBeenCalledWith(
      "a list of Loki's API is incomplete",
      expect.objectContaining({ problem: warnings[0] as string }),
    );
    expect(values.data).toHaveLength(20);
    expect(values).toMatchObject({ warnings });
    expect(await many.get('index/stats', { ...range, query: '{}' })).toMatchObject({
      entries: 30,
      bytes: 30,
      warnings,
    });
  });
});

it('answers the queries of alert rules', async () => {
  const instant = async (query: string): Promise<Result<Series>['data']> =>
    (await shop.query({ query, time: at(30, 5e8) })).data;
  expect(await instant('sum by (host) (count_over_time({app="web"} |= "failed" [1m])) > 0')).toMatchObject({
    resultType: 'vector',
    result: [
      { metric: { host: 'a' }, value: [t0 + 30.5, '1'] },
      { metric: { host: 'b' }, value: [t0 + 30.5, '1'] },
    ],
  });
  expect((await instant('sum(rate({app="none"}[1m]))')).result).toEqual([]);
  expect(await instant('1 + 1')).toMatchObject({ resultType: 'scalar', result: [t0 + 30.5, '2'] });
  expect((await instant('vector(10) ^ 999 * -1')).result).toEqual([{ metric: {}, value: [t0 + 30.5, '-Inf'] }]);
});

it('takes tenants as topics, also those that have none yet', async () => {
  const apps = async (grafana: Grafana): Promise<string[]> => (await grafana.get('label/app/values', range)).data;
  expect(await apps(tenant('billing'))).toEqual(['invoices']);
  expect(await apps(tenant('billing|new|shop'))).toEqual(['db', 'invoices', 'web']);
  expect(await apps(new Grafana(served.node.addresses.api))).toEqual(['db', 'invoices', 'web']);
  expect(await apps(tenant('new'))).toEqual([]);
  expect(await tenant('new').lines({ query: '{}', ...range })).toEqual([]);
  await tenant('new').checkHealth();
  expect(await apps(tenant('|'))).toEqual([]);
});

it("reads Loki's times and steps, and has its defaults", async () => {
  const times = async (parameters: Labels): Promise<number[] | undefined> => {
    const { data } = await shop.get<Result<Series>>('query_range', { query: 'vector(1)', ...parameters });
    return data.result[0]?.values?.map(([seconds]) => Math.round((seconds - t0) * 1000));
  };
  expect(await times({ start: `${t0}`, end: `${t0}.5`, step: '0.25' })).toEqual([0, 250, 500]);
  expect(await times({ start: '2026-01-01T01:00:00.001+01:00', end: `${at(130)}`, step: '1m5s' })).toEqual([
    1, 65_001, 130_001,
  ]);
  expect(await times({ since: '2s', end: `${t0}`, step: '', other: 'ignored' })).toEqual([-2000, -1000, 0]);
  expect((await times({ end: `${t0}` }))?.slice(0, 2)).toEqual([-3_600_000, -3_586_000]);
  const recent = tenant('recent');
  await recent.push({
    stream: web,
    values: Array.from({ length: 101 }, (_, index) => [nowNanos() - BigInt(index), `${index}`]),
  });
  const { data } = await recent.get<Result<Stream>>('query_range', { query: '{app="web"}', direction: 'BACKWARD' });
  expect(data.result[0]?.values).toHaveLength(100);
});

it('refuses in plain text, and has no buildinfo', async () => {
  for (const [path, parameters, message] of [
    ['query_range', { query: '{app="web"} |= ' }, /^QUERY_INVALID: Line 1, column/],
    ['query_range', {}, /query is needed/],
    ['query_range', { query: '{}', start: 'yesterday' }, /start must be/],
    ['query_range', { query: '{}', start: 2, end: 1 }, /end must not be before/],
    ['query_range', { query: '{}', step: 0 }, /step must be/],
    ['query_range', { query: '{}', limit: 0 }, /limit must be/],
    ['query_range', { query: '{}', limit: 1e6 }, /query.hits/],
    ['query_range', { query: '{}', direction: 'up' }, /direction must be/],
    ['query_range', { query: '{}', interval: '5s' }, /interval is not supported/],
    ['query_range', { query: 'vector(1)', start: 0, end: '9'.repeat(25), step: '1ms' }, /steps/],
    ['labels', { query: 'vector(1)' }, /selector/],
    ['index/volume_range', { query: '{} |= "x"' }, /selector alone/],
    ['detected_fields', { query: 'vector(1)' }, /log query/],
  ] as const) {
    const response = await shop.fetch(path, parameters);
    expect(await response.text()).toMatch(message);
    expect([response.status, response.headers.get('content-type')]).toEqual([400, 'text/plain; charset=utf-8']);
  }
  const probes = ['api/v1/status/buildinfo', 'loki/api/v1/status/buildinfo'];
  for (const path of probes) expect((await fetch(`${served.node.addresses.api}/${path}`)).status, path).toBe(404);
});

describe('live tail', () => {
  it('has the newest lines, then every later one in the order of appending, and pings', async () => {
    const live = tenant('live');
    const now = nowNanos();
    const push = (host: string, time: bigint, line: string): Promise<void> =>
      live.push({ stream: { host }, values: [[time, line]] });
    for (const [index, host] of ['a', 'a', 'b', 'a'].entries()) await push(host, now + BigInt(index), `old ${index}`);
    const query = '{host=~".+"} != "noise"';
    const opening = live.tail({ query, limit: 3 });
    const later = Array.from({ length: 10 }, (_, index) => `new ${index}`);
    const { socket, lines } = await opening;
    await push('a', now, 'noise');
    for (const [index, line] of later.entries()) await push(index % 2 === 0 ? 'a' : 'b', at(-index), line);
    await expect.poll(() => lines).toEqual(['old 1', 'old 2', 'old 3', ...later]);
    await once(socket, 'ping');
    await expect(live.tail({ query: 'vector(1)' })).rejects.toThrow('400');
  });

  it('misses and repeats nothing of what is appended while it begins', async () => {
    const busy = tenant('busy');
    const sent = Array.from({ length: 30 }, (_, index) => `${index}`);
    const now = nowNanos();
    const tails = [];
    for (const line of sent) {
      await busy.push({ stream: web, values: [[now, line]] });
      if (Number(line) % 6 === 0) tails.push(busy.tail({ query: '{app="web"}' }));
    }
    for (const { lines } of await Promise.all(tails)) await expect.poll(() => lines).toEqual(sent);
  });
});

it('shows a token only what it may read, with the settings of the provisioning file', async () => {
  const owner = { token: 'owner', grants: [{ streams: '*', rights: ['append', 'admin'] }] } as const;
  const reader = { token: 'reader', grants: [{ streams: 'shop', rights: ['read'] }] } as const;
  const { node, setTokens } = await startSecuredNode({ owner, reader }, ['--api-enabled', '--api-port=0']);
  const { api } = node.addresses;
  const as = (token: string, more: Labels = {}): Grafana =>
    new Grafana(api, { authorization: `Bearer ${token}`, ...more });
  const file = readFileSync(new URL('../../../../deploy/grafana/datasource.yaml', import.meta.url), 'utf8');
  const provisioned = (url = '', token = ''): Grafana => {
    const { datasources } = parse(file.replaceAll('$LOGBOOM_URL', url).replaceAll('$LOGBOOM_TOKEN', token)) as {
      datasources: [
        { url: string; jsonData: { httpHeaderName1: string }; secureJsonData: { httpHeaderValue1: string } },
      ];
    };
    expect(datasources).toMatchObject([{ type: 'loki', access: 'proxy', jsonData: { manageAlerts: true } }]);
    const [{ jsonData, secureJsonData, ...source }] = datasources;
    return new Grafana(source.url, { [jsonData.httpHeaderName1]: secureJsonData.httpHeaderValue1 });
  };
  await provisioned(served.node.addresses.api).checkHealth();
  const grafana = provisioned(api, 'reader');
  await grafana.checkHealth();
  await new Grafana(api, { authorization: `Basic ${btoa('grafana:reader')}` }).checkHealth();

  const push = (topic: string): Promise<void> =>
    as('owner', { 'x-scope-orgid': topic }).push({
      stream: { [`of_${topic}`]: 'x' },
      values: [[nowNanos(), `${topic}=1`]],
    });
  await push('secret');
  await push('shop');
  const query = '{topic=~".+"}';
  for (const path of [
    'query_range',
    'labels',
    'label/topic/values',
    'series',
    'index/volume',
    'index/volume_range',
    'detected_fields',
    'detected_labels',
  ]) {
    const text = JSON.stringify(await grafana.get(path, { query }));
    expect([text.includes('shop'), text.includes('secret')], path).toEqual([true, false]);
    const others = [new Grafana(api), as('forged'), as('reader', { 'x-scope-orgid': 'shop|secret' })];
    const statuses = await Promise.all(others.map(async (other) => (await other.fetch(path, { query })).status));
    expect(statuses, path).toEqual([401, 401, 403]);
  }
  expect((await as('owner').get('labels')).data).toEqual([]);

  await expect(new Grafana(api).tail({ query })).rejects.toThrow('401');
  await expect(as('reader', { 'x-scope-orgid': 'secret' }).tail({ query })).rejects.toThrow('403');
  await expect(as('reader', { origin: 'https://other.example' }).tail({ query })).rejects.toThrow('403');
  const { socket, lines } = await grafana.tail({ query });
  await push('secret');
  await push('shop');
  await expect.poll(() => lines).toEqual(['shop=1', 'shop=1']);
  const closed = once(socket, 'close');
  await setTokens({ owner });
  expect((await closed).map(String)).toEqual(['1011', expect.stringMatching(/^TOKEN_INVALID/)]);
});

it('breaks the connection of a tail when the node stops, on which Grafana connects again', async () => {
  const { socket } = await shop.tail({ query: '{app="web"}' });
  const closed = once(socket, 'close');
  await served.node.stop();
  expect((await closed)[0]).toBe(1006);
});
