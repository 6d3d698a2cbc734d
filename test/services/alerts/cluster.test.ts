/** Alerts on three nodes with tokens, in this process. */
import { expect, test } from 'vitest';
import { freePorts } from '../../integration/support/free-ports.js';
import { eventually } from '../../support/patience.js';
import { startSecuredNode } from '../../support/secured-node.js';
import { callsOf } from '../groups/support.js';
import { startWebhook } from './delivery/webhook.js';
import { alertsOf, append, apply, search, statusesOf } from './support.js';

test('when the evaluating node goes, its alerts stay, and a receiver that was away gets them', async () => {
  const webhook = await startWebhook();
  webhook.answer = () => 503;
  const first = await freePorts(9);
  const ports = [first, first + 3, first + 6];
  const listed = ports.map((port, index) => `${index + 1}@127.0.0.1:${port + 2}`);
  const flags = [`--cluster-nodes=${listed.join(',')}`, '--partitions=3', `--alerts-webhook-urls=${webhook.url}`];
  const owner = {
    token: 'owner',
    grants: [{ streams: '*', rights: ['read', 'append', 'admin'] }],
    cluster: ['admin'],
  } as const;
  let nodes = await Promise.all(
    ports.map((port, index) => startSecuredNode({ owner }, [...flags, `--node-id=${index + 1}`, `--port=${port}`])),
  );
  const context = { authorization: 'Bearer owner' };
  const call = callsOf(() => nodes[0]!.node.api, context);
  const shards = ['web', 'web#1', 'web#2'];
  await eventually(() => call('CreateTopic', { name: 'web', shards: 3, ifNotExists: true }));
  await eventually(() =>
    apply(
      call,
      { alert: 'Log', expr: '{topic="web"} |= "boom"' },
      { alert: 'Count', expr: 'sum(count_over_time({} |= "boom" [1h]))' },
    ),
  );
  /** An append that meets an election may be stored twice, so the records are counted. */
  const appendToAll = async (): Promise<number> => {
    for (const shard of shards) await eventually(() => append(call, shard, ['boom']));
    return (await eventually(() => search(nodes[0]!.node.api, '{topic="web"}', context))).length;
  };
  const firedAt = (count: number): Promise<number[]> =>
    eventually(async () => {
      const alerts = [...(await alertsOf(call, 'Log')), ...(await alertsOf(call, 'Count'))];
      const own = alerts.filter(({ labels, rule }) => labels['alertname'] === rule);
      expect(own).toMatchObject([{ value: count }, { value: count }]);
      expect(await statusesOf(call)).toMatchObject([{ health: 'ok' }, { health: 'ok' }]);
      return own.map(({ firedUnixMs }) => firedUnixMs);
    });
  const before = await firedAt(await appendToAll());
  for (const { node } of nodes) {
    await eventually(async () => {
      const { findings } = await node.api.call('Diagnose', {}, context);
      expect(findings.map(({ code }) => code)).toContain('ALERT_RECEIVER_FAILING');
    });
  }

  const evaluating = await eventually(async () => {
    const texts = await Promise.all(nodes.map(({ metrics }) => metrics()));
    const found = nodes.filter((_, index) => texts[index]!.includes('logboom_alert_rules{health="ok"} 2'));
    expect(found).toHaveLength(1);
    return found[0]!;
  });
  nodes = nodes.filter((node) => node !== evaluating);
  const [, count] = await Promise.all([evaluating.stop(), appendToAll()]);
  expect(await firedAt(count)).toEqual(before);

  webhook.posts.length = 0;
  webhook.answer = () => 200;
  await eventually(async () => expect((await call('ListRuleGroups', {})).receivers).toMatchObject([{ waiting: 0 }]));
  const posted = webhook.posts.flatMap(({ body }) => body.alerts).filter(({ labels }) => labels['rule'] === undefined);
  expect(new Set(posted.map(({ labels, status }) => `${labels['alertname']} ${status}`))).toEqual(
    new Set(['Log firing', 'Count firing']),
  );
  await eventually(async () => {
    const changes = await search(nodes[0]!.node.api, '{topic="logboom.alerts"} |= "Log is"', context);
    expect(new Set(changes).size).toBe(1);
  });
});
