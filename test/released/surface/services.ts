/** What a running node, agent and operator show beyond streams: the JSON of commands, and the routes of every HTTP listener. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished } from 'vitest';
import type { LogboomClient } from '../../../src/client/index.js';
import { freeDevPorts, freePorts } from '../../integration/support/free-ports.js';
import { ServerHost } from '../../integration/support/server-process.js';
import { temporaryDirectory } from '../../integration/support/temporary-directory.js';
import { MockApiServer } from '../../collect/operator/mock-api-server.js';
import { startWebhook } from '../../services/alerts/delivery/webhook.js';
import { eventually } from '../../support/patience.js';
import { startAgent } from '../support/agent.js';
import type { Build } from '../support/build.js';
import { fixtureSettings, withRepository } from '../support/contents.js';
import { hasGrowth, hasSealing, releases, type Release } from '../support/releases.js';
import { jsonFacts, Session } from './output.js';
import { apiFacts, healthFacts, ruleGroup } from './routes.js';

/**
 * The command line, the agent and the operator of one build against a node of another, or of the same.
 * Only the commands that the release `pinned` has are run.
 */
export async function serviceFacts(commandLine: Build, server: Build, pinned = releases.at(-1)!): Promise<string[]> {
  const lake = temporaryDirectory();
  const repository = temporaryDirectory();
  const settings = {
    ...fixtureSettings,
    ...withRepository(repository),
    stateStore: { flushAgeMs: 100 },
    sealing: { segmentBatches: 4, intervalMs: 50 },
    alerts: { webhookUrls: [(await startWebhook()).url] },
    api: { enabled: true },
    elasticsearch: { enabled: true },
    hec: { enabled: true },
    export: { allowedLocations: [lake] },
  };
  const node = await ServerHost.make(settings, { port: await freeDevPorts() });
  node.program = server.server;
  await node.start();
  const client = await commandLine.client({ address: node.address });
  const session = new Session(commandLine, [node.address]);

  await useTopics(session, client);
  await useGroups(session);
  await useExports(session, lake);
  await useAgent(session, commandLine, node);
  if (hasGrowth(pinned)) {
    await useStaleReads(session);
    await useRecovery(session, client);
  }
  if (hasSealing(pinned)) {
    await usePatterns(session, client);
    await useAlerts(session, client, pinned);
    await useLimits(session, client);
    await useErasure(session, lake);
  }
  const http = [
    ...(await operatorFacts(commandLine, node)),
    ...(await apiFacts(server, node.port + 3)),
    ...(await healthFacts('node', node.port + 1)),
  ];
  await session.run('topic delete', ['web']);
  await node.process.kill();
  if (hasGrowth(pinned)) await useSurvivor(session, node, repository, server);
  return [...session.facts, ...http];
}

async function useTopics(session: Session, client: LogboomClient): Promise<void> {
  // This is refused until the new node has raised its feature level.
  await eventually(() => session.run('topic create', ['web', '--shards', '2', '--retention-age', '7d']));
  const records = ['level=info first', 'level=warn second'].map((value) => ({ value, attributes: { user: 'ann' } }));
  await client.append('web', records, { labels: { host: 'web-1' } });
  await session.run('topic update', ['web', '--shards', '3', '--retention-bytes', '1GiB']);
  await session.run('topic describe', ['web']);
  await session.run('topic list');
  await session.run('read', ['web']);
  await session.run('stream reset-time', ['web']);
  await session.run('search', ['web', 'second', '-C', '1']);
  await session.run('query', ['{topic="web"} | logfmt']);
  await session.run('query', ['sum by (host) (count_over_time({topic="web"}[1h]))']);
  await session.run('sql', ['SELECT * FROM web']);
  await session.run('plan', ['--rate', '5MB/s', '--retention', '14d']);
}

async function useGroups(session: Session): Promise<void> {
  await session.run('consume', ['web', '--group', 'billing', '-n', '1']);
  await session.run('group hold', ['billing', '--topic', 'web', '--bytes', '1MiB']);
  await session.run('group list');
  await session.run('group describe', ['billing']);
  await session.run('group reset', ['billing', '--to', 'oldest']);
  await session.run('group delete', ['billing']);
  await session.fail('group describe billing');
}

