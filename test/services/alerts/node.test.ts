/** Alerts on a real node, with real queries. */
import { expect, test } from 'vitest';
import type { Init } from '../../../src/lib/proto/codec.js';
import type { RuleGroup } from '../../../src/lib/proto/generated/logboom/v1/alerts.js';
import { eventually } from '../../support/patience.js';
import { startTestNode } from '../../support/test-node.js';
import { callsOf } from '../groups/support.js';
import { startWebhook } from './delivery/webhook.js';
import { alertsOf, append, apply, linesOf, search, statusesOf } from './support.js';

const hourMs = 3_600_000;

test('a log rule fires on late lines, new shards and new topics, also after a restart, and not on history', async () => {
  const webhook = await startWebhook();
  const flags = [`--alerts-webhook-urls=${webhook.url}`];
  let running = await startTestNode({ flags });
  const call = callsOf(() => running.node.api);
  await call('CreateTopic', { name: 'web' });
  await append(call, 'web', ['panic app=old']);
  const annotations = { summary: '{{ $value }} in {{ $labels.topic }}' };
  await apply(
    call,
    { alert: 'Panic', expr: '{topic="web"} |= "panic"', annotations },
    { alert: 'PerApp', expr: '{topic=~"w.*"} |= "panic" | logfmt', labels: { app: '{{ $labels.app }}' } },
    { alert: 'Anything', expr: '{} |~ "firing|brief"', keepFiringForMs: 1 },
  );
  const lateMs = Date.now() - hourMs;
  await append(call, 'web', ['fine', 'panic app=a'], lateMs);
  const posted = await eventually(() => {
    const [alert] = webhook.posts
      .flatMap(({ body }) => body.alerts)
      .filter(({ labels }) => labels['alertname'] === 'Panic');
    expect(alert?.annotations).toMatchObject({ summary: '1 in web', log_lines: 'panic app=a' });
    return alert!;
  });
  const view = new URLSearchParams(new URL(posted.generatorURL).hash.split('?')[1]);
  expect(view.get('q')).toBe('{topic="web"} |= "panic"');
  expect(Date.parse(view.get('from')!)).toBeLessThanOrEqual(lateMs);
  expect(Date.parse(view.get('to')!)).toBeGreaterThan(lateMs);

  await call('UpdateTopic', { name: 'web', shards: 2 });
  await append(
    call,
    'web#1',
    Array.from({ length: 500 }, () => 'panic app=b'),
  );
  await running.stop();
  running = await startTestNode({ flags, directory: running.directory });
  for (const name of ['work', 'other']) {
    await call('CreateTopic', { name });
    await append(call, name, ['panic app=a brief']);
  }
  await eventually(async () => {
    const counts = (await alertsOf(call)).map(({ rule, labels, value }) => `${rule} ${labels['app'] ?? '-'} ${value}`);
    expect(counts.sort()).toEqual(['Panic - 501', 'PerApp a 2', 'PerApp b 500']);
  });
  expect((await alertsOf(call, 'Panic')).map(linesOf)).toEqual([['panic app=a', 'panic app=b', 'panic app=b']]);

  await call('DeleteRuleGroups', { namespace: 'ops' });
  await eventually(async () => {
    const changes = await search(running.node.api, '{topic="logboom.alerts"} | rule="PerApp"');
    expect(new Set(changes).size).toBe(4);
    expect(changes.join()).not.toMatch(/panic|"app"/);
    const resolved = webhook.posts.filter(({ body }) => body.status === 'resolved').map(({ body }) => body.alerts[0]!);
    expect(new Set(resolved.map(({ labels }) => labels['alertname']))).toEqual(
      new Set(['Panic', 'PerApp', 'Anything']),
    );
    expect(resolved.find(({ labels }) => labels['alertname'] === 'Panic')?.annotations['summary']).toBe('501 in web');
  });
});

