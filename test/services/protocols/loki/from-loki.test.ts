/** What a user brings along from Loki: dashboards, alert rules and Logs Drilldown. */
import { beforeAll, describe, expect, it } from 'vitest';
import { ServedCommands } from '../../../cli/served-commands.js';
import { Grafana, type Labels, type Result, type Series, type Stream } from './grafana.js';

const served = new ServedCommands(['--partitions=1', '--api-enabled', '--api-port=0']);
const tenant = (name: string): Grafana => new Grafana(served.node.addresses.api, { 'x-scope-orgid': name });

/** 2026-01-01T00:00:00Z */
const t0 = 1_767_225_600;
const at = (seconds: number): bigint => BigInt(t0 + seconds) * 1_000_000_000n;
const range = { start: at(0), end: at(60) };

async function tenantWith(name: string, stream: Labels, ...lines: string[]): Promise<Grafana> {
  await tenant(name).push({ stream, values: lines.map((line, index) => [at(index + 1), line]) });
  return tenant(name);
}

/** `a=1,b=2: 5` for each series. */
async function instant(grafana: Grafana, query: string, seconds = 60): Promise<string[]> {
  const { data } = await grafana.query({ query, time: at(seconds) });
  const nameOf = (metric: Labels): string =>
    Object.entries(metric)
      .map((pair) => pair.join('='))
      .join();
  return data.result.map(({ metric, value }) => `${nameOf(metric)}: ${value?.[1]}`);
}

describe('a dashboard or an alert', () => {
  it('has the newest step of a graph, and no line beyond the end', async () => {
    const steps = tenant('steps');
    await steps.push({
      stream: { app: 'a' },
      values: [
        [at(310), 'fresh'],
        [at(330), 'later'],
      ],
    });
    const asked = { start: at(0), end: at(320), step: '300s' };
    const { data } = await steps.query({ ...asked, query: '# {\nsum(count_over_time({app="a"} |= "fresh" [5m]))' });
    expect(data.result).toEqual([{ metric: {}, values: [[t0 + 600, '1']] }]);
    expect(await steps.lines({ ...asked, query: '# all\n({app="a"})' })).toEqual(['fresh']);
  });

  it("finds the severity and the scope's attributes of OTLP", async () => {
    const text = (key: string, stringValue: string): object => ({ key, value: { stringValue } });
    const logRecords = ['ERROR', 'Info'].map((severityText) => ({
      timeUnixNano: `${at(1)}`,
      severityText,
      body: { stringValue: `at ${severityText}` },
    }));
    const scopeLogs = [{ scope: { name: 'billing', attributes: [text('owner.team', 'red')] }, logRecords }];
    const response = await fetch(`${served.node.addresses.api}/v1/logs`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'x-scope-orgid': 'otlp' },
      body: JSON.stringify({ resourceLogs: [{ resource: { attributes: [text('service.name', 'pay')] }, scopeLogs }] }),
    });
    expect(response.status).toBe(200);
    const otlp = tenant('otlp');
    const query = '{service_name="pay"} | severity_text="ERROR" | owner_team="red"';
    expect(await otlp.lines({ query, ...range })).toEqual(['at ERROR']);
    expect(await instant(otlp, 'sum by (severity_text, owner_team) (count_over_time({} [1m]))')).toEqual([
      'owner_team=red,severity_text=ERROR: 1',
      'owner_team=red,severity_text=Info: 1',
    ]);
    const { data } = await otlp.query<Stream>({ query: '{} |= "Info"', ...range });
    expect(data.result[0]?.values[0]?.[2]?.structuredMetadata).toMatchObject({
      severity_text: 'Info',
      owner_team: 'red',
    });
  });

  it('counts lines that are cut short or do not parse', async () => {
    const lines = ['{"code":500}', '{"code":500,"trace":"at a.', '{"a":1,"code":50', '{"code":500} tail', 'panic'];
    const cut = await tenantWith('cut', { app: 'a' }, ...lines);
    const total = (stages: string): Promise<string[]> => instant(cut, `sum(count_over_time({} ${stages} [1m]))`);
    expect(await total('| json | code="500"')).toEqual([': 3']);
    expect(await total('| json code | code > 0')).toEqual([': 3']);
    expect(await total('| json | __error__=""')).toEqual([': 2']);
    expect(await total('| json | app > 1 | __error__!="LabelFilterErr" | code="500"')).toEqual([]);
    expect(await total('| json')).toEqual([': 5']);
    expect(await total('| json | __error__!=""')).toEqual([': 3']);
    expect(await instant(cut, 'sum by (__error__) (count_over_time({} | json [1m]))')).toEqual([
      ': 2',
      '__error__=JSONParserErr: 3',
    ]);
    const grouped = await cut.fetch('query', {
      query: 'sum by (code) (rate({} |= "panic" | json [1m]))',
      time: at(60),
    });
    expect(await grouped.text()).toContain('JSONParserErr');
  });

  it('has the rate of a counter that is logged seldom', async () => {
    const counter = tenant('counter');
    await counter.push({ stream: { app: 'a' }, values: [0, 1, 2, 3].map((n) => [at(20 * n), `sent=${500 + 60 * n}`]) });
    expect(await instant(counter, 'sum(rate_counter({} | logfmt | unwrap sent [40s]))', 70)).toEqual([': 3']);
  });

  it('gets no infinity from a division, and no empty wildcard from a pattern', async () => {
    const other = await tenantWith('other', { app: 'a' }, 'took 5ms', 'took ms');
    expect(await instant(other, 'vector(1) / vector(0)')).toEqual([': NaN']);
    expect(await instant(other, 'sum(count_over_time({} [1m])) / 0 > 0.5')).toEqual([]);
    expect(await other.lines({ query: '{} |> "took <_>ms"', ...range })).toEqual(['took 5ms']);
  });

  it('is warned where the label topic hides one of the records', async () => {
    await tenantWith('kafka', { job: 'parsed' }, '{"topic":"orders"}');
    await tenantWith('kafka', { job: 'labelled', topic: 'orders' }, 'lag');
    const kafka = await tenantWith('kafka', { job: 'plain' }, '{"msg":"no topic"}');
    for (const [query, isWarned] of [
      ['{job="parsed"} | json | topic="orders"', true],
      ['{service_name="parsed"} | json | topic="orders"', true],
      ['sum by (topic) (count_over_time({job="parsed"} | json [1m]))', true],
      ['{job="parsed"} | json | line_format "{{.topic}}"', true],
      ['{job="plain"} | regexp "no (?P<topic>.+)"', true],
      ['sum(rate({topic="orders"} [1m])) or vector(0)', true],
      ['{job="labelled", topic=~"ord.*"}', true],
      ['{topic="kafka"} | json', false],
      ['{topic="absent"}', false],
      ['{job="parsed"} |= "topic" | json', false],
      ['{job="parsed"} | json | topic_extracted="orders"', false],
      ['sum by (topic) (count_over_time({job="plain"} | json [1m]))', false],
    ] as const) {
      const { warnings } = await kafka.query({ query, ...(query.startsWith('{') ? range : { time: at(60) }) });
      expect(warnings, query).toEqual(isWarned ? [expect.stringContaining('write topic_extracted')] : undefined);
    }
  });

  it('gets errors with the places of its own text', async () => {
    const response = await tenant('other').fetch('query_range', { query: '{app="a"} |=' });
    expect(await response.text()).toMatch(/Line 1, column 13 /);
  });
});

