/** Nothing that is erased or deleted is sent or shown again. */
import { expect, test, vi } from 'vitest';
import { sleep } from '../../../src/lib/base/ports/clock.js';
import { withoutLogText } from '../../../src/services/alerts/common/problems.js';
import { keys } from '../../../src/services/alerts/state/entries.js';
import { eventually } from '../../support/patience.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { filesWith, untilDone } from '../erasure/support.js';
import { callsOf } from '../groups/support.js';
import { startWebhook } from './delivery/webhook.js';
import { alertsOf, append, apply, search, statusesOf } from './support.js';
import { AlertWorld } from './world.js';

const logRule = { alert: 'L', expr: '{topic="t"} |= "boom"', annotations: { summary: 'saw {{ $labels.line }}' } };
const storedBy = (world: AlertWorld): string => JSON.stringify([...world.table.state.entries.alerts.values()]);
const quoted =
  'A stage failed with LabelFilterErr (n="s3cret" is not a number) on the line "n=s3cret" (topic t, shard 0, seq 7). Add more.';

test.each([
  [quoted, 'A stage failed with LabelFilterErr on the record at topic t, shard 0, seq 7. Add'],
  [quoted.slice(0, 50), 'A stage failed with LabelFilterErr on a record.'],
  [
    'Several series on the left of "/" match {a="}s3cret"}. Match on more labels.',
    'match {...}. Match on more labels.',
  ],
  ['After label_replace, several series have the labels {a="s3cret', 'have the labels {...}'],
])('the error %j loses its quotes', (message, kept) => {
  const text = withoutLogText(message);
  expect(text).toContain(kept);
  expect(text).not.toContain('s3cret');
  expect(withoutLogText(text)).toBe(text);
});

test.each([3, 4])('annotations come from a record that is left, at level %i', async (level) => {
  const world = new AlertWorld();
  world.featureLevel = level;
  await world.apply([logRule]);
  world.append('t', 'boom s3cret', 'boom other');
  await world.pass(2);
  // The nodes of release 0.3.0 need the stored labels.
  expect(storedBy(world).includes('s3cret')).toBe(level === 3);
  world.erase('t', 's3cret');
  await world.pass(60);
  expect(world.receivers[0].taken.map(({ annotations }) => annotations['summary'])).toEqual([
    'saw boom s3cret',
    'saw boom other',
  ]);
});

test('an error that release 0.3.0 has stored is shown and sent without its line', async () => {
  const world = new AlertWorld();
  await world.apply([logRule]);
  await world.failOver(1, () => {
    const alert = {
      ruleId: 1,
      serial: 1,
      fingerprint: 'f',
      labels: {},
      value: '1',
      activeMs: 1,
      firedMs: 1,
      taken: {},
    };
    world.table.state.entries.set(keys.alert({ ...alert, source: {} }), {
      ...alert,
      trouble: 'failing',
      source: { problem: quoted },
    });
  });
  const statuses = await world.statuses();
  await world.pass(3);
  for (const told of [JSON.stringify(statuses), JSON.stringify(world.receivers[0].taken)]) {
    expect(told).toContain('shard 0, seq 7');
    expect(told).not.toContain('s3cret');
  }
  await world.scrub();
  expect(storedBy(world)).toContain('shard 0, seq 7');
  expect(storedBy(world)).not.toContain('s3cret');
});

test.each([
  ['erased', (world: AlertWorld) => world.erase('t', 's3cret')],
  ['deleted with their topic', (world: AlertWorld) => world.shards.delete('t')],
])('a receiver that was away gets no labels of records that are %s', async (_how, remove) => {
  const world = new AlertWorld();
  const [away] = world.receivers;
  away.refuses = () => true;
  await world.apply([{ ...logRule, labels: { what: '{{ $labels.line }}', team: 'db' } }]);
  world.append('t', 'boom s3cret');
  await world.pass(2);
  remove(world);
  away.refuses = () => false;
  await world.pass(30);
  const labels = { alertname: 'L', team: 'db', alert_erased: world.receivers[1].taken[0]!.fingerprint };
  expect(away.taken.map((notice) => [notice.state, notice.labels])).toEqual([
    ['firing', labels],
    ['resolved', labels],
  ]);
  expect(JSON.stringify(away.taken) + storedBy(world)).not.toContain('s3cret');
});