test('a metric rule has the samples of each series, and a broken one says why', async () => {
  const { node, metrics } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web', shards: 2 });
  await append(call, 'web', ['app=a n=1', 'app=b n=2', 'app=a n=3', 'app=c n=4']);
  await append(call, 'web#1', ['app=b n=5']);
  const perApp = 'sum by (app) (count_over_time({topic="web"} | logfmt [1h]))';
  await apply(
    call,
    { alert: 'Many', expr: `${perApp} > 1`, forMs: 1000, annotations: { summary: '{{ $labels.app }}: {{ $value }}' } },
    { alert: 'Silent', expr: 'absent_over_time({topic="none"}[1h])' },
    { alert: 'Broken', expr: 'count_over_time({topic="web"} | json [1h])' },
    { alert: 'Twins', expr: perApp, labels: { app: 'x' } },
  );
  await eventually(async () => {
    const many = (await alertsOf(call, 'Many')).map((alert) => [alert.annotations['summary'], ...linesOf(alert)]);
    expect(many.sort()).toEqual([
      ['a: 2', 'app=a n=1', 'app=a n=3'],
      ['b: 2', 'app=b n=2', 'app=b n=5'],
    ]);
    expect(await statusesOf(call)).toMatchObject([
      { state: 'firing', health: 'ok', kind: 'metric' },
      { state: 'firing', health: 'ok' },
      { state: 'inactive', health: 'err', lastError: expect.stringContaining('JSONParserErr') as string },
      { state: 'inactive', health: 'err', lastError: expect.stringContaining('same labels') as string },
    ]);
    expect(await metrics()).toContain('logboom_alert_rules{health="err"} 2');
  });

  // A tuned threshold is the same rule.
  const [before] = (await alertsOf(call, 'Many')).filter(({ labels }) => labels['app'] === 'a');
  await append(call, 'web', ['app=a n=6']);
  await apply(call, { alert: 'Many', expr: `${perApp} > 2`, forMs: 1000 });
  await eventually(async () =>
    expect(await alertsOf(call)).toMatchObject([{ firedUnixMs: before!.firedUnixMs, value: 3 }]),
  );
});

test('a record that is too large for a log rule counts as an overflow, and holds up no other', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const copies = Array.from({ length: 100 }, (_, index) => `| json a${index}="x"`);
  await apply(call, { alert: 'Any', expr: `{topic="web"} ${copies.join(' ')}` });
  await append(call, 'web', [JSON.stringify({ x: 'x'.repeat(100_000) }), '{"x":"small"}']);
  await expect
    .poll(async () =>
      (await alertsOf(call)).map(({ labels, value }) => `${labels['alert_overflow'] ?? 'own'} ${value}`).sort(),
    )
    .toEqual(['own 1', 'true 1']);
});

test('groups are applied whole or not at all, and bad ones are refused by name', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  const good = (name: string, expr = 'vector(1) > 2'): Init<RuleGroup> => ({ name, rules: [{ alert: 'A', expr }] });
  const changesOf = async (groups: Init<RuleGroup>[], how = {}): Promise<string[]> =>
    (await call('ApplyRuleGroups', { namespace: 'a/b', groups, ...how })).changes.map(
      ({ name, change }) => `${name} ${change}`,
    );
  const names = async (): Promise<string[]> =>
    (await call('ListRuleGroups', {})).groups.map(({ group }) => group!.name);
  expect(await changesOf([good('x')], { dryRun: true })).toEqual(['x created']);
  const refused: [Init<RuleGroup>, string][] = [
    [good('y', '{topic="web"'), 'Group "y", rule "A": expr: '],
    [good('y', '{topic="@alerts"}'), 'Group "y", rule "A": expr: '],
    [good('x'), 'another group has the same name'],
    [good(''), 'the name must have'],
    [{ ...good('y'), intervalMs: 10 }, 'the interval must be'],
    [{ name: 'y', rules: [{ alert: 'A', expr: '{}', forMs: 1 }] }, 'Remove `for`'],
    [{ name: 'y', rules: [{ alert: 'A', expr: '{}', labels: { a: '{{ nothing' } }] }, '"A"'],
    [{ name: 'y', rules: Array.from({ length: 1001 }, () => ({ alert: 'A', expr: '{}' })) }, '1000 are allowed'],
  ];
  for (const [group, message] of refused) {
    const error = { reason: 'RULE_INVALID', message: expect.stringContaining(message) as string };
    await expect(changesOf([good('x'), group])).rejects.toMatchObject(error);
  }
  expect(await names()).toEqual([]);
  expect(await changesOf([good('y'), good('x'), good('z')])).toEqual(['y created', 'x created', 'z created']);
  expect(await changesOf([good('x'), good('y', '{}')], { replace: true })).toEqual([
    'x unchanged',
    'y updated',
    'z deleted',
  ]);
  expect(await names()).toEqual(['x', 'y']);
  await expect(call('DeleteRuleGroups', { namespace: 'a/b', group: 'z' })).rejects.toMatchObject({
    reason: 'RULE_GROUP_NOT_FOUND',
  });
  expect(await call('DeleteRuleGroups', { namespace: 'a/b', group: 'x' })).toEqual({ groups: ['x'] });
  expect(await names()).toEqual(['y']);
});