it('formats a query, or says what is wrong with it', async () => {
  const grafana = tenant('other');
  expect(await grafana.get('format_query', { query: '{a= "b"}|json' })).toEqual({
    status: 'success',
    data: '{a="b"} | json',
  });
  const refused = await grafana.fetch('format_query', { query: '{a=' });
  expect([refused.status, await refused.json()]).toEqual([
    400,
    { status: 'invalid-query', error: expect.stringContaining('Line 1') as string },
  ]);
});

describe('Logs Drilldown', () => {
  const sold = '{"level":"info","item":{"unit price":2.5},"took":"1s","service_name":"inner","note":"a pair=1 b"}';
  const lost = '{"level":"error","item":{"unit price":4.5},"took":"3s"}';
  const times = { start: '2026-01-01T00:00:00.000Z', end: '2026-01-01T00:01:00.000Z' };
  const parsed = '{service_name=`cart`} | json  | logfmt | drop __error__, __error_details__';
  let grafana: Grafana;

  beforeAll(async () => {
    await tenantWith('drilldown', { app: 'cart', job: 'shop', zone: 'a' }, sold, lost);
    await tenantWith('drilldown', { container: 'cart', zone: 'b' }, 'level=warn size=2KB');
    await tenantWith('drilldown', { job: 'backup' }, 'done at last');
    grafana = await tenantWith('drilldown', { host: 'h' }, 'boot');
  });

  it('learns that there are volumes and no patterns', async () => {
    expect(await grafana.get('drilldown-limits')).toMatchObject({
      pattern_ingester_enabled: true,
      limits: { volume_enabled: true, max_entries_limit_per_query: 10_000, retention_period: '0s' },
    });
  });

  it('lists the services by volume, each with its levels and lines', async () => {
    expect((await grafana.get('labels', times)).data).toContain('service_name');
    expect((await grafana.get('label/service_name/values', times)).data).toEqual(['backup', 'cart', 'unknown_service']);
    expect((await grafana.get('series', { 'match[]': '{service_name="backup"}', ...times })).data).toEqual([
      { job: 'backup', service_name: 'backup', topic: 'drilldown' },
    ]);
    expect(await grafana.get('index/stats', { query: '{service_name="cart"}', ...times })).toMatchObject({
      entries: 3,
    });
    const steps = await grafana.get<Result<Series>>('index/volume_range', {
      query: '{service_name="backup"}',
      step: '60s',
      ...times,
    });
    expect(steps.data.result).toEqual([{ metric: { service_name: 'backup' }, values: [[t0 + 60, '12']] }]);
    const volumes = async (query: string): Promise<unknown[]> => {
      const { data } = await grafana.get<Result<Series>>('index/volume', { query, limit: 5000, ...times });
      return data.result.map(({ metric, value }) => [metric['service_name'], Number(value?.[1])]);
    };
    const cart = ['cart', sold.length + lost.length + 19];
    expect(await volumes('{service_name=~`.+`}')).toEqual([cart, ['backup', 12], ['unknown_service', 4]]);
    expect(await volumes('{service_name=~`(?i).*CAR.*`}')).toEqual([cart]);
    const levels = 'sum by (detected_level) (count_over_time({service_name=`cart` , service_name != ""} [1m]))';
    expect(await instant(grafana, levels)).toEqual(['error', 'info', 'warn'].map((it) => `detected_level=${it}: 1`));
    expect(await grafana.lines({ query: '{service_name=`unknown_service`}', ...range })).toEqual(['boot']);
  });

  it('breaks a service down by its labels', async () => {
    const { detectedLabels } = await grafana.get<{ detectedLabels: object[] }>('detected_labels', {
      query: '{service_name=`cart`}',
      ...times,
    });
    expect(detectedLabels).toContainEqual({ label: 'zone', cardinality: 2 });
    expect(await grafana.get('detected_labels', { query: '', ...times })).toHaveProperty('detectedLabels.length', 7);
    const byZone = 'sum(count_over_time({service_name=`cart` ,zone != ""} [1m])) by (zone)';
    expect(await instant(grafana, byZone)).toEqual(['zone=a: 2', 'zone=b: 1']);
  });

  it('finds values for every field with the parser and the path that it is told', async () => {
    const { fields } = await grafana.get<{
      fields: { label: string; type: string; parsers: string[] | null; jsonPath?: string[] }[];
    }>('detected_fields', { query: parsed, ...times });
    expect(fields).toContainEqual({
      label: 'item_unit_price',
      type: 'float',
      cardinality: 2,
      parsers: ['json'],
      jsonPath: ['item', 'unit price'],
    });
    const panels: Record<string, string[]> = {};
    for (const { label, type, parsers, jsonPath = [] } of fields) {
      const path = JSON.stringify(jsonPath.map((key) => `[${JSON.stringify(key)}]`).join(''));
      const stages = parsers?.map((parser) => (parser === 'json' ? `| json ${label}=${path}` : '| logfmt')) ?? [];
      const log = `{service_name=\`cart\`} ${stages.join(' ')} | drop __error__, __error_details__ | ${label}!=""`;
      const value = type === 'float' ? label : `${type}(${label})`;
      const query = ['float', 'duration', 'bytes'].includes(type)
        ? `avg_over_time(${log} | unwrap ${value} | __error__="" [1m]) by ()`
        : `sum by (${label}) (count_over_time(${log} [1m]))`;
      panels[label] = await instant(grafana, query);
      expect(panels[label], query).not.toEqual([]);
    }
    expect(panels).toMatchObject({
      item_unit_price: [': 3.5'],
      took: [': 2'],
      size: [': 2000'],
      service_name_extracted: ['service_name_extracted=inner: 1'],
    });
  });

  it('filters by level, text and field', async () => {
    const filters = '| detected_level="error" or detected_level="info" |~ "(?i)ITEM" != `absent`';
    const query = `${parsed.replace('}', `} ${filters}`)} | took>2s | item_unit_price<=5`;
    expect(await grafana.lines({ query, ...range })).toEqual([lost]);
    const values = await grafana.get('detected_field/detected_level/values', { query: parsed, limit: 1000, ...times });
    expect(values).toMatchObject({ values: ['error', 'info', 'warn'] });
  });
});