test.each([
  ['another is left', ['boom s3cret', 'boom other']],
  ['none is left', ['boom s3cret']],
])('an erasure takes a record out of what level 3 has stored, and the alert goes on, if %s', async (_left, lines) => {
  const world = new AlertWorld();
  world.featureLevel = 3;
  await world.apply([logRule]);
  world.append('t', ...lines);
  await world.pass(2);
  world.erase('t', 's3cret');
  await world.scrub();
  expect(storedBy(world)).not.toContain('s3cret');
  expect(await world.alerts()).toEqual([`L firing ${lines.length}`]);
});

test('an alert whose labels another record gives too forgets the erased one', async () => {
  const world = new AlertWorld();
  await world.apply([{ ...logRule, labels: { kind: '{{ slice $labels.line 0 4 }}' } }]);
  world.append('t', 'boom s3cret', 'boom other');
  await world.pass(2);
  expect(storedBy(world)).toContain('s3cret');
  world.erase('t', 's3cret');
  await world.pass(70);
  expect(await world.alerts()).toEqual(['L boom firing 2']);
  expect(storedBy(world) + JSON.stringify(world.receivers[0].taken.at(-1))).not.toContain('s3cret');
});

test('an erasure waits for an evaluation that has read its records, and for a shard that does not respond', async () => {
  const world = new AlertWorld();
  world.append('t', 'boom s3cret');
  vi.spyOn(world.queries, 'evaluate').mockImplementationOnce(async () => {
    await sleep(world.clock, 3000);
    return { series: [{ labels: { user: 's3cret' }, value: 1 }], topics: ['t'] };
  });
  await world.apply([{ alert: 'M', expr: 'count_over_time({topic="t"}[1m])' }], { intervalMs: 3_600_000 });
  await world.pass(1);
  world.erase('t', 's3cret');
  const shardState = vi.spyOn(world.queries, 'shardState').mockRejectedValue(new Error('No leader.'));
  const refused = expect(world.scrub()).rejects.toThrow('cannot be read');
  await world.pass(3);
  await refused;
  shardState.mockRestore();
  await world.scrub();
  expect(storedBy(world)).not.toContain('s3cret');
});

test('an alert whose records have expired resolves with its labels, and without their lines', async () => {
  const world = new AlertWorld();
  world.retentionAgeMs = 1000;
  await world.apply([{ ...logRule, labels: { what: '{{ $labels.line }}' }, keepFiringForMs: 20_000 }]);
  world.append('t', 'boom');
  await world.pass(2);
  world.shards.get('t')!.firstSeq = 1;
  await world.pass(30);
  expect(world.receivers[0].taken.at(-1)).toMatchObject({
    state: 'resolved',
    labels: { what: 'boom' },
    samples: [{ line: '' }],
  });
});