async function useExports(session: Session, lake: string): Promise<void> {
  await session.run('export create', ['lake', '--topic', 'web', '--to', lake, '--column', 'host']);
  for (const action of ['flush', 'describe', 'pause', 'resume']) await session.run(`export ${action}`, ['lake']);
  await session.run('export list');
  await session.run('read --archive', ['lake']);
  await session.run('export delete', ['lake']);
  await session.fail('export describe lake');
}

async function usePatterns(session: Session, client: LogboomClient): Promise<void> {
  await client.append(
    'web',
    Array.from({ length: 50 }, (_, id) => `level=info order ${id} paid`),
    { labels: { host: 'web-1' } },
  );
  const earlier = { value: 'level=warn cache is cold', timestampNanos: BigInt(Date.now() - 90 * 60_000) * 1_000_000n };
  await client.append(
    'web',
    Array.from({ length: 50 }, () => earlier),
  );
  await session.run('patterns', ['web']);
  await session.run('patterns --each', ['web']);
  await session.run('patterns --compare', ['1h', 'web', '--since', '1h']);
}

async function useAlerts(session: Session, client: LogboomClient, pinned: Release): Promise<void> {
  const file = path.join(temporaryDirectory(), 'shop.yaml');
  const rules = [...ruleGroup.rules, { alert: 'Panic', expr: '{topic="web"} |= "panic"' }];
  writeFileSync(file, JSON.stringify({ groups: [{ ...ruleGroup, rules }] }));
  await session.run('alert apply', [file]);
  await client.append('web', ['level=error panic'], { labels: { host: 'web-1' } });
  const firing = {
    state: 'firing',
    health: 'ok',
    alerts: [{ samples: expect.arrayContaining([expect.anything()]) as unknown }],
  };
  await expect.poll(() => client.alerts.rules()).toMatchObject({ groups: [{ rules: [firing, firing] }] });
  if (hasGrowth(pinned)) await session.run('alert silence', ['Panic', '--for', '1h']);
  await session.run('alert list');
  await session.run('alert show');
  if (hasGrowth(pinned)) await session.run('alert unsilence', ['Panic']);
  await session.run('alert test', [file, '--since', '10m']);
  await session.run('alert delete', ['shop']);
  await session.fail('alert delete shop');
}

/** Leaves the topic `cold` with history that only the repository has. */
async function useLimits(session: Session, client: LogboomClient): Promise<void> {
  const local = ['--local-age', '2d', '--local-bytes', '1'];
  const rate = ['--rate-limit', '5MB/s'];
  await session.run('topic create', ['cold', ...local, ...rate, '--time', 'auto', '--time-zone', 'Europe/Berlin']);
  for (const line of ['one', 'two', 'three', 'hunter2']) await client.append('cold', [line]);
  await expect.poll(() => client.streams.get('cold')).toMatchObject({ sealedRecords: 4 });
  await session.run('snapshot create', ['--all']);
  await expect.poll(async () => (await client.streams.get('cold')).remoteBytes).toBeGreaterThan(0);
  for (const command of ['topic describe', 'stream describe', 'topic list']) await session.run(command, ['cold']);
  await session.run('topic update --dry-run', ['cold', '--local-bytes', '0']);
  await session.run('search --explain', ['cold', 'three']);
  await session.run('plan', ['--rate', '5MB/s', '--retention', '14d', '--local-age', '2d']);

  const file = path.join(temporaryDirectory(), 'tokens.yaml');
  const permissions = ['--grant', 'erase:cold', '--cluster', 'alerts'];
  await session.run('token create', [
    '--name',
    'limited',
    ...permissions,
    ...rate,
    '--concurrent-queries',
    '4',
    '--add-to',
    file,
  ]);
  await session.run('token list', [file]);
}

async function useErasure(session: Session, lake: string): Promise<void> {
  await session.run('export create', ['cold', '--topic', 'cold', '--to', path.join(lake, 'cold')]);
  await session.run('export flush', ['cold']);
  const query = '{topic="cold"} |= "hunter2"';
  await session.run('erase --dry-run', [query]);
  await session.run('erase', [query, '--since', '1h', '--yes', '--wait']);
  await session.run('erase list');
  await session.run('read', ['cold']);
  await session.run('erase purge', ['cold']);
}