test('a test over a week says when a rule would have fired', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const endUnixMs = Math.floor(Date.now() / hourMs) * hourMs;
  const at = (minutes: number): number => endUnixMs - 48 * hourMs + minutes * 60_000;
  for (const minute of [0, 1, 2, 3, 600]) await append(call, 'web', [`panic app=a m=${minute}`, 'fine'], at(minute));
  await append(call, 'web', ['panic app=b "broken'], endUnixMs);
  const tested = async (rule: object): Promise<unknown[]> => {
    const request = { group: { rules: [rule] }, startUnixMs: endUnixMs - 168 * hourMs, endUnixMs };
    const { firings, stepMs, warnings } = await call('TestRule', request);
    expect([stepMs, warnings]).toEqual([60_000, []]);
    return firings.map((each) => [
      each.labels['app'],
      each.firedUnixMs,
      each.resolvedUnixMs,
      each.value,
      linesOf(each),
    ]);
  };
  const expr = 'sum by (app) (count_over_time({topic="web"} |= "panic" | logfmt [1m]))';
  // A test of a rule leaves out the lines that take long to find, as they do while a worker starts.
  await expect
    .poll(() => tested({ expr, forMs: 120_000, keepFiringForMs: 60_000 }))
    .toEqual([['a', at(2), at(5), 1, ['panic app=a m=2']]]);
  await expect
    .poll(() => tested({ expr: '{} |= "panic" | logfmt --strict', labels: { app: '{{ $labels.app }}' } }))
    .toEqual([
      ['a', at(0), at(8), 4, ['panic app=a m=0']],
      ['a', at(600), at(605), 1, ['panic app=a m=600']],
      ['b', endUnixMs, 0, 1, ['panic app=b "broken']],
    ]);
  expect((await call('ListRuleGroups', {})).groups).toEqual([]);
});

test('a test bounds its work and its answer', async () => {
  const { node } = await startTestNode();
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  await append(
    call,
    'web',
    Array.from({ length: 500 }, (_, index) => `app=${index}`),
  );
  const tested = (annotations: Record<string, string>): ReturnType<typeof call<'TestRule'>> => {
    const rules = [{ expr: 'sum by (app) (count_over_time({topic="web"} | logfmt [1h]))', annotations }];
    return call('TestRule', { group: { rules }, startUnixMs: Date.now() - 1000 });
  };
  const many = Object.fromEntries(Array.from({ length: 101 }, (_, index) => [`a${index}`, 'x']));
  await expect(tested(many)).rejects.toThrow('more than 100 labels and annotations');
  const { firings, total, warnings } = await tested({ long: 'x'.repeat(16_000) });
  expect([total, warnings]).toEqual([500, [`Only ${firings.length} of 500 firings are shown.`]]);
});

test('a silence survives a restart and is audited, and a named receiver gets the alert when it ends', async () => {
  const webhook = await startWebhook();
  const flags = [`--alerts-receivers=${JSON.stringify({ chat: { type: 'slack', url: `${webhook.url}/s3cret` } })}`];
  let running = await startTestNode({ flags });
  const call = callsOf(() => running.node.api);
  await call('CreateTopic', { name: 'web' });
  const ruleOf = (alert: string) => ({ alert, expr: `{topic="web"} |= "${alert}"`, labels: { receiver: 'chat' } });
  await apply(call, ruleOf('Quiet'), ruleOf('Loud'), { ...ruleOf('Lost'), labels: {} });
  const subject = { namespace: 'ops', group: 'g', rule: 'Quiet' };
  const { silence } = await call('SilenceAlerts', { ...subject, durationMs: hourMs });
  await running.stop();
  running = await startTestNode({ flags, directory: running.directory });
  await append(call, 'web', ['Quiet']);
  await eventually(async () => expect(await alertsOf(call)).toMatchObject([{ rule: 'Quiet', silence }]));
  await append(call, 'web', ['Loud']);
  const titles = (): unknown[] => [...new Set(webhook.posts.map(({ body }) => 'text' in body && body.text))];
  await eventually(() => expect(titles()).toEqual(['Firing: Loud']));

  webhook.answer = () => 404;
  await call('EndSilence', subject);
  await eventually(() => expect(titles()).toEqual(['Firing: Loud', 'Firing: Quiet']));
  await eventually(async () => {
    const told = JSON.stringify([await call('Diagnose', {}), await call('ListRuleGroups', {})]);
    expect(told).toContain('receiver chat does not take alerts, with 1 alert waiting: it answered 404');
    expect(told).toContain('names no configured receiver in 1 alerting rule: Lost');
    expect(told).toContain('It names no receiver, so its alerts are sent nowhere.');
    expect(told).not.toContain('s3cret');
    const events = await search(running.node.api, '{topic="logboom.audit"} |= "Quiet"');
    expect(new Set(events.map((line) => (JSON.parse(line) as { action: string }).action))).toEqual(
      new Set(['silence', 'end-silence']),
    );
  });
});