test('on a node, an odd line silences no other, and an erasure withdraws just the alerts that were made of it', async () => {
  const webhook = await startWebhook();
  const { node } = await startTestNode({ flags: [`--alerts-webhook-urls=${webhook.url}`] });
  const call = callsOf(() => node.api);
  await call('CreateTopic', { name: 'web' });
  const perUser = 'sum by (user) (count_over_time({topic="web"} | logfmt [1h]))';
  await apply(
    call,
    {
      alert: 'Log',
      expr: '{topic="web"} | logfmt',
      labels: { user: '{{ $labels.user }}' },
      annotations: { n: '{{ $labels.n }}' },
    },
    { alert: 'Firing', expr: perUser },
    { alert: 'Pending', expr: perUser, forMs: 3_600_000 },
    { alert: 'Odd', expr: 'sum(count_over_time({topic="web"} | logfmt | n >= 500 [1h]))' },
    { alert: 'Unwrap', expr: 'sum(sum_over_time({topic="web"} | logfmt | unwrap n [1h]))' },
  );
  // The samples of the log rule's alert for ann are erased, and another of its records stays.
  const ann = ['1 s3cret', '2 s3cret', '503', '4 s3cret'].map((rest) => `user=ann n=${rest}`);
  await append(call, 'web', ['user=s3cret n=s3cret', ...ann]);
  const shown = async (): Promise<string[]> =>
    (await alertsOf(call))
      .map(({ labels, value }) => `${labels['alertname']} ${labels['user'] ?? labels['rule'] ?? value}`)
      .sort();
  const failing = ['LogboomRuleFailing Odd', 'LogboomRuleFailing Unwrap'];
  await expect
    .poll(shown)
    .toEqual([
      'Firing ann',
      'Firing s3cret',
      'Log ann',
      'Log s3cret',
      ...failing,
      'Odd 1',
      'Pending ann',
      'Pending s3cret',
      'Unwrap 510',
    ]);
  await expect.poll(async () => (await call('ListRuleGroups', {})).receivers).toMatchObject([{ waiting: 0 }]);
  expect((await statusesOf(call))[3]).toMatchObject({
    health: 'err',
    lastError: expect.stringContaining('shard 0, seq 0') as string,
  });

  await call('Erase', { query: '{topic="web"} |= "s3cret"' });
  webhook.posts.length = 0;
  expect(JSON.stringify([await alertsOf(call), await statusesOf(call)])).not.toContain('s3cret');
  await expect.poll(shown).toEqual(['Firing ann', 'Log ann', ...failing, 'Odd 1', 'Pending ann', 'Unwrap 503']);
  expect((await alertsOf(call, 'Log'))[0]!.annotations).toEqual({ n: '503' });
  await eventually(() => expect(webhook.posts.filter(({ body }) => body.status === 'resolved')).toHaveLength(2));
  expect(JSON.stringify(webhook.posts)).not.toContain('s3cret');
});

test('when an erasure is done, no file has the labels that rules have made of its records', async () => {
  const repository = await temporaryDirectory();
  const { node, directory } = await startTestNode({ flags: [`--snapshots-repository=${repository}`] });
  const call = callsOf(() => node.api);
  const topics = new Map<number, string>();
  for (let at = 0; topics.size < 2; at += 1) {
    const name = `topic-${at}`;
    await call('CreateTopic', { name });
    topics.set((await call('GetStream', { name })).stream!.partition, name);
  }
  const perUser = 'sum by (user) (count_over_time({topic=~"topic.*"} | logfmt [1h]))';
  await apply(
    call,
    { alert: 'Log', expr: '{topic=~"topic.*"} | logfmt', labels: { user: '{{ $labels.user }}' } },
    { alert: 'Made', expr: `sum by (who) (label_replace(${perUser}, "who", "$1", "user", "(.*)"))` },
    { record: 'per:user', expr: perUser },
  );
  const snapshotsWithLabels: string[] = [];
  // One of the two topics is in another partition than the alerts.
  for (const [own, topic] of topics) {
    const secret = `s3cret${own}`;
    await append(call, topic, ['user=ann', `user=${secret}`]);
    await expect.poll(() => alertsOf(call)).toHaveLength(4);
    await expect.poll(async () => (await statusesOf(call))[2]?.series).toBe(2);
    const partition = [...topics.keys()].find((id) => id !== own);
    await eventually(() => call('CreateSnapshot', { partition }));
    snapshotsWithLabels.push(...(await filesWith(repository, secret)));

    const { erasure } = await call('Erase', { query: `{topic="${topic}"} |= "${secret}"` });
    expect((await untilDone(call, erasure?.id)).remains).toEqual([]);
    expect([await filesWith(directory, secret), await filesWith(repository, secret)]).toEqual([[], []]);
    expect((await alertsOf(call)).map(({ labels }) => labels['user'] ?? labels['who'])).toEqual(['ann', 'ann']);
  }
  expect(snapshotsWithLabels).not.toEqual([]);
  expect(await search(node.api, '{topic="logboom.samples"} |= "per:user"')).not.toEqual([]);
  expect(await search(node.api, '{} |= "per:user"')).toEqual([]);
  await expect(append(call, 'logboom.samples', ['forged'])).rejects.toMatchObject({ reason: 'PERMISSION_DENIED' });
});