async function useStaleReads(session: Session): Promise<void> {
  for (const command of ['topic list', 'stream list']) await session.run(`${command} --stale`);
  for (const command of ['topic describe', 'stream describe']) await session.run(`${command} --stale`, ['web']);
  await session.run('search --stale', ['web', 'second']);
  await session.run('sql --stale', ['SELECT line FROM web']);
}

/** It must come before any erasure, during which a recovery is refused. */
async function useRecovery(session: Session, client: LogboomClient): Promise<void> {
  await session.run('topic create', ['payments', '--protected', 'on', '--keep-all', 'on']);
  for (const line of ['one', 'two']) await client.append('payments', [line]);
  await session.fail('topic delete payments');
  await session.run('topic update', ['payments', '--protected', 'off', '--keep-all', 'off']);
  await session.run('snapshot create', ['--all']);
  const before = ['--before', new Date(Date.now() + 1).toISOString()];
  await session.run('stream delete-records', ['payments', '--before-seq', '1']);
  await session.run('topic recover --dry-run', ['payments', ...before]);
  await session.run('topic recover', ['payments', ...before]);
  // A sound node has neither a diverged state nor a rollback.
  await session.run('partition salvage');
  await session.fail('cluster accept-rollback 1');
}

/** The node must be down. A restore reads its directory, so it takes the server's build. */
async function useSurvivor(session: Session, node: ServerHost, repository: string, server: Build): Promise<void> {
  const target = ['--data-dir', temporaryDirectory(), '--partitions', `${fixtureSettings.partitions}`];
  const flags = ['--dry-run', '--repository', repository, ...target];
  await session.run('snapshot restore --survivor', [node.dataDirectory, ...flags], {}, server);
  await session.run('snapshot restore --before', ['0s', ...flags], {}, server);
}

async function useAgent(session: Session, build: Build, node: ServerHost): Promise<void> {
  const [directory, stateDir] = [temporaryDirectory(), temporaryDirectory()];
  const [log, file] = [path.join(directory, 'app.log'), path.join(directory, 'pipelines.json')];
  writeFileSync(log, '{"at":"2026-01-31T12:00:00Z"}\n');
  const pipeline = { name: 'app', groups: ['web'], topic: 'app', files: log, parser: 'json', time: 'at' };
  writeFileSync(file, JSON.stringify({ pipelines: [pipeline] }));
  await session.run('agent --dry-run', ['--config', file]);
  await session.run('pipeline apply', [file]);
  for (const action of ['show', 'delete', 'rollback', 'show --history'])
    await session.run(`pipeline ${action}`, ['app']);
  await session.run('pipeline list');

  const port = await freePorts(1);
  const settings = { address: node.address, stateDir, group: 'web', allowedPaths: [directory] };
  const agent = startAgent(build, { ...settings, metrics: `127.0.0.1:${port}` });
  const ask = async (...args: string[]): Promise<unknown> =>
    JSON.parse(await build.output(['agent', ...args, '--json']));
  await expect.poll(() => ask('status', '--state-dir', stateDir)).toMatchObject({ sources: [{ stored_records: 1 }] });
  await expect
    .poll(() => ask('list', '--address', node.address))
    .toMatchObject({ pipelines: [{ version: 3 }], progress: {} });
  await session.run('agent list');
  await session.run('agent status', ['--state-dir', stateDir]);
  session.facts.push(...(await healthFacts('agent', port)));
  await agent.kill();
}

async function operatorFacts(build: Build, { address }: ServerHost): Promise<string[]> {
  const api = new MockApiServer();
  await api.listen();
  onTestFinished(() => api.close());
  api.apply('shop/web', { parser: 'logfmt' });
  const port = await freePorts(1);
  const flags = ['--group=pods', `--address=${address}`, `--api-server=${api.url}`, `--metrics=127.0.0.1:${port}`];
  const stopping = new AbortController();
  const ended = build.run(['operator', ...flags, '--interval=200ms'], { signal: stopping.signal });
  try {
    await expect.poll(() => api.statusOf('shop/web')).toMatchObject({ conditions: [{ reason: 'NoAgents' }] });
    return [...jsonFacts('resource status ', api.statusOf('shop/web')), ...(await healthFacts('operator', port))];
  } finally {
    stopping.abort();
    await ended;
  }
}
