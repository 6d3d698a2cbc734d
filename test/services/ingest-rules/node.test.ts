/** Ingest rules on one node: the command, the protocols, a restart and a restore. */
import { mkdir, rmdir, writeFile } from 'node:fs/promises';
import { connect } from 'node:net';
import { pack } from 'msgpackr';
import { expect, onTestFinished, test, vi } from 'vitest';
import { TableMirror } from '../../../src/server/api/streams/table-mirror.js';
import { ClusterView } from '../../../src/server/cluster/common/cluster-view.js';
import { runHere } from '../../cli/command-runner.js';
import { eventually } from '../../support/patience.js';
import { portOf, windowOf } from '../../support/tcp-listeners.js';
import { temporaryDirectory } from '../../support/temporary-directory.js';
import { startTestNode } from '../../support/test-node.js';
import { filesWith } from '../erasure/support.js';
import { callsOf } from '../groups/support.js';
import { command, manualFile, post, textsOf } from './support.js';

test('try needs no server, and says what each rule did', async () => {
  const file = `${await temporaryDirectory()}/rules.yaml`;
  await writeFile(file, manualFile);
  const stdin = 'GET /healthz\n{"team":"shop","password":"hunter2"}\nplain';
  const { text, errors } = await runHere(['ingest-rules', 'try', file], { stdin });
  expect(text).toBe(
    '(dropped by apps drop[0]) GET /healthz\nteam-shop: {"team":"shop","password":"***"}\nlogs: plain\n',
  );
  expect(errors).toContain('apps mask[0]: 1 of 3 lines\napps mask[1]: 0 of 3 lines');
});

test('no protocol writes the secret, also after a restart and a restore', async () => {
  const root = await temporaryDirectory();
  const flags = [`--snapshots-repository=${root}/snapshots`, '--snapshots-automatic=false', '--api-enabled'];
  const listeners = ['syslog', 'lumberjack', 'fluent'] as const;
  const more = listeners.flatMap((name) => [`--${name}-enabled`, `--${name}-topic=logs`]);
  const first = await startTestNode({
    flags: [...flags, ...more, '--elasticsearch-enabled', '--hec-enabled'],
    directory: `${root}/first`,
  });
  expect(await command(first, 'ingest-rules apply -', manualFile)).toMatchObject({
    text: 'rule set apps: created\n',
    errors: 'in force on all nodes\n',
  });
  const { text: shown } = await command(first, 'ingest-rules show');
  expect((await command(first, 'ingest-rules apply -', shown)).text).toContain('unchanged');

  const text = 'visible-word password=hunter2';
  const { addresses } = first.node;
  const bodies = {
    '/elasticsearch/logs/_bulk': [{ index: {} }, { message: text, token: 'hunter2' }],
    '/services/collector': { event: text, fields: { token: 'hunter2' } },
    '/v1/logs': { resourceLogs: [{ scopeLogs: [{ logRecords: [{ body: { stringValue: text } }] }] }] },
    '/loki/api/v1/push': { streams: [{ stream: { token: 'hunter2' }, values: [[`${Date.now()}000000`, text]] }] },
    '/v1/topics/logs/records?message_field=text': { text, user: { password: 'hunter2' } },
  };
  for (const [path, objects] of Object.entries(bodies)) {
    const body = [objects]
      .flat()
      .map((each) => JSON.stringify(each))
      .join('\n');
    const headers = { 'content-type': 'application/json' };
    expect((await fetch(`${addresses.api}${path}`, { method: 'POST', headers, body })).ok).toBe(true);
  }
  const messages = {
    syslog: `<14>1 - host app - - [a token="hunter2"] ${text}\n`,
    lumberjack: windowOf([text]),
    fluent: pack(['tag', 0, { log: text, token: 'hunter2' }]),
  };
  const sockets = listeners.map((name) => {
    const socket = connect(portOf(addresses[name]), '127.0.0.1').resume();
    socket.write(messages[name]);
    return socket;
  });
  const count = Object.keys(bodies).length + listeners.length;
  await eventually(async () => {
    expect(await textsOf(first, 'logs')).toEqual(Array(count).fill('visible-word password=***'));
    expect(await first.metrics()).toMatch(new RegExp(`ingest_rule_records_total\\{.*mask\\[0\\].*\\} ${count}`));
  });
  for (const socket of sockets) socket.destroy();
  for (const partition of [1, 2])
    await eventually(() => callsOf(() => first.node.api)('CreateSnapshot', { partition }));
  await first.stop();

  const restarted = await startTestNode({ flags, directory: first.directory });
  expect(await post(restarted, text)).toMatchObject({ accepted: 1 });
  await restarted.stop();

  const directory = `${root}/restored`;
  const restore = [
    'snapshot',
    'restore',
    flags[0]!,
    '--partitions=2',
    '--wal-segment-bytes=32MiB',
    `--data-dir=${directory}`,
  ];
  expect(await runHere(restore)).toMatchObject({ code: 0 });
  const restored = await startTestNode({ flags, directory });
  expect(await post(restored, text)).toMatchObject({ accepted: 1 });
  expect(await filesWith(root, 'hunter2')).toEqual([]);

  expect((await command(restored, 'ingest-rules delete apps')).code).toBe(0);
  await post(restored, text);
  expect(await filesWith(directory, 'hunter2')).not.toEqual([]);
  expect((await textsOf(restored, 'logboom.audit')).join()).toMatch(/apply-ingest-rules.*delete-ingest-rules/);
});

