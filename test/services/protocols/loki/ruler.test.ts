/** What Grafana and lokitool ask of a ruler, and an alert's way from there to a webhook. */
import { expect, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { eventually } from '../../../support/patience.js';
import { startSecuredNode } from '../../../support/secured-node.js';
import { startWebhook } from '../../alerts/delivery/webhook.js';

const tokens = {
  editor: { token: 'editor', cluster: ['alerts'], grants: [{ streams: '*', rights: ['read', 'append', 'admin'] }] },
  stranger: { token: 'stranger', grants: [{ streams: 'other', rights: ['read'] }] },
} as const;

type Call = (method: string, path: string, body?: string, token?: string) => Promise<{ status: number; text: string }>;

async function startRuler(...flags: string[]): Promise<{ call: Call; api: string }> {
  const { node } = await startSecuredNode(tokens, ['--api-enabled', '--api-port=0', ...flags]);
  const api = node.addresses.api!;
  const call: Call = async (method, path, body, token = 'editor') => {
    const response = await fetch(api + path, {
      method,
      body: body ?? null,
      headers: { authorization: `Bearer ${token}` },
    });
    return { status: response.status, text: await response.text() };
  };
  return { call, api };
}

const group = {
  name: 'errors/5xx',
  interval: '1s',
  rules: [
    {
      alert: 'Errors',
      expr: 'sum by (topic) (count_over_time({topic="web"} |= "error" [1h]))',
      labels: { severity: 'page' },
      annotations: { summary: '{{ $value }} in {{ $labels.topic }} of {{ $externalLabels.cluster }}' },
    },
    { alert: 'Slow', expr: 'vector(1)', for: '1h30m' },
  ],
};

test('groups are written, read and deleted under both prefixes', async () => {
  const { call } = await startRuler();
  for (const prefix of ['/api/prom/rules', '/loki/api/v1/rules']) {
    const missing = (words: string): object => ({ status: 404, text: expect.stringContaining(words) as unknown });
    expect(await call('GET', prefix)).toEqual(missing('no rule groups found'));
    expect(await call('GET', `${prefix}/test/test`)).toEqual(missing('group does not exist'));

    const namespace = `${prefix}/${encodeURIComponent('shop/100% eu')}`;
    const one = `${namespace}/errors%2F5xx`;
    expect(await call('POST', namespace, stringify(group), 'stranger')).toMatchObject({ status: 403 });
    const posted = await call('POST', namespace, stringify(group));
    expect([posted.status, JSON.parse(posted.text)]).toMatchObject([202, { status: 'success' }]);
    expect(parse((await call('GET', one)).text)).toEqual(group);
    for (const path of [prefix, namespace])
      expect(parse((await call('GET', path)).text)).toEqual({ 'shop/100% eu': [group] });
    expect(await call('GET', one, undefined, 'stranger')).toEqual(missing('group does not exist'));

    const refused = await call(
      'POST',
      namespace,
      stringify({ name: 'sums', rules: [{ record: 'a-sum', expr: 'vector(1)' }] }),
    );
    expect(refused.status).toBe(400);
    expect(refused.text).toContain('rule "a-sum": record: the name of a metric has only');

    await call('POST', namespace, stringify({ ...group, name: 'second' }));
    expect(await call('DELETE', `${namespace}/`)).toMatchObject({ status: 400 });
    expect(await call('DELETE', one)).toMatchObject({ status: 202 });
    expect(await call('DELETE', one)).toEqual(missing('group does not exist'));
    expect(await call('DELETE', namespace)).toMatchObject({ status: 202 });
  }
});

test('a recording rule is accepted without a destination, and told apart from alerting rules', async () => {
  const { call } = await startRuler();
  const mixed = { ...group, rules: [group.rules[1], { record: 'a:sum', expr: 'vector(1)', labels: { team: 'web' } }] };
  expect(await call('POST', '/api/prom/rules/shop', stringify(mixed))).toMatchObject({ status: 202 });
  expect(parse((await call('GET', '/api/prom/rules')).text)).toEqual({ shop: [mixed] });
  const stateOf = async (query: string): Promise<unknown> =>
    JSON.parse((await call('GET', `/prometheus/api/v1/rules?${query}`)).text);
  const [alerting, recording] = [{ type: 'alerting' }, { type: 'recording', name: 'a:sum', health: 'ok' }];
  await eventually(async () =>
    expect(await stateOf('')).toMatchObject({
      data: { groups: [{ rules: [alerting, recording] }] },
      warnings: [expect.stringContaining('a:sum: Its samples are sent nowhere')],
    }),
  );
  for (const [query, rule] of Object.entries({
    'type=alert': alerting,
    'type=record': recording,
    'rule_name=a:sum': recording,
  }))
    expect(await stateOf(query)).toMatchObject({ data: { groups: [{ rules: [rule] }] } });
});

test('a rule fires: its state is told as Prometheus tells it, and a webhook gets its lines', async () => {
  const webhook = await startWebhook();
  const { call, api } = await startRuler(`--alerts-webhook-urls=${webhook.url}`, '--alerts-external-labels=cluster=eu');
  const dataOf = async (path: string, token?: string): Promise<unknown> =>
    (JSON.parse((await call('GET', `/prometheus/api/v1/${path}`, undefined, token)).text) as { data: unknown }).data;
  expect(await dataOf('rules')).toEqual({ groups: [] });
  await call('POST', '/v1/topics', JSON.stringify({ name: 'web' }));
  expect(await call('POST', '/v1/topics/web/records', 'error\n')).toMatchObject({ status: 200 });
  for (const namespace of ['shop', 'spare'])
    await call(
      'POST',
      `/api/prom/rules/${namespace}`,
      stringify(namespace === 'shop' ? group : { name: 'empty', rules: [] }),
    );

  const labels = { alertname: 'Errors', severity: 'page', topic: 'web' };
  const firing = { labels, annotations: { summary: '1 in web of eu' }, state: 'firing', value: '1e+00' };
  const errors = {
    type: 'alerting',
    name: 'Errors',
    query: group.rules[0]!.expr,
    state: 'firing',
    health: 'ok',
    alerts: [firing],
  };
  const slow = { name: 'Slow', duration: 5400, state: 'pending', labels: {} };
  const shop = { name: 'errors/5xx', file: 'shop', interval: 1, rules: [errors, slow] };
  await eventually(async () =>
    expect(await dataOf('rules')).toMatchObject({ groups: [shop, { file: 'spare', rules: [] }] }),
  );
  expect(await dataOf('rules?file=shop&type=alert')).toMatchObject({ groups: [shop] });
  expect(await dataOf('rules?rule_group[]=empty&rule_group[]=none')).toMatchObject({ groups: [{ name: 'empty' }] });
  expect(await dataOf('rules?rule_name=Slow&exclude_alerts=true')).toMatchObject({
    groups: [{ rules: [{ ...slow, alerts: [] }] }],
  });
  expect(await dataOf('rules?type=record')).toEqual({ groups: [] });
  expect(await dataOf('alerts')).toMatchObject({
    alerts: expect.arrayContaining([expect.objectContaining(firing)]) as unknown,
  });
  expect(await dataOf('alerts', 'stranger')).toEqual({ alerts: [] });

  const rule = { alert: 'Panic', expr: '{topic="web"} |= "panic"' };
  await call('POST', '/api/prom/rules/shop', stringify({ name: 'lines', rules: [rule] }));
  const sent = await eventually(async () => {
    await call('POST', '/v1/topics/web/records', 'panic {{ .Value }}\n');
    const alert = webhook.posts.flatMap(({ body }) => body.alerts).find((each) => each.labels['alertname'] === 'Panic');
    expect(alert?.labels).toEqual({ alertname: 'Panic', cluster: 'eu' });
    return alert!;
  });
  expect(sent.annotations['log_lines']).toMatch(/^panic \{\{ \.Value }}$/m);
  expect(sent.generatorURL).toContain(`${api}/#/explore?`);
});

test('tenants have their own namespaces, and their rules read only their topics', async () => {
  const { call, api } = await startRuler();
  const as = async (tenant: string, method: string, path: string, body?: object): Promise<[number, unknown]> => {
    const headers = { authorization: 'Bearer editor', 'x-scope-orgid': tenant };
    const response = await fetch(api + path, { method, headers, body: body === undefined ? null : stringify(body) });
    const text = await response.text();
    return [response.status, response.ok ? parse(text) : text];
  };
  const shop = '/loki/api/v1/rules/shop';
  const count = { alert: 'Count', expr: 'sum(count_over_time({} |= "error" [1h]))' };
  const both = { name: 'g', interval: '1s', rules: [count, { alert: 'Line', expr: '{topic!="x"} |= "error"' }] };
  for (const tenant of ['web', 'a.b', 'web|a.b']) expect((await as(tenant, 'POST', shop, both))[0]).toBe(202);
  const startUnixMs = Date.now() - 1000;
  for (const [name, lines] of Object.entries({ web: 1, 'a.b': 2, axb: 4 })) {
    await call('POST', '/v1/topics', JSON.stringify({ name }));
    await call('POST', `/v1/topics/${name}/records`, 'error\n'.repeat(lines));
  }

  for (const [tenant, lines] of Object.entries({ web: 1, 'a.b': 2, 'a.b|web': 3 })) {
    const alert = { labels: { rule_tenant: tenant }, value: `${lines}e+00` };
    await eventually(async () =>
      expect(await as(tenant, 'GET', '/prometheus/api/v1/alerts')).toMatchObject([
        200,
        { data: { alerts: [alert, alert] } },
      ]),
    );
    expect(await as(tenant, 'GET', '/loki/api/v1/rules')).toEqual([200, { shop: [both] }]);
    for (const filter of ['', '?file=shop'])
      expect(await as(tenant, 'GET', `/prometheus/api/v1/rules${filter}`)).toMatchObject([
        200,
        { data: { groups: [{ file: 'shop' }] } },
      ]);
  }
  const { alerts } = JSON.parse((await call('GET', '/v1/alerts')).text) as { alerts: { link: string }[] };
  expect(alerts.map(({ link }) => new URLSearchParams(link.split('?')[1]).get('q'))).toEqual(
    expect.arrayContaining(['{topic="web"} |= "error"', '{topic=~"a[.]b|web", topic!="x"} |= "error"']),
  );
  const tested = { namespace: 'shop@tenant=a.b', group: { rules: [count] }, start_unix_ms: startUnixMs };
  expect(JSON.parse((await call('POST', '/v1/rules/test', JSON.stringify(tested))).text)).toMatchObject({
    firings: [{ value: 2 }],
  });

  const foreign = { name: 'g', rules: [{ alert: 'Line', expr: '{topic="axb"}' }] };
  expect(await as('web', 'POST', shop, foreign)).toEqual([400, expect.stringContaining('cannot read the topic axb')]);
  expect((await as('x@tenant=web', 'DELETE', shop))[0]).toBe(400);
  expect((await as('axb', 'DELETE', shop))[0]).toBe(404);
  expect((await as('a.b', 'DELETE', shop))[0]).toBe(202);
  expect(parse((await call('GET', '/loki/api/v1/rules')).text)).toEqual({
    'shop@tenant=a.b|web': [both],
    'shop@tenant=web': [both],
  });
});