test('a node that cannot load the rules writes only if the cluster has none', async () => {
  const refresh = vi.spyOn(TableMirror.prototype, 'refresh').mockResolvedValue(false);
  onTestFinished(() => refresh.mockRestore());
  const first = await startTestNode({ flags: ['--api-enabled'] });
  expect(await post(first, 'early')).toMatchObject({ accepted: 1 });
  expect(await command(first, 'ingest-rules apply -', manualFile)).toMatchObject({
    code: 1,
    errors: expect.stringContaining('have not confirmed it: 1') as unknown,
  });
  await first.stop();
  const second = await startTestNode({ flags: ['--api-enabled', '--ingest-wait-ms=1s'], directory: first.directory });
  await eventually(async () =>
    expect(JSON.stringify(await post(second, 'token=a'))).toMatch(/503.*INGEST_RULES_UNAVAILABLE/),
  );
  refresh.mockRestore();
  await eventually(async () => expect(await post(second, 'token=a')).toMatchObject({ accepted: 1 }));
  expect(new Set(await textsOf(second, 'logs'))).toEqual(new Set(['early', 'token=***']));
});

test('below feature level 4 there are no rules, and ingest works', async () => {
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(3);
  onTestFinished(() => level.mockRestore());
  const node = await startTestNode({ flags: ['--api-enabled'] });
  expect((await command(node, 'ingest-rules apply -', manualFile)).errors).toContain('needs feature level 4');
  expect(await post(node, 'a')).toMatchObject({ accepted: 1 });
});

test('a node confirms rules only once its disk shows that there are some', async () => {
  const node = await startTestNode();
  const obstacle = `${node.directory}/has-ingest-rules.new`;
  await mkdir(obstacle);
  expect((await command(node, 'ingest-rules apply -', manualFile)).errors).toContain('have not confirmed it: 1');
  await rmdir(obstacle);
  expect((await command(node, 'ingest-rules apply -', manualFile)).errors).toBe('in force on all nodes\n');
});

test('a node that had rules does not write without them while its feature level is outdated', async () => {
  const first = await startTestNode();
  expect((await command(first, 'ingest-rules apply -', manualFile)).code).toBe(0);
  await first.stop();
  const level = vi.spyOn(ClusterView.prototype, 'featureLevel', 'get').mockReturnValue(3);
  onTestFinished(() => level.mockRestore());
  const second = await startTestNode({ flags: ['--api-enabled', '--ingest-wait-ms=1s'], directory: first.directory });
  await eventually(async () =>
    expect(JSON.stringify(await post(second, 'token=a'))).toMatch(/503.*INGEST_RULES_UNAVAILABLE/),
  );
  level.mockRestore();
  await eventually(async () => expect(await post(second, 'token=a')).toMatchObject({ accepted: 1 }));
  expect(new Set(await textsOf(second, 'logs'))).toEqual(new Set(['token=***']));
});
